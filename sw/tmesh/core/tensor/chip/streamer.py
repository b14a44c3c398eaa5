"""The driver of the tensor engine's commands on matrices that it streams through."""

import functools
from collections.abc import Iterator

import numpy as np

from tmesh.core.config import MAX_RECORDS
from tmesh.core.isa.commands import Command
from tmesh.core.isa.opcodes import SPECTRAL, Opcode
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.calls.spectra import ENGINE_SIZES, solve_by_command
from tmesh.core.tensor.chip.channel import (
    STREAMED_RECORDS,
    Chip,
    Packet,
    cut_packets,
    require_range,
)
from tmesh.core.tensor.commands import FRACTION, Notes, Option
from tmesh.core.tensor.golden.algebra import identity
from tmesh.core.tensor.golden.operations import Reply, block_diagonal, check_operand
from tmesh.core.tensor.operands import packing
from tmesh.core.tensor.operands.joint_states import FORMAT
from tmesh.core.tensor.operands.packing import Spectra
from tmesh.core.tensor.operands.results import CapacityExceeded
from tmesh.core.tensor.operands.rounding import TriangleBatch
from tmesh.core.tensor.twin.quads import read_results
from tmesh.core.tensor.twin.unit import is_batch
from tmesh.support.errors import InvalidInput

#: The step on ½[[1, 1], [1, −1]] and I, whose U has the rows of (ρ ρ) as rows 0 and 2, squares ρ.
_SQUARED_PAIR = np.array([1, -1, 1, 0, 2, 2, 0, 0]) << FRACTION - 1


def solve_spectra(chip: Chip, x: TriangleBatch, *, values: bool, vectors: bool) -> Spectra:
    """Stream `x` through the eigensolver, which sends only the wanted results."""
    if not x.rows or x.order not in ENGINE_SIZES:
        return solve_by_command(functools.partial(execute, chip), x, FORMAT, vectors=vectors)
    n = x.order
    options = _choose_options(n, values=values, vectors=vectors)
    replies = chip.channel.stream(Command.SOLVE, options, x)
    size = 1 + values + vectors * (2 * n - 1)
    last = 4 * (size - 1) + np.array([Notes.SATURATED, Notes.ENTROPY])
    notes, spectrum, columns = (
        read_results(*replies, size, places, 2.0**-FRACTION)[: x.rows]
        for places in (last, np.arange(n * values), _locate_vectors(size, n)[: n * vectors])
    )
    return Spectra(notes[:, 0] != 0, spectrum, columns, notes[:, 1])


def execute(chip: Chip, opcode: Opcode, u: IntArray, x: IntArray) -> Reply:
    """Give the bits of `golden.operations.execute`."""
    if not (is_batch(u, FORMAT) and is_batch(x, FORMAT) and len(u) == len(x)):
        u, x = check_operand("u", u, FORMAT.f), check_operand("x", x, FORMAT.f)
        u = np.broadcast_to(u, x.shape) if u.size == 32 and u.ndim <= x.ndim else u
    if x.ndim != 4 or u.shape != x.shape:
        raise InvalidInput(f"u and x must have one shape (m, 4, 4, 2), not {u.shape}, {x.shape}")
    if opcode in SPECTRAL:
        return _solve(chip, opcode, x) if len(x) else _build_reply(x, np.zeros((0, 4), int))
    a, b = x[:, :2, :2], x[:, 2:, 2:]
    match opcode:
        case Opcode.KRON:
            return _multiply_factors(chip, a, b)
        case Opcode.SQUARE:
            rows = np.zeros_like(x)
            rows[:, ::2, :2] = rows[:, ::2, 2:] = a
            return _step(chip, rows, np.tile(_SQUARED_PAIR, (len(x), 1)))
        case Opcode.EVOLVE:
            return _step(chip, u, np.hstack([pack_triangles(a), pack_triangles(b)]))
        case Opcode.JOINT:
            product = _multiply_factors(chip, a, b)
            reply = _conjugate(chip, Command.CONJUGATE, u, product.y)
            reply.saturated[product.saturated] = True
            return reply
        case Opcode.PARTIAL_TRACE:
            identities = np.broadcast_to(identity(4, FRACTION), x.shape)
            return _conjugate(chip, Command.PARTIAL_TRACE, identities, x)
        case _:
            return _conjugate(chip, Command.CONJUGATE, u, x)


