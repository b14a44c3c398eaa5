"""`tmesh measure start`: the time until a Verilated core first answers."""

from tmesh.cli.options import JsonPath, check_outputs, write_json


def start(json_path: JsonPath = None) -> None:
    """Measure the seconds until a Verilated core answers, with and without a build."""
    from tmesh.experiments.start import report

    check_outputs(json_path)
    write_json(json_path, report())
