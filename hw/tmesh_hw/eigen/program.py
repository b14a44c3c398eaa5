"""Compiles the microcode of `RealLane`, the eigensolver that first makes a Hermitian matrix real.

The solver's datapath has one CORDIC and one adder. It executes one control word per enabled clock
cycle, called a tick. A new matrix enters after a fixed number of ticks, called the interval. Each
operation on a matrix has a fixed delay after that entry. One loop of control words, an interval
long, therefore drives all matrices in flight (modulo scheduling; Rau, Glaeser 1981).

Each output of the CORDIC and the adder is stored in a separate memory bank. All addresses advance
by one per interval, so that the matrices in flight do not overwrite each other.
"""

import collections
import functools
import itertools
from collections.abc import Sequence

from tmesh_hw.eigen.operations import Operand, OperationList, UnitOperation

#: The ports of the units, each with the ticks by which it is ahead of its operation. Angles are
#: added on their way to the CORDIC.
PORTS = {"x": 0, "y": 0, "phi": 1, "psi": 1, "a": 0, "b": 0}

#: The banks: entries of the matrix, results of the CORDIC, results of the adder.
BANKS = ("input", "x", "y", "z", "sum", "difference")

#: Ticks before a port has its word: an offset is in the control word, the bank is read, and the
#: port chooses among the banks. A bank with an output register takes a tick more for the first two.
ADDRESSED, READ, CHOSEN = 3, 2, 1

#: A long program leaves one of this many ticks free. Otherwise its last operations would wait most
#: of an interval for the only free tick, and the banks would have to be twice as deep.
SPARE = 64

#: The bank and the number of an `Operand`.
Key = tuple[str, int]

#: The fields of a control word that are not zero.
Row = dict[str, int]


