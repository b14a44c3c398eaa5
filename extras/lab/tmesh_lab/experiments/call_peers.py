"""Each call of a core as a skilled user would write it in NumPy or JAX. None checks its input.

A function takes the operands of its call, and its time includes all set-up. Those that only use
operators and methods serve both libraries. A batch may lose precision, since float32 is faster.
"""

import functools
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np

from tmesh.core.numeric import ComplexArray, IntArray
from tmesh_lab.experiments.engine_peers import PAULIS, build_transfers, list_levels, select_states

#: Matrices that are computed at a time, so that temporary arrays stay in the processor's cache.
CHUNK = 2500

Product = Callable[[Any, Any], Any]
Circuit = Sequence[tuple[ComplexArray, tuple[int, int]]]

_TO_BLOCH = PAULIS.reshape(4, 4).view(np.float64).T.astype(np.float32)
_FROM_BLOCH = _TO_BLOCH.T / 2


def multiply_entries(a: Any, b: Any) -> Any:
    """Multiply small matrices entry by entry, which JAX fuses into one loop."""
    return (a[..., :, :, None] * b[..., None, :, :]).sum(-2)


def kron(a: Any, b: Any) -> Any:
    size = a.shape[-1] * b.shape[-1]
    return (a[..., :, None, :, None] * b[..., None, :, None, :]).reshape(*a.shape[:-2], size, size)


def kron_by_planes(a: ComplexArray, b: ComplexArray) -> ComplexArray:
    """Multiply with the batch as the inner loop, and return a view of the result's planes."""
    first, second = (np.moveaxis(x, 0, -1).copy() for x in (a, b))
    return np.moveaxis((first[:, None, :, None] * second[:, None]).reshape(4, 4, -1), -1, 0)


def conjugate(u: Any, x: Any, multiply: Product = np.matmul) -> Any:
    return multiply(multiply(u, x), u.conj().mT)


def conjugate_by_superoperator(u: ComplexArray, x: ComplexArray, kind: type = complex) -> Any:
    """Conjugate all matrices with one U, by a GEMM in numbers of that `kind`."""
    matrix, flat = kron(u, u.conj()).T.astype(kind, copy=False), x.reshape(-1, 16)
    y = np.empty_like(flat)
    for start in range(0, len(flat), CHUNK):
        rows = slice(start, start + CHUNK)
        np.matmul(flat[rows].astype(kind, copy=False), matrix, out=y[rows])
    return y.reshape(x.shape)


def conjugate_planes(u: Any, x: Any) -> Any:
    """Conjugate each matrix with its own U, for `run_on_planes`."""
    t, conjugated = sum(u[:, k, None] * x[k] for k in range(4)), u.conj()
    return sum(np.asarray(t)[:, k, None] * conjugated[:, k] for k in range(4))


def run_on_planes(form: Callable[..., Any], *operands: ComplexArray) -> ComplexArray:
    """Run a `form` in complex64 on chunks whose last axis is the batch."""
    pieces = []
    for start in range(0, len(operands[0]), CHUNK):
        chunks = (np.moveaxis(x[start : start + CHUNK], 0, -1) for x in operands)
        pieces.append(form(*(x.astype(np.complex64, order="C") for x in chunks)))
    return np.moveaxis(np.concatenate(pieces, axis=-1), -1, -3)


def trace_second(x: Any) -> Any:
    return x[..., ::2, ::2] + x[..., 1::2, 1::2]


def trace_by_entries(x: ComplexArray) -> ComplexArray:
    """Trace out the second qubit, with the batch as the inner loop."""
    y = np.empty((len(x), 2, 2), np.complex128)
    for i, j in np.ndindex(2, 2):
        np.add(x[:, 2 * i, 2 * j], x[:, 2 * i + 1, 2 * j + 1], out=y[:, i, j])
    return y


def keep_two_of_six(x: ComplexArray, _: object) -> ComplexArray:
    return np.einsum("...ikjk->...ij", x.reshape(*x.shape[:-2], 4, 16, 4, 16))


def evolve(u: Any, a: Any, b: Any, multiply: Product = np.matmul) -> tuple[Any, Any]:
    """Take a step as its formula reads. A unitary keeps the trace, and thus saves the division."""
    y = conjugate(u, kron(a, b), multiply)
    return trace_second(y), y[..., :2, :2] + y[..., 2:, 2:]


def evolve_by_transfer(u: ComplexArray, a: ComplexArray, b: ComplexArray) -> ComplexArray:
    """Evolve all pairs with one U, by a real GEMM on the products of their Bloch vectors."""
    transfer, y = _build_transfer(u), np.empty((2, len(a), 8))
    images = [_FROM_BLOCH[1:].T @ transfer[start : start + 3] for start in (0, 3)]
    for image in images:
        image[:, 0] += _FROM_BLOCH[0]
    for start in range(0, len(a), CHUNK):
        rows = slice(start, start + CHUNK)
        products = (_to_bloch(a[rows])[:, None] * _to_bloch(b[rows])).reshape(16, -1)
        for side, image in enumerate(images):
            np.matmul(products.T, image.T, out=y[side, rows])
    return y.view(np.complex128).reshape(2, -1, 2, 2)


