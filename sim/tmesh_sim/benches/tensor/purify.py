"""The cocotb bench of `TensorPurify` with its accumulator."""

from typing import Any

import cocotb
import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh_sim.benches.tensor.checks import BlockChecker
from tmesh_sim.payload_rows import rows
from tmesh_sim.tensor_vectors import draw_agents

#: The length of a frame's vectors, and the greatest number. Float64 holds all sums exactly.
UNIT, LARGEST = 2**13, 2**17 - 1


def scale_vectors(vectors: FloatArray) -> tuple[FloatArray, BoolArray]:
    """Multiply each agent's vectors by √(3 / squared norm), as a table of 512 chords gives it."""
    norms = np.rint(np.sum(vectors**2, axis=(1, 2)) / UNIT)
    knots = np.arange(1, 513) * 256
    table = np.rint(UNIT * np.sqrt(3 * UNIT / knots))
    gains = np.rint(np.interp(norms.clip(max=LARGEST), [0, *knots], [LARGEST, *table]))
    return np.rint(vectors * gains[:, None, None] / UNIT), norms > LARGEST


@cocotb.test()
async def each_vector_gains_the_cross_product_of_the_others(dut: Any) -> None:
    checker = BlockChecker(dut)
    # Frames of all lengths, skewed ones, any numbers, and norms at the flag's limit.
    qubits = draw_agents(checker.rng, 200)

    # A qubit is (I + x σx + y σy + z σz) / 2, and its vector has half of x, y and z.
    top, bottom, re, im = np.moveaxis(qubits, -1, 0)
    vectors, saturated = scale_vectors(np.stack([re, -im, np.floor((top - bottom) / 2)], axis=-1))
    a, b, c = vectors.swapaxes(0, 1)
    crossed = np.stack([np.cross(b, c), np.cross(c, a), np.cross(a, b)], axis=1)
    sums = np.rint(vectors + crossed / UNIT)
    # The block holds −y, so the wider end of the format is at the top there.
    kept = sums.clip([-LARGEST - 1, -LARGEST, -LARGEST - 1], [LARGEST, LARGEST + 1, LARGEST])
    assert np.all(kept[~saturated] == sums[~saturated]), "a number clips without the flag"
    x, y, z = np.moveaxis(scale_vectors(kept)[0], -1, 0)

    purified = np.stack([2**15 + z, 2**15 - z, x, -y], axis=-1)
    latencies = np.full(len(qubits), checker.block.block.latency)
    await checker.compare(rows(qubits), rows(purified, saturated, latencies))
