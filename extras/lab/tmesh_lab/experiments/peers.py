"""The core's work as a skilled user would compute it without T-MESH: in C, Numba, SciPy and NumPy.

No peer checks its operands, or promises the same bits on another processor.
"""

import ctypes
import functools
import subprocess
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numba
import numpy as np
import numpy.typing as npt
from scipy import sparse
from scipy.linalg import solveh_banded
from scipy.sparse.csgraph import reverse_cuthill_mckee
from scipy.sparse.linalg import splu
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion.sheaf import motions
from tmesh.support.errors import ToolError

#: Added to the Laplacian's diagonal, because the links fix the frames only up to a common rotation.
DAMPING = 1e-9


class FloatGossip:
    """Gossip in the Pauli basis and in float32, with operands that are converted beforehand.

    Link k joins the agents `pairs[k]`, and has the rotation `turns[k]`. `couplings` has cos η and
    sin η of each sweep. Both methods start from `frames`, and return the axes (agents, 3, 3).
    """

    def __init__(
        self, frames: Rotation, pairs: IntArray, turns: Rotation, couplings: FloatArray
    ) -> None:
        cosines, sines = couplings.T
        self._weights = np.column_stack([sines**2, sines * cosines / 2]).astype(np.float32)
        self._pairs = pairs.astype(np.uint32)
        self._matrices = turns.as_matrix().astype(np.float32, order="C")
        # A row holds one component of an agent's three axes, and is padded to a vector of four.
        self._lanes = np.zeros((len(frames), 3, 4), np.float32)
        self._lanes[..., :3] = frames.as_matrix().mT
        self._library = compile_c(Path(__file__).with_name("gossip.c"))

    def run_in_c(self) -> npt.NDArray[np.float32]:
        """Run the sweeps in gossip.c."""
        lanes, pairs, weights = self._lanes.copy(), self._pairs, self._weights
        links = len(pairs), pairs.ctypes, self._matrices.ctypes
        self._library.run_sweeps(lanes.ctypes, *links, len(weights), weights.ctypes)
        return lanes[..., :3].mT

    def run_in_numba(self) -> npt.NDArray[np.float32]:
        """Run the sweeps in a plain loop that Numba compiles."""
        lanes = self._lanes.copy()
        _compile_numba()(lanes, self._pairs, self._matrices, self._weights)
        return lanes[..., :3].mT


def compile_c(source: Path) -> ctypes.CDLL:
    """Compile and load a C file with all instructions of this processor, such as AVX2 and FMA."""
    flags = ["-O3", "-march=native", "-ffp-contract=fast", "-fno-math-errno", "-shared", "-fPIC"]
    with tempfile.TemporaryDirectory() as folder:
        library = Path(folder) / f"{source.stem}.so"
        try:
            subprocess.run(["cc", *flags, source, "-o", library], check=True)
            return ctypes.CDLL(str(library))
        except (OSError, subprocess.CalledProcessError) as error:
            raise ToolError(f"cc failed (Debian: apt-get install gcc): {error}") from None


@functools.cache
def _compile_numba() -> Callable[..., None]:
    return numba.njit(fastmath=True)(_run_sweeps)


def _run_sweeps(lanes: Any, pairs: Any, matrices: Any, weights: Any) -> None:
    for sweep in range(len(weights)):
        swap, twist = weights[sweep, 0], weights[sweep, 1]
        for n in range(len(pairs)):
            i, j = pairs[n, 0], pairs[n, 1]
            xx, xy, xz = matrices[n, 0, 0], matrices[n, 0, 1], matrices[n, 0, 2]
            yx, yy, yz = matrices[n, 1, 0], matrices[n, 1, 1], matrices[n, 1, 2]
            zx, zy, zz = matrices[n, 2, 0], matrices[n, 2, 1], matrices[n, 2, 2]
            for axis in range(3):
                ax, ay, az = lanes[i, 0, axis], lanes[i, 1, axis], lanes[i, 2, axis]
                bx, by, bz = lanes[j, 0, axis], lanes[j, 1, axis], lanes[j, 2, axis]
                tx = xx * bx + xy * by + xz * bz
                ty = yx * bx + yy * by + yz * bz
                tz = zx * bx + zy * by + zz * bz
                dx = swap * (tx - ax) + twist * (ty * az - tz * ay)
                dy = swap * (ty - ay) + twist * (tz * ax - tx * az)
                dz = swap * (tz - az) + twist * (tx * ay - ty * ax)
                lanes[i, 0, axis], lanes[i, 1, axis], lanes[i, 2, axis] = ax + dx, ay + dy, az + dz
                lanes[j, 0, axis] = bx - xx * dx - yx * dy - zx * dz
                lanes[j, 1, axis] = by - xy * dx - yy * dy - zy * dz
                lanes[j, 2, axis] = bz - xz * dx - yz * dy - zz * dz


