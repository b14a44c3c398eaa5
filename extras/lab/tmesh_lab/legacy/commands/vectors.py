"""`tmesh check vectors`: test vectors of the protocol, for other implementations."""

from pathlib import Path

from tmesh.cli.options import JsonPath, check_outputs, write_json


def vectors(json_path: JsonPath = Path("docs/vectors.json")) -> None:
    """Write the bytes of every message of the protocol, for other implementations."""
    from tmesh_lab.legacy.experiments.vectors import vectors as make

    check_outputs(json_path)
    write_json(json_path, make())
