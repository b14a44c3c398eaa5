"""The linear maps of a cellular sheaf, and their validation.

A cellular sheaf attaches a vector space to each cell of a graph: its nodes, edges and any faces.
Matrices map the vectors of a node to its edges, and those of an edge to its faces.
"""

import dataclasses
from collections.abc import Sequence

import numpy as np
import numpy.typing as npt

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

#: The largest entry of a map: its square, summed over a cell, stays far inside float64.
LARGEST = 1e100


@dataclasses.dataclass(frozen=True)
class Incidence:
    """A sheaf's maps from the cells of one dimension to those of the next, such as nodes to edges.

    Entry n says that the lower cell `face[n]` is on the boundary of the higher cell `coface[n]`,
    with the orientation `sign[n]` (±1). The matrix `maps[n]` maps the lower cell's vectors to the
    higher cell's.
    """

    coface: IntArray
    face: IntArray
    sign: IntArray
    maps: Sequence[FloatArray] | FloatArray


def checked_cells(name: str, value: npt.ArrayLike, corners: int, nodes: int) -> IntArray:
    """Validate and return `value` as m edges or triangles: node numbers of shape (m, `corners`).

    Raises `InvalidInput` unless the nodes in each row are distinct and below `nodes`.
    """
    cells = checks.numbered(name, checks.rows(name, value, corners), nodes, "nodes")
    twice = np.any(np.diff(np.sort(cells, axis=1), axis=1) == 0, axis=1)
    if np.any(twice):
        cell = tuple(cells[twice][0].tolist())
        raise InvalidInput(f"{name}: a cell has the same node twice: {cell}")
    return cells


def stalk_dimensions(k: int, value: npt.ArrayLike) -> IntArray:
    """Validate and copy `value`, the sizes of the vectors on a sheaf's cells of dimension `k`.

    Cells of dimension 0 are nodes, and those of dimension 1 are edges. Raises `InvalidInput` unless
    the sizes are non-negative integers.
    """
    dims = checks.column(f"stalks[{k}]", value)
    if np.any(dims < 0):
        raise InvalidInput(f"stalks[{k}]: a dimension must not be negative, not {dims.min()}")
    return dims.copy()


def checked_incidence(k: int, given: Incidence, faces: int, cofaces: int) -> Incidence:
    """Validate and copy `given`, the matrices that map vectors from lower cells to higher cells.

    The lower cells have dimension `k`: for 0 they are a graph's nodes, and the higher cells are its
    edges. There are `faces` lower cells and `cofaces` higher ones. Each matrix comes with the
    numbers of its two cells, and a sign for their relative orientation.

    Raises `InvalidInput` if:

    - The fields of `given` differ in length, or a cell's number is out of range.
    - A sign is not ±1, or a matrix has an entry that is not a real number within ±`LARGEST`.
    - An edge does not have exactly two nodes.
    """
    name = f"incidences[{k}]"
    if not isinstance(given, Incidence):
        raise InvalidInput(f"{name} must be an Incidence, not {type(given).__name__}")
    coface, face, sign = (
        checks.column(f"{name}.{field}", getattr(given, field)).copy()
        for field in ("coface", "face", "sign")
    )
    checks.numbered(f"{name}.coface", coface, cofaces, "cells")
    checks.numbered(f"{name}.face", face, faces, "cells")
    blocks = checks.items(f"{name}.maps", given.maps)
    counts = (len(coface), len(face), len(sign), len(blocks))
    if len(set(counts)) > 1:
        raise InvalidInput(f"{name}: coface, face, sign and maps have {counts} entries")
    if np.any(np.abs(sign) != 1):
        raise InvalidInput(f"{name}.sign must be ±1, not {sign[np.abs(sign) != 1][0]}")
    ends = np.bincount(coface, minlength=cofaces)
    if k == 0 and np.any(ends != 2):
        edge = int(np.argmax(ends != 2))
        raise InvalidInput(f"{name}: an edge has two nodes, but edge {edge} has {ends[edge]}")
    if isinstance(given.maps, np.ndarray):
        return Incidence(coface, face, sign, checked_maps(f"{name}.maps", given.maps))
    return Incidence(coface, face, sign, [checked_maps(f"{name}.maps", block) for block in blocks])


def checked_maps(name: str, value: npt.ArrayLike) -> FloatArray:
    """Validate a sheaf's matrices `value`, and return them as a float64 copy.

    Raises `InvalidInput`, which names the argument `name`, for an entry beyond ±`LARGEST`.
    """
    maps = checks.reals(name, value)
    largest = float(np.max(np.abs(maps), initial=0.0))
    if not largest <= LARGEST:
        raise InvalidInput(f"{name} must have entries up to {LARGEST:g}, not {largest:g}")
    return maps.copy()