def fit_rotations(
    frames: FloatArray,
    pairs: IntArray,
    turns: FloatArray,
    solve: Callable[[IntArray, FloatArray], FloatArray],
) -> FloatArray:
    """Fit `frames` (4, n) to the links' `turns` (4, m) by one Gauss–Newton step.

    The normal equations of all three axes have the graph's Laplacian as their matrix. `solve` takes
    the links' ends (2, m) and the right sides (n, 3).
    """
    agents, (first, second) = frames.shape[1], pairs.T
    predicted = motions.multiply(frames.take(first, axis=1), turns)
    w, *vector = motions.multiply(predicted, motions.invert(frames.take(second, axis=1)))
    misses = np.sign(w) * vector  # half of each rotation vector
    sums = [np.bincount(second, x, agents) - np.bincount(first, x, agents) for x in misses]
    steps = solve(pairs.T, np.transpose(sums))
    return np.array(motions.normalise(motions.multiply((1.0, *steps.T), frames)))


def solve_by_lu(ends: IntArray, sides: FloatArray) -> Any:
    """Solve the equations of a graph's Laplacian with SuperLU."""
    agents = np.arange(len(sides))
    degrees = np.bincount(ends.ravel(), minlength=len(sides)) + DAMPING
    entries = np.append(np.full(ends.size, -1.0), degrees)
    laplacian = sparse.csc_array((entries, np.hstack([ends, ends[::-1], [agents, agents]])))
    # The matrix is positive definite, so it needs no pivoting and can keep a symmetric ordering.
    factor = splu(laplacian, "MMD_AT_PLUS_A", diag_pivot_thresh=0, options={"SymmetricMode": True})
    return factor.solve(sides)


def solve_by_cholesky(ends: IntArray, sides: FloatArray) -> Any:
    """Solve the same equations with LAPACK, after an ordering that gives the matrix a thin band."""
    agents = len(sides)
    order = reverse_cuthill_mckee(sparse.csr_array((np.ones(ends.shape[1]), ends), (agents,) * 2))
    ranks = np.argsort(order)
    first, second = ranks[ends]
    offsets = abs(first - second)
    band = np.zeros((offsets.max() + 1, agents), order="F")
    band[0] = np.bincount(ends.ravel(), minlength=agents)[order] + DAMPING
    band[offsets, np.minimum(first, second)] = -1
    return solveh_banded(band, sides[order], overwrite_ab=True, lower=True, check_finite=False)[
        ranks
    ]


def align_with_numpy(a: FloatArray, b: FloatArray) -> FloatArray:
    """Return the motions (sets, 3, 4) that take each set `b` closest to `a`, by one batched SVD."""
    shares = np.full((1, a.shape[1]), 1 / a.shape[1])
    centre_a, centre_b = shares @ a, shares @ b  # faster than `mean` over a short axis
    u, _, vh = np.linalg.svd((a - centre_a).mT @ b)
    u[..., 2] *= np.linalg.det(u @ vh)[:, None]
    rotations = u @ vh
    return np.concatenate([rotations, centre_a.mT - rotations @ centre_b.mT], axis=2)


def align_with_scipy(a: FloatArray, b: FloatArray) -> FloatArray:
    """Return the motions of `align_with_numpy` by `align_vectors`, which takes one set a call."""
    centre_a, centre_b = a.mean(axis=1, keepdims=True), b.mean(axis=1, keepdims=True)
    fits = map(Rotation.align_vectors, a - centre_a, b - centre_b)
    rotations = Rotation.concatenate([rotation for rotation, _ in fits]).as_matrix()
    return np.concatenate([rotations, centre_a.mT - rotations @ centre_b.mT], axis=2)
