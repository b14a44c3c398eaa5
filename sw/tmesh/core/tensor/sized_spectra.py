"""A device's spectra of the sizes that no engine solves, with the bits of `golden.sized_jacobi`."""

import numpy as np

from tmesh.core.numeric import IntArray, Q
from tmesh.core.tensor import packing
from tmesh.core.tensor.golden import entropy, jacobi, sized_jacobi
from tmesh.core.tensor.packing import Spectra

#: The sizes that an engine's own solver takes.
ENGINE_SIZES = 2, 4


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