def sweep(u: ComplexArray, states: ComplexArray, pairs: IntArray, repeats: int) -> ComplexArray:
    """Apply one transfer matrix to all independent pairs at once."""
    transfer, r, levels = _build_transfer(u), _to_bloch(states), list_levels(pairs, len(states))
    for _ in range(repeats):
        for _, first, second in levels:
            y = transfer @ (select_states(r, first)[:, None] * select_states(r, second)).reshape(
                16, -1
            )
            r[1:, first], r[1:, second] = y[:3], y[3:]
    return _from_bloch(r)


def sweep_halves(u: Any, states: Any, *_: object, form: Callable[..., Any] = evolve) -> Any:
    """Take one step on the pairs of the first half of the `states` with the second."""
    half = len(states) // 2
    return np.concatenate(form(u, states[:half], states[half:]))


def plan_sweep_in_jax(u: ComplexArray, states: ComplexArray, _: IntArray, repeats: int) -> Any:
    """Return a call that does the work of `sweep` on the pairs of `sweep_halves`."""
    import jax

    def run(transfer: Any, r: Any) -> Any:
        def step(_: int, r: Any) -> Any:
            y = transfer @ (r[:, None, 0] * r[None, :, 1]).reshape(16, -1)
            return r.at[1:].set(y.reshape(2, 3, -1).swapaxes(0, 1))

        return jax.lax.fori_loop(0, repeats, step, r.reshape(4, 2, -1)).reshape(4, -1)

    compiled = jax.jit(run)
    return lambda: _from_bloch(np.asarray(compiled(_build_transfer(u), _to_bloch(states))))


def interfere_triples(projector: Any, states: Any, multiply: Product = np.matmul) -> Any:
    """Project each three neighbouring `states`, which leaves all three alike."""
    joint = kron(kron(states[::3], states[1::3]), states[2::3])
    y = multiply(multiply(projector, joint), projector).reshape(-1, 2, 4, 2, 4).trace(0, 2, 4)
    return _normalise(y).repeat(3, axis=0)


def multiply_gates(gates: Circuit, size: int) -> ComplexArray:
    """Return the matrix of a circuit."""
    product = np.eye(size, dtype=np.complex128).reshape(*[2] * (size.bit_length() - 1), size)
    for u, pair in gates:
        moved = np.moveaxis(product, pair, (0, 1))
        product = np.moveaxis((u @ moved.reshape(4, -1)).reshape(moved.shape), (0, 1), pair)
    return product.reshape(size, size)


def apply_composed(gates: Circuit, x: ComplexArray) -> ComplexArray:
    """Compose the gates once, for all states."""
    u = multiply_gates(gates, x.shape[-1])
    return conjugate_by_superoperator(u, x) if len(u) == 4 else conjugate(u, x)


def purify(a: Any, _: int = 2, multiply: Product = np.matmul) -> Any:
    return _normalise(multiply(a, a))


def purify_by_formula(a: ComplexArray, _: int) -> ComplexArray:
    """Square by the theorem of Cayley and Hamilton: ρ² = ρ − det ρ."""
    top, across = a[..., 0, 0].real, a[..., 0, 1]
    determinant = top * (1 - top) - across.real**2 - across.imag**2
    gain = 1 / (1 - 2 * determinant)
    y, shift = a * gain[..., None, None], determinant * gain
    y[..., 0, 0] -= shift
    y[..., 1, 1] -= shift
    return y


def plan_purities(a: ComplexArray) -> list[Callable[[], Any]]:
    """Return two sums of squares, on a view whose time does not count."""
    parts = a.reshape(*a.shape[:-2], 4).view(np.float64)
    forms = functools.partial(np.einsum, "...i,...i"), np.vecdot
    return [functools.partial(form, parts, parts) for form in forms]


def solve_qubits(a: ComplexArray) -> Any:
    """Return the eigenvalues of 2×2 matrices by their closed form, as a view."""
    top, bottom, across = a[..., 0, 0].real, a[..., 1, 1].real, a[..., 0, 1]
    mean = (top + bottom) / 2
    radius = np.sqrt((top - bottom) ** 2 / 4 + across.real**2 + across.imag**2)
    return np.array([mean - radius, mean + radius]).T


def _normalise(y: Any) -> Any:
    return y / (y[..., :1, :1] + y[..., 1:, 1:]).real


def _build_transfer(u: ComplexArray) -> Any:
    return build_transfers(u[None])[0].T.astype(np.float32)


def _to_bloch(states: ComplexArray) -> Any:
    r = _TO_BLOCH.T @ states.reshape(-1, 4).view(np.float64).T.astype(np.float32)
    r[0] = 1  # a loop would square the noise of a trace
    return r


def _from_bloch(r: Any) -> Any:
    return (r.T @ _FROM_BLOCH).view(np.complex64).reshape(-1, 2, 2)
