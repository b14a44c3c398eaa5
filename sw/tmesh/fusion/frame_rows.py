"""Checks the arrays of `tmesh.find_frames`, and merges their m rows into a connected mesh."""

from typing import Any, NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.repeats import OUTSIDE as OUTSIDE
from tmesh.fusion.repeats import MergedLinks, merge_repeats, orient_rows
from tmesh.fusion.sheaf.links import Links
from tmesh.fusion.sheaf.motions import overlap
from tmesh.fusion.sheaf.walks import Adjacency, sort_keys
from tmesh.support.errors import InvalidInput

#: The results have an entry for each number up to the greatest, so a stray id must not set that.
MAX_AGENT = (1 << 22) - 1

#: How far R Rᵀ may differ from the identity. A matrix that was printed with two decimals passes.
_SKEW = 0.02


class MergedRows(NamedTuple):
    """A connected component of a mesh, with n agents and k links."""

    agents: IntArray  #: (n,): the caller's number of each agent of `links`
    links: Links
    weights: FloatArray  #: (k,): the sums of the rows' weights
    places: IntArray  #: (m,): each row's link; negative if it has none


def check_rows(pairs: Any, rotations: Any, weights: Any) -> tuple[IntArray, FloatArray, FloatArray]:
    """Return the ends (2, m), unit quaternions (4, m) and weights (m,) up to 1."""
    pairs = _read_numbers("pairs", pairs, (None, 2))
    is_agent = (pairs >= 0) & (pairs <= MAX_AGENT) & (pairs == np.floor(pairs))
    rule = f"be two whole numbers from 0 to {MAX_AGENT:,}"
    _check_each("pairs", pairs, is_agent[:, 0] & is_agent[:, 1], rule)
    _check_each("pairs", pairs, pairs[:, 0] != pairs[:, 1], "join two different agents")
    quaternions = _read_rotations(rotations, len(pairs))
    weights = np.ones(len(pairs)) if weights is None else weights
    weights = _read_numbers("weights", weights, (len(pairs),)).astype(np.float64)
    _check_each("weights", weights, (weights >= 0) & (weights < np.inf), "be finite and 0 or more")
    if not weights.any():
        raise InvalidInput("weights must leave at least one link, but all are 0")
    return np.array(pairs.T, np.int64, order="C"), quaternions, weights / weights.max()


def _read_rotations(rotations: Any, count: int) -> FloatArray:
    from scipy.spatial.transform import Rotation

    if isinstance(rotations, list | tuple) and {*map(type, rotations)} == {Rotation}:
        rotations = Rotation.concatenate(rotations)
    if not isinstance(rotations, Rotation):
        matrices = _read_numbers("rotations", rotations, (count, 3, 3)).astype(np.float64)
        with np.errstate(all="ignore"):
            skews = np.abs(matrices @ matrices.swapaxes(1, 2) - np.eye(3)).max(axis=(1, 2))
            is_rotation = (skews <= _SKEW) & (np.linalg.det(matrices) > 0)
        _check_each("rotations", matrices, is_rotation, "be orthogonal with the determinant 1")
        rotations = Rotation.from_matrix(matrices)
    quaternions = np.atleast_2d(rotations.as_quat())
    if quaternions.shape != (count, 4):
        given = " × ".join(map(str, quaternions.shape[:-1]))
        raise InvalidInput(f"rotations must hold one for each of the {count} pairs, not {given}")
    batch = np.ascontiguousarray(quaternions.T[[3, 0, 1, 2]], np.float64)
    _check_each("rotations", quaternions, overlap(batch, batch) > 0.5, "be a unit quaternion")
    return batch


def _read_numbers(name: str, given: Any, shape: tuple[int | None, ...]) -> Any:
    """Return `given` as an array of real numbers. None in the `shape` stands for any m ≥ 1."""
    form = "a SciPy Rotation, or real numbers" if name == "rotations" else "real numbers"
    rule = f"{name} must be {form} of the shape {shape}".replace("None", "m ≥ 1")
    if np.ma.is_masked(given):
        raise InvalidInput(f"{name}[{np.nonzero(given.mask)[0][0]}] is masked; drop that link")
    try:
        array = np.asarray(given)
    except (TypeError, ValueError):
        raise InvalidInput(f"{rule}, but its rows differ in length") from None
    if array.dtype.kind not in "biuf":
        raise InvalidInput(f"{rule}, not a {type(given).__name__} of {array.dtype}")
    if not (array.ndim and array.size and array.shape == (shape[0] or len(array), *shape[1:])):
        raise InvalidInput(f"{rule}, not {array.shape}")
    return array


def _check_each(name: str, rows: Any, is_good: BoolArray, rule: str) -> None:
    if not is_good.all():
        row = int(is_good.argmin())
        raise InvalidInput(f"{name}[{row}] must {rule}, not {rows[row].tolist()}")


def merge_rows(
    ends: IntArray, rotations: FloatArray, weights: FloatArray, limit: float
) -> MergedRows:
    """Merge the repeats within the squared chord `limit`, and return the largest component."""
    merged = merge_repeats(ends, rotations, weights, limit)
    forest = Adjacency.from_ends(ends.max() + 1, merged.ends).span_forest(merged.weights > 0)
    return select_component(merged, forest.order[forest.mark_largest_part()[forest.order]], limit)


def select_component(merged: MergedLinks, agents: IntArray, limit: float) -> MergedRows:
    """Return the links of a connected component, whose `agents` are numbered in the given order.

    In breadth-first order, neighbours lie close in memory.
    """
    numbers = np.full(merged.ends.max() + 1, -1)
    numbers[agents] = np.arange(len(agents))
    ends = numbers[merged.ends]
    order = np.flatnonzero(ends[0] >= 0)
    for keys in np.maximum(*ends), np.minimum(*ends):
        order = order[sort_keys(keys[order], len(agents))]
    inside = merged._replace(ends=ends).select(order, OUTSIDE)
    links = Links.from_rotations(len(agents), *orient_rows(inside.ends, inside.rotations), limit)
    return MergedRows(agents, links, inside.weights, inside.places)
