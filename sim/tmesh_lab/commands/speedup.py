"""`tmesh measure speedup`: times gossip and eigenvalues on a simulated board and in software."""

import dataclasses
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
    """Time gossip and eigenvalues on a simulated Ethernet board, its software model and NumPy."""
    from tmesh_lab.experiments.speedup import BOARD, NUMPY, compare_methods

    check_outputs(json_path)
    result = compare_methods(agents, matrices, seed)
    write_json(json_path, dataclasses.asdict(result))
    print(f"A pass has {agents:,} agents, {result.links:,} links and {result.steps:,} steps.\n")
    print("| method | sweeps, ms per pass | speed | spectra, ns per matrix | speed |")
    print("|---|--:|--:|--:|--:|")
    for name, sweeps in result.sweeps.items():
        spectra = result.spectra[name]
        print(
            f"| {name} | {1e3 * sweeps:,.0f} | {result.sweeps[NUMPY] / sweeps:.2f} "
            f"| {1e9 * spectra / matrices:,.0f} | {result.spectra[NUMPY] / spectra:.2f} |"
        )
    megahertz = BOARD.clock_hz / 1e6
    print(f"\nNo real board ran: its time is simulated cycles at {megahertz:g} MHz and 1 Gb/s.")
    print("Other times are processor time; the host gets recorded answers on a loopback socket.")
    print("Board and host partly overlap, so a real call lies between their two totals.")
