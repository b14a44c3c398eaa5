"""`tmesh measure ledger`: payments a second, their latency, and their bytes on the disk."""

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
        int,
        typer.Option(
            min=0,
            help="Blocks in the history of the aged nodes; 0 skips them. A catch-up, and the aged "
            "nodes of ratios, take at most 10,000.",
        ),
    ] = 100_000,
    baseline: Annotated[
        Path | None,
        typer.Option(
            exists=True,
            file_okay=False,
            help="For ratios: a checkout of release 0.13.0 or later.",
        ),
    ] = None,
    only: Annotated[
        list[str] | None,
        typer.Option(
            metavar="TEXT",
            help="For nodes and ratios: measure only the row of this name, or else the rows that "
            "contain it; may be repeated.",
        ),
    ] = None,
    rounds: Annotated[int, typer.Option(min=1, help="For ratios: the turns of each release.")] = 3,
    json_path: JsonPath = Path("build/ledger.json"),
) -> None:
    """Measure the ledger among four node processes on one core, beside etcd."""
    from tmesh_lab.commands.fusion import print_tables
    from tmesh_lab.experiments.ledger_ratios import compare_releases
    from tmesh_lab.experiments.ledger_speed import measure_ledger
    from tmesh_lab.experiments.merge_speed import measure_merges
    from tmesh_lab.experiments.wallet_speed import measure_wallets

    checks.choice("part", part, ("nodes", "merge", "wallet", "ratios"))
    if baseline is not None and part != "ratios":
        raise InvalidInput(f"--baseline applies to the part ratios, not {part}")
    if only and part not in ("nodes", "ratios"):
        raise InvalidInput(f"--only applies to the parts nodes and ratios, not {part}")
    check_outputs(json_path)
    if part == "nodes":
        rows = measure_ledger(blocks, only or ())
    elif part == "merge":
        rows = measure_merges()
    elif part == "wallet":
        rows = measure_wallets()
    elif baseline is None:
        raise InvalidInput("ratios: name a checkout of an earlier release with --baseline")
    else:
        rows = compare_releases(baseline, blocks, only or (), rounds)
    write_json(json_path, print_tables(rows))
