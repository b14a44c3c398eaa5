"""`tmesh measure overload`: real nodes under many simultaneous decisions."""

from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, check_outputs, write_json


def overload(
    at_once: Annotated[
        list[int] | None,
        typer.Option(
            min=1, max=10_000, help="Number of simultaneous decisions; default: 200, then 2,000."
        ),
    ] = None,
    json_path: JsonPath = None,
) -> None:
    """Measure the throughput of seven nodes that make many decisions at once on a busy machine."""
    from tmesh_lab.legacy.experiments.overload import measure_overload

    check_outputs(json_path)
    print("| decisions | final and right, % | decisions/s | kB sent | CPU, ms | memory, MB |")
    print("|---|--:|--:|--:|--:|--:|")
    rows = []
    for row in measure_overload(at_once or [200, 2000]):
        rows.append(row)
        outcome = f"{row['at_once']:,} at once | {100 * row['right']:.1f} | {row['per_second']:.0f}"
        costs = f"{row['kb_sent']:.1f} | {row['cpu_ms']:.1f} | {row['memory_mb']:.0f}"
        print(f"| {outcome} | {costs} |", flush=True)
    write_json(json_path, rows)
