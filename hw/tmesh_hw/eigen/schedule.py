"""Which CORDIC unit does which operation of a Jacobi step, and when.

A step is the same 11 operations (n = 4) for every matrix, so it is scheduled once, while the
hardware is generated. Matrices enter the step's pipeline one after another, one every `interval`
cycles. Each operation has a fixed unit and a fixed cycle after the start of its step. Nothing is
arbitrated at run time, and the units are idle only where ``units * interval`` exceeds the
operations.
"""

import dataclasses
import itertools
from functools import cached_property


@dataclasses.dataclass(frozen=True)
class Operation:
    """One CORDIC operation of a Jacobi step.

    kind: ``phase`` (of a pivot), ``angle`` (of its plane rotation), ``turn`` (an entry by phases),
       ``even`` or ``odd`` (halves of a two-sided rotation), ``vector_turn`` or ``vector_plane``.
    index: the entries that it concerns.
    needs: the operations whose results it reads.
    """

    kind: str
    index: tuple[int, ...]
    needs: tuple["Operation", ...] = ()


def operations(n: int, vectors: bool) -> list[Operation]:
    """Return the operations of a Jacobi step in dependency order, those of eigenvectors last."""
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
    """The schedule of a Jacobi step on `units` CORDIC units of `latency` cycles.

    A unit takes an operation every `occupancy` cycles: 1 if pipelined, `latency` if iterative.
    """

    n: int
    vectors: bool
    units: int
    latency: int
    occupancy: int

    @cached_property
    def interval(self) -> int:
        """Cycles between matrices that begin a Jacobi step.

        With iterative CORDIC units, this includes one extra cycle to end the step.
        """
        rounds = -(-len(operations(self.n, self.vectors)) // self.units)
        return rounds * self.occupancy + (self.occupancy > 1)

    @cached_property
    def places(self) -> dict[Operation, tuple[int, int]]:
        """The CORDIC unit and the issue cycle of each operation of a Jacobi step.

        Delaying the operations that depend only on ``phase`` operations can free issue slots for
        later ones. This tries every delay, and takes the first schedule that finishes soonest.
        """
        delays = range(self.interval if self.occupancy == 1 else 1)
        return min(map(self._place_operations, delays), key=lambda p: max(t for _, t in p.values()))

    def _place_operations(self, delay: int) -> dict[Operation, tuple[int, int]]:
        """Return a greedy schedule: each operation gets the earliest free CORDIC unit and cycle.

        Operations that depend only on ``phase`` operations start at least `delay` cycles late.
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
        """Return the cycle in which the last operation of `kinds` (default: all) has its result."""
        times = [t for o, (_, t) in self.places.items() if not kinds or o.kind in kinds]
        return max(times) + self.latency

    @property
    def step(self) -> int:
        """Cycles of one Jacobi step, rounded up to a multiple of `interval`.

        A matrix that loops back for its next step then never competes with another for a CORDIC
        unit.
        """
        return -(-(self.finished() + 1) // self.interval) * self.interval

    @property
    def utilisation(self) -> float:
        """The share of time in which the CORDIC units are busy, at full throughput."""
        busy = len(operations(self.n, self.vectors)) * self.occupancy
        return busy / (self.units * self.interval)
