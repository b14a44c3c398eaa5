"""Kronecker products and partial traces of more than two qubits, by a core's 4×4 calls."""

from collections.abc import Callable, Sequence

import numpy as np

from tmesh.core.isa.opcodes import Opcode
from tmesh.core.numeric import ComplexArray, Q
from tmesh.core.tensor.golden.operations import Reply
from tmesh.core.tensor.golden.reference import dagger
from tmesh.core.tensor.operands import packing
from tmesh.core.tensor.operands.joint_states import MAX_QUBITS, count_qubits
from tmesh.core.tensor.operands.matrices import MatrixOperand, check_product, on_grid
from tmesh.support import checks
from tmesh.support.errors import InvalidInput


def multiply_blocks(
    kron: Callable[[ComplexArray, ComplexArray], ComplexArray], a: MatrixOperand, b: MatrixOperand
) -> ComplexArray:
    """Return a ⊗ b, from the `kron` of each 2×2 block of `a` with each one of `b`."""
    size = a.order * b.order
    if (qubits := count_qubits(size)) > MAX_QUBITS:
        raise InvalidInput(f"a ⊗ b must have at most {MAX_QUBITS} qubits, not {qubits}")
    left, right = (_cut_blocks(x.flatten(x.check())) for x in (a, b))
    check_product(a, b)
    tiles = kron(left[:, :, :, None, None], right[:, None, None])
    entries = tiles.reshape(*tiles.shape[:-2], 2, 2, 2, 2)
    return np.einsum("mIJKLikjl->mIiKkJjLl", entries).reshape(*a.lead, size, size)


def check_kept(keep: object, qubits: int) -> tuple[int, ...]:
    """Return `keep`, one of so many `qubits` or an ascending sequence of them, as a tuple."""
    given = keep.tolist() if isinstance(keep, np.ndarray) else keep
    entries = given if isinstance(given, list | tuple | range) else [given]
    kept = [checks.choice("keep", qubit, range(qubits)) for qubit in entries]
    if not kept or kept != sorted(set(kept)):
        raise InvalidInput(f"keep must list one or more qubits in ascending order, not {kept}")
    return tuple(kept)


def trace_blocks(
    add: Callable[[ComplexArray, ComplexArray], ComplexArray],
    x: MatrixOperand,
    kept: Sequence[int],
) -> ComplexArray:
    """Reduce `x` to the `kept` qubits. `add` sums the two diagonal blocks of each other qubit."""
    qubits = count_qubits(x.order)
    order = [*kept, *(qubit for qubit in range(qubits) if qubit not in kept)]
    places = np.arange(x.order).reshape([2] * qubits).transpose(order).ravel()
    reduced = x.check()[..., places[:, None], places]
    rounded = on_grid(reduced, x.q)
    for _ in range(qubits - len(kept)):
        rounded = rounded[..., ::2, ::2] + rounded[..., 1::2, 1::2]
        x._replace(name=f"a partial trace of {x.name}", array=rounded).check()
        reduced = add(reduced[..., ::2, ::2], reduced[..., 1::2, 1::2])
    return reduced


def add_by_traces(
    run_command: Callable[..., Reply], q: Q, a: ComplexArray, b: ComplexArray
) -> ComplexArray:
    """Add Hermitian matrices, four numbers at a time, as Tr₂ (a ⊗ |0⟩⟨0| + b ⊗ |1⟩⟨1|)."""
    tiles = np.zeros((a.size // 4, 4, 4, 2), dtype=np.int64)
    for outcome, x in enumerate([a, b]):
        quads = q.quantise(np.triu(x.real) + np.tril(x.imag, -1)).reshape(-1, 4)
        tiles[:, outcome::2, outcome::2] = packing.expand(quads, 2)
    traces = run_command(Opcode.PARTIAL_TRACE, None, tiles).y[:, :2, :2]
    sums = q.value(packing.compress(traces)).reshape(a.shape)
    beside = np.triu(sums, 1) + 1j * np.tril(sums, -1)
    return np.asarray(sums * np.eye(a.shape[-1]) + beside + dagger(beside))


def _cut_blocks(x: ComplexArray) -> ComplexArray:
    """Return matrices (m, 2n, 2n) as their 2×2 blocks (m, n, n, 2, 2)."""
    half = x.shape[-1] // 2
    return x.reshape(len(x), half, 2, half, 2).swapaxes(2, 3)
