"""The cocotb bench of `TensorWeigh` with its accumulator."""

from typing import Any

import cocotb
import numpy as np

from tmesh_sim.benches.tensor.checks import BlockChecker
from tmesh_sim.payload_rows import rows
from tmesh_sim.tensor_vectors import draw_links


@cocotb.test()
async def the_level_counts_the_thresholds_below_the_squared_distance(dut: Any) -> None:
    checker = BlockChecker(dut)
    # Close qubits, any numbers, differences at the clip, and thresholds next to the residual.
    links = draw_links(checker.rng, 600)

    differences = np.delete(links.carried - links.own, 1, axis=-1).reshape(-1, 9)  # without ρ₁₁
    kept = differences.clip(-(2**16), 2**16 - 1)
    residuals = np.einsum("nk,nk->n", kept, kept)
    levels = [*map(np.searchsorted, np.sort(links.thresholds), residuals)]
    assert set(levels) == set(range(9)), "a level is missing"
    saturated = np.any(kept != differences, axis=1) | np.any(links.flags & 1, axis=1)
    vanished = np.any(links.flags & 2, axis=1)

    latencies = np.full(len(residuals), checker.block.block.latency)
    await checker.compare(rows(*links), rows(residuals, levels, saturated, vanished, latencies))