class Program:
    """The eigensolver's microcode: a repeating schedule of the operations on each matrix.

    The operations come from an `OperationList`, and run on one CORDIC and one adder. Time is
    counted in ticks, the cycles in which that datapath is enabled; the CORDIC takes `latency`
    ticks. Several matrices are in flight at once (modulo scheduling). `registered` says that the
    banks have output registers. The operations choose their ticks in the `order` of these indices,
    by default as recorded. One of `spare` ticks stays free.

    Attributes
    ----------
    interval: Ticks between two matrices.
    issues: Each operation with its start tick. Operations that output the result come last.
    written: The tick in which each intermediate value is written to memory.
    claim, done: The first and last tick in which a matrix's result occupies the output register.
       They are less than `interval` apart.
    parts: The column, and the place in it, of each operand that is part of an eigenvector.
    """

    def __init__(
        self,
        recording: OperationList,
        latency: int,
        *,
        registered: bool = False,
        order: Sequence[int] = (),
        spare: int = SPARE,
    ) -> None:
        self._order = order or range(len(recording.operations))
        self._read, self._addressed = READ + registered, ADDRESSED + registered
        self._recording, self._latencies = recording, {"cordic": latency, "adder": 1}
        busiest = max(collections.Counter(o.unit for o in recording.operations).values())
        # The next matrix needs three ticks to replace the one whose entries were just loaded.
        self.interval = max(busiest + busiest // spare, len(recording.inputs) + 3)
        while not self._place_operations():
            self.interval += 1

    def _place_operations(self) -> bool:
        """Build the eigensolver's schedule for one matrix, and return whether that succeeded.

        Each operation starts as soon as its operands are ready and its unit, the CORDIC or the
        adder, is free. The output of the results comes last. A new matrix enters every
        `self.interval` time steps. If the schedule does not fit that rate, the caller must retry
        with a longer interval.
        """
        self.written = {("input", word.number): 1 + word.number for word in self._recording.inputs}
        self.issues: list[tuple[int, UnitOperation]] = []
        taken: dict[str, set[int]] = {"cordic": set(), "adder": set()}
        for number in self._order:
            operation = self._recording.operations[number]
            tick = self._take_tick(taken[operation.unit], self._find_earliest(operation))
            self.issues.append((tick, operation))
            for bank in ("x", "y", "z") if operation.unit == "cordic" else ("sum", "difference"):
                self.written[bank, number] = tick + self._latencies[operation.unit]
        return self._place_stores(taken["adder"])

    def _place_stores(self, taken: set[int]) -> bool:
        """Schedule the writes of eigenvalues, then eigenvectors, to the solver's output register.

        Return whether they finish before the next matrix needs that register.

        taken: the time slots in which the adder is busy. The writes must avoid them, because they
           read memory through one of the adder's operand ports.
        """
        recording = self._recording
        values = [UnitOperation("value", {"a": word}, {}) for word in recording.values]
        self.parts = {
            word: (column, part)
            for column, entries in enumerate(recording.columns)
            for part, word in enumerate(itertools.chain(*entries))
            if word != recording.zero
        }
        entries = [UnitOperation("entry", {"a": word}, {}) for word in self.parts]
        stores = values + sorted(entries, key=self._find_earliest)
        if recording.norm != recording.zero:
            stores.insert(0, UnitOperation("norm", {"a": recording.norm}, {}))
        if len(taken) + len(stores) > self.interval:
            return False
        ready = [self._find_earliest(store) for store in stores]
        for start in range(max(0, max(ready) - self.interval), max(ready) + self.interval):
            slots, ticks = set(taken), [start]
            for earliest in ready:
                ticks.append(self._take_tick(slots, max(ticks[-1], earliest)))
            self.claim, self.done = ticks[1] - 2, ticks[-1] + 1
            # A result needs two more ticks to leave before the next one claims the register.
            if self.done + 2 <= self.claim + self.interval:
                self.issues += zip(ticks[1:], stores, strict=True)
                return True
        return False

    def _find_earliest(self, operation: UnitOperation) -> int:
        """Return the earliest time step of the eigensolver's microcode for starting `operation`.

        By then, all its operands must have been written to memory and read back.
        """
        return max(
            self.written.get((word.source, word.number), 0) + 1 + self._read + PORTS[port]
            for port, word in operation.operands.items()
        )

    def _take_tick(self, taken: set[int], earliest: int) -> int:
        tick = next(t for t in itertools.count(earliest) if t % self.interval not in taken)
        taken.add(tick % self.interval)
        return tick

    def list_reads(self) -> list[tuple[int, str, Operand]]:
        """List every read of an operand from memory in the eigensolver's microcode.

        Each entry has the time step of the read, the name of the input port that receives the
        operand, and the operand.
        """
        return [
            (tick - PORTS[port], port, word)
            for tick, operation in self.issues
            for port, word in operation.operands.items()
        ]

    def allocate_bank(self, bank: str, depth: int) -> dict[Key, int] | None:
        """Assign addresses to the intermediate values in memory `bank`, which has `depth` words.

        Return the addresses, or None if the bank is too small. Several matrices are in flight, so
        the m-th matrix stores a value at the assigned address plus m, modulo `depth`. The addresses
        are chosen so that no matrix overwrites a value that is still needed.
        """
        lifetimes: dict[Key, int] = {}
        for tick, _, word in sorted(self.list_reads(), key=lambda read: read[0]):
            if word.source == bank:
                key = bank, word.number
                lifetimes[key] = tick - self._read - self.written[key] + 1
        circle, addresses = depth * self.interval, {}
        used = bytearray(circle)
        for key in sorted(lifetimes, key=lambda key: -lifetimes[key]):
            if lifetimes[key] > circle:
                return None
            for address in range(depth):
                start = (self.written[key] - address * self.interval) % circle
                stop = min(start + lifetimes[key], circle)
                wrapped = start + lifetimes[key] - stop
                if used.find(1, start, stop) < 0 and used.find(1, 0, wrapped) < 0:
                    used[start:stop] = b"\1" * (stop - start)
                    used[:wrapped] = b"\1" * wrapped
                    addresses[key] = address
                    break
            else:
                return None
        return addresses

    def assemble_rows(self, depths: dict[str, int]) -> list[Row]:
        """Return the eigensolver's microcode: a control word for each time step of its loop.

        depths: the number of words in each memory bank, which must suffice for this program.
        """
        rows: list[Row] = [{} for _ in range(self.interval)]

        def put(tick: int, field: str, value: int = 1) -> None:
            rows[tick % self.interval][field] = value

        def put_address(tick: int, field: str, key: Key) -> None:
            # The hardware adds its count of intervals, which has moved on since the matrix entered.
            put(tick, field, (addresses[key] - tick // self.interval) % depths[key[0]])

        addresses: dict[Key, int] = {}
        for bank, depth in depths.items():
            allocated = self.allocate_bank(bank, depth)
            assert allocated is not None
            addresses |= allocated
        for key in addresses:
            put_address(self.written[key] - 1, f"write_{key[0]}_offset", key)
            put(self.written[key], f"write_{key[0]}")
        for tick, port, word in self.list_reads():
            if word.source in BANKS:
                put_address(tick - self._addressed, f"{port}_offset", (word.source, word.number))
            if word.source != "zero":
                put(tick - CHOSEN, f"{port}_from_{word.source}")
            put(tick - CHOSEN, f"{port}_inverted", word.inverted)
        for tick, operation in self.issues:
            for flag, value in operation.flags.items():
                put(tick - (flag == "halve_angle"), flag, value)
            if operation.unit == "value":
                put(tick - 1, "store_value")  # ahead, like all that steers the output register
            elif operation.unit == "entry":
                # An entry is rounded in this tick, and stored in the next.
                column, part = self.parts[operation.operands["a"]]
                put(tick, "store_entry")
                put(tick, "column", column)
                put(tick, "part", part)
        put(len(self._recording.inputs), "loaded")
        put(self.claim, "claim")
        put(self.done, "done")
        return rows


@functools.cache
def schedule_program(n: int, vectors: bool, latency: int) -> Program:
    """Return the eigensolver's schedule for n×n matrices, given the CORDIC's `latency`."""
    return Program(OperationList(n, vectors), latency)


def size_banks(programs: Sequence[Program]) -> dict[str, int]:
    """Return the depth of each memory bank that holds the eigensolver's intermediate values.

    A depth is the smallest power of two that is enough for each of the microcode `programs`.
    """
    return {
        bank: next(
            1 << bits
            for bits in itertools.count(1)
            if all(program.allocate_bank(bank, 1 << bits) is not None for program in programs)
        )
        for bank in BANKS
    }
