"""Reads pairs and hyperedges: rows of indices into a call's states."""

import contextlib
import itertools

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.core.tensor.operands.joint_states import MAX_QUBITS
from tmesh.core.tensor.operands.programs import prepared
from tmesh.support import checks
from tmesh.support.errors import InvalidInput


def read_pairs(value: object, states: int) -> IntArray:
    """Return `value` as contiguous indices (m, 2) of two different ones of so many `states`."""
    if type(value) is not np.ndarray:
        value = checks.rows("pairs", _convert_list(value), 2)
    return _check_pairs(value, states)


def read_hyperedges(value: object, states: int) -> IntArray:
    """Do the work of `read_pairs` for rows (m, k)."""
    if not isinstance(value := _convert_list(value), np.ndarray):
        entries = checks.items("hyperedges", value)
        sizes = sorted({len(row) for row in entries if isinstance(row, list | tuple | range)})
        if len(sizes) > 1:
            raise InvalidInput(f"hyperedges must have one size in each call, not the sizes {sizes}")
    if type(value) is not np.ndarray:
        value = checks.integers("hyperedges", value, " (m, k)")
    return _check_hyperedges(value, states)


def _convert_list(value: object) -> object:
    """Convert plain rows of ints sooner than the general checks do. Leave all else to those."""
    if (
        type(value) is list
        and set(map(type, value)) <= {tuple, list}
        and set(map(type, itertools.chain.from_iterable(value))) == {int}
    ):
        with contextlib.suppress(ValueError, OverflowError):
            return np.array(value, np.int64)
    return value


@prepared
def _check_pairs(value: object, states: int) -> IntArray:
    rows = _check_members("pairs", checks.rows("pairs", value, 2), states)
    return checks.different("pairs", rows, "state")


@prepared
def _check_hyperedges(value: object, states: int) -> IntArray:
    rows = checks.integers("hyperedges", value, " (m, k)")
    if rows.shape == (0,):
        return np.empty((0, MAX_QUBITS), np.int64)
    if rows.ndim != 2 or not 2 <= rows.shape[1] <= MAX_QUBITS:
        raise InvalidInput(
            f"hyperedges must have shape (m, k) with k from 2 to {MAX_QUBITS}, not {rows.shape}"
        )
    ordered = np.sort(rows := _check_members("hyperedges", rows, states), axis=1)
    if (is_twice := ordered[:, 1:] == ordered[:, :-1]).any():
        row, place = np.argwhere(is_twice)[0]
        raise InvalidInput(f"hyperedges[{row}] names the state {ordered[row, place]} twice")
    return rows


def _check_members(name: str, rows: IntArray, states: int) -> IntArray:
    """Return a contiguous copy of `rows`, if each entry is an index into so many `states`."""
    if np.count_nonzero(is_outside := rows.view(np.uint64) >= states):
        row = np.argwhere(is_outside)[0, 0]
        checks.numbered(f"{name}[{row}]", rows[row], states, "states")
    return rows.copy()
