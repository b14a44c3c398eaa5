"""The loop of the parallel eigensolver: a matrix in registers, its eigenvectors and its control."""

import itertools
from collections.abc import Iterable
from typing import Any

from amaranth import C, Cat, Module, Mux, Signal, Value, signed
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.golden.parallel_jacobi import CONVERGED_BITS, STEPS
from tmesh.core.tensor.golden.sized_jacobi import EXTRA_BITS
from tmesh_hw.eigen.parallel.angles import AngleUnit
from tmesh_hw.eigen.parallel.formats import PLACES
from tmesh_hw.eigen.parallel.rotator import BlockRotator
from tmesh_hw.eigen.parallel.schedule import CHOSEN, StepSchedule
from tmesh_hw.layouts import pulses
from tmesh_hw.numbers import onehot_mux
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse, hold
from tmesh_hw.tensor.sized_lane import list_upper_triangle
from tmesh_hw.vendor import vendor_of
from tmesh_hw.vendor.vendor import Vendor

#: The blocks of the matrix, by their pairs of rows and of columns.
Blocks = dict[tuple[int, int], Value]


class _Phases:
    """A pulse for each cycle of a step, from `start` in the cycle `first` on."""

    def __init__(self, m: Module, start: Value, first: int, last: int) -> None:
        self._m = m
        self._taps = dict(enumerate(delay_pulse(m, start, last - first), first))

    def __getitem__(self, cycle: int) -> Value:
        return self._taps[cycle]

    def mark_cycles(self, cycles: Iterable[int], condition: Value | int = 1) -> Value:
        """Return a register that is high in these `cycles`, if `condition` held a cycle before."""
        return delay_pulse(self._m, Cat(self[k - 1] for k in cycles).any() & condition, 1)[-1]


