"""The work of the tensor engine as a skilled user would write it in NumPy and in C.

Each function prepares its operands, and returns a `PlannedPeer`. Only that one's `run` is timed, so
a peer gets its layout of the data, its transfer matrices and its schedule for nothing.
"""

import ctypes
import functools
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from tmesh.core.compiler.helpers import copy_aligned
from tmesh.core.numeric import ComplexArray, FloatArray, IntArray
from tmesh.core.numeric.states import bloch, density
from tmesh.core.tensor.calls.pairs import split_levels
from tmesh.core.tensor.golden.reference import dagger
from tmesh_lab.experiments.matrix_peers import evolve_by_planes, kron_by_broadcasting
from tmesh_lab.experiments.peers import compile_c

PAULIS = np.array([[[1, 0], [0, 1]], [[0, 1], [1, 0]], [[0, -1j], [1j, 0]], [[1, 0], [0, -1]]])


class PlannedPeer(NamedTuple):
    """A computation, and the function that turns its result into that of a device's call."""

    run: Callable[[], Any]
    convert: Callable[[Any], Any] = lambda result: result


def build_transfers(u: ComplexArray) -> FloatArray:
    """Return the Pauli transfer matrices (m, 16, 6) of unitaries, from aᵢbⱼ to both new vectors."""
    products = kron_by_broadcasting(PAULIS[:, None], PAULIS)
    observed = dagger(u)[:, None] @ products[[4, 8, 12, 1, 2, 3]] @ u[:, None]
    return np.asarray(np.einsum("pij,mkji->mpk", products, observed).real / 4)


def plan_pairs_by_transfers(
    u: ComplexArray, states: ComplexArray, pairs: IntArray, repeats: int
) -> PlannedPeer:
    """Apply real transfer matrices in float32, to all independent pairs at once."""
    transfers, levels = build_transfers(u).T.astype(np.float32), list_levels(pairs, len(states))
    batches = [(np.ascontiguousarray(transfers[..., rows]), i, j) for rows, i, j in levels]
    start = np.vstack([np.ones(len(states)), bloch(states).T]).astype(np.float32, order="C")

    def run() -> Any:
        r = start.copy()
        for _ in range(repeats):
            for matrices, first, second in batches:
                a, b = select_states(r, first), select_states(r, second)
                y = np.einsum("kpn,pn->kn", matrices, (a[:, None] * b).reshape(16, -1))
                r[1:, first], r[1:, second] = y[:3], y[3:]
        return r

    return PlannedPeer(run, lambda r: density(r[1:].T))


def plan_pairs_by_planes(
    u: ComplexArray, states: ComplexArray, pairs: IntArray, repeats: int
) -> PlannedPeer:
    """Multiply the complex matrices in float32, for all independent pairs at once."""
    levels = list_levels(pairs, len(states))
    batches = [(_to_planes(u[rows]), *ends) for rows, *ends in levels]

    def run() -> Any:
        rho = _to_planes(states)
        for _ in range(repeats):
            for operators, first, second in batches:
                a, b = select_states(rho, first), select_states(rho, second)
                rho[..., first], rho[..., second] = evolve_by_planes(operators, a, b)
        return rho

    return PlannedPeer(run, lambda rho: np.moveaxis(rho, -1, 0))


def plan_pairs_in_c(
    u: ComplexArray, states: ComplexArray, pairs: IntArray, repeats: int
) -> PlannedPeer:
    """Apply real transfer matrices pair by pair, level after level."""
    if len(np.unique(pairs)) == pairs.size:
        return _plan_separate_pairs(u, states, pairs, repeats)
    order = np.concatenate(split_levels(pairs, len(states)))
    transfers = np.append(build_transfers(u[order]), [0, 0]).astype(np.float32)
    start, ends = np.pad(bloch(states), [(0, 0), (0, 1)]), pairs[order].astype(np.int32, order="C")

    def run() -> Any:
        r = start.astype(np.float32, order="C")
        _load_c().run_pairs(r.ctypes, len(ends), ends.ctypes, transfers.ctypes, repeats)
        return r

    return PlannedPeer(run, lambda r: density(r[:, :3]))


