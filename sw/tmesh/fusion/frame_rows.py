"""Checks the arrays of `tmesh.find_frames`, and merges their m rows into a connected mesh."""

from typing import Any, NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.links import Links
from tmesh.fusion.sheaf.motions import get_rotation, measure_chord, normalise, overlap, put_rotation
from tmesh.fusion.sheaf.walks import Adjacency, sort_keys
from tmesh.support.compiled import compiled
from tmesh.support.errors import InvalidInput

#: The results have an entry for each number up to the greatest, so a stray id must not set that.
MAX_AGENT = (1 << 22) - 1

#: How far R Rᵀ may differ from the identity. A matrix that was printed with two decimals passes.
_SKEW = 0.02

#: The places of a row that is no link: outside the mesh, or beyond the repeats of its pair.
OUTSIDE, _SURPLUS = -1, -2

#: A pair has at most so many links that contradict each other. Further rows count as pruned.
_MAX_REPEATS = 32


class MergedRows(NamedTuple):
    """The largest connected part of a mesh, with n agents and k links."""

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
    """Average the rows of a pair that agree within `limit`, since a repeat confirms no link.

    The agents are numbered breadth first, so that neighbours lie close in memory.
    """
    forest = Adjacency.from_ends(ends.max() + 1, ends).span_forest(weights > 0)
    agents = forest.order[forest.mark_largest_part()[forest.order]]
    numbers, places = np.full(len(forest.order), -1), np.full(len(weights), OUTSIDE)
    numbers[agents] = np.arange(len(agents))
    ends = numbers[ends]
    rows = np.flatnonzero((ends[0] >= 0) & (weights > 0))
    for keys in np.maximum(*ends), np.minimum(*ends):
        rows = rows[sort_keys(keys[rows], len(agents))]
    merged: Any = np.empty((2, len(rows)), np.int64), np.zeros((4, len(rows))), np.zeros(len(rows))
    count = _average_rows(rows, ends, rotations, weights, limit, places, *merged)
    pairs, means, sums = (np.ascontiguousarray(array[..., :count]) for array in merged)
    return MergedRows(agents, Links.from_rotations(len(agents), pairs, means, limit), sums, places)


@compiled
def _average_rows(
    rows: IntArray,
    ends: IntArray,
    rotations: FloatArray,
    weights: FloatArray,
    limit: float,
    places: IntArray,
    pairs: IntArray,
    means: FloatArray,
    sums: FloatArray,
) -> int:
    """Merge `rows`, which are sorted by their pairs, and return the number of links."""
    count = first = 0
    for row in rows:
        i, j = min(ends[0, row], ends[1, row]), max(ends[0, row], ends[1, row])
        w, x, y, z = get_rotation(rotations, row)
        q = (w if i == ends[0, row] else -w), x, y, z
        if count and (pairs[0, first] != i or pairs[1, first] != j):
            first = count
        link = first
        while link < count and measure_chord(q, get_rotation(means, link)) > limit:
            link += 1
        if link - first == _MAX_REPEATS:
            places[row] = _SURPLUS
            continue
        pairs[0, link], pairs[1, link], places[row], count = i, j, link, max(count, link + 1)
        sums[link] += weights[row]
        share = np.copysign(weights[row] / sums[link], overlap(q, get_rotation(means, link)))
        for part in range(4):
            means[part, link] = (1 - abs(share)) * means[part, link] + share * q[part]
        put_rotation(means, link, normalise(get_rotation(means, link)))
    return count
