"""`tmesh measure kernels`: times the device `model` beside C, Numba, SciPy and NumPy."""

import dataclasses
from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, Seed, check_outputs, write_json


def kernels(
    repeats: Annotated[int, typer.Option(min=1, help="Turns of which the fastest counts.")] = 25,
    seed: Seed = 0,
    json_path: JsonPath = None,
) -> None:
    """Time gossip, eigensolver and ALIGN on the software model, beside C and NumPy."""
    from tmesh_lab.legacy.experiments.kernels import measure_kernels

    check_outputs(json_path)
    rows = list(measure_kernels(seed, repeats))
    write_json(json_path, [dataclasses.asdict(row) for row in rows])
    print("| work | peer | peer, ns each | `model`, ns each | speed, peer = 1 |")
    print("|---|---|--:|--:|--:|")
    for row in rows:
        times = " | ".join(f"{ns:,.{int(ns < 100)}f}" for ns in (row.peer_ns, row.model_ns))
        print(f"| {row.work} | {row.peer} | {times} | {row.peer_ns / row.model_ns:.2f} |")
