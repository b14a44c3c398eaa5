"""The cocotb bench of `tmesh verilog tensor-mac`."""

from typing import Any

import cocotb

from tmesh.core.tensor.golden.quads import pack_hermitian
from tmesh_sim.benches.tensor.checks import BlockChecker, clip_parts, round_parts, to_complex
from tmesh_sim.operands import operators, spectra
from tmesh_sim.payload_rows import rows
from tmesh_sim.tensor_vectors import draw_conjugations


@cocotb.test()
async def y_is_u_x_u_dagger(dut: Any) -> None:
    checker = BlockChecker(dut)
    # U in Q(2,16) and X in Q(1,17): ties, overflows and extremes, and 50 gates on density matrices.
    u, x = draw_conjugations(checker.rng, 250)
    u[:50] = operators(checker.rng, 50, 16)
    x[:50] = spectra(checker.rng, 50, 4, 17)["density matrices"]
    flagged = checker.rng.random(250) < 0.1
    operands = rows(x, flagged, u)

    # X's diagonal counts as real. T = U X is rounded and clipped, and Y = T U† is exact.
    x[:, range(4), range(4), 1] = 0
    t, clips = clip_parts(round_parts(to_complex(u) @ to_complex(x) / 2**16), slack=64)
    y = round_parts(to_complex(t) @ to_complex(u).conj().swapaxes(1, 2))

    await checker.compare(operands, rows(pack_hermitian(y)[:, :12], flagged | clips))
