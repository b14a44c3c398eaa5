"""Operands for both eigensolvers of a chosen size, and a check of long batches on Verilator."""

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden import parallel_jacobi
from tmesh_hw.ip.parallel_jacobi import ParallelJacobiBlock, count_cycles
from tmesh_hw.ip.word_solver import WordSolver
from tmesh_hw.tensor.sized_lane import list_upper_triangle
from tmesh_sim.harness import VerilatedCore
from tmesh_sim.operands import draw_solver_inputs, integers

#: The diagonal and the superdiagonal of matrices in Q(2,16) that `tensor-jacobi` flags, by size.
SLOW_BANDS = {
    5: np.append([29735, 30052, 16084, 32152, 17982], [21819, 102584, 3633, 104425]),
    6: np.append(
        [-10386, 18865, -18867, 16581, -18873, 122115], [-9435, -121779, 837, 119090, 969]
    ),
    7: np.append(
        [17291, -25980, 24481, 24495, 37570, 23837, 49169],
        [1235, 119965, 19926, -24651, 2733, -13406],
    ),
    8: np.append(
        [15231, -8975, 8522, 15457, 21871, 15399, 22658, 22818],
        [-17371, 122051, -10900, 53126, 8941, -1742, -587],
    ),
}


def pack_operands(x: IntArray) -> IntArray:
    """Return the numbers (m, n²) that a solver takes for the matrices `x` (m, n, n, 2)."""
    return x[:, *np.transpose(list_upper_triangle(x.shape[1]))]


def count_steps(solver: WordSolver, operand: IntArray) -> int | None:
    """Return the steps of one `operand`, or None if the solver's time does not depend on it."""
    if not isinstance(solver, ParallelJacobiBlock):
        return None
    (x,) = solver.unpack_operands(operand[None])
    return int(parallel_jacobi.solve_with_steps(x, solver.form.f, vectors=False)[1])


def draw_operands(rng: np.random.Generator, count: int, n: int, f: int) -> IntArray:
    """Draw `count` operands of all kinds, as many sparse ones, and each lone number at its ends.

    A sparse operand overflows in few places, so that each check of the range decides some.
    """
    sparse = integers(rng, (count, n * n), f + 2) * (rng.random((count, n * n)) < 3 / n**2)
    lone = [np.eye(n * n, dtype=np.int64) * end for end in (-2 << f, (2 << f) - 1)]
    return np.vstack([pack_operands(draw_solver_inputs(rng, count, n, f)), sparse, *lone])


def check_batch(
    core: VerilatedCore, solver: ParallelJacobiBlock, operands: IntArray, results: IntArray
) -> None:
    """Assert that `core` gives the `results`, also to a slow receiver, and keeps its latency."""
    for rows, stalls in (slice(None), (0.0, 0.0)), (slice(20), (0.3, 0.95)):
        replies, _ = core.run(operands[rows].reshape(-1, 1), results[rows].size, stalls=stalls)
        numbers, is_last = replies.T.reshape(2, *results[rows].shape)
        np.testing.assert_array_equal(numbers, results[rows])
        assert (is_last == np.eye(results.shape[1])[-1]).all()
    _, cycles = core.run(operands[0, :, None], answers=1)
    steps = count_steps(solver, operands[0])
    assert steps
    assert cycles - operands.shape[1] == count_cycles(solver.form, steps).latency
