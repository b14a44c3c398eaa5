"""The *single* calls of `TensorEngine`: all calls on floats but sweeps, hyperedges and circuits."""

import dataclasses
import functools
import operator
from collections.abc import Callable
from typing import Any

import numpy as np

from tmesh.core.tensor.operands import KAPPAS
from tmesh.core.tensor.passes import Arrays, MatrixCall
from tmesh.core.tensor.results import MINIMUM_WEIGHT


@dataclasses.dataclass(frozen=True, slots=True)
class SingleCall:
    """A user's call, with the `work` that it needs."""

    name: str
    work: MatrixCall
    #: So many of its last operands keep their shadows if they come back from earlier calls.
    states: int = 0
    #: Whether its results get shadows. Else it only passes them on, since it makes no loop alone.
    starts_run: bool = False
    #: Turns the results of the work into those of the user.
    present: Callable[[Arrays], Any] = operator.itemgetter(0)


def _present_weight(results: Arrays) -> tuple[Any, ...]:
    return *results[:2], np.asarray(np.maximum(results[2], MINIMUM_WEIGHT))


def _present_visibility(results: Arrays) -> tuple[Any, ...]:
    return results[0], np.minimum(np.maximum(results[2], 0.5), 1)


@functools.cache
def name_partial_trace(kept: tuple[int, ...]) -> SingleCall:
    """Return the partial trace that leaves the `kept` qubits."""
    return SingleCall("partial_trace", MatrixCall("partial_trace", (kept,)), states=1)


KEEP_ONE = name_partial_trace((0,)), name_partial_trace((1,))
KRON = SingleCall("kron", MatrixCall("kron"), states=2, starts_run=True)
CONJUGATE = SingleCall("conjugate", MatrixCall("conjugate"), states=1, starts_run=True)
EVOLVE = SingleCall(
    "evolve", MatrixCall("evolve"), states=2, starts_run=True, present=operator.itemgetter(0, 1)
)
WEIGHED_EVOLVE = dataclasses.replace(EVOLVE, present=_present_weight)
INTERFERE = dataclasses.replace(EVOLVE, name="interfere", present=_present_visibility)
PURIFY = {
    kappa: SingleCall("purify", MatrixCall("purify", (kappa,)), states=1, starts_run=True)
    for kappa in KAPPAS
}
PURITY = SingleCall("purity", MatrixCall("purity"))
EIGVALSH = SingleCall("eigvalsh", MatrixCall("eigvalsh"))
EIGH = SingleCall("eigh", MatrixCall("eigh"), present=tuple)
ENTROPY = SingleCall("entropy", MatrixCall("entropy"))
SHANNON_ENTROPY = SingleCall("entropy", MatrixCall("entropy", (True,)))
