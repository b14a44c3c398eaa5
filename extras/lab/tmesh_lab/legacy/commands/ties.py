"""`tmesh measure ties`: the epochs that an evenly split swarm needs to decide."""

from pathlib import Path

from tmesh.cli.options import JsonPath, check_outputs, write_json


def ties(json_path: JsonPath = Path("build/ties.json")) -> None:
    """Count the epochs that the protocol rounds needs to certify an evenly split choice."""
    from tmesh_lab.legacy.experiments.ties import report

    check_outputs(json_path)
    write_json(json_path, report())
