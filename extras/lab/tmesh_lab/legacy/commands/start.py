"""`tmesh measure start`: the start-up time of a core that is simulated in Verilator."""

from tmesh.cli.options import JsonPath, check_outputs, write_json


def start(json_path: JsonPath = None) -> None:
    """Measure the start-up time of a core in Verilator, with and without a cached build."""
    from tmesh_lab.legacy.experiments.start import report

    check_outputs(json_path)
    write_json(json_path, report())
