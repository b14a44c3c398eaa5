"""The cells of a complex, the maps between their stalks, and the checks of both."""

import dataclasses
from collections.abc import Sequence

import numpy as np
import numpy.typing as npt

from tmesh import checks
from tmesh.errors import InvalidInput
from tmesh.numeric import FloatArray, IntArray

#: The largest entry of a map: its square, summed over a cell, stays far inside float64.
LARGEST = 1e100


@dataclasses.dataclass(frozen=True)
class Incidence:
    """The boundary relation between cells of one dimension (faces) and of the next (cofaces).

    Entry n says that `face[n]` bounds `coface[n]` with `sign[n]` (±1). `maps[n]` takes the stalk of
    the face to the stalk of the coface.
    """

    coface: IntArray
    face: IntArray
    sign: IntArray
    maps: Sequence[FloatArray] | FloatArray


def checked_cells(name: str, value: npt.ArrayLike, corners: int, nodes: int) -> IntArray:
    """Return cells (m, corners), each of distinct nodes below `nodes`, or raise `InvalidInput`."""
    cells = checks.numbered(name, checks.rows(name, value, corners), nodes, "nodes")
    twice = np.any(np.diff(np.sort(cells, axis=1), axis=1) == 0, axis=1)
    if np.any(twice):
        cell = tuple(cells[twice][0].tolist())
        raise InvalidInput(f"{name}: a cell has the same node twice: {cell}")
    return cells


def stalk_dimensions(k: int, value: npt.ArrayLike) -> IntArray:
    """Return a copy (cells,) of the k-cells' stalk dimensions. Raises `InvalidInput`."""
    dims = checks.column(f"stalks[{k}]", value)
    if np.any(dims < 0):
        raise InvalidInput(f"stalks[{k}]: a dimension must not be negative, not {dims.min()}")
    return dims.copy()


def checked_incidence(k: int, given: Incidence, faces: int, cofaces: int) -> Incidence:
    """Validate and copy an incidence from `faces` k-cells to `cofaces` (k + 1)-cells.

    Raises `InvalidInput` for an unknown cell, a bad sign or map, or an edge without two nodes.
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
    """Return a float64 copy of maps. Raises `InvalidInput` for an entry beyond ±`LARGEST`."""
    maps = checks.reals(name, value)
    largest = float(np.max(np.abs(maps), initial=0.0))
    if not largest <= LARGEST:
        raise InvalidInput(f"{name} must have entries up to {LARGEST:g}, not {largest:g}")
    return maps.copy()
