"""`tmesh measure speedup`: times a simulated board for maps beside the fastest software."""

import dataclasses
import math
from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, Seed, check_outputs, write_json


def speedup(
    agents: Annotated[int, typer.Option(min=2, max=1024, help="Number of agents.")] = 1000,
    matrices: Annotated[
        int,
        typer.Option(
            min=1, max=100_000, help="Number of 4×4 matrices whose eigenvalues are computed."
        ),
    ] = 20_000,
    seed: Seed = 0,
    json_path: JsonPath = None,
) -> None:
    """Time gossip, registration, spectra and a map on a simulated board and in tuned software."""
    from tmesh_lab.experiments.speedup import compare_methods
    from tmesh_lab.experiments.workloads import CONFIG, PAIRS

    check_outputs(json_path)
    result = compare_methods(agents, matrices, seed)
    write_json(json_path, dataclasses.asdict(result))
    print(f"Gossip: {agents:,} agents, {result.links:,} links and {result.steps:,} steps.")
    print(f"Registration: {result.sets:,} sets of {PAIRS} pairs. Spectra: {matrices:,} matrices.")
    print(f"Map: {agents:,} robots. Calls that the board left to the host: {result.fallbacks}.\n")
    print("| measure | gossip | registration | spectra | map |\n|---|--:|--:|--:|--:|")
    for title, figures in result.tabulate().items():
        print(f"| {title} | {' | '.join(map(_format_figure, figures))} |")
    megahertz = CONFIG.clock_hz / 1e6
    print(f"\nNo real board ran: its time is simulated cycles at {megahertz:g} MHz and 1 Gb/s.")
    print("Other times are processor time; the host gets recorded answers on a loopback socket.")
    print("Overlapped is a second simulation, in which the host takes its measured time.")


def _format_figure(x: float) -> str:
    return "–" if math.isnan(x) else f"{x:,.{2 if x < 10 else 1 if x < 100 else 0}f}"
