"""Schedules the Jacobi eigenvalue algorithm on CORDIC units, clock cycle by clock cycle.

One step of the algorithm zeroes n/2 off-diagonal entries of an n×n matrix. Every step has the same
CORDIC operations, for example 11 for the eigenvalues of a 4×4 matrix. The step is therefore
scheduled once, when the gateware is generated, and nothing is arbitrated at run time.

Matrices enter the step's pipeline at a fixed interval. Each operation has its own fixed delay,
counted from the cycle in which its matrix entered.
"""

import dataclasses
import itertools
from functools import cached_property


@dataclasses.dataclass(frozen=True)
class Operation:
    """One CORDIC operation in a step of the Jacobi eigenvalue algorithm.

    A step zeroes some off-diagonal entries, called pivots. `kind` says what the operation does:

    - ``phase`` measures a pivot's complex phase and magnitude.
    - ``angle`` finds the angle of the real rotation that zeroes that pivot.
    - ``turn`` applies the pivots' phases to another entry of the matrix.
    - ``even`` and ``odd`` together apply the real rotations to an off-diagonal 2×2 block.
    - ``vector_turn`` and ``vector_plane`` apply a phase and a real rotation to the eigenvectors.

    `index` identifies the pivot, entry or block. `needs` lists the operations whose results this
    one reads.
    """

    kind: str
    index: tuple[int, ...]
    needs: tuple["Operation", ...] = ()


def operations(n: int, vectors: bool) -> list[Operation]:
    """List the CORDIC operations of one step of the Jacobi eigenvalue algorithm on an n×n matrix.

    Each operation follows those whose results it needs. With `vectors`, the operations that update
    the eigenvectors are appended.
    """
    pairs = range(n // 2)
    phases = [Operation("phase", (k,)) for k in pairs]
    angles = [Operation("angle", (k,), (phases[k],)) for k in pairs]
    turns, planes = [], []
    for j, k in itertools.combinations(pairs, 2):
        p, q = 2 * j, 2 * k
        block = [
            Operation("turn", (p, q + 1), (phases[k],)),
            Operation("turn", (p + 1, q), (phases[j],)),
            Operation("turn", (p + 1, q + 1), (phases[j], phases[k])),
        ]
        turns += block
        planes += [
            Operation(kind, (j, k, part), (*block, angles[j], angles[k]))
            for part in (0, 1)
            for kind in ("even", "odd")
        ]
    result = [*phases, *angles, *turns, *planes]
    if vectors:
        for i, k in itertools.product(range(n), pairs):
            turn = Operation("vector_turn", (i, k), (phases[k],))
            result.append(turn)
            result += [
                Operation("vector_plane", (i, k, part), (turn, angles[k])) for part in (0, 1)
            ]
    return result


@dataclasses.dataclass(frozen=True)
class Schedule:
    """A fixed timetable that gives each operation of a Jacobi step a CORDIC unit and a cycle.

    The eigensolver works on n×n matrices, and has `units` CORDIC units. If `vectors` is set, it
    also computes eigenvectors. An operation takes `latency` cycles. A unit accepts a new operation
    every `occupancy` cycles: 1 if the unit is pipelined, `latency` if it is iterative.
    """

    n: int
    vectors: bool
    units: int
    latency: int
    occupancy: int

    @cached_property
    def interval(self) -> int:
        """The clock cycles between two matrices that enter the pipeline of a Jacobi step.

        It is the time that the CORDIC units need to accept all operations on one matrix, plus one
        cycle if the units are iterative rather than pipelined.
        """
        rounds = -(-len(operations(self.n, self.vectors)) // self.units)
        return rounds * self.occupancy + (self.occupancy > 1)

    @cached_property
    def places(self) -> dict[Operation, tuple[int, int]]:
        """The CORDIC unit and the start cycle of each operation of a Jacobi step.

        Postponing some operations can free a unit for more urgent ones. Greedy schedules with
        different postponements are therefore compared, and the one that finishes soonest is used.
        """
        delays = range(self.interval if self.occupancy == 1 else 1)
        return min(map(self._place_operations, delays), key=lambda p: max(t for _, t in p.values()))

    def _place_operations(self, delay: int) -> dict[Operation, tuple[int, int]]:
        """Return a greedy schedule: each operation gets the earliest free CORDIC unit and cycle.

        A Jacobi step begins by measuring the phases of the entries that it will zero. Operations
        that need only those measurements are postponed by `delay` cycles, so that the caller can
        try several schedules.
        """
        taken: set[tuple[int, int]] = set()
        result: dict[Operation, tuple[int, int]] = {}
        for operation in operations(self.n, self.vectors):
            earliest = max((result[o][1] + self.latency for o in operation.needs), default=0)
            if operation.needs and all(o.kind == "phase" for o in operation.needs):
                earliest += delay
            for time in itertools.count(earliest):
                slots = [(time + n) % self.interval for n in range(self.occupancy)]
                free = [
                    unit
                    for unit in range(self.units)
                    if not any((unit, slot) in taken for slot in slots)
                ]
                if free:
                    taken |= {(free[0], slot) for slot in slots}
                    result[operation] = free[0], time
                    break
        return result

    def finished(self, *kinds: str) -> int:
        """Return the cycles from the start of a Jacobi step until its operations have results.

        If `kinds` are given, such as "phase" or "angle", only operations of those kinds count.
        """
        times = [t for o, (_, t) in self.places.items() if not kinds or o.kind in kinds]
        return max(times) + self.latency

    @property
    def step(self) -> int:
        """The clock cycles that a matrix spends in one step of the Jacobi eigenvalue algorithm.

        The pipeline admits a matrix only every `interval` cycles, and a matrix re-enters it for
        each step. The count is therefore rounded up to a multiple of `interval`.
        """
        # A matrix that loops back at an entry time never needs a CORDIC unit that is in use.
        return -(-(self.finished() + 1) // self.interval) * self.interval
