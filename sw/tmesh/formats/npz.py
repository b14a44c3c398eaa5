"""Reads a scenario's evidence and edges from NPZ archives. Error messages count rows from 0."""

import io
import math
import warnings
import zipfile
from collections.abc import Set
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.formats.evidence.beliefs import BeliefTable
from tmesh.formats.surveys.edges import EdgeList, EdgeOptions
from tmesh.formats.tables.times import align_times, are_beyond_seconds
from tmesh.support.errors import InvalidInput
from tmesh.support.files import read_at_most

#: Bytes of a file, and of an array in it, however well it is compressed.
MAX_BYTES = 1 << 28

#: By how much the probabilities of a row may miss a sum of 1.
_TOLERANCE = 1e-6


def read_belief_array(path: Path, agents: int, outcomes: int) -> BeliefTable:
    """Read each agent's probabilities of the outcomes from the array `evidence` of an NPZ file.

    Raises `InvalidInput` unless the array has the shape (agents, outcomes), and each row holds
    probabilities that sum to 1.
    """
    chances = _read_matrix(path, "evidence", {outcomes})
    inside = np.all((chances >= 0) & (chances <= 1), axis=1)
    whole = inside & (np.abs(chances.sum(axis=1) - 1) <= _TOLERANCE)
    _check_rows(path, "evidence", whole, "holds no probabilities that sum to 1")
    if len(chances) != agents:
        raise InvalidInput(f"{path}: evidence: {len(chances)} rows, not {agents}")
    return BeliefTable(chances / chances.sum(axis=1, keepdims=True), notes=())


def read_edge_array(path: Path, options: EdgeOptions) -> EdgeList:
    """Read the links of a mesh from the array `edges` of an NPZ file.

    Each row must hold the numbers of two different agents of the swarm, optionally preceded by a
    time of 0 or more. Raises `InvalidInput` for any other row, or if the array is missing or
    unreadable.
    """
    rows, agents, notes = _read_matrix(path, "edges", {2, 3}), options.agents, list[str]()
    assert agents is not None
    pairs, first_id = rows[:, -2:], 0
    if len(rows) and pairs.min() == 1 and pairs.max() == agents:
        pairs, first_id = pairs - 1, 1
        notes.append("the ids count from 1, so id 1 is agent 0")
    known = np.all((pairs >= 0) & (pairs < agents) & (pairs == np.floor(pairs)), axis=1)
    _check_rows(path, "edges", known, f"names no agents from 0 to {agents - 1}")
    _check_rows(path, "edges", pairs[:, 0] != pairs[:, 1], "joins an agent to itself")
    times = None
    if rows.shape[1] == 3 and len(rows):
        _check_rows(path, "edges", rows[:, 0] >= 0, "has a time below 0")
        if are_beyond_seconds(rows[:, 0]):
            raise InvalidInput(f"{path}: edges: the times are too large for seconds; convert them")
        times = align_times(rows[:, 0], "s", options.seconds, notes.append)
    names = [str(first_id + agent) for agent in range(agents)]
    return EdgeList(names, pairs.astype(np.int64), times, delivery=None, notes=notes)


def _check_rows(path: Path, name: str, good: BoolArray, cause: str) -> None:
    """Raise `InvalidInput` with `cause` at the first row of array `name` where `good` is False."""
    if not np.all(good):
        raise InvalidInput(f"{path}: {name}: row {int(np.argmin(good))} {cause}")


def _read_matrix(path: Path, name: str, widths: Set[int]) -> FloatArray:
    """Read the array `name` of an NPZ file as a finite matrix with a column count in `widths`."""
    array = extract_array(path, name)
    if array is None:
        raise InvalidInput(f"{path}: {name}: the archive has no array of that name")
    if array.dtype.kind not in "fiu" or array.ndim != 2 or array.shape[1] not in widths:
        columns = " or ".join(map(str, sorted(widths)))
        raise InvalidInput(
            f"{path}: {name}: must be real numbers in {columns} columns, "
            f"not {array.dtype} {array.shape}"
        )
    matrix = array.astype(np.float64)
    _check_rows(path, name, np.all(np.isfinite(matrix), axis=1), "is not finite")
    return matrix


def extract_array(path: Path, name: str) -> npt.NDArray[Any] | None:
    """Return an array of an archive, or None if it has none of that name."""
    data, member = read_at_most(path, MAX_BYTES), f"{name}.npy"
    try:
        with warnings.catch_warnings(), zipfile.ZipFile(io.BytesIO(data)) as archive:
            warnings.simplefilter("error")  # NumPy warns of headers that Python 2 wrote
            if member not in archive.namelist():
                return None
            if (size := archive.getinfo(member).file_size) > MAX_BYTES:
                raise InvalidInput(f"{member} has {size:,} bytes, over {MAX_BYTES:,}")
            return _decode_array(archive.read(member))
    except Exception as error:  # zipfile, its decompressors and NumPy's parser raise many kinds
        reason = " ".join(str(error).split())[:120]
        raise InvalidInput(f"{path}: not an NPZ archive of numbers: {reason}") from None


def _decode_array(data: bytes) -> npt.NDArray[Any]:
    """Decode the bytes of a `.npy` file, without unpickling anything.

    The declared shape must match the length of `data`, so a forged header cannot exhaust memory.
    """
    stream = io.BytesIO(data)
    version = np.lib.format.read_magic(stream)
    read = {
        (1, 0): np.lib.format.read_array_header_1_0,
        (2, 0): np.lib.format.read_array_header_2_0,
    }.get(version)
    if read is None:
        raise InvalidInput(f"an array of version {version}")
    shape, _, dtype = read(stream)
    if dtype.hasobject or math.prod(shape) * dtype.itemsize != len(data) - stream.tell():
        raise InvalidInput(f"{dtype} {shape} in {len(data)} bytes")
    stream.seek(0)
    return np.asarray(np.lib.format.read_array(stream, allow_pickle=False))
