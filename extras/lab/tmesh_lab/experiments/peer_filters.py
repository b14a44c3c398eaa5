"""The steps that a skilled user adds to a solver for rotation averaging, and a plain solver.

A triangle filter and a tree of trusted links come before the solver, and withholding after it.
All timed steps are in C. Quaternions are batches (4, …) of (w, x, y, z). An unknown frame is NaN.
"""

import ctypes
import functools
from pathlib import Path

import numpy as np
from scipy import sparse
from scipy.sparse import csgraph

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.motions import multiply, overlap
from tmesh_lab.experiments.peers import compile_c

_WITHHOLDING_PASSES = 3


class _Mesh(ctypes.Structure):
    _fields_ = (
        ("agents", ctypes.c_int32),
        ("links", ctypes.c_int32),
        ("pairs", ctypes.c_void_p),
        ("rotations", ctypes.c_void_p),
        ("tolerance", ctypes.c_double),
    )


class PeerMesh:
    """Links (i, j) with i < j and Rᵢ = qᵢⱼ Rⱼ. The `tolerance` is in radians.

    All arrays are prepared once, to keep Python off a peer's clock. So each call overwrites the
    results of the one before it.
    """

    def __init__(
        self, agents: int, pairs: IntArray, rotations: FloatArray, tolerance: float
    ) -> None:
        self._agents = agents
        self._pairs = np.ascontiguousarray(pairs, np.int32)
        self._rotations = np.asfortranarray(rotations, np.float64)
        self._tolerance = tolerance
        self._kept = np.empty(len(pairs), np.bool_)
        self._frames = np.empty((4, agents), order="F")
        inputs = self._pairs.ctypes.data, self._rotations.ctypes.data
        trust = np.empty(len(pairs))
        self._arguments = (
            ctypes.byref(_Mesh(agents, len(pairs), *inputs, tolerance)),
            *(array.ctypes.data_as(ctypes.c_void_p) for array in (trust, self._kept, self._frames)),
        )
        self._library = _load_c()

    def filter_links(self) -> tuple[BoolArray, FloatArray]:
        """Mark the links (m,) that pass the filter, and return first frames (4, n) along them."""
        self._library.filter_links(*self._arguments)
        return self._kept, self._frames

    def find_frames(self) -> FloatArray:
        """Filter the links, and refine the first frames by reweighted least squares."""
        self._library.find_frames(*self._arguments)
        return self._frames

    def mark_granted(self, frames: FloatArray) -> BoolArray:
        """Mark the largest part of the agents that have two fitting links, or only fitting ones."""
        first, second = self._pairs.T
        predicted = multiply(self._rotations, frames[:, second])
        fits = np.abs(overlap(frames[:, first], predicted)) > np.cos(self._tolerance / 2)
        is_clean = self._count_links(~fits) == 0
        for _ in range(_WITHHOLDING_PASSES):
            fits &= (is_clean | (self._count_links(fits) > 1))[self._pairs].all(axis=1)
        graph = sparse.csr_array((fits[fits], self._pairs[fits].T), (self._agents, self._agents))
        _, parts = csgraph.connected_components(graph, directed=False)
        return np.asarray((parts == np.bincount(parts).argmax()) & np.isfinite(frames[0]))

    def _count_links(self, marked: BoolArray) -> IntArray:
        return np.bincount(self._pairs[marked].ravel(), minlength=self._agents)


@functools.cache
def _load_c() -> ctypes.CDLL:
    return compile_c(Path(__file__).with_suffix(".c"))
