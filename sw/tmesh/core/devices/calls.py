"""The calls of `TensorEngine` on floats, as the core and its check know them."""

import dataclasses
from collections.abc import Callable

import numpy as np

from tmesh.core.tensor.calls.passes import Arrays
from tmesh.core.tensor.operands.results import MINIMUM_WEIGHT


@dataclasses.dataclass(frozen=True, eq=False, slots=True)
class FloatCall:
    """A user's call, with the `method` of `StagedCalls` that it needs."""

    name: str
    method: str
    #: So many of the user's results, from the first on, are matrices that become `States`.
    matrices: int = 0
    #: Whether its error is usually within `tolerance.SINGLE_CALL_BOUND`.
    is_bounded: bool = True
    #: Turns the results of the method into those of the user, unless they are the same.
    present: Callable[[Arrays], Arrays] | None = None
    #: So many of the method's results reach the user, unless all do.
    used: int | None = None

    def select(self, results: Arrays) -> Arrays:
        """Return the user's results from those of the method."""
        return self.present(results) if self.present else results[: self.used]


def _present_weight(results: Arrays) -> Arrays:
    return *results[:2], np.asarray(np.maximum(results[2], MINIMUM_WEIGHT))


def _present_visibility(results: Arrays) -> Arrays:
    return results[0], np.minimum(np.maximum(results[2], 0.5), 1)


KRON, CONJUGATE, PARTIAL_TRACE, PURIFY = (
    FloatCall(name, name, matrices=1) for name in ("kron", "conjugate", "partial_trace", "purify")
)
PURITY, EIGVALSH, EIGH, ENTROPY = (
    FloatCall(name, name) for name in ("purity", "eigvalsh", "eigh", "entropy")
)
EVOLVE_PAIRS, EVOLVE_HYPEREDGES, APPLY_GATES = (
    FloatCall(name, name, matrices=1, is_bounded=False)
    for name in ("evolve_pairs", "evolve_hyperedges", "apply_gates")
)
EVOLVE = FloatCall("evolve", "evolve", matrices=2, used=2)
WEIGHED_EVOLVE = FloatCall("evolve", "evolve", matrices=2, present=_present_weight)
INTERFERE = FloatCall("interfere", "evolve", matrices=1, present=_present_visibility)

#: The entropy of a size that no engine has.
SIZED_ENTROPY = dataclasses.replace(ENTROPY, is_bounded=False)
