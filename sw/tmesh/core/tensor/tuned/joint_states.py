"""The check of `operands.check_joint_state`, with one compiled pass over the entries."""

import numpy as np

from tmesh.core.compiler.emitting import FLOAT, INT64, EmittedKernel, Routine, Symbol
from tmesh.core.numeric import ComplexArray
from tmesh.core.tensor import norms
from tmesh.core.tensor.golden.reference import trace
from tmesh.core.tensor.operands import MatrixOperand, find_state_limit


def check_states(x: MatrixOperand) -> ComplexArray:
    """Return ``x.check()`` as a batch (m, n, n). Only a doubtful operand takes that slower way."""
    given = np.ascontiguousarray(x.flatten(x.array))
    states = np.empty_like(given)
    parts = given.view(np.float64), states.view(np.float64)
    is_doubtful = _symmetrise(len(given), x.order, x.q.lsb / 4, *parts)
    limit = find_state_limit(x.q)
    if is_doubtful or (trace(states).real > 1 + limit).any() or not norms.are_above(states, -limit):
        return x.flatten(x.check())
    return states


@EmittedKernel
def _symmetrise(code: Routine, *symbols: Symbol) -> Symbol:
    """Write (X + X†)/2. Return nonzero if a part is large or NaN, or X − X† exceeds `skew`."""
    count, size, skew, given, states = symbols
    builder = code.builder
    doubts = code.allocate(INT64)
    doubts[0] = 0
    with code.loop(0, count) as state, code.loop(0, size) as i, code.loop(i, size) as j:
        upper, lower = (
            ((state * size + row) * size + column) * 2 for row, column in ((i, j), (j, i))
        )
        for part, sign in enumerate((1.0, -1.0)):
            own = builder.load(given.skip(upper + part).value)
            mirrored = builder.fmul(builder.load(given.skip(lower + part).value), FLOAT(sign))
            for number, limit in (own, FLOAT(1.5)), (builder.fsub(own, mirrored), skew.value):
                is_beyond = builder.fcmp_unordered(">", code.call("fabs.f64", number), limit)
                doubts[0] |= Symbol(code, is_beyond)
            mean = builder.fmul(builder.fadd(own, mirrored), FLOAT(0.5))
            states[lower + part] = Symbol(code, builder.fmul(mean, FLOAT(sign)))
            states[upper + part] = Symbol(code, mean)
    return doubts[0]