def _plan_separate_pairs(
    u: ComplexArray, states: ComplexArray, pairs: IntArray, repeats: int
) -> PlannedPeer:
    transfers, start = _to_groups(build_transfers(u)), _to_groups(bloch(states)[pairs])

    def run() -> Any:
        r = copy_aligned(start)
        _load_c().run_separate_pairs(len(r), r.ctypes, transfers.ctypes, repeats)
        return r

    def convert(r: Any) -> ComplexArray:
        evolved = states.copy()
        evolved[pairs] = density(_to_rows(r, len(pairs)))
        return evolved

    return PlannedPeer(run, convert)


def plan_spectra_by_lapack(method: str, x: ComplexArray) -> PlannedPeer:
    """Call ``numpy.linalg``, which computes in float64 for any input."""
    if method == "entropy":
        return PlannedPeer(lambda: sum_entropy(np.linalg.eigvalsh(x)))
    return PlannedPeer(functools.partial(getattr(np.linalg, method), x))


def plan_spectra_in_c(method: str, x: ComplexArray) -> PlannedPeer:
    """Run three sweeps of Jacobi rotations on vectors of matrices."""
    planes = _to_groups(x[..., None].view(np.float64))
    values, vectors = _to_groups(np.zeros((len(x), 4))), copy_aligned(planes)
    entropies = _to_groups(np.zeros(len(x)))

    def run() -> Any:
        if method == "eigh":
            return _load_c().find_vectors(len(planes), planes.ctypes, values.ctypes, vectors.ctypes)
        if method == "entropy":
            return _load_c().find_entropies(len(planes), planes.ctypes, entropies.ctypes)
        return _load_c().find_values(len(planes), planes.ctypes, values.ctypes)

    list_rows = functools.partial(_to_rows, count=len(x))
    conversions: dict[str, Callable[[Any], Any]] = {
        "eigvalsh": lambda _: np.sort(list_rows(values)),
        "entropy": lambda _: list_rows(entropies),
        "eigh": lambda _: (list_rows(values), list_rows(vectors) @ [1, 1j]),
    }
    return PlannedPeer(run, conversions[method])


def name_compiler() -> str:
    """Return the version of the compiler that builds the C."""
    return (ctypes.c_char_p.in_dll(_load_c(), "compiler").value or b"").decode()


def _to_groups(rows: FloatArray) -> Any:
    """Lay out `rows` (m, ...) in float32 as (groups, ..., lanes), with one row in each lane."""
    lanes = ctypes.c_int32.in_dll(_load_c(), "lane_count").value
    padded = np.resize(rows, (-(-len(rows) // lanes), lanes, *rows.shape[1:]))
    return copy_aligned(np.moveaxis(padded, 1, -1).astype(np.float32))


def _to_rows(groups: Any, count: int) -> Any:
    return np.moveaxis(groups, -1, 1).reshape(-1, *groups.shape[1:-1])[:count]


def sum_entropy(values: Any, library: Any = np) -> Any:
    """Return the entropies of eigenvalues (..., n), by NumPy or a `library` like it."""
    return -(values * library.log(library.maximum(values, 1e-30))).sum(-1)


def list_levels(pairs: IntArray, states: int) -> list[tuple[IntArray, Any, Any]]:
    """List each level's rows, with its first and its second states: as slices, if possible."""

    def shorten(ends: IntArray) -> Any:
        return slice(ends[0], ends[-1] + 1) if np.all(np.diff(ends) == 1) else ends.copy()

    levels = split_levels(pairs, states)
    return [(rows, shorten(pairs[rows, 0]), shorten(pairs[rows, 1])) for rows in levels]


def select_states(planes: Any, ends: Any) -> Any:
    """Return the states of `list_levels`, from an array that has the batch as its last axis."""
    return planes[..., ends] if isinstance(ends, slice) else planes.take(ends, axis=-1)


def _to_planes(x: ComplexArray) -> Any:
    return np.moveaxis(x, 0, -1).astype(np.complex64, order="C")


@functools.cache
def _load_c() -> ctypes.CDLL:
    return compile_c(Path(__file__).with_suffix(".c"))
