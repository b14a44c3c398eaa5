"""`tmesh measure live`: latency of decisions between real node processes."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, check_outputs, write_json


def live(
    decisions: Annotated[int, typer.Option(min=1, help="Decisions to time for each setup.")] = 50,
    only: Annotated[
        str,
        typer.Option(help="Measure only the setups whose name matches this regular expression."),
    ] = "",
    json_path: JsonPath = Path("build/live.json"),
) -> None:
    """Measure how long real node processes take to decide over UDP.

    For comparison, it also times writes to etcd and PySyncObj, if they are installed.
    """
    from tmesh_lab.legacy.experiments.slot_latency import report

    check_outputs(json_path)
    write_json(json_path, report(decisions, only))
