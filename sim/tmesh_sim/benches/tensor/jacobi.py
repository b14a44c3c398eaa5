"""The cocotb bench of `tmesh verilog tensor-jacobi`."""

from typing import Any

import cocotb
import numpy as np

from tmesh.core.tensor.golden import bounds
from tmesh.core.tensor.golden.quads import pack_hermitian, unpack_hermitian
from tmesh_sim.benches.scores import check_errors
from tmesh_sim.benches.tensor.checks import BlockChecker, to_complex
from tmesh_sim.operands import draw_solver_inputs
from tmesh_sim.payload_rows import rows


@cocotb.test()
async def the_spectra_are_those_of_eigh(dut: Any) -> None:
    checker = BlockChecker(dut)
    # Draws from sixteen kinds of spectrum in Q(2,16), and overflows. A 2×2 task takes a corner.
    packed = pack_hermitian(draw_solver_inputs(checker.rng, 300, 4, 16))
    # The last run of tasks needs no eigenvectors, since it must show the block's interval.
    small, vectors = np.repeat([[1, 1, 0, 0], [0, 1, 1, 0]], [16, 36, 96, 152], axis=1)
    operands = rows(packed, small, vectors)

    # The golden model defines the bits of an iteration, and NumPy bounds their errors in LSB.
    results = checker.block.model(operands)
    for k, n in enumerate(np.where(small, 2, 4)):
        x, values = to_complex(unpack_hermitian(packed[k]))[:n, :n], results[k, :n] / 2**6
        parts = np.insert(results[k, 4:32].reshape(7, 4), 1, 0, axis=0) / 2**22
        v, exact = (parts[::2] + 1j * parts[1::2])[:n, :n], np.linalg.eigvalsh(x)
        if abs(exact).max() < 2 * 2**16:
            check_errors(values - exact, bounds.INNER_EIGENVALUE[n])
            assert np.linalg.norm(x @ v - v * values, axis=0).max() <= bounds.RESIDUAL[n]
            gram = v.conj().T @ v - vectors[k] * np.eye(n)
            assert abs(gram).max() * 2**16 <= bounds.ORTHOGONALITY[n]

    await checker.check_verilog(operands, results)
