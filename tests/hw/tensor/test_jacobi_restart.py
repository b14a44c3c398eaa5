"""The eigensolver's sequencer rests between matrices, and loses none that comes as it stops."""

import numpy as np
import pytest

from tmesh_sim.batches import verilated
from tmesh_sim.payload_rows import rows
from tmesh_sim.vectors import build


@pytest.mark.slow
@pytest.mark.parametrize("lanes", [1, 4])
def test_a_matrix_may_come_in_any_cycle_after_the_one_before(lanes):
    dut, eigenvalues = build("tensor_jacobi", 16, lanes), np.array([0.25, 0.75, 0, 0]) * 2**22
    matrix = rows([np.pad([1 << 15, 1 << 15, 0, 0, 1 << 14], (0, 11))], [[1, 0]])
    with verilated(dut) as core:
        for gap in range(200):
            core.run(matrix, 0)
            core.wait(gap)
            results, _ = core.run(matrix, 2)
            assert results[:, :4].ravel() == pytest.approx(np.tile(eigenvalues, 2), abs=64), gap