class ParallelLane(wiring.Component):
    """Runs the steps of `tmesh.core.tensor.golden.parallel_jacobi` on one matrix.

    A *pass* sends all blocks to the rotator. Each pass but the last is a step, whose results
    replace the matrix. The last pass only shows the blocks on the port `block`.

    Members
    -------
    i: pulses of the numbers of a matrix, in the order of `list_upper_triangle`
    is_last: the next number completes its matrix
    leaves: a pulse in cycle 0 of the last pass
    block: each block, one cycle after its turn
    saturated, unconverged: the flags, from `leaves` to `emptied`
    emptied: a pulse with the matrix's last block. The next matrix may follow it.
    """

    #: The cycles from a matrix's last number to the turn of its first pivot.
    LOADING = 3

    def __init__(self, schedule: StepSchedule) -> None:
        self._schedule = schedule
        self._shapes = schedule.shapes
        bits = dict.fromkeys(("is_last", "leaves", "saturated", "unconverged", "emptied"), Out(1))
        number = signed(schedule.form.f + 2)
        super().__init__({"i": In(pulses(number)), "block": Out(self._shapes.block), **bits})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        vendor = vendor_of(platform)
        schedule = self._schedule
        m.submodules.rotator = rotator = BlockRotator(self._shapes)

        begins = Signal()
        ends = Signal()
        loaded = delay_pulse(m, self.i.valid & self.is_last, self.LOADING - 1)[-1]
        passing = _Phases(m, begins, -1, schedule.period)
        stepping = _Phases(m, begins & ~ends, -1, schedule.period)
        # A new matrix starts amid a step, where the next rotations are chosen.
        start = schedule.pivot_turns[0] - 1
        choosing = _Phases(m, stepping[start] | loaded, start, schedule.pivot_turns[-1] + CHOSEN)
        m.d.comb += begins.eq(choosing[schedule.period - 1])
        m.d.sync += self.leaves.eq(begins & ends)
        m.d.comb += self.emptied.eq(delay_pulse(m, self.leaves, len(schedule.matrix_turns))[-1])

        matrix = self._hold_matrix(m, rotator.result, stepping)
        self._steer_rotator(m, rotator, matrix, passing, choosing)
        self._check_results(m, rotator, stepping)
        is_first = self._count_steps(m, loaded, stepping, ends)
        block = onehot_mux((passing[schedule.matrix_turns[at]] for at in matrix), matrix.values())
        if schedule.vector_turns:
            block |= self._circulate_vectors(m, vendor, rotator.result, passing, is_first)
        m.d.comb += [self.block.eq(vendor.delay_line(m, block, 1)), rotator.block.eq(self.block)]
        return m

    def _hold_matrix(self, m: Module, result: Any, stepping: _Phases) -> Blocks:
        """Add a register for each number, which takes the input, and then each step's `result`."""
        schedule = self._schedule
        shape = self._shapes.number
        loads, number, negated = self._take_numbers(m)
        mirrored = [[self._shapes.negate(entry[1]) for entry in row] for row in result]

        def hold_number(i: int, j: int, part: int) -> Value:
            load = loads.get((min(i, j) - schedule.padding, max(i, j) - schedule.padding, part))
            if load is None:  # the padding, or the diagonal's imaginary part
                return C(self._shapes.bias, shape)
            register = Signal(shape, name=f"x{i}{j}_{('re', 'im')[part]}", reset_less=True)
            p, q = sorted([schedule.moves[i], schedule.moves[j]])
            with m.If(stepping[schedule.matrix_turns[p // 2, q // 2] + schedule.rotated]):
                if part and p != schedule.moves[i]:
                    m.d.sync += register.eq(mirrored[p % 2][q % 2])
                else:
                    m.d.sync += register.eq(result[p % 2][q % 2][part])
            with m.If(load):
                m.d.sync += register.eq(negated if part and i > j else number)
                if part and i > j:
                    with m.If(self._shapes.has_overflow(negated)):
                        m.d.sync += self.saturated.eq(1)
            return register

        return {
            (p, q): Cat(hold_number(2 * p + i, 2 * q + j, part) for i, j, part in PLACES)
            for p, q in schedule.matrix_turns
        }

    def _take_numbers(self, m: Module) -> tuple[dict[tuple[int, int, int], Value], Value, Value]:
        """Return a pulse for each entry of the input, its number, and that number's negative."""
        entries = list_upper_triangle(self._schedule.form.n)
        index = Signal(range(len(entries)))
        is_last = Signal()
        with m.If(self.i.valid):
            m.d.sync += [
                index.eq(Mux(is_last, 0, index + 1)),
                is_last.eq(index == len(entries) - 2),
            ]
        m.d.comb += self.is_last.eq(is_last)
        arrived = delay_pulse(m, self.i.valid, 1)[-1]
        position = add_delays(m, index, 1, reset_less=True)[-1]
        loads = Signal(len(entries))
        m.d.sync += loads.eq(Cat(arrived & (position == k) for k in range(len(entries))))
        biased = Cat(C(self._shapes.bias, EXTRA_BITS), self.i.payload).as_signed()
        _, early, number = add_delays(m, biased, 2, reset_less=True)
        negated = add_delays(m, self._shapes.negate(early), 1, reset_less=True)[-1]
        return dict(zip(entries, loads, strict=True)), number, negated

    def _steer_rotator(
        self, m: Module, rotator: BlockRotator, matrix: Blocks, passing: _Phases, choosing: _Phases
    ) -> None:
        """Choose each pair's rotation, and give the rotator those of each block."""
        schedule = self._schedule
        pairs = range(schedule.pairs)
        m.submodules.angles = angles = AngleUnit(self._shapes)
        pivots = (matrix[pair, pair] for pair in pairs)
        pivot = onehot_mux((choosing[turn] for turn in schedule.pivot_turns), pivots)
        m.d.comb += angles.block.eq(add_delays(m, pivot, 1, reset_less=True)[-1])
        rotations = [
            hold(m, angles.rotation, choosing[turn + CHOSEN - 1]) for turn in schedule.pivot_turns
        ]
        # The eigenvectors only turn from the right.
        of_matrix = list(schedule.matrix_turns.items())
        sides = (
            (rotator.left, of_matrix),
            (rotator.right, [*of_matrix, *schedule.vector_turns.items()]),
        )
        for axis, (port, turns) in enumerate(sides):
            selects = [
                passing.mark_cycles(turn for block, turn in turns if block[axis] == pair)
                for pair in pairs
            ]
            rotation = onehot_mux(selects, rotations)
            m.d.comb += port.eq(add_delays(m, rotation, 1, reset_less=True)[-1])

    def _check_results(self, m: Module, rotator: BlockRotator, stepping: _Phases) -> None:
        """Set the flags from the rotated blocks of the matrix."""
        schedule = self._schedule
        cycles = {at: turn + schedule.rotated + 1 for at, turn in schedule.matrix_turns.items()}
        in_matrix = stepping.mark_cycles(cycles.values())
        off_diagonal = stepping.mark_cycles(cycle for (p, q), cycle in cycles.items() if p != q)
        overflows = [rotator.overflow]
        remainders = []
        for i, j, part in PLACES:
            number = rotator.result[i][j][part]
            excess = number[EXTRA_BITS + CONVERGED_BITS :]
            is_large = add_delays(m, excess.any() & ~excess.all(), 1, reset_less=True)[-1]
            remainders.append(is_large & (in_matrix if i < j else off_diagonal))
            if part:
                wraps = self._shapes.has_overflow(self._shapes.negate(number))
                overflows.append(add_delays(m, wraps, 1, reset_less=True)[-1])
        with m.If(delay_pulse(m, Cat(remainders).any(), 1)[-1]):
            m.d.sync += self.unconverged.eq(1)
        with m.If(stepping[0]):
            m.d.sync += self.unconverged.eq(0)
        with m.If(delay_pulse(m, Cat(overflows).any() & in_matrix, 1)[-1]):
            m.d.sync += self.saturated.eq(1)
        with m.If(self.emptied):
            m.d.sync += self.saturated.eq(0)

    def _count_steps(self, m: Module, loaded: Value, stepping: _Phases, ends: Signal) -> Value:
        """Drive `ends` if the next pass is the last. Return a bit that marks the first step."""
        fewest, most = STEPS[self._schedule.form.n]
        steps = Signal(range(most + 1))
        is_first = Signal()
        may_end = Signal()
        with m.If(stepping[self._schedule.rotated]):
            m.d.sync += steps.eq(steps + 1)
        with m.If(stepping[self._schedule.period - 2]):
            m.d.sync += [
                is_first.eq(0),
                ends.eq(self.saturated | (may_end & ~self.unconverged) | (steps == most)),
            ]
        with m.If(loaded):
            m.d.sync += [steps.eq(0), is_first.eq(1), ends.eq(0)]
        m.d.sync += may_end.eq(steps >= fewest)
        return is_first

    def _circulate_vectors(
        self, m: Module, vendor: Vendor, result: Any, passing: _Phases, is_first: Value
    ) -> Value:
        """Return each block of the eigenvectors in its turn, and zero between.

        The blocks wait for their next turn in a delay line. A column moves by at most one pair, so
        the line's last three taps suffice to permute them.
        """
        schedule = self._schedule
        shape = self._shapes.number
        waited = vendor.long_delay(m, result, schedule.period - schedule.rotated - 2)
        taps = add_delays(m, self._shapes.block(waited), 2, reset_less=True)
        cycles = {block: turn - 1 for block, turn in schedule.vector_turns.items()}
        one = 1 << schedule.form.f + EXTRA_BITS
        selects = [
            passing.mark_cycles(cycles.values(), is_first),
            passing.mark_cycles((cycles[pair, pair] for pair in range(schedule.pairs)), is_first),
        ]
        blocks = [
            C(self._shapes.bias, shape).replicate(len(PLACES)),
            Cat(C(one * (i == j and not part), shape) for i, j, part in PLACES),
        ]
        for pair in range(schedule.pairs):
            due = (cycles[row, pair] for row in range(schedule.pairs))
            selects.append(passing.mark_cycles(due, ~is_first))
            sources = itertools.product(range(2), schedule.moves[2 * pair : 2 * pair + 2])
            blocks.append(Cat(taps[1 + pair - old // 2][i][old % 2] for i, old in sources))
        return vendor.delay_line(m, onehot_mux(selects, blocks), 1)
