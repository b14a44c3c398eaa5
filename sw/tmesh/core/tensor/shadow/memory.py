"""Remembers the shadows of a core's latest results, so that a loop of calls counts as one run.

A state *comes back* if an operand has its bits. Several results may have the same bits and yet
other shadows, as in a chain that rounding has stalled. The memory then takes the likeliest one:

1. the state in the same place, if the operand is a result's own array;
2. else one of the latest result that has these bits: that in the same place, if the result has the
   operand's shape, or else that with the greatest error.

A caller that passes one result's own array, but not that of the call's other state, has dropped the
other result. If that has the bits with which it entered its call, the operand is thus the caller's
original again, such as the fresh qubit of each collision.
"""

import collections
import operator
import weakref
from collections.abc import Callable, Hashable, Sequence

import numpy as np

from tmesh.core.numeric import ComplexArray, IntArray, Q
from tmesh.core.tensor.passes import Arrays
from tmesh.core.tensor.shadow.results import (
    CallShadows,
    KeptResult,
    Snapshot,
    flatten,
    hash_matrices,
    list_bits,
)

#: A result is remembered until the later ones take so many bytes, and are more than so many.
CAPACITY, LATER_RESULTS = 4 << 20, 4

#: Most calls start no loop. Their notes take only so many bytes, which the processor's cache holds.
_NOTES_CAPACITY = 1 << 17

#: The bytes that a result takes beside its numbers, roughly.
_OVERHEAD = 512

#: A result with more bytes is searched, since listing its matrices would take longer.
_MAX_LISTED_BYTES = 1 << 15

FindShadows = Callable[[], CallShadows]


