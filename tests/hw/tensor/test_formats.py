"""The step in a user's design: in any format, under a clock enable, and without a vendor's cell."""

import types

import numpy as np
import pytest
from amaranth import EnableInserter, Fragment, Signal
from amaranth.back import rtlil
from amaranth.sim import Simulator

from tmesh.core.tensor.golden import algebra, bounds, fixed, normalise
from tmesh.core.tensor.golden.quads import pack_hermitian
from tmesh.support.errors import InvalidInput
from tmesh_hw.tensor import TensorKronecker, TensorMac, TensorPartialTrace, TensorStep
from tmesh_hw.vendor import use_vendor_cells
from tmesh_sim import operands


def make_board(device="LFE5U-25F"):
    return types.SimpleNamespace(device=device)


@pytest.mark.slow
@pytest.mark.long_cases(f=[f for f in range(10, 25) if f not in (10, 15, 17)])
@pytest.mark.parametrize("f", range(10, 25))
def test_a_step_under_a_random_clock_enable_gives_the_golden_bits(f):
    rng, step, enable = np.random.default_rng(f), TensorStep(interval=16, f=f), Signal()
    u = operands.operators(rng, 1, f)[0]
    pairs = pack_hermitian(operands.states(rng, 8, f)).reshape(4, 2, 4)
    results = {}

    async def drive(ctx):
        for cycle in range(-4, step.interval * len(pairs) + step.latency):
            number, phase = divmod(cycle, step.interval)
            ctx.set(step.i_u.valid, cycle < 0)
            if cycle < 0:
                row = [{"re": re, "im": im} for re, im in u[cycle].tolist()]
                ctx.set(step.i_u.payload, {"row": row, "last": cycle == -1})
            ctx.set(step.i.valid, phase == 0 and number < len(pairs))
            ctx.set(step.i.payload, pairs[number % len(pairs)].tolist())
            if ctx.get(step.o.valid):
                results[cycle] = [list(state) for state in ctx.get(step.o.payload).states]
            for is_enabled in [0] * (rng.geometric(0.7) - 1) + [1]:
                ctx.set(enable, is_enabled)
                await ctx.tick()

    simulator = Simulator(Fragment.get(EnableInserter(enable)(step), make_board()))
    simulator.add_clock(1e-8)
    simulator.add_testbench(drive)
    simulator.run()
    expected = pack_hermitian(step.model(u, pairs[:, 0], pairs[:, 1]).states).tolist()
    assert results == {f + 75 + 16 * number: pair for number, pair in enumerate(expected)}


@pytest.mark.parametrize("f", range(10, 25))
def test_a_step_keeps_its_bound_under_unitaries_and_projectors(f):
    rng = np.random.default_rng(f)
    u, a, b = operands.operators(rng, 3000, f), *(operands.states(rng, 3000, f) for _ in "ab")
    result = fixed.evolve(u, a, b, f)
    u, a, b = (x @ [1, 1j] / 2**f for x in (u, a, b))
    y = u @ np.array([*map(np.kron, a, b)]) @ u.conj().swapaxes(1, 2)
    y, weights = y.reshape(-1, 2, 2, 2, 2), np.trace(y, axis1=1, axis2=2).real
    traces = np.stack([np.einsum("nikjk->nij", y), np.einsum("nkikj->nij", y)], axis=1)
    unflagged = np.flatnonzero(~result.vanished & ~result.saturated)
    assert len(unflagged) > 2900
    for n in unflagged:
        errors = result.states[n] @ [1, 1j] - 2**f * traces[n] / weights[n]
        assert max(abs(errors.real).max(), abs(errors.imag).max()) <= bounds.evolve(weights[n], f)


@pytest.mark.parametrize(("device", "multipliers"), [("LFE5U-25F", 4), ("xc7a35t", 0)])
def test_a_block_has_vendor_cells_only_on_request(device, multipliers):
    for board, wanted in (
        (make_board(device), 0),
        (use_vendor_cells(make_board(device)), multipliers),
    ):
        circuit = rtlil.convert(TensorKronecker(interval=16), platform=board, ports=[])
        assert circuit.count("cell \\") == circuit.count("cell \\MULT18X18D") == wanted


@pytest.mark.filterwarnings("ignore::amaranth.hdl.UnusedElaboratable")
@pytest.mark.parametrize("f", [9, 25, 16.0])
@pytest.mark.parametrize("block", [TensorKronecker, TensorMac, TensorPartialTrace, TensorStep])
def test_a_block_refuses_a_format_that_it_lacks(block, f):
    timing = {} if block is TensorPartialTrace else {"interval": 16}
    with pytest.raises(ValueError, match=rf"^f must be .*, not {f}$"):
        block(f=f, **timing)


def test_the_widest_format_saturates_where_int64_would_wrap():
    """The trace 2⁻⁸ asks for a shift by 8, which would push bit 56 of a component out of int64."""
    f, y = 24, np.zeros((1, 2, 2, 2), np.int64)
    y[0, 0, 0, 0] = y[0, 1, 1, 0] = 1 << 2 * f - 8
    y[0, 0, 1, 0] = 1 << 55
    result = normalise.normalise(y, f)
    assert result.saturated
    assert result.states[0, 0, 1, 0] > 0


@pytest.mark.parametrize(
    ("name", "value"),
    [("u", np.eye(4)), ("u", np.eye(4, dtype=int)), ("a", [0.5, 0.5, 0, 0]), ("b", [1, 0, 0])],
)
def test_the_model_of_a_step_names_a_bad_argument(name, value):
    qubit = [2**14, 0, 0, 0]
    step = TensorStep(interval=16, f=14)
    good = {"u": algebra.identity(4, 14), "a": qubit, "b": qubit}
    assert not step.model(**good).saturated
    with pytest.raises(InvalidInput, match=f"^{name} must be integers"):
        step.model(**good | {name: value})
