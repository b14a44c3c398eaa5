"""Checks the arrays of `tmesh.find_frames`, and merges their m rows into links."""

from typing import Any

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.density.refinement.trusted import find_contradiction
from tmesh.fusion.repeats import RowClusters, cluster_rows, orient_rows
from tmesh.fusion.sheaf.links import Links
from tmesh.support.errors import InvalidInput

#: The results have an entry for each number up to the greatest, so a stray id must not set that.
MAX_AGENT = (1 << 22) - 1
_AGENT_RULE = f"be two whole numbers from 0 to {MAX_AGENT:,}"

#: How far R Rᵀ may differ from the identity. A matrix that was printed with two decimals passes.
_SKEW = 0.02

_SCALAR_FIRST = np.array([3, 0, 1, 2])


class TrustConflict(InvalidInput):
    """Trusted rows contradict each other. A reader of files can translate `row` into a line."""

    row: int


def check_rows(pairs: Any, rotations: Any, weights: Any) -> tuple[IntArray, FloatArray, FloatArray]:
    """Return the ends (2, m), unit quaternions (4, m) and weights (m,) up to 1."""
    pairs = _read_numbers("pairs", pairs, (None, 2))
    columns = np.array(pairs.T, order="C")
    is_agent = (columns >= 0) & (columns <= MAX_AGENT)
    if pairs.dtype.kind == "f":
        is_agent &= columns == np.floor(columns)
    _check_each("pairs", pairs, is_agent[0] & is_agent[1], _AGENT_RULE)
    _check_each("pairs", pairs, columns[0] != columns[1], "join two different agents")
    quaternions = _read_rotations(rotations, len(pairs))
    ends = columns.astype(np.int64, copy=False)
    if weights is None:
        return ends, quaternions, np.ones(len(pairs))
    weights = _read_numbers("weights", weights, (len(pairs),)).astype(np.float64)
    _check_each("weights", weights, (weights >= 0) & (weights < np.inf), "be finite and 0 or more")
    if not weights.any():
        raise InvalidInput("weights must leave at least one link, but all are 0")
    return ends, quaternions, weights / weights.max()


def check_trusted(trusted: Any, count: int) -> BoolArray:
    """Return the mask (m,) of the trusted rows."""
    if trusted is None:
        return np.zeros(count, np.bool_)
    marks = _read_numbers("trusted", trusted, (count,))
    _check_each("trusted", marks, (marks == 0) | (marks == 1), "be True or False")
    return np.asarray(marks == 1)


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
    batch = np.ascontiguousarray(quaternions.T.take(_SCALAR_FIRST, axis=0), np.float64)
    squares = np.add.reduce(batch * batch)
    _check_each("rotations", quaternions, squares > 0.5, "be a unit quaternion")
    return batch


def _read_numbers(name: str, given: Any, shape: tuple[int | None, ...]) -> Any:
    """Return `given` as an array of real numbers. None in the `shape` stands for any m ≥ 1."""
    forms = {"rotations": "a SciPy Rotation, or real numbers", "trusted": "booleans"}
    form = forms.get(name, "real numbers")
    rule = f"{name} must be {form} of the shape {shape}".replace("None", "m ≥ 1")
    if np.ma.is_masked(given):
        raise InvalidInput(f"{name}[{np.nonzero(given.mask)[0][0]}] is masked; drop that link")
    try:
        array = np.asarray(given)
    except TypeError, ValueError:
        raise InvalidInput(f"{rule}, but its rows differ in length") from None
    if array.dtype.kind not in "biuf":
        raise InvalidInput(f"{rule}, not a {type(given).__name__} of {array.dtype}")
    if not (array.ndim and array.size and array.shape == (shape[0] or len(array), *shape[1:])):
        raise InvalidInput(f"{rule}, not {array.shape}")
    return array


def _check_each(name: str, rows: Any, is_good: BoolArray, rule: str) -> None:
    if np.count_nonzero(is_good) < len(is_good):
        row = int(is_good.argmin())
        raise InvalidInput(f"{name}[{row}] must {rule}, not {rows[row].tolist()}")


def merge_rows(
    rows: Links, weights: FloatArray, trusted: BoolArray, core: FusionCore
) -> tuple[RowClusters, BoolArray]:
    """Cluster the rows of each pair, and mark the trusted clusters. Raises `TrustConflict`.

    If a pair has `trusted` rows (m,), its other rows do not count.
    """
    ends, rotations = orient_rows(rows.ends, rows.rotations)
    if not np.count_nonzero(trusted):
        clusters = cluster_rows(ends, rotations, weights, rows.limit)
        return clusters, np.zeros(len(clusters.weights), np.bool_)
    keys = ends[0] * rows.agents + ends[1]
    weights = weights * (trusted | ~np.isin(keys, keys[trusted]))
    clusters = cluster_rows(ends, rotations, weights, rows.limit)
    _refuse_conflicts(rows, trusted & ~clusters.mark_rows(clusters.is_winner))
    is_trusted = np.zeros_like(clusters.is_winner)
    is_trusted[clusters.places[trusted]] = True
    links = rows.relink(rows.agents, clusters.ends, clusters.rotations).select(is_trusted)
    if (worst := find_contradiction(links, core)) is not None:
        _refuse_conflicts(rows, clusters.places == np.flatnonzero(is_trusted)[worst])
    return clusters, is_trusted


def _refuse_conflicts(rows: Links, conflicting: BoolArray) -> None:
    if conflicting.any():
        row = int(conflicting.argmax())
        error = TrustConflict(
            f"trusted[{row}]: the link {rows.ends[:, row].tolist()} contradicts other trusted "
            "links; trust fewer, or widen the tolerance"
        )
        error.row = row
        raise error
