"""`tmesh measure traces`: the time and memory to load and replay recordings of changing links."""

from typing import Annotated

import typer

from tmesh.cli.options import Seed


def traces(
    rows: Annotated[
        list[int] | None,
        typer.Option(
            min=1000, max=1_000_000, help="Number of rows in the generated trace; may be repeated."
        ),
    ] = None,
    seed: Seed = 0,
) -> None:
    """Measure the time and memory to load and replay a recording of changing links."""
    from tmesh_lab.legacy.experiments.traces import measure_trace

    print("| trace | load, processor s | play all moments, processor s | peak, MB |")
    print("|---|--:|--:|--:|")
    for count in rows or (20_000, 200_000):
        cost = measure_trace(count, seed)
        seconds = f"{cost.load_seconds:.2f} | {cost.play_seconds:.2f}"
        print(f"| {count:,} rows | {seconds} | {cost.peak_bytes / 1e6:,.0f} |", flush=True)
