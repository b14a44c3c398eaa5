"""Runs a whole call on floating-point matrices by a compiled *pass*, with little Python.

A *plan* holds all that follows from a call's options and shapes, so a further call with those only
allocates its results. A pass only accepts: it marks each row that it doubts, and `mend_rows` leaves
those to the plain version. That alone refuses an operand, and counts an overflow.
"""

import contextlib
import dataclasses
import functools
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.core.compiler.helpers import COUNT_BITS
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.operands.programs import BoundedCache, count_bytes
from tmesh.support.errors import InvalidInput

Shape = tuple[int, ...]
Arrays = Sequence[npt.NDArray[Any]]

#: The hashable arguments of a call, which follow its arrays.
Options = tuple[Any, ...]

#: So few matrices load a kernel only in a loop. NumPy takes 1 to 2 ms for them.
FEW_MATRICES = 128

#: Up to so many steps and states, a sweep or a run of hyperedges is one pass.
SHORT_SWEEPS = 1024

#: A pass counts its doubtful rows in these bits. The higher ones count its *unusual* rows, whose
#: results stand: a step with a small weight, or a matrix that needs scaling.
_DOUBTFUL = (1 << COUNT_BITS) - 1


@dataclasses.dataclass(frozen=True, slots=True)
class CallPlan:
    """A pass for operands of certain shapes."""

    #: Takes the operands, the results and the marks, and returns the counts.
    kernel: Callable[..., int]
    allocators: list[Callable[[], npt.NDArray[Any]]]  #: of the results
    #: Zeros with the batch's leading axes, until a pass marks a row. Without any, it is one row.
    marks: IntArray
    scratch_bytes: int = 0


#: Returns the plan for a method with these options and shapes. It returns None if there is none,
#: and False if its kernel is not worth loading yet.
Planner = Callable[[str, Options, list[Shape]], CallPlan | bool | None]

#: The bytes of the plans that a runner keeps. Each size of a batch has its own, with its marks.
PLAN_BYTES = 4 << 20


class PassRunner:
    """Runs calls by the passes of a `planner`, or else by the methods of the `plain` version.

    It serves one thread at a time.
    """

    def __init__(self, plain: Any, planner: Planner) -> None:
        self.plain, self._planner = plain, planner
        self._plans = BoundedCache(PLAN_BYTES)

    def __reduce__(self) -> tuple[Any, ...]:
        return PassRunner, (self.plain, self._planner)  # kernels cannot be copied

    def run(self, method: str, options: Options, operands: Arrays) -> tuple[Arrays, bool]:
        """Return the results for C-contiguous `operands`, and whether any row may be unusual."""
        if len(operands) == 1:  # a small batch takes about as long as these lines
            key: tuple[Any, ...] = method, options, operands[0].shape
        else:
            key = method, options, *[x.shape for x in operands]
        if not (plan := self._plans.get(key) or self.find_plan(key)):
            return self._run_plainly(method, options, *operands), True
        kernel, allocators, marks = plan.kernel, plan.allocators, plan.marks
        if len(operands) == len(allocators) == 1:
            outputs = [allocators[0]()]
            counts = kernel(operands[0], outputs[0], marks)
        else:
            outputs = [allocate() for allocate in allocators]
            counts = kernel(*operands, *outputs, marks)
        if counts & _DOUBTFUL:
            plain = functools.partial(self._run_plainly, method, options)
            mend_rows(plain, operands, outputs, marks)
        return outputs, counts != 0

    def find_plan(self, key: tuple[Any, ...]) -> CallPlan | None:
        """Return the plan for a method, its options, and the shape of each operand."""
        if key in self._plans:
            return self._plans[key]
        method, options, *shapes = key
        plan = self._planner(method, options, shapes)
        if isinstance(plan, bool):
            return None
        size = plan.marks.nbytes + plan.scratch_bytes if plan else 0
        self._plans.store(key, plan, size + count_bytes(options))
        return plan

    def _run_plainly(self, method: str, options: Options, *operands: Any) -> Arrays:
        results = getattr(self.plain, method)(*map(np.asarray, operands), *options)
        return [np.asarray(result, order="C") for result in results]


def mend_rows(
    plain: Callable[..., Arrays], operands: Arrays, outputs: Arrays, marks: IntArray
) -> None:
    """Let the `plain` version compute the marked rows of the `outputs` again, and clear the marks.

    If it refuses one of these rows, it gets the whole batch, so that its error has the right index.
    """
    is_doubtful = marks != 0
    marks.fill(0)
    if marks.ndim:
        rows = [
            x if x.ndim == 2 else np.broadcast_to(x, marks.shape + x.shape[-2:])[is_doubtful]
            for x in map(np.asarray, operands)
        ]
        with contextlib.suppress(InvalidInput):
            for output, mended in zip(outputs, plain(*rows), strict=True):
                output[is_doubtful] = mended
            return
    for output, mended in zip(outputs, plain(*operands), strict=True):
        output[...] = mended.reshape(output.shape)


def find_lead(shapes: Sequence[Shape]) -> Shape | None:
    """Return the leading axes of a batch. Return None unless it has valid shapes, and any row."""
    if any(len(shape) < 2 or shape[-1] != shape[-2] or 0 in shape for shape in shapes):
        return None
    with contextlib.suppress(ValueError):
        return np.broadcast_shapes(*(shape[:-2] for shape in shapes))
    return None
