"""The cocotb bench of `tmesh verilog tensor-kronecker`."""

from typing import Any

import cocotb
import numpy as np

from tmesh.core.tensor.golden.quads import pack_hermitian, unpack_hermitian
from tmesh_sim.benches.tensor.checks import BlockChecker, clip_parts, round_parts, to_complex
from tmesh_sim.operands import states
from tmesh_sim.payload_rows import rows
from tmesh_sim.tensor_vectors import draw_factors


@cocotb.test()
async def k_is_the_kronecker_product(dut: Any) -> None:
    checker = BlockChecker(dut)
    # Factors in Q(2,16): ties, overflows and extremes, and 100 pairs of density matrices.
    general = checker.rng.random(400) < 0.3
    a, b = draw_factors(checker.rng, general)
    a[:100], b[:100] = (pack_hermitian(states(checker.rng, 100, 16)) for _ in "ab")

    # Two Hermitian matrices give k in Q(1,17).
    matrices = (to_complex(unpack_hermitian(x)) for x in (a, b))
    k, k_clips = clip_parts(round_parts(np.array([*map(np.kron, *matrices)]) / 2**15), slack=64)
    # With `general`, two complex rows give a row in Q(2,16).
    pairs = (to_complex(x.reshape(-1, 2, 2)) for x in (a, b))
    row, row_clips = clip_parts(round_parts(np.array([*map(np.kron, *pairs)]) / 2**16), slack=0)
    k[general], row[~general] = 0, 0

    await checker.compare(rows(a, b, general), rows(k, row, np.where(general, row_clips, k_clips)))
