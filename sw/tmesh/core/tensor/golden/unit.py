"""The integer model of the tensor engine's commands, on the quads of `core.tensor.commands`."""

import itertools

import numpy as np

from tmesh.core.config import CoreConfig
from tmesh.core.isa.commands import Command
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.isa.packets import AXES, Status
from tmesh.core.numeric import BoolArray, IntArray, any_flag, round_shift, saturate
from tmesh.core.tensor import commands as tensor
from tmesh.core.tensor.commands import FRACTION, OPERATOR_QUADS, WIDTH, Option
from tmesh.core.tensor.golden import fixed, kronecker, mac, operations, passes, purify, weigh
from tmesh.core.tensor.golden.partial_swap import build_partial_swaps
from tmesh.core.tensor.golden.partial_trace import partial_trace
from tmesh.core.tensor.golden.quads import pack_hermitian, pack_vectors, unpack_hermitian


class TensorModel:
    """The memories of a tensor engine, and its commands. All memories start as zeros."""

    def __init__(self, config: CoreConfig) -> None:
        self._limits = tensor.list_link_limits(config)
        self._run_limits = list(tensor.list_run_limits(config).values())
        self.memories = {
            name: np.zeros((size, 4), dtype=np.int64)
            for name, size in tensor.list_capacities(config).items()
            if name in ("states", "quads", "links", "thresholds")
        }
        self.levels = np.zeros(config.tensor_links, dtype=np.int64)

    def execute(self, command: Command, argument: int, quads: IntArray) -> tuple[Status, IntArray]:
        """Execute a command whose `argument` is valid. Return its status and its results' quads."""
        spec, (count, options, address) = command.spec.quads, tensor.split_argument(argument)
        assert spec is not None
        records, places = quads.reshape(count, -1), slice(address, address + count)
        nothing = np.zeros((0, 4), dtype=np.int64)
        match command:
            case Command.PUT_LINKS if np.any(quads % (1 << WIDTH) >= self._limits):
                return Status.BAD_ADDRESS, nothing
            case Command.TILES if not self._accepts_runs(records):
                return Status.BAD_ADDRESS, nothing
            case Command.TILES:
                results = self._run_tiles(records)
            case _ if command.name.startswith("PUT"):
                self.memories[spec.memory][places] = quads
                results = nothing
            case Command.GET_STATES:
                results = self.memories["states"][places].copy()
            case Command.SWEEP_OPERATORS | Command.SWEEP_ROTATIONS:
                links = self._list_links(address + 1, options)
                results = np.array([self._sweep(command, links, record) for record in records])
            case Command.PURIFY:
                qubits = self.memories["states"][AXES * address : AXES * (address + count)]
                purified, saturated = purify.purify(qubits.reshape(count, AXES, 4))
                qubits[:] = purified.reshape(-1, 4)
                results = _append_notes(records, saturated=saturated)
            case Command.WEIGH:
                results = self._weigh(places, options)
            case Command.SOLVE:
                results = _solve(records, options)
            case Command.SOLVE_STATES:
                results = _solve(self.memories["states"][places], options)
            case Command.KRON:
                results = _multiply_rows(records)
            case _:
                operators = self._list_operators()[
                    address + np.arange(count) * (options & Option.EACH)
                ]
                results = _apply_operators(command, operators, records)
        return Status.OK, results.reshape(-1, 4)

    def _list_operators(self) -> IntArray:
        return self.memories["quads"].reshape(-1, 4, 4, 2)

    def _accepts_runs(self, records: IntArray) -> bool:
        is_known = records[:, 0] % (1 << tensor.PASS_BITS) < len(tensor.Pass)
        return bool(is_known.all() and np.all(records % (1 << WIDTH) < self._run_limits))

    def _run_tiles(self, records: IntArray) -> IntArray:
        """Execute each run in turn, and return its notes."""
        notes = np.zeros((len(records), 4), dtype=np.int64)
        memories = self.memories["states"], self._list_operators()
        for note, record in zip(notes, records.tolist(), strict=True):
            note[tensor.Notes.SATURATED :] = passes.run_tiles(*memories, tensor.TileRun(*record))
        return notes

    def _list_links(self, count: int, options: int) -> IntArray:
        """Return the first links as a sweep with these `options` takes them."""
        links, levels = self.memories["links"][:count], self.levels[:count]
        if options & Option.WEIGHED:
            return np.column_stack([links[:, :3], levels])[levels < weigh.SKIPPED]
        return links

    def _weigh(self, places: slice, options: int) -> IntArray:
        """Set the levels of the links at `places`, and return their residuals."""
        states, links = self.memories["states"], self.memories["links"][places]
        couplings = np.broadcast_to(weigh.FULL_SWAP, (len(links), 2))
        swaps = build_partial_swaps(self.memories["quads"][links[:, 2]], couplings)
        own, other = states[(links.T[:2, :, None] + np.arange(AXES)) % len(states)]
        step = fixed.evolve(
            swaps[:, None], unpack_hermitian(own), unpack_hermitian(other), FRACTION
        )
        residuals, clipped = weigh.measure_residuals(own, pack_hermitian(step.states[:, :, 0]))
        thresholds = weigh.join_residuals(self.memories["thresholds"])
        bases = links[:, 3] if options & Option.BASE else 0
        self.levels[places] = weigh.choose_levels(residuals, thresholds, bases)
        flags = step.saturated.any(axis=1) | clipped, step.vanished.any(axis=1)
        return np.column_stack([weigh.split_residuals(residuals), *flags])

    def _sweep(self, command: Command, links: IntArray, record: IntArray) -> IntArray:
        """Take the steps of one record, one after the other, and return its notes."""
        states = self.memories["states"]
        pairs, operands, weights = links[:, :2], links[:, 2], links[:, 3]
        if command == Command.SWEEP_ROTATIONS:
            couplings = record.reshape(tensor.WEIGHTS, 2)[weights]
            operators = build_partial_swaps(self.memories["quads"][operands], couplings)
            repeats, axes = 1, AXES
        else:
            operators = self._list_operators()[operands // OPERATOR_QUADS]
            repeats, axes = 1 + record[0] % (1 << WIDTH), 1
        notes = np.zeros(4, dtype=np.int64)
        for _, link, axis in itertools.product(range(repeats), range(len(links)), range(axes)):
            ends = (pairs[link] + axis) % len(states)
            a, b = unpack_hermitian(states[ends])
            result = fixed.evolve(operators[link], a, b, FRACTION)
            for end, state in zip(ends, pack_hermitian(result.states), strict=True):
                states[end] = state
            notes[tensor.Notes.SATURATED :] += result.saturated, result.vanished
        return notes


def _append_notes(results: IntArray, **notes: IntArray | BoolArray) -> IntArray:
    """Return the numbers of each record's `results`, and then its notes."""
    zeros = np.zeros(len(results), dtype=np.int64)
    columns = (notes.get(name.lower(), zeros) for name in tensor.Notes.__members__)
    return np.column_stack([results.reshape(len(results), -1), *columns])


def _multiply_rows(records: IntArray) -> IntArray:
    """Return a row of a Kronecker product for each pair of rows."""
    factors = np.zeros((2, len(records), 2, 2, 2), dtype=np.int64)
    factors[:, :, 0] = records.reshape(-1, 2, 2, 2).swapaxes(0, 1)
    product, saturated = kronecker.kron(factors[0], factors[1], FRACTION, fine=False)
    return _append_notes(product[:, 0], saturated=saturated)


def _apply_operators(command: Command, u: IntArray, records: IntArray) -> IntArray:
    """Return the results of STEP, CONJUGATE or PARTIAL_TRACE."""
    if command == Command.STEP:
        a, b = unpack_hermitian(records.reshape(-1, 2, 4)).swapaxes(0, 1)
        step = fixed.evolve(u, a, b, FRACTION)
        flags = {"saturated": step.saturated, "vanished": step.vanished}
        return _append_notes(pack_hermitian(step.states), weight=step.weight, **flags)
    # An imaginary part of −2 has no conjugate in the format.
    x, _ = saturate(unpack_hermitian(records), WIDTH)
    y, saturated = mac.operator_mac(u, x, u, FRACTION, hermitian=True)
    if command == Command.PARTIAL_TRACE:
        y = np.stack([partial_trace(y, keep) for keep in (0, 1)], axis=1)
    numbers = pack_hermitian(y).reshape(len(records), -1)
    numbers, clipped = saturate(round_shift(numbers, FRACTION), WIDTH)
    return _append_notes(numbers, saturated=saturated | any_flag(clipped, (-1,)))


def _solve(matrices: IntArray, options: int) -> IntArray:
    """Return the results of the eigensolver that the `options` ask for."""
    given = unpack_hermitian(matrices)
    n, x = given.shape[1], np.zeros((len(given), 4, 4, 2), dtype=np.int64)
    x[:, :n, :n] = given
    opcode = Opcode[f"EIGEN{'VECTORS' if options & Option.VECTORS else 'VALUES'}_{n}"]
    x, _ = saturate(x, WIDTH)  # only the lower triangle can clip, and the solver does not read it
    reply = operations.execute(opcode, x, x, FRACTION)
    quads = np.concatenate([reply.values[:, None], pack_vectors(reply.y[:, :n, :n])], axis=1)
    wanted = [options & Option.VALUES, *[options & Option.VECTORS] * (2 * n - 1)]
    results = quads[:, np.flatnonzero(wanted)]
    return _append_notes(results, entropy=reply.entropy, saturated=reply.saturated)
