"""Runs a call on floating-point matrices by one compiled pass, with little Python around it.

A *plan* holds all that follows from the shapes of a call's operands, so a further call with those
shapes only allocates its results. The pass marks the rows that it doubts. The plain version of the
call computes those again, and it alone refuses an operand.
"""

import contextlib
import dataclasses
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.core.compiler.helpers import COUNT_BITS
from tmesh.core.numeric import ComplexArray, IntArray, Q
from tmesh.core.tensor import results
from tmesh.support.errors import InvalidInput

Shape = tuple[int, ...]
Arrays = Sequence[npt.NDArray[Any]]

#: The bit of the first flag of `mark_row`, for a row that is in doubt. Each further flag belongs to
#: a result, and marks a state whose Bloch vector may need shortening.
DOUBTFUL = 1

#: A pass counts its marked rows in these bits. The higher ones count its *suspect* rows, which the
#: tolerance check must see: an operand may be an earlier result, or the error has no small bound.
_MARKED = (1 << COUNT_BITS) - 1

#: The bytes of the plans that a core keeps, and roughly those of one plan without its marks.
_CAPACITY, _PLAN_BYTES = 1 << 20, 1 << 12


@dataclasses.dataclass(frozen=True, eq=False, slots=True)
class MatrixCall:
    """A method of `StagedCalls`, with its options. Plans know it by its identity."""

    method: str
    options: tuple[Any, ...] = ()


@dataclasses.dataclass(frozen=True, slots=True)
class CallPlan:
    """A pass for operands of certain shapes."""

    #: Takes the operands, the results and the marks, and returns the counts.
    kernel: Callable[..., int]
    allocators: list[Callable[[], npt.NDArray[Any]]]  #: of the results
    marks: IntArray  #: zeros with the batch's leading axes, until a pass marks a row


#: Returns the plan for a call on operands with these shapes. It returns None if there is none, and
#: False if its kernel is not worth loading yet.
Planner = Callable[[MatrixCall, list[Shape]], CallPlan | bool | None]


def find_lead(shapes: Sequence[Shape]) -> Shape | None:
    """Return the leading axes of a batch. Return None unless it has valid shapes, and any row."""
    if any(len(shape) < 2 or shape[-1] != shape[-2] or 0 in shape for shape in shapes):
        return None
    with contextlib.suppress(ValueError):
        return np.broadcast_shapes(*(shape[:-2] for shape in shapes))
    return None


class PassRunner:
    """Runs calls by the passes of a `planner`, or else by the methods of the `plain` version.

    It serves one thread at a time.
    """

    def __init__(self, plain: Any, planner: Planner | None, q: Q) -> None:
        self._plain, self._planner, self._q = plain, planner, q
        self._plans: dict[tuple[Any, ...], CallPlan | None] = {}
        self._size = 0

    def __reduce__(self) -> tuple[Any, ...]:
        return PassRunner, (self._plain, self._planner, self._q)  # kernels cannot be copied

    def run(self, call: MatrixCall, operands: Sequence[ComplexArray]) -> tuple[Arrays, bool]:
        """Return the results for C-contiguous `operands`, and whether any row may be suspect."""
        if len(operands) == 1:  # a small batch takes about as long as these lines
            key: tuple[Any, ...] = call, operands[0].shape
        else:
            key = call, *[x.shape for x in operands]
        if not (plan := self._plans.get(key) or self._make_plan(key)):
            return self._run_plainly(call, operands), True
        kernel, allocators, marks = plan.kernel, plan.allocators, plan.marks
        if len(operands) == len(allocators) == 1:
            outputs = [allocators[0]()]
            counts = kernel(operands[0], outputs[0], marks)
        else:
            outputs = [allocate() for allocate in allocators]
            counts = kernel(*operands, *outputs, marks)
        if not counts:
            return outputs, False
        if counts & _MARKED:
            used = marks.copy()
            marks.fill(0)
            self._mend_rows(call, operands, outputs, used)
        return outputs, True

    def _make_plan(self, key: tuple[Any, ...]) -> CallPlan | None:
        if key in self._plans or not self._planner:
            return None
        call, *shapes = key
        plan = self._planner(call, shapes)
        if isinstance(plan, bool):
            return None
        if self._size > _CAPACITY:
            self._plans, self._size = {}, 0
        self._size += _PLAN_BYTES + (plan.marks.nbytes if plan else 0)
        self._plans[key] = plan
        return plan

    def _run_plainly(self, call: MatrixCall, operands: Sequence[ComplexArray]) -> Arrays:
        return getattr(self._plain, call.method)(*operands, *call.options)

    def _mend_rows(
        self, call: MatrixCall, operands: Sequence[ComplexArray], outputs: Arrays, marks: IntArray
    ) -> None:
        for place, states in enumerate(outputs, 1):
            if (is_long := marks & (DOUBTFUL | 1 << place) == 1 << place).any():
                states[is_long] = results.states(states[is_long], self._q)
        if not (is_doubtful := marks & DOUBTFUL != 0).any():
            return
        rows = [
            x if x.ndim == 2 else np.broadcast_to(x, marks.shape + x.shape[-2:])[is_doubtful]
            for x in operands
        ]
        saturations = self._plain.unit.saturations
        with contextlib.suppress(InvalidInput):
            for output, mended in zip(outputs, self._run_plainly(call, rows), strict=True):
                output[is_doubtful] = mended
            return
        self._plain.unit.saturations = saturations
        self._run_plainly(call, operands)  # its error has the index in the caller's batch
