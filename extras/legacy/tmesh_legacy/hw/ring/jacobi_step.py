"""The arithmetic of a Jacobi step: operands of the CORDIC units, and the matrix after the step."""

import functools
import itertools
import operator
from collections.abc import Mapping, Sequence
from typing import Any

from amaranth import C, Cat, Module, Mux, Signal, Value, signed
from amaranth.hdl import ValueLike

from tmesh.core.tensor.golden import jacobi
from tmesh.core.tensor.golden.cordic import CordicFormat
from tmesh_hw.blocks.cordic import Cordic
from tmesh_hw.numbers import onehot_mux
from tmesh_hw.vendor import vendor_of
from tmesh_legacy.hw.ring.ring_control import RingControl
from tmesh_legacy.hw.ring.schedule import Operation, Schedule
from tmesh_legacy.hw.ring.timeline import Timeline, Word

#: Inputs of each first-level multiplexer, when an operand is selected in two cycles.
GROUP = 8

#: The name of an entry: ``(part, i, j)``. The part is ``re``, ``im``, ``vector_re`` or
#: ``vector_im``. The matrix has only its upper triangle.
Key = tuple[str, int, int]


class JacobiStep:
    """Builds the circuit of one step of the Jacobi eigenvalue algorithm (`golden.jacobi`).

    A step rotates the matrix so that the 2×2 blocks on its diagonal become diagonal. CORDIC units
    do the rotations, on a fixed schedule. Call `operate` first to connect those units, and then
    `after` to get the rotated matrix.
    """

    def __init__(
        self,
        schedule: Schedule,
        format: CordicFormat,
        line: Timeline,
        control: RingControl,
        words: Mapping[Key, Word],
    ) -> None:
        self._schedule, self._format, self._line = schedule, format, line
        self._control, self._words = control, words
        self._results: dict[Operation, dict[str, Word]] = {}
        self._spared: dict[int, Word] = {}

    def operate(
        self,
        m: Module,
        platform: Any,
        cordics: Sequence[Cordic],
        *,
        chosen_late: bool,
        compact: bool,
    ) -> None:
        """Wire the operands of each operation of a Jacobi step to the CORDIC unit that executes it.

        The units' results go into delay lines, from which later operations read them.

        chosen_late: give the operand multiplexers two cycles instead of one.
        compact: put one register behind each multiplexer, instead of one before each of its inputs.
        """
        schedule, line = self._schedule, self._line
        issues: list[dict[int, Any]] = [{} for _ in cordics]
        for operation, (u, time) in schedule.places.items():
            x, y, z = self._select_operands(operation, time)
            vectoring = operation.kind in ("phase", "angle")
            issues[u][time % schedule.interval] = x, y, z, vectoring
            o, ready = cordics[u].o.payload, time + schedule.latency
            self._results[operation] = {w: line.word(o[w], ready) for w in ("x", "y", "z")}
            if operation.kind == "phase" and jacobi.SPARED[schedule.n]:
                self._spared[operation.index[0]] = self._is_spared(self._results[operation]["x"])
        for u, (unit, cases) in enumerate(zip(cordics, issues, strict=True)):
            if compact:
                self._issue_from_one_register(m, unit, cases)
                continue
            # A register for each of the three words, since it selects all bits of the word.
            now = [
                vendor_of(platform).duplicate_register(
                    m, line.at(p) & self._control.issuing, 3, name=f"now{u}_{p}_"
                )
                for p in cases
            ]
            for k, name in enumerate(("x", "y", "z", "vectoring")):
                word, prepared = unit.i.payload[name], []
                for case in cases.values():
                    register = Signal(word.shape(), reset_less=True)
                    m.d.sync += register.eq(case[k])
                    prepared.append(register)
                turns = [(of[k % 3], value) for of, value in zip(now, prepared, strict=True)]
                chosen = (
                    _choose_in_groups(m, turns)
                    if chosen_late
                    else onehot_mux(*zip(*turns, strict=True))
                )
                m.d.comb += word.eq(chosen)
            m.d["sync" if chosen_late else "comb"] += unit.i.valid.eq(
                Cat(of[0] for of in now).any()
            )
            m.d.comb += unit.o.ready.eq(1)

    def _issue_from_one_register(self, m: Module, unit: Cordic, cases: Mapping[int, Any]) -> None:
        """Feed `unit` the operands (x, y, z, vectoring) that `cases` lists for each cycle."""
        turns = Signal(len(cases))
        m.d.sync += turns.eq(Cat(self._line.at(time - 1) for time in cases))
        operands = Signal.like(unit.i.payload, reset_less=True)
        for k, name in enumerate(("x", "y", "z", "vectoring")):
            inputs = [Signal(operands[name].shape(), name=name) for _ in cases]
            m.d.comb += [i.eq(case[k]) for i, case in zip(inputs, cases.values(), strict=True)]
            m.d.sync += operands[name].eq(onehot_mux(turns, inputs))
        m.d.comb += [unit.i.payload.eq(operands), unit.o.ready.eq(1)]
        m.d.sync += unit.i.valid.eq(turns.any() & self._control.issuing)

    def after(self, m: Module) -> dict[Key, Any]:
        """Return the matrix and eigenvector entries that result from this Jacobi step.

        Each key is (part, row, column). The part is ``re`` or ``im`` for the matrix, and
        ``vector_re`` or ``vector_im`` for the eigenvectors. The values are valid in the step's last
        cycle. The logic added to `m` also flags an overflow of a new diagonal entry.
        """
        return {**self._update_diagonals(m), **self._assemble_blocks(), **self._collect_vectors()}

    def _is_spared(self, pivot: Word) -> Word:
        """Return a flag that is high if the Jacobi rotation for the entry `pivot` is to be skipped.

        A rotation serves to zero that off-diagonal entry, and is skipped if the entry is already
        tiny. `tmesh.core.tensor.golden.jacobi.SPARED` sets the threshold.
        """
        step = self._control.token_at(pivot.time).step
        alone: Any = C(0)
        for first, bits in jacobi.spared_bits(self._schedule.n, self._format):
            high = pivot.at(pivot.time)[bits:]
            alone = Mux(step >= first, high.all() | ~high.any(), alone)
        return self._line.word(alone, pivot.time)

    def _select_operands(self, operation: Operation, time: int) -> tuple[Value, Value, ValueLike]:
        """Return the CORDIC inputs x, y and z of an operation that is issued in cycle `time`."""
        words, results, kind, index = self._words, self._results, operation.kind, operation.index

        def angle(kind: str, k: int) -> Value:
            z = results[self._find(kind, k)]["z"].at(time)
            return Mux(self._spared[k].at(time), 0, z) if kind == "angle" and self._spared else z

        if kind == "phase":
            p, q = 2 * index[0], 2 * index[0] + 1
            return words["re", p, q].at(time), words["im", p, q].at(time), 0
        if kind == "angle":
            p, q = 2 * index[0], 2 * index[0] + 1
            a, b = words["re", p, p].at(time), words["re", q, q].at(time)
            return (a - b) >> 1, results[operation.needs[0]]["x"].at(time), 0
        if kind == "turn":
            i, j = index
            x, y = words["re", i, j].at(time), words["im", i, j].at(time)
            if i % 2 and j % 2:
                return x, y, angle("phase", i // 2) - angle("phase", j // 2)
            return x, y, angle("phase", i // 2) if i % 2 else ~angle("phase", j // 2)
        if kind in ("even", "odd"):
            a, b, c, d = (entry.at(time) for entry in self._block(*index))
            s, t = angle("angle", index[0]), angle("angle", index[1])
            if kind == "even":
                return (a + d) >> 1, (c - b) >> 1, (t - s) >> 1
            return (a - d) >> 1, (b + c) >> 1, ~((s + t) >> 1)
        i, k = index[:2]
        if kind == "vector_turn":
            x, y = (words[part, i, 2 * k + 1].at(time) for part in ("vector_re", "vector_im"))
            return x, y, ~angle("phase", k)
        name, word = (("vector_re", "x"), ("vector_im", "y"))[index[2]]
        turned = results[operation.needs[0]][word]
        return words[name, i, 2 * k].at(time), turned.at(time), ~(angle("angle", k) >> 1)

    def _find(self, kind: str, *index: int) -> Operation:
        """Look up a CORDIC operation by its purpose, such as ``phase``, and its matrix entry."""
        return next(o for o in self._results if o.kind == kind and o.index == index)

    def _block(self, j: int, k: int, part: int) -> list[Word]:
        """Return a 2×2 block of the matrix being diagonalised, halfway through a Jacobi step.

        A step first multiplies rows and columns by complex phases, and then applies real rotations.
        This is the block at rows 2j, 2j+1 and columns 2k, 2k+1, after the phases and before the
        rotations. Returns its four entries' real parts if `part` is 0, or imaginary parts if 1.
        """
        p, q = 2 * j, 2 * k
        name, word = (("re", "x"), ("im", "y"))[part]
        entries = ((p, q + 1), (p + 1, q), (p + 1, q + 1))
        turned = [self._results[self._find("turn", *entry)][word] for entry in entries]
        return [self._words[name, p, q], *turned]

    def _update_diagonals(self, m: Module) -> dict[Key, Any]:
        """Return the entries of the 2×2 blocks on the matrix's diagonal after this Jacobi step.

        Normally a block gets its two eigenvalues on the diagonal, and zero off it. If its
        off-diagonal entry is already tiny, the rotation is skipped. The block then keeps its
        diagonal, and that entry is only made real by a change of phase.
        """
        line, width, last = self._line, self._format.width, self._schedule.step - 1
        after: dict[Key, Any] = {}
        flags = []
        for k in range(self._schedule.n // 2):
            p, q = 2 * k, 2 * k + 1
            angle = self._find("angle", k)
            issued, distance = self._schedule.places[angle][1], self._results[angle]["x"]
            ready = distance.time
            total = self._words["re", p, p].at(issued) + self._words["re", q, q].at(issued)
            # In a register first: two sums in one cycle would be too slow.
            total = line.word(total, issued).at(issued + 1)
            low, high = (line.word((total + n) >> 1, issued + 1) for n in (0, 1))
            upper = low.at(ready) + distance.at(ready)
            lower = high.at(ready) - distance.at(ready)
            for i, value in ((p, upper), (q, lower)):
                value = value[:width].as_signed()
                if self._spared:
                    value = Mux(self._spared[k].at(ready), self._words["re", i, i].at(ready), value)
                kept = line.word(value, ready).at(last)
                after["re", i, i] = kept
                # Of a 2×2 only the first pair counts.
                whole = kept[self._format.fraction :].as_signed()
                outside = (whole < -jacobi.RANGE) | (whole >= jacobi.RANGE)
                flags.append(outside if k == 0 else outside & ~self._control.ending.small)
            after["re", p, q] = after["im", p, q] = C(0, signed(width))
            if self._spared:
                pivot = self._results[self._find("phase", k)]["x"].at(last)
                after["re", p, q] = Mux(self._spared[k].at(last), pivot, after["re", p, q])
        m.d.comb += self._control.saturated.eq(Cat(*flags).any())
        return after

    def _assemble_blocks(self) -> dict[Key, Any]:
        """Return the entries of the matrix's off-diagonal 2×2 blocks after this Jacobi step.

        The step multiplies each block by a rotation from the left and another from the right. Two
        CORDIC operations compute that for the block's real part, and two for its imaginary part.
        Each new entry is a sum or difference of their results.
        """
        line, width, last = self._line, self._format.width, self._schedule.step - 1
        after: dict[Key, Any] = {}
        for j, k in itertools.combinations(range(self._schedule.n // 2), 2):
            p, q = 2 * j, 2 * k
            for part, name in enumerate(("re", "im")):
                even, odd = (self._results[self._find(w, j, k, part)] for w in ("even", "odd"))
                ready = max(even["x"].time, odd["x"].time)
                alpha, beta = even["x"].at(ready), even["y"].at(ready)
                gamma, delta = odd["x"].at(ready), odd["y"].at(ready)
                for row, column, value in (
                    (p, q, alpha + gamma),
                    (p + 1, q + 1, alpha - gamma),
                    (p, q + 1, delta - beta),
                    (p + 1, q, delta + beta),
                ):
                    fitted = value[:width].as_signed()
                    after[name, row, column] = line.word(fitted, ready).at(last)
        return after

    def _collect_vectors(self) -> dict[Key, Any]:
        """Return the entries of the eigenvector matrix after this Jacobi step's rotations."""
        after: dict[Key, Any] = {}
        if self._schedule.vectors:
            for i, k, part in itertools.product(
                range(self._schedule.n), range(self._schedule.n // 2), (0, 1)
            ):
                plane = self._results[self._find("vector_plane", i, k, part)]
                name = ("vector_re", "vector_im")[part]
                after[name, i, 2 * k] = plane["x"].at(self._schedule.step - 1)
                after[name, i, 2 * k + 1] = plane["y"].at(self._schedule.step - 1)
        return after


def _choose_in_groups(m: Module, turns: list[tuple[Any, Any]]) -> Value:
    """Add a one-hot multiplexer with a latency of one cycle, and return its output.

    `turns` lists the inputs as (select bit, value) pairs. To shorten the logic path, every `GROUP`
    inputs get a separate multiplexer and register, and the output is the OR of those registers.
    """
    registers = []
    for first in range(0, len(turns), GROUP):
        register = Signal.like(turns[first][1])
        m.d.sync += register.eq(onehot_mux(*zip(*turns[first : first + GROUP], strict=True)))
        registers.append(register)
    return functools.reduce(operator.or_, registers)
