"""`tmesh measure votes`: compares the cost of Ed25519 votes and aggregate BLS votes."""

from typing import Annotated

import typer

#: The sizes of swarms whose certificates are checked, and of those whose choices are simulated.
CERTIFYING, CHOOSING = (4, 32, 64, 1000), (4, 16, 32, 64, 128)


def votes(
    agents: Annotated[
        list[int] | None, typer.Option(min=2, max=4000, help="Number of agents; may be repeated.")
    ] = None,
    seeds: Annotated[int, typer.Option(min=1, help="Simulated choices for each row.")] = 5,
) -> None:
    """Compare the bytes and time that Ed25519 votes and aggregate BLS votes cost.

    This command needs the optional packages of `tmesh[bls]`.
    """
    from tmesh_lab.legacy.experiments.votes import (
        measure_certificates,
        measure_choice,
        measure_prices,
    )

    ed25519, bls = measure_prices()
    print("| certificate of | Ed25519, bytes | BLS, bytes | Ed25519, ms | BLS, ms | speed-up |")
    print(f"|---|{5 * '--:|'}")
    for size in agents or CERTIFYING:
        single, summed = measure_certificates(size)
        times = 1e3 * single.seconds, 1e3 * summed.seconds, single.seconds / summed.seconds
        cells = f"{single.size:,}", f"{summed.size:,}", *(f"{time:.1f}" for time in times)
        print(f"| {size:,} agents | {' | '.join(cells)} |", flush=True)
    print("\n| choice of | Ed25519, kB | BLS, kB | Ed25519, ms | BLS, ms | Ed25519, s | BLS, s |")
    print(f"|---|{6 * '--:|'}")
    for size in agents or CHOOSING:
        costs = [measure_choice(size, seeds, ed25519, prices) for prices in (None, bls)]
        figures = [f"{cost.bytes / 1e3:.1f}" for cost in costs]
        figures += [f"{1e3 * cost.signature_seconds:.0f}" for cost in costs]
        figures += [f"{cost.seconds:.2f}" for cost in costs]
        print(f"| {size:,} agents | {' | '.join(figures)} |", flush=True)
