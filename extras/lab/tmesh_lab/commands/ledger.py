"""`tmesh measure ledger`: payments a second, and their latency."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, check_outputs, write_json
from tmesh.support import checks
from tmesh.support.errors import InvalidInput


def ledger(
    part: Annotated[
        str, typer.Argument(help="nodes, merge, wallet, or ratios to the --baseline.")
    ] = "nodes",
    blocks: Annotated[
        int, typer.Option(min=0, help="Blocks in the history of the aged nodes; 0 skips them.")
    ] = 100_000,
    baseline: Annotated[
        Path | None,
        typer.Option(
            exists=True,
            file_okay=False,
            help="For ratios: a checkout of release 0.13.0 or later.",
        ),
    ] = None,
    json_path: JsonPath = Path("build/ledger.json"),
) -> None:
    """Measure the ledger among four node processes on one core, beside etcd."""
    from tmesh_lab.commands.fusion import print_tables
    from tmesh_lab.experiments.ledger_speed import compare_releases, measure_ledger
    from tmesh_lab.experiments.merge_speed import measure_merges
    from tmesh_lab.experiments.wallet_speed import measure_wallets

    checks.choice("part", part, ("nodes", "merge", "wallet", "ratios"))
    if baseline is not None and part != "ratios":
        raise InvalidInput(f"--baseline applies to the part ratios, not {part}")
    check_outputs(json_path)
    if part == "nodes":
        rows = measure_ledger(blocks)
    elif part == "merge":
        rows = measure_merges()
    elif part == "wallet":
        rows = measure_wallets()
    elif baseline is None:
        raise InvalidInput("ratios: name a checkout of an earlier release with --baseline")
    else:
        rows = compare_releases(baseline)
    write_json(json_path, print_tables(rows))
