"""The multiply-accumulate unit for L X R† on 4×4 matrices that arrive entry by entry."""

from collections.abc import Iterable
from typing import Any

from amaranth import Array, C, Cat, Module, Mux, Signal, Value, signed
from amaranth.hdl import ShapeLike, ValueLike
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.core.tensor.golden import fixed
from tmesh_hw.blocks.checks import check_choice, check_fraction
from tmesh_hw.blocks.complex_multiply import ComplexMultiply
from tmesh_hw.matrix.mac_scheduler import MacScheduler
from tmesh_hw.matrix.operand_memory import OperandMemory
from tmesh_hw.numbers import Complex, round_shift, saturate
from tmesh_hw.numbers.pipeline import add_delays
from tmesh_hw.vendor import vendor_of

#: Order in which outputs are computed: the upper triangle first, so that a Hermitian result can
#: stop after it.
UPPER = [(i, j) for i in range(4) for j in range(i, 4)]
LOWER = [(i, j) for i in range(4) for j in range(i)]
ORDER = UPPER + LOWER


class EntrywiseMac(wiring.Component):
    """Computes Y = L X R† for 4×4 complex matrices that arrive and leave a few entries at a time.

    One such product is a transaction, and has two phases that share the multipliers. Phase 1
    computes T = L X, and phase 2 computes Y = T R†. If L = R and X is Hermitian, the caller may set
    ``hermitian`` to compute only Y's upper triangle. Phase 2 has priority over phase 1 of later
    transactions.

    The pipeline never stalls. A transaction therefore begins only when the operand memories have
    room, and phase 2 only when the caller has room for Y.

    L and R are in Q(2, f), and X is in any format of f+2 bits. T is rounded half to even to X's
    format, and clips with a flag. Y has f more fraction bits than X, and is not rounded.

    Each complex multiplier consists of four real ones. A transaction occupies the multipliers for
    ``interval(hermitian)`` cycles. In one cycle, each input matrix delivers `loads` entries, and
    the output delivers `units` entries. Both attributes follow from `lanes`.

    Parameters
    ----------
    f: fraction bits of Q(2, f).
    lanes: complex multipliers: 1, 2, 4, 8 or 16.
    carry: shape of data forwarded with the result.

    Members
    -------
    room: a transaction may begin
    begin: ``{hermitian: 1, carry, valid: 1}`` begins a transaction
    operators: ``{left, right: loads × Complex(f+2), valid: 1}``; L and R, row by row
    x: ``{x: loads × Complex(f+2), saturated: 1, valid: 1}``; X, column by column. Its last entry
       must not precede the last entry of `operators`.
    next: stream that offers the `carry` of a transaction that awaits phase 2; taking it starts that
       phase
    o: ``{y: units × Complex(2f+7), step, last: 1, hermitian: 1, saturated: 1, carry, valid:
       1}``; a group of Y's entries. The upper triangle comes first, row by row, and then the lower
       one. `step` numbers the groups from 0, and `last` marks the final group.
    """

    #: Cycles from an operand address to an inner product: multiply, add pairs, add up.
    _TOTAL = ComplexMultiply.latency + 2

    def __init__(self, *, f: int, lanes: int, carry: ShapeLike = 0) -> None:
        self.f = check_fraction(f, fixed.SLACK)
        self.lanes = check_choice("lanes", lanes, (1, 2, 4, 8, 16))
        self.units = max(1, lanes // 4)  # inner products at a time
        self._terms = 4 // min(lanes, 4)  # cycles per inner product
        #: Entries of each operand that are loaded at a time; a command costs a cycle or two more.
        self.loads = next(n for n in (1, 2, 4) if 16 // n + 2 <= self.interval(True))
        self._slots = 8 if lanes == 16 else 4
        entries = data.ArrayLayout(Complex(f + 2), self.loads)
        result = {
            "y": data.ArrayLayout(Complex(2 * f + 7), self.units),
            "step": range(16 // self.units),
            "last": 1,
            "hermitian": 1,
            "saturated": 1,
            "carry": carry,
            "valid": 1,
        }
        operators = {"left": entries, "right": entries, "valid": 1}
        super().__init__(
            {
                "room": Out(1),
                "begin": In(data.StructLayout({"hermitian": 1, "carry": carry, "valid": 1})),
                "operators": In(data.StructLayout(operators)),
                "x": In(data.StructLayout({"x": entries, "saturated": 1, "valid": 1})),
                "next": Out(stream.Signature(data.StructLayout({"carry": carry}))),
                "o": Out(data.StructLayout(result)),
            }
        )

    @staticmethod
    def cycles(lanes: int, hermitian: bool) -> int:
        """Return the cycles for which a 4×4 product L X R† occupies `lanes` complex multipliers.

        It takes 128 multiplications, or 104 if only the upper triangle of a `hermitian` result is
        computed. The cycle count is rounded up if the multipliers cannot share them evenly.
        """
        units, terms = max(1, lanes // 4), 4 // min(lanes, 4)
        outputs = len(UPPER) if hermitian else 16
        return (16 // units + -(-outputs // units)) * terms

    def interval(self, hermitian: bool) -> int:
        """Return the cycles between products L X R†; a `hermitian` result takes fewer."""
        return self.cycles(self.lanes, hermitian)

    def latency(self, hermitian: bool) -> int:
        """Return the cycles from the last input entry of X to the last output entry of Y = L X R†.

        A `hermitian` result takes fewer cycles, because only its upper triangle is computed.
        """
        # The products T = L X and Y = T R† each add a pipeline delay. Between them, one cycle
        # starts the second product and two round T.
        return self.interval(hermitian) + 2 * (self._TOTAL + 1) + 1

    def model(
        self, left: IntArray, x: IntArray, right: IntArray, hermitian: bool
    ) -> tuple[IntArray, BoolArray]:
        """Return the unrounded ``left @ x @ right†`` and its saturation flag, as the hardware does.

        The operands are integer arrays (..., 4, 4, 2), whose last axis holds the real and imaginary
        part. With `hermitian`, the result's upper triangle is mirrored, and its diagonal is real.
        """
        return fixed.operator_mac(left, x, right, self.f, hermitian)

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        total = self._TOTAL
        m.submodules.scheduler = scheduler = MacScheduler(
            slots=self._slots,
            steps=16 // self.units,
            hermitian_steps=-(-len(UPPER) // self.units),
            terms=self._terms,
        )
        # The work in each stage, from the address of its operands to T in its memory.
        tags = add_delays(m, scheduler.tag, total + 2)
        memories = self._add_memories(m, scheduler)
        loaded, saturates = self._load(m, memories)
        totals = self._multiply(m, memories, scheduler.phase2, tags[total - 1].first)
        # T can be read once phase 2 can be granted.
        complete = tags[total]
        m.d.comb += [
            scheduler.begin.hermitian.eq(self.begin.hermitian),
            scheduler.begin.valid.eq(self.begin.valid),
            scheduler.loaded.eq(loaded),
            scheduler.turned.eq(complete.valid & complete.finish & ~complete.phase2),
            scheduler.next.ready.eq(self.next.ready),
            self.next.valid.eq(scheduler.next.valid),
            self.room.eq(scheduler.room),
        ]
        clips = self._write_back(m, memories["t"], totals, *tags[total + 1 :])
        self._add_result(m, tags[total - 1], complete, totals)
        self._add_transaction_data(m, platform, scheduler, (saturates, clips))
        return m

    def _add_memories(self, m: Module, scheduler: MacScheduler) -> dict[str, OperandMemory]:
        """Add a memory for each of L, X, R and T, and return the memories by name.

        L, X and R are the operands of the product L X R†, and T = L X is its intermediate result.
        """
        # Rows of L and columns of X, then rows of T and columns of R†.
        phases = [divmod(n, 4) for n in range(16)], ORDER
        term = scheduler.term if self._terms > 1 else C(0, 0)
        memories = {}
        for name, phase, side in (("left", 0, 0), ("x", 0, 1), ("t", 1, 0), ("right", 1, 1)):
            m.submodules[name] = memories[name] = memory = OperandMemory(
                shape=Complex(self.f + 2),
                units=self.units,
                lanes=4 // self._terms,
                slots=self._slots,
                loads=self.units if name == "t" else self.loads,
            )
            at = scheduler.at[phase]
            for unit in range(self.units):
                row = Signal(2, name=f"{name}{unit}_row")
                m.d.comb += row.eq(
                    Array(entry[side] for entry in phases[phase][unit :: self.units])[at.step]
                )
                now = Cat(term, row, at.slot)
                address = Signal(len(now), name=f"{name}{unit}_address", reset_less=True)
                m.d.sync += address.eq(now)
                m.d.comb += memory.address[unit].eq(address)
        return memories

    def _load(
        self, m: Module, memories: dict[str, OperandMemory]
    ) -> tuple[Value, tuple[Value, Value]]:
        """Write the incoming entries of the matrices L, X and R to their operand memories.

        Return ``(loaded, (saturated, slot))``. `loaded` is high when X's last entry arrives.
        `saturated` is high when an entry of X arrives with its overflow flag set. The memories hold
        several sets of matrices, and `slot` numbers the set that X belongs to.
        """
        beat_bits = (16 // self.loads - 1).bit_length()
        places = []
        for port in (self.operators, self.x):
            place = Signal(range(self._slots * 16 // self.loads), name="place")
            with m.If(port.valid):
                m.d.sync += place.eq(place + 1)
            places.append(place)
        for name, port, place in (
            ("left", self.operators, places[0]),
            ("right", self.operators, places[0]),
            ("x", self.x, places[1]),
        ):
            write = memories[name].write
            m.d.comb += [
                write.entries.eq(port[name]),
                write.place.eq(place),
                write.valid.eq(port.valid),
            ]
        beat, slot = places[1][:beat_bits], places[1][beat_bits:]
        return self.x.valid & beat.all(), (self.x.valid & self.x.saturated, slot)

    def _multiply(
        self, m: Module, memories: dict[str, OperandMemory], phase2: ValueLike, first: ValueLike
    ) -> list[Value]:
        """Add the multipliers and accumulators for Y = L X R†, and return the accumulated sums.

        Each sum is one entry of a matrix product. While the bit `phase2` is low, that product is
        T = L X; while it is high, Y = T R†. The bit `first` restarts the accumulators for new
        entries.
        """
        lanes, width = 4 // self._terms, self.f + 2
        # A single multiplier has no pairs to add, so their stage goes to its operands instead.
        operand_stage, pair_stage = ("sync", "comb") if lanes == 1 else ("comb", "sync")
        totals = []
        for unit in range(self.units):
            products = []
            for lane in range(lanes):
                m.submodules[f"multiply{unit}_{lane}"] = multiply = ComplexMultiply(width=width)
                # One register for each multiplier, to limit fan-out.
                selects = Signal(name=f"phase2_{unit}_{lane}", attrs={"keep": 1}, reset_less=True)
                m.d.sync += selects.eq(phase2)
                left, x, t, right = (
                    memories[name].value[unit][lane].as_value()
                    for name in ("left", "x", "t", "right")
                )
                operands = Signal.like(multiply.i.payload, reset_less=True)
                m.d[operand_stage] += [
                    operands.a.eq(Mux(selects, t, left)),
                    operands.b.eq(Mux(selects, right, x)),
                    operands.conjugate.eq(selects),
                ]
                m.d.comb += [
                    multiply.i.payload.eq(operands),
                    multiply.i.valid.eq(1),
                    multiply.o.ready.eq(1),
                ]
                products.append(multiply.o.payload.p)
            total = Signal(Complex(2 * width + 3), name=f"total{unit}", reset_less=True)
            for part in ("re", "im"):
                pairs = []
                for n in range(0, lanes, 2):
                    pair = Signal(signed(2 * width + 2), name=f"pair{unit}_{n}", reset_less=True)
                    m.d[pair_stage] += pair.eq(sum(p[part] for p in products[n : n + 2]))
                    pairs.append(pair)
                if self._terms > 1:
                    pairs.append(Mux(first, 0, total[part]))
                m.d.sync += total[part].eq(sum(pairs))
            totals.append(total)
        return totals

    def _write_back(
        self,
        m: Module,
        memory: OperandMemory,
        totals: list[Any],
        rounded_tag: data.View,
        tag: data.View,
    ) -> tuple[Value, Value]:
        """Round the entries `totals` of the intermediate product T = L X, and write them to memory.

        `memory` has a numbered region for each product in progress. Returns a bit that is high when
        an entry was clipped, and the number of the region being written.

        rounded_tag: control bits, one cycle after `totals`, that say whether to write.
        tag: the same bits another cycle later, which give the write address.
        """
        width, flags = self.f + 2, []
        for unit, value in enumerate(totals):
            entry = Signal(Complex(width), name=f"entry{unit}", reset_less=True)
            for part in ("re", "im"):
                rounded = Signal(
                    signed(len(value[part]) + 1 - self.f),
                    name=f"rounded{unit}_{part}",
                    reset_less=True,
                )
                clipped, flag = saturate(rounded, width, fixed.SLACK)
                m.d.sync += [rounded.eq(round_shift(value[part], self.f)), entry[part].eq(clipped)]
                flags.append(flag)
            m.d.comb += memory.write.entries[unit].eq(entry)
        writes, overflow = Signal(), Signal()
        m.d.sync += [
            writes.eq(rounded_tag.valid & rounded_tag.last & ~rounded_tag.phase2),
            overflow.eq(Cat(flags).any()),
        ]
        m.d.comb += [memory.write.valid.eq(writes), memory.write.place.eq(Cat(tag.step, tag.slot))]
        return writes & overflow, tag.slot

    def _add_result(self, m: Module, before: data.View, now: data.View, totals: list[Any]) -> None:
        """Drive the output with `totals`, the finished entries of the product Y = L X R†.

        now: the control bits that travel with `totals`, and say which entries they are.
        before: those control bits one pipeline stage earlier.
        """
        valid = Signal()
        m.d.sync += valid.eq(before.valid & before.phase2 & before.last)
        m.d.comb += [
            self.o.valid.eq(valid),
            self.o.step.eq(now.step),
            self.o.last.eq(now.finish),
            self.o.hermitian.eq(now.hermitian),
            *(self.o.y[unit].eq(value) for unit, value in enumerate(totals)),
        ]

    def _add_transaction_data(
        self,
        m: Module,
        platform: Any,
        scheduler: MacScheduler,
        saturations: Iterable[tuple[Value, Value]],
    ) -> None:
        """Store side data for each matrix product in progress, and output them with its result.

        The side data are an overflow flag and ``carry``, a value that the caller passes through
        unchanged. `saturations` lists pairs of signals (overflow, index). While `overflow` is high,
        the flag of the product with that index is set.
        """
        slot, carry = scheduler.begins_in, Value.cast(self.begin.carry)
        flags = Signal(self._slots)
        carries = Array(Signal(carry.shape(), name=f"carry{n}") for n in range(self._slots))
        with m.If(self.begin.valid):
            m.d.sync += [flags.bit_select(slot, 1).eq(0), carries[slot].eq(carry)]
        for saturates, where in saturations:
            with m.If(saturates):
                m.d.sync += flags.bit_select(where, 1).eq(1)
        m.d.comb += Value.cast(self.next.payload.carry).eq(carries[scheduler.next.payload])

        # A slot is free once phase 2 was issued, so its data go through the pipeline.
        slot = scheduler.tag.slot
        kept = Cat(flags.bit_select(slot, 1), carries[slot])
        now = vendor_of(platform).delay_line(m, kept, self._TOTAL)
        m.d.comb += [self.o.saturated.eq(now[0]), Value.cast(self.o.carry).eq(now[1:])]
