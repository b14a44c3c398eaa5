"""The shadow of a call that is within its bound, which waits until a result is used."""

import functools

import numpy as np

from tmesh.core.config import CoreConfig
from tmesh.core.devices.calls import FloatCall
from tmesh.core.devices.turns import find_lock
from tmesh.core.numeric import ComplexArray
from tmesh.core.tensor.calls.passes import Arrays, Options, PassRunner
from tmesh.core.tensor.calls.stages import StagedCalls
from tmesh.core.tensor.exact import plain
from tmesh.core.tensor.exact.shadow import open_shadow
from tmesh.core.tensor.exact.values import DeferredValue, StoredValue, build_value
from tmesh.core.tensor.twin.unit import TwinUnit
from tmesh.support.errors import InvalidInput

#: A deferred shadow copies an operand of up to so many bytes, and only refers to a larger one.
COPIED_BYTES = 4 << 20


def open_twin(config: CoreConfig) -> PassRunner:
    """Return the calls of `model`, whose overflows no core counts."""
    unit = TwinUnit(config)
    return PassRunner(StagedCalls(unit), unit.plan_call)


class Replayer:
    """Repeats calls for any thread, also after their core has closed."""

    def __init__(self, config: CoreConfig) -> None:
        self.twin, self.shadow = open_twin(config), open_shadow()


#: Returns the `Replayer` that all cores of a configuration share.
find_replayer = functools.cache(Replayer)


class DeferredShadow:
    """The values of one call's matrices.

    If the caller has overwritten a large operand meanwhile, the twin's bits differ from those that
    a result shows. That result then means its own numbers.
    """

    __slots__ = "_call", "_operands", "_options", "_replayer", "_seen", "_values"

    def __init__(
        self,
        replayer: Replayer,
        call: FloatCall,
        options: Options,
        operands: Arrays,
    ) -> None:
        self._replayer, self._call, self._options = replayer, call, options
        self._operands = [
            x.copy() if x.nbytes <= COPIED_BYTES else x.view() for x in map(np.asarray, operands)
        ]
        self._values: list[StoredValue] = []

    def find_value(self, place: int) -> StoredValue | None:
        """Return the value of the result at a `place`, or None if an operand is no longer valid."""
        with find_lock(self._replayer):
            if self._operands:
                self._values = self._compute_values()
                self._operands = []
        return self._values[place] if self._values else None

    def _compute_values(self) -> list[StoredValue]:
        work = self._call.method, self._options, self._operands
        try:
            seen = self._replayer.twin.run(*work)[0]
        except InvalidInput:
            return []
        return list(map(StoredValue, seen, self._replayer.shadow.run(*work)[0]))


def defer_trace(x: ComplexArray, kept: tuple[int, ...], result: ComplexArray) -> DeferredValue:
    """Return the value of a partial trace. It keeps only its terms, since `x` may be far larger."""
    terms, seen = plain.gather_terms(np.asarray(x), kept), result.copy()
    return lambda: build_value(seen, plain.sum_terms(terms))
