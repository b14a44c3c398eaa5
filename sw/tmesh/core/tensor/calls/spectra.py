"""The eigensolver by single commands, and for the sizes that no engine solves."""

from collections.abc import Callable

import numpy as np

from tmesh.core.isa.opcodes import Opcode
from tmesh.core.numeric import IntArray, Q
from tmesh.core.tensor.golden import entropy, jacobi, sized_jacobi
from tmesh.core.tensor.golden.operations import Reply
from tmesh.core.tensor.operands import packing
from tmesh.core.tensor.operands.packing import Spectra
from tmesh.core.tensor.operands.rounding import TriangleBatch
from tmesh.support.errors import NotSupported

#: The sizes that an engine's own solver takes.
ENGINE_SIZES = 2, 4


def solve_by_command(
    execute: Callable[[Opcode, IntArray, IntArray], Reply], x: TriangleBatch, q: Q, *, vectors: bool
) -> Spectra:
    """Solve `x` by a unit's `execute`. Raise `NotSupported` unless its size is an engine's."""
    if (n := x.order) not in ENGINE_SIZES:
        raise NotSupported(f"a chip solves the sizes 2 and 4; for size {n}, use `model`")
    matrices = packing.expand(x.round_all(), 4)
    opcode = packing.choose_opcode(n, vectors=vectors)
    reply = execute(opcode, np.broadcast_to(np.int64(0), matrices.shape), matrices)
    results = reply.values[:, :n], reply.y[:, :n, :n], reply.entropy
    return Spectra(reply.saturated, *map(q.value, results))


def solve_until_converged(x: IntArray, q: Q, *, vectors: bool, further_sweeps: int = 0) -> Spectra:
    """Solve packed triangles with norms below 2. An unconverged one gets one more sweep at a time.

    That ends, because each sweep shrinks the off-diagonal norm down to its rounding noise.
    """
    form = sized_jacobi.JacobiForm(packing.get_order(x), q.f, vectors)
    steps = form.steps + further_sweeps * form.sweep
    spectrum = sized_jacobi.eigh(packing.expand(x, form.n), q.f, vectors=vectors, steps=steps)
    values, clipped = jacobi.to_format(spectrum.values, q.f)
    nats = entropy.entropy(spectrum.values, q.f)
    spectra = Spectra(np.asarray(clipped.any(axis=-1)), q.value(values), entropy=q.value(nats))
    if spectrum.vectors is not None:
        spectra = spectra._replace(vectors=q.value(jacobi.to_format(spectrum.vectors, q.f)[0]))
    if len(rows := np.flatnonzero(spectrum.unconverged)):
        again = solve_until_converged(
            x[rows], q, vectors=vectors, further_sweeps=further_sweeps + 1
        )
        spectra.replace_rows(rows, again)
    return spectra
