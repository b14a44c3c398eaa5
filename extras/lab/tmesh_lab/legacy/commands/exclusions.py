"""`tmesh measure exclusions`: how fast a fraud proof reaches all honest agents."""

from pathlib import Path

from tmesh.cli.options import JsonPath, check_outputs, write_json


def exclusions(json_path: JsonPath = Path("build/exclusions.json")) -> None:
    """Count the hops that a fraud proof of the protocol rounds takes to reach honest agents."""
    from tmesh_lab.legacy.experiments.exclusions import report

    check_outputs(json_path)
    write_json(json_path, report())
