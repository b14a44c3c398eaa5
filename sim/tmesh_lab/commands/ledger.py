"""`tmesh measure ledger`: payments a second, and their latency."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, check_outputs, write_json
from tmesh.support import checks


def ledger(
    part: Annotated[
        str, typer.Argument(help="nodes, or merge for the merge of histories.")
    ] = "nodes",
    blocks: Annotated[
        int, typer.Option(min=0, help="Blocks in the history of the aged nodes; 0 skips them.")
    ] = 100_000,
    baseline: Annotated[
        Path | None,
        typer.Option(
            exists=True,
            file_okay=False,
            help="A checkout of release 0.11.0, whose nodes then decide the single transactions.",
        ),
    ] = None,
    json_path: JsonPath = Path("build/ledger.json"),
) -> None:
    """Measure the ledger among four node processes on one core, beside etcd."""
    from tmesh_lab.commands.fusion import print_tables
    from tmesh_lab.experiments.ledger_speed import measure_ledger
    from tmesh_lab.experiments.merge_speed import measure_merges

    checks.choice("part", part, ("nodes", "merge"))
    check_outputs(json_path)
    rows = measure_ledger(blocks, baseline) if part == "nodes" else measure_merges()
    write_json(json_path, print_tables(rows))
