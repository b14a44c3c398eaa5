"""The cocotb bench of `tmesh verilog tensor-mac`."""

from typing import Any

import cocotb

from tmesh.core.tensor.golden import bounds
from tmesh.core.tensor.golden.quads import pack_hermitian
from tmesh_sim.benches.scores import check_errors
from tmesh_sim.benches.tensor.checks import (
    BlockChecker,
    clip_parts,
    round_parts,
    to_complex,
)
from tmesh_sim.operands import operators, spectra
from tmesh_sim.payload_rows import rows
from tmesh_sim.tensor_vectors import draw_conjugations


@cocotb.test()
async def y_is_u_x_u_dagger(dut: Any) -> None:
    checker = BlockChecker(dut)
    f = checker.f
    # U in Q(2, f) and X in Q(1, f+1): ties, overflows, extremes, and 50 gates on density matrices.
    u, x = draw_conjugations(checker.rng, 250, f)
    u[:50] = operators(checker.rng, 50, f)
    x[:50] = spectra(checker.rng, 50, 4, f + 1)["density matrices"]
    flagged = checker.rng.random(250) < 0.1
    operands = rows(x, flagged, u)

    # X's diagonal counts as real. T = U X is rounded and clipped, and Y = T U† is exact.
    x[:, range(4), range(4), 1] = 0
    exact, dagger = to_complex(u) @ to_complex(x) / 2**f, to_complex(u).conj().swapaxes(1, 2)
    t, clips = clip_parts(round_parts(exact), f, slack=64)
    y = round_parts(to_complex(t) @ dagger)
    # The gates keep the bound of U X U†, without its last rounding. A step of X is half an LSB.
    errors = pack_hermitian(y)[:50] - pack_hermitian(round_parts(exact @ dagger))[:50]
    check_errors(errors[:, :12] / 2 ** (f + 1), (bounds.CONJUGATE - 0.5) / 2)

    await checker.compare(operands, rows(pack_hermitian(y)[:, :12], flagged | clips))
