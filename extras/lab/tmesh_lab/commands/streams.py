"""`tmesh measure streams`: latency, cost and rate of ticks between real node processes."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, check_outputs, write_json


def streams(
    seconds: Annotated[float, typer.Option(min=1, help="Seconds of each stream at 10 Hz.")] = 14,
    only: Annotated[
        str,
        typer.Option(help="Measure only the setups whose name matches this regular expression."),
    ] = "",
    json_path: JsonPath = Path("build/streams.json"),
) -> None:
    """Measure streams of real node processes over UDP, beside slots and writes to etcd."""
    from tmesh_lab.experiments.streams import report

    check_outputs(json_path)
    write_json(json_path, report(seconds, only))
