"""The parallel eigensolver on Verilator, against its golden model. cocotb checks its ports."""

import numpy as np
import pytest

from tmesh.core.tensor.golden.parallel_jacobi import STEPS
from tmesh_hw.catalogue import block
from tmesh_hw.export import simulation_verilog
from tmesh_sim.harness import VerilatedCore
from tmesh_sim.payload_rows import ports
from tmesh_sim.solver_batches import check_batch, draw_operands

FORMS = ["n=5", "n=3 f=20", "n=2", "n=3 vectors=false", "n=4", "n=6", "n=7", "n=8 vectors=false"]
FORMS += ["n=2 f=17", "n=4 f=18 vectors=false", "n=6 f=19", "n=8 f=20"]


@pytest.mark.slow
@pytest.mark.long_cases(form=FORMS[2:])
@pytest.mark.parametrize("form", FORMS)
def test_results_and_both_flags_have_the_golden_bits(form, monkeypatch):
    for n, (fewest, most) in STEPS.items():  # hardly any matrix reaches the true cap
        monkeypatch.setitem(STEPS, n, (fewest, most // 2 - 1))
    solver = block(f"parallel-jacobi {form}")
    operands = draw_operands(np.random.default_rng(0), 300, solver.form.n, solver.form.f)
    results = solver.model(operands)
    assert set(results[:, -1]) == {0, 1, 2}
    with VerilatedCore(ports(solver), simulation_verilog(solver)) as core:
        check_batch(core, solver, operands, results)
