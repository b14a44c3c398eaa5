"""Convert the first release's file of initial states into a file of evidence."""

import hashlib
import warnings
from pathlib import Path
from typing import Any

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.core.numeric.states import bloch, density
from tmesh.formats.npz import extract_array
from tmesh.support.deprecation import converted_files
from tmesh.support.errors import InvalidInput
from tmesh.support.files import cache_folder, read_at_most, write_text

#: The most bytes of a CSV: 65,536 states take a tenth of it.
MAX_BYTES = 1 << 26

_TOLERANCE = 1e-6


def convert_states(path: Path, agents: object) -> Path:
    """Convert a first-release file of qubit states to a CSV of evidence; return the CSV's path.

    The CSV has each agent's probabilities of ``up`` and ``down``. It lies in the cache folder and
    is named by a hash of its content, so a stale conversion is never reused.

    `agents` is the expected number of states. Raises `InvalidInput` if the file has another number,
    is malformed, or has a row that is not a valid state.
    """
    z = np.clip(read_bloch_vectors(path)[:, 2], -1, 1).tolist()
    if len(z) != agents:
        raise InvalidInput(f"{path}: states: {len(z)} states, but {agents} agents")
    text = "up,down\n" + "".join(f"{(1 + each) / 2!r},{(1 - each) / 2!r}\n" for each in z)
    converted = cache_folder() / f"states-{hashlib.sha256(text.encode()).hexdigest()[:32]}.csv"
    write_text(converted, text)
    converted_files.add(path.absolute())
    return converted


def read_bloch_vectors(path: Path) -> FloatArray:
    """Read a CSV with rows x,y,z, or an NPZ with an array `r` (n, 3) or `rho` (n, 2, 2)."""
    array = _read_array(path)
    is_matrix = array.shape[1:] == (2, 2)
    if not (is_matrix or array.shape[1:] == (3,)) or not np.all(np.isfinite(array)):
        raise InvalidInput(f"{path}: states must be finite (n, 3) or (n, 2, 2), not {array.shape}")
    with np.errstate(all="ignore"):  # a huge entry fails the test below
        vectors = bloch(array) if is_matrix else array.real.astype(np.float64)
        rebuilt = density(vectors) if is_matrix else vectors
        is_state = np.abs(array - rebuilt).max(axis=(1, 2) if is_matrix else 1) <= _TOLERANCE
        is_state &= np.linalg.norm(vectors, axis=1) <= 1 + _TOLERANCE
    if not np.all(is_state):
        raise InvalidInput(f"{path}: states: row {int(np.argmin(is_state))} is no density matrix")
    return vectors


def _read_array(path: Path) -> np.ndarray[Any, Any]:
    if path.suffix == ".npz":
        for name in ("rho", "r"):
            if (array := extract_array(path, name)) is not None and array.dtype.kind in "fiuc":
                return array
        raise InvalidInput(f"{path}: states: the archive has no numbers named rho or r")
    data = read_at_most(path, MAX_BYTES)
    try:
        with warnings.catch_warnings(action="error"):  # NumPy warns of an empty file
            return np.loadtxt(data.decode("utf-8-sig").splitlines(), delimiter=",", ndmin=2)
    except (ValueError, UserWarning) as error:
        raise InvalidInput(f"{path}: states: {' '.join(str(error).split())[:120]}") from None
