"""`tmesh measure outage`: how a swarm recovers after machines were cut off."""

from pathlib import Path

from tmesh.cli.options import JsonPath, check_outputs, write_json


def outage(json_path: JsonPath = Path("build/outage.json")) -> None:
    """Cut two of seven machines off for ten seconds, with T-MESH and etcd.

    It needs Linux and root, for networks between processes of this machine.
    """
    from tmesh.experiments.outage import report

    check_outputs(json_path)
    write_json(json_path, report())
