"""`tmesh measure outage`: how a swarm recovers after machines were cut off."""

from pathlib import Path

from tmesh.cli.options import JsonPath, check_outputs, write_json


def outage(json_path: JsonPath = Path("build/outage.json")) -> None:
    """Measure how T-MESH and etcd cope when two of seven machines are cut off for ten seconds.

    The machines are network namespaces on this computer, so it needs Linux and root.
    """
    from tmesh_lab.legacy.experiments.outage import report

    check_outputs(json_path)
    write_json(json_path, report())
