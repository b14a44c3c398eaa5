"""The cocotb bench of `tmesh verilog tensor-kronecker`."""

from typing import Any

import cocotb
import numpy as np

from tmesh.core.tensor.golden import bounds
from tmesh.core.tensor.golden.quads import pack_hermitian, unpack_hermitian
from tmesh_sim.benches.scores import check_errors
from tmesh_sim.benches.tensor.checks import (
    BlockChecker,
    clip_parts,
    round_parts,
    split_parts,
    to_complex,
)
from tmesh_sim.operands import states
from tmesh_sim.payload_rows import rows
from tmesh_sim.tensor_vectors import draw_factors


@cocotb.test()
async def k_is_the_kronecker_product(dut: Any) -> None:
    checker = BlockChecker(dut)
    f = checker.f
    # Factors in Q(2, f): ties, overflows and extremes, and 100 pairs of density matrices.
    general = checker.rng.random(400) < 0.3
    a, b = draw_factors(checker.rng, general, f)
    a[:100], b[:100] = (pack_hermitian(states(checker.rng, 100, f)) for _ in "ab")

    # Two Hermitian matrices give k in Q(1, f+1). Density matrices also keep the error bound.
    matrices = (to_complex(unpack_hermitian(x)) for x in (a, b))
    exact = np.array([*map(np.kron, *matrices)]) / 2**f
    k, k_clips = clip_parts(round_parts(2 * exact), f, slack=64)
    check_errors((k / 2 - split_parts(exact))[:100], bounds.KRON)
    # With `general`, two complex rows give a row in Q(2, f).
    pairs = (to_complex(x.reshape(-1, 2, 2)) for x in (a, b))
    row, row_clips = clip_parts(round_parts(np.array([*map(np.kron, *pairs)]) / 2**f), f, slack=0)
    k[general], row[~general] = 0, 0

    await checker.compare(rows(a, b, general), rows(k, row, np.where(general, row_clips, k_clips)))