def _solve(chip: Chip, opcode: Opcode, x: IntArray) -> Reply:
    n, vectors = int(opcode.name[-1]), "VECTORS" in opcode.name
    packed = packing.compress(x[:, :n, :n])
    options = _choose_options(n, values=True, vectors=vectors)
    packets = cut_packets(Command.SOLVE, packed, options, size=STREAMED_RECORDS)
    results = chip.channel.exchange(packets).reshape(len(x), -1)
    y, values = np.zeros(x.shape, np.int64), np.zeros((len(x), 4), np.int64)
    values[:, :n] = results[:, :n]
    if vectors:
        y[:, :n, :n] = results.take(_locate_vectors(results.shape[1] // 4, n), axis=1)
    weight, entropy, saturated, vanished = results[:, -4:].T.copy()
    return Reply(y, weight, values, entropy, saturated != 0, vanished != 0)


def _multiply_factors(chip: Chip, a: IntArray, b: IntArray) -> Reply:
    rows = np.empty((len(a), 2, 2, 2, 2, 2), dtype=np.int64)
    rows[:, :, :, 0], rows[:, :, :, 1] = a[:, :, None], b[:, None]
    quads = chip.channel.exchange(cut_packets(Command.KRON, rows.reshape(-1, 8))).reshape(
        -1, 4, 3, 4
    )
    return _build_reply(quads[:, :, :2].reshape(-1, 4, 4, 2), quads[:, :, 2].sum(axis=1))


def _step(chip: Chip, u: IntArray, pairs: IntArray) -> Reply:
    quads = chip.channel.exchange(_plan_packets(chip, Command.STEP, u, pairs)).reshape(-1, 3, 4)
    return _build_reply(_join_qubits(quads), quads[:, 2])


def _conjugate(chip: Chip, command: Command, u: IntArray, x: IntArray) -> Reply:
    is_whole = command == Command.CONJUGATE
    quads = chip.channel.exchange(_plan_packets(chip, command, u, pack_triangles(x)))
    quads = quads.reshape(len(x), 5 if is_whole else 3, 4)
    y = packing.expand(quads[:, :4].reshape(-1, 16), 4) if is_whole else _join_qubits(quads)
    # A clipped number may differ from its mirror image, which the chip does not send.
    require_range(int(y[..., 1].max(initial=0)) < FORMAT.max)
    return _build_reply(y, quads[:, -1])


def _plan_packets(chip: Chip, command: Command, u: IntArray, records: IntArray) -> Iterator[Packet]:
    """Yield the packets of `records`, each behind those that store its operators."""
    if not u.strides[0]:
        yield from cut_packets(Command.PUT_OPERATORS, u[:1].reshape(-1, 4))
        yield from cut_packets(command, records)
        return
    size = min(chip.config.tensor_operators, MAX_RECORDS)
    for n, packet in enumerate(cut_packets(command, records, Option.EACH, size=size)):
        yield from cut_packets(Command.PUT_OPERATORS, u[n * size :][:size].reshape(-1, 4))
        yield packet


def pack_triangles(x: IntArray) -> IntArray:
    """Return the triangles of matrices `x` (m, n, n, 2). The chip holds only Hermitian ones."""
    packed = packing.compress(x)
    if not np.array_equal(packing.expand(packed, x.shape[1]), x):
        raise CapacityExceeded("the engine holds only Hermitian matrices")
    return packed


def _join_qubits(quads: IntArray) -> IntArray:
    """Return the first two of each record's `quads` (m, k, 4) as diagonal blocks."""
    return block_diagonal(*(packing.expand(quads[:, n], 2) for n in (0, 1)))


@functools.cache
def _choose_options(n: int, *, values: bool, vectors: bool) -> int:
    return int(Option.SMALL * (n == 2) | Option.VALUES * values | Option.VECTORS * vectors)


@functools.cache
def _locate_vectors(size: int, n: int) -> IntArray:
    """Return the places (n, n, 2) of the eigenvectors in a solver's result of `size` quads."""
    rows, columns, parts = np.indices((n, n, 2))
    places = 4 * (size - 2 * n + np.maximum(2 * rows + parts - 1, 0)) + columns
    places[0, :, 1] = 4 * (size - 1) + Notes.WEIGHT  # row 0 is real, and a solver's weight is 0
    return np.asarray(places)


def _build_reply(y: IntArray, notes: IntArray) -> Reply:
    values = np.zeros((len(y), 4), dtype=np.int64)
    flags = notes[:, Notes.SATURATED] != 0, notes[:, Notes.VANISHED] != 0
    return Reply(y, notes[:, Notes.WEIGHT], values, notes[:, Notes.ENTROPY], *flags)
