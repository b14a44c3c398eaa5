"""Remembers the shadows of a core's latest results, so that a loop of calls counts as one run.

A state *comes back* if an operand has its bits. Several results may have the same bits and yet
other shadows, as in a chain that rounding has stalled. The memory then takes the likeliest one:

1. the state in the same place, if the operand is a result's own array;
2. else one of the latest result that has these bits: that in the same place, if the result has the
   operand's shape, or else that with the greatest error.
"""

import collections
import functools
import weakref
from collections.abc import Callable, Hashable

import numpy as np

from tmesh.core.numeric import ComplexArray, Q
from tmesh.core.tensor.passes import Arrays

#: A result is remembered until the later ones take so many bytes, and are more than so many.
CAPACITY, LATER_RESULTS = 4 << 20, 4

#: Most calls start no loop. Their notes take only so many bytes, which the processor's cache holds.
_NOTES_CAPACITY = 1 << 17

#: The bytes that a result takes beside its numbers, roughly.
_OVERHEAD = 512

#: Returns the shadows of all results of a call.
FindShadows = Callable[[], Arrays]

#: A result's array, and its shape and bytes when the call returned it.
_Snapshot = tuple[weakref.ref[ComplexArray], tuple[int, ...], bytes]


class _Result:
    """A result, by the number of its `call` and by its `slot` among that call's results."""

    def __init__(
        self, snapshot: _Snapshot, call: int, slot: int, find_shadows: FindShadows
    ) -> None:
        self.array, self.shape, self.data = snapshot
        self.call, self._slot, self._find_shadows = call, slot, find_shadows
        self.keys: list[Hashable] = [id(self.array()), (slot, self.shape)]
        self.end = 0  #: the bytes of all results up to this one

    def find_shadows(self) -> ComplexArray:
        return self._find_shadows()[self._slot]

    @property
    def states(self) -> ComplexArray:
        return np.frombuffer(self.data, np.complex128).reshape(self.shape)

    @functools.cached_property
    def shadows_by_bits(self) -> dict[bytes, ComplexArray]:
        states, shadows = _flatten(self.states), _flatten(self.find_shadows())
        if len(states) > 1:
            order = np.argsort(abs(states - shadows).max(axis=(1, 2)))
            states, shadows = states[order], shadows[order]
        return dict(zip(_list_bits(states), shadows, strict=True))


class ShadowMemory:
    """The results of one core, whose format is `q`."""

    def __init__(self, q: Q) -> None:
        self._q, self._calls, self._size = q, 0, 0
        self._results = collections.deque[_Result]()
        #: The calls that are not yet among those, and the bytes of their first results.
        self._notes, self._noted = collections.deque[tuple[list[_Snapshot], FindShadows]](), 0
        #: The last so many of `_results` are not yet known by the bits of their matrices.
        self._unlisted = 0
        #: Results by the `id` of their array, by their slot and shape, and by a matrix's bits.
        self._known: dict[Hashable, _Result] = {}

    def __reduce__(self) -> tuple[type, tuple[Q]]:
        return ShadowMemory, (self._q,)  # a copy of a core starts its own runs

    def remember(self, arrays: Arrays, find_shadows: FindShadows) -> None:
        """Keep the `arrays` that a call returns, with their shadows."""
        self._add_results([(weakref.ref(x), x.shape, x.tobytes()) for x in arrays], find_shadows)

    def note(self, arrays: Arrays, find_shadows: FindShadows) -> None:
        """Do the work of `remember` only at the next `recall`, if that comes soon."""
        snapshots, notes = [(weakref.ref(x), x.shape, x.tobytes()) for x in arrays], self._notes
        while self._noted > _NOTES_CAPACITY:
            self._noted -= len(notes.popleft()[0][0][2])
        notes.append((snapshots, find_shadows))
        self._noted += arrays[0].nbytes

    def recall(self, x: ComplexArray, slot: int) -> ComplexArray | None:
        """Return `x` with the shadow of each matrix that comes back, or None if none does.

        `slot` is its place among the call's states.
        """
        while self._notes:
            self._add_results(*self._notes.popleft())
        self._noted = 0
        if not self._results:
            return None
        result = self._known.get(id(x))
        is_certain = bool(result and result.array() is x and result.shape == x.shape)
        if not is_certain:
            result = self._known.get((slot, x.shape))
            is_certain = bool(result and result.call == self._calls)
        if result and is_certain and result.data == x.tobytes():
            return result.find_shadows()
        if x.size == x.shape[-1] ** 2:
            result = self._list_results().get(bits := (x + 0).tobytes())
            return result.shadows_by_bits[bits].reshape(x.shape) if result else None
        shadows = self._recall_rows(_flatten(x), result, is_certain)
        return None if shadows is None else shadows.reshape(x.shape)

    def forget(self, x: ComplexArray, slot: int) -> None:
        """End the run of `x`, so that a new array with the same bits starts without its error."""
        known = self._list_results()
        for key in (slot, x.shape), *_list_bits(_flatten(x)):
            known.pop(key, None)

    def _recall_rows(
        self, given: ComplexArray, likely: _Result | None, is_certain: bool
    ) -> ComplexArray | None:
        """Recall each matrix. Unless it `is_certain`, a later result overrules the `likely`."""
        first = given[:, 0, 0].real / self._q.lsb
        if not (is_open := first == np.rint(first)).any():
            return None  # a result starts with a multiple of an LSB
        shadows, calls = given.copy(), np.zeros(len(given), np.int64)
        if likely and (is_same := (given == _flatten(likely.states)).all(axis=(1, 2))).any():
            shadows[is_same], calls[is_same] = _flatten(likely.find_shadows())[is_same], likely.call
            is_open &= ~(is_same & is_certain)
        if len(rows := np.flatnonzero(is_open)):
            known = self._list_results()
            for row, bits in zip(rows.tolist(), _list_bits(given[rows]), strict=True):
                if (result := known.get(bits)) and result.call > calls[row]:
                    shadows[row], calls[row] = result.shadows_by_bits[bits], result.call
        return shadows if calls.any() else None

    def _add_results(self, snapshots: list[_Snapshot], find_shadows: FindShadows) -> None:
        results, known = self._results, self._known
        self._calls += 1
        for slot, snapshot in enumerate(snapshots):
            result = _Result(snapshot, self._calls, slot, find_shadows)
            known[result.keys[0]] = known[result.keys[1]] = result
            result.end = self._size = self._size + 2 * len(result.data) + _OVERHEAD
            results.append(result)
        self._unlisted += len(snapshots)
        while self._size - results[0].end > CAPACITY and len(results) > LATER_RESULTS + 1:
            oldest = results.popleft()
            for key in oldest.keys:
                if known.get(key) is oldest:
                    del known[key]

    def _list_results(self) -> dict[Hashable, _Result]:
        """Return `_known` with the bits of all matrices. A plain loop never needs those."""
        for place in range(-min(self._unlisted, len(self._results)), 0):
            result = self._results[place]
            keys = _list_bits(_flatten(result.states))
            self._known.update(dict.fromkeys(keys, result))
            result.keys += keys
        self._unlisted = 0
        return self._known


def _flatten(x: ComplexArray) -> ComplexArray:
    return x.reshape(-1, *x.shape[-2:])


def _list_bits(x: ComplexArray) -> list[bytes]:
    """List the bytes of each matrix (m, n, n). Adding 0 turns −0 into 0."""
    data, size = (x + 0).tobytes(), x.shape[-1] ** 2 * x.itemsize
    return [data[start : start + size] for start in range(0, len(data), size)]