class ShadowMemory:
    """The results of one core, whose format is `q`."""

    def __init__(self, q: Q) -> None:
        self._q, self._calls, self._size = q, 0, 0
        #: Each result, with the bytes of all results up to it, and with its keys in `_known`.
        self._results = collections.deque[tuple[KeptResult, int, list[Hashable]]]()
        #: The calls that are not yet among those, and the bytes of their first results.
        self._notes, self._noted = collections.deque[tuple[list[Snapshot], FindShadows]](), 0
        #: Results by the `id` of their array, by their slot and shape, and by a matrix's bits.
        self._known: dict[Hashable, KeptResult] = {}
        #: The last so many of `_results` are not yet known by their bits.
        self._unlisted = 0
        self._large: list[KeptResult] = []

    def __reduce__(self) -> tuple[type, tuple[Q]]:
        return ShadowMemory, (self._q,)  # a copy of a core starts its own runs

    def remember(self, arrays: Arrays, find_shadows: FindShadows) -> None:
        """Keep the `arrays` that a call returns, with their shadows."""
        self._add_results(_take_snapshots(arrays), find_shadows)

    def note(self, arrays: Arrays, find_shadows: FindShadows) -> None:
        """Do the work of `remember` only at the next `recall`, if that comes soon."""
        while self._noted > _NOTES_CAPACITY:
            snapshots, _ = self._notes.popleft()
            self._noted -= len(snapshots[0][-1])
        self._notes.append((_take_snapshots(arrays), find_shadows))
        self._noted += arrays[0].nbytes

    def recall(self, states: Arrays) -> list[ComplexArray | None]:
        """Return a call's `states` with the shadow of each matrix that comes back.

        An array in which none does is None.
        """
        while self._notes:
            self._add_results(*self._notes.popleft())
        self._noted = 0
        owners = [self._find_owner(x) for x in states]
        has_owner = any(owners)
        return [
            self._recall_array(x, slot, owner, renews=has_owner and not owner)
            for slot, (x, owner) in enumerate(zip(states, owners, strict=True))
        ]

    def forget(self, x: ComplexArray, slot: int) -> None:
        """End the run of `x`, so that a new array with the same bits starts without its error."""
        known, hashes = self._list_results(), hash_matrices(flatten(x))
        for key in (slot, x.shape), *list_bits(x):
            known.pop(key, None)
        self._large = [each for each in self._large if not np.isin(hashes, each.hashes).any()]

    def _find_owner(self, x: ComplexArray) -> KeptResult | None:
        result = self._known.get(id(x))
        return result if result and result.array() is x and result.shape == x.shape else None

    def _recall_array(
        self, x: ComplexArray, slot: int, owner: KeptResult | None, *, renews: bool
    ) -> ComplexArray | None:
        if not self._results:
            return None
        likely = owner or self._known.get((slot, x.shape))
        is_certain = bool(owner or (likely and likely.call == self._calls))
        if likely and is_certain and likely.data == x.tobytes():
            return likely.find_shadows(renews_unchanged=renews)
        if x.size == x.shape[-1] ** 2 and not self._large:  # one look-up is enough
            result = self._list_results().get(list_bits(x)[0])
            if not result or result.shape == x.shape:
                return result.find_shadows(renews_unchanged=renews) if result else None
        with np.errstate(all="ignore"):  # the numbers may not be checked yet
            shadows = self._recall_rows(flatten(x), likely, is_certain, renews)
        return None if shadows is None else shadows.reshape(x.shape)

    def _recall_rows(
        self, given: ComplexArray, likely: KeptResult | None, is_certain: bool, renews: bool
    ) -> ComplexArray | None:
        """Recall each matrix. Unless it `is_certain`, a later result overrules the `likely`."""
        first = given[:, 0, 0].real * (2 / self._q.lsb)
        if not len(rows := np.flatnonzero(first == np.rint(first))):
            return None  # a result starts with a multiple of half an LSB
        shadows, calls = given.copy(), np.zeros(len(given), np.int64)

        def take(result: KeptResult, rows: IntArray, own: IntArray) -> None:
            """Take the shadows in the result's `own` rows for those `rows` that equal them."""
            is_equal = (given[rows] == result.states[own]).all(axis=(1, 2))
            if np.count_nonzero(is_equal):
                known = flatten(result.find_shadows(renews_unchanged=renews))
                shadows[rows[is_equal]], calls[rows[is_equal]] = known[own[is_equal]], result.call

        if likely:
            take(likely, rows, rows)
            rows = rows[calls[rows] == 0] if is_certain else rows
        candidates = self._list_candidates(given[rows]) if len(rows) else []
        hashes = hash_matrices(given[rows]) if candidates else rows
        for result in candidates:
            if not np.count_nonzero(is_earlier := calls[rows] < result.call):
                break
            take(result, rows[is_earlier], result.locate(hashes[is_earlier]))
        return shadows if np.count_nonzero(calls) else None

    def _list_candidates(self, x: ComplexArray) -> Sequence[KeptResult]:
        """List the results that may have any of the matrices `x`, from the latest on."""
        owners = {*map(self._list_results().get, list_bits(x)), *self._large}
        results = [result for result in owners if result and result.shape[-1] == x.shape[-1]]
        return sorted(results, key=operator.attrgetter("call", "slot"), reverse=True)

    def _list_results(self) -> dict[Hashable, KeptResult]:
        """Return `_known` with the bits of all small results. A plain loop never needs those."""
        for place in range(-min(self._unlisted, len(self._results)), 0):
            result, _, keys = self._results[place]
            if len(result.data) <= _MAX_LISTED_BYTES:
                for bits in list_bits(np.ndarray(result.shape, np.complex128, result.data)):
                    self._known[bits] = result
                    keys.append(bits)
        self._unlisted = 0
        return self._known

    def _add_results(self, snapshots: list[Snapshot], find_shadows: FindShadows) -> None:
        results, known = self._results, self._known
        self._calls += 1
        for slot, snapshot in enumerate(snapshots):
            result = KeptResult(snapshot, self._calls, slot, find_shadows)
            keys: list[Hashable] = [id(result.array()), (slot, result.shape)]
            known[keys[0]] = known[keys[1]] = result
            self._size += 2 * len(result.data) + _OVERHEAD
            results.append((result, self._size, keys))
            if len(result.data) > _MAX_LISTED_BYTES:
                self._large.append(result)
        self._unlisted += len(snapshots)
        while self._size - results[0][1] > CAPACITY and len(results) > LATER_RESULTS + 1:
            oldest, _, keys = results.popleft()
            for key in keys:
                if known.get(key) is oldest:
                    del known[key]
            if self._large[:1] == [oldest]:
                del self._large[0]


def _take_snapshots(arrays: Arrays) -> list[Snapshot]:
    return [(weakref.ref(x), x.shape, x.tobytes()) for x in arrays]
