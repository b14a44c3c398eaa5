"""The serial Jacobi eigensolver, for Hermitian 2×2 and 4×4 matrices."""

import itertools
from typing import Any

from amaranth import Array, Cat, Module, Mux, Signal, Value, signed
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import FRACTION
from tmesh_hw.blocks import BlockMemory, Cordic, StreamRegister
from tmesh_hw.layouts import struct
from tmesh_hw.numbers import onehot_mux
from tmesh_hw.tensor.formats import NUMBER
from tmesh_hw.tensor.jacobi import SOLVED, sort_columns
from tmesh_hw.tensor.jacobi_lane import FORMAT, PAIRS
from tmesh_hw.tensor.lane_datapath import is_saturated
from tmesh_hw.tensor.microcode import TASK
from tmesh_hw.tensor.narrow.program import WORDS, Action, assemble_programs
from tmesh_hw.vendor import vendor_of

_WORD = signed(FORMAT.width)

#: An `Instruction` in the ROM, and with a bit for each action.
_ENCODED = struct(action=range(len(Action)), address=range(WORDS), flag=1)
_DECODED = struct(**dict.fromkeys(Action.__members__, 1), address=range(WORDS), flag=1)


class NarrowJacobi(wiring.Component):
    """Computes the results of a `TensorJacobi`, for one matrix at a time.

    It runs the same operations one after the other, on an iterative CORDIC and an adder. Their
    operands lie in one small memory, and `program` has the instructions that move them. The
    instructions pause while the CORDIC works, and while a port waits.

    Members
    -------
    task: see `TensorJacobi`. It may change only while `idle`.
    i: stream of the numbers of packed matrices
    o: stream of `SOLVED`, in the order of a `TensorJacobi`
    idle: no matrix is inside

    Numerics
    --------
    The bits are those of `tmesh.core.tensor.golden.jacobi.eigh`.
    """

    def __init__(self) -> None:
        super().__init__(
            {
                "task": In(TASK),
                "i": In(stream.Signature(NUMBER)),
                "o": Out(stream.Signature(SOLVED)),
                "idle": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.entry = entry = StreamRegister(NUMBER)
        m.submodules.cordic = cordic = Cordic(f=FRACTION, iterative=True)
        m.submodules.words = words = BlockMemory(width=FORMAT.width, depth=WORDS)
        wiring.connect(m, wiring.flipped(self.i), entry.i)
        is_active = Signal()
        runs = Signal(init=1)
        is_less = Signal(len(PAIRS))
        now = self._fetch_instructions(m, words, is_active, runs, sort_columns(m, is_less))

        x = Signal(_WORD, reset_less=True)
        y = Signal(_WORD, reset_less=True)
        angle = Signal(_WORD, reset_less=True)
        saturated = Signal()
        total = Signal(signed(FORMAT.width + 1))
        m.d.comb += total.eq(vendor_of(platform).add_subtract(m, _widen(x), y, ~now.STORE_SUM))
        m.d.sync += saturated.eq(saturated | _is_outside(x) | _is_outside(y))
        word = (words.value ^ now.flag.replicate(FORMAT.width)).as_signed()
        computes = now.VECTOR | now.ROTATE
        with m.If(runs):
            with m.If(now.LOAD_X | now.LOAD_SORTED):
                m.d.sync += x.eq(Mux(now.LOAD_SORTED & saturated, 0, word))
            with m.If(now.LOAD_Y):
                m.d.sync += y.eq(word)
            with m.If(now.ADD_ANGLE | computes):
                m.d.sync += angle.eq(Mux(computes, 0, angle + word))
            with m.If(now.COMPARE):
                m.d.sync += is_less.eq(Cat(total < 0, is_less))
        with m.If(~is_active):
            m.d.sync += [each.eq(0) for each in (x, y, angle, saturated, is_less)]

        m.d.comb += [
            cordic.i.payload.x.eq(x),
            cordic.i.payload.y.eq(y),
            cordic.i.payload.z.eq(Mux(now.flag, angle.shift_right(1), angle)),
            cordic.i.payload.vectoring.eq(now.VECTOR),
            cordic.i.valid.eq(runs & computes),
            cordic.o.ready.eq(1),
            self.o.payload.number.eq(x),
            self.o.payload.saturated.eq(saturated),
            self.idle.eq(~is_active & ~entry.o.valid),
        ]
        self._store_words(m, words.write, now, runs, cordic.o.payload, total, entry.o)
        self._wait_for_ports(m, now, runs, cordic.o.valid, entry.o)
        with m.If(entry.o.valid):
            m.d.sync += is_active.eq(1)
        with m.If(self.o.valid & self.o.ready & self.o.payload.last):
            m.d.sync += is_active.eq(0)
        return m

    def _fetch_instructions(
        self, m: Module, words: BlockMemory, is_active: Value, runs: Value, columns: Any
    ) -> Any:
        """Return the present instruction. `words` has the word at its address."""
        programs = assemble_programs()
        table = [_ENCODED.const(each._asdict()).as_bits() for each in itertools.chain(*programs)]
        m.submodules.rom = rom = BlockMemory(width=_ENCODED.size, depth=len(table), table=table)
        starts = Array(itertools.accumulate(map(len, programs[:-1]), initial=0))
        fetched = _ENCODED(rom.value)
        is_fetched = Signal(rom.latency)
        reading = Signal(_ENCODED)
        now = Signal(_DECODED)
        with m.If(runs):
            m.d.sync += [
                rom.address.eq(rom.address + 1),
                is_fetched.eq(Cat(1, is_fetched)),
                reading.eq(Mux(is_fetched[-1], fetched, 0)),
                *(now[action.name].eq(reading.action == action) for action in Action),
                now.address.eq(reading.address),
                now.flag.eq(reading.flag),
            ]
        with m.If(~is_active):
            m.d.sync += rom.address.eq(starts[self.task.as_value()])
        with m.If(~is_active | (self.o.valid & self.o.payload.last)):
            m.d.sync += [is_fetched.eq(0), reading.eq(0), now.eq(0)]
        rank = fetched.address[:2]
        column = Mux(fetched.action == Action.LOAD_SORTED, columns[rank], rank)
        m.d.comb += [
            rom.enable.eq(runs),
            words.enable.eq(runs),
            words.address.eq(Cat(column, fetched.address[2:])),
        ]
        return now

    def _store_words(
        self, m: Module, write: Any, now: Any, runs: Value, turned: Any, total: Value, entry: Any
    ) -> None:
        """Drive the memory's `write` port with the word that the instruction `now` stores."""
        stored = {
            "STORE_X": turned.x,
            "STORE_Y": turned.y,
            "STORE_Z": _widen(turned.z),
            "STORE_SUM": Mux(now.flag, total[1:], total[:-1]),
            "STORE_CONSTANT": now.flag.shift_left(FORMAT.fraction),
        }
        turns = {name: now[name] for name in stored}
        turns["STORE_SUM"] |= now.STORE_DIFFERENCE
        pending = Signal.like(write, reset_less=True)
        m.d.sync += pending.value.eq(onehot_mux(turns.values(), stored.values()))
        with m.If(entry.ready):
            m.d.sync += pending.value.eq(entry.payload.shift_left(FORMAT.fraction - FRACTION))
        with m.If(runs):
            m.d.sync += pending.address.eq(now.address)
        m.d.sync += pending.valid.eq((runs & Cat(turns.values()).any()) | entry.ready)
        m.d.comb += write.eq(pending)

    def _wait_for_ports(
        self, m: Module, now: Any, runs: Value, has_turned: Value, entry: Any
    ) -> None:
        """Let an instruction that starts the CORDIC, or opens a port, pause all later ones."""
        o = self.o
        with m.If(runs):
            m.d.sync += [
                runs.eq(~(now.VECTOR | now.ROTATE | now.STORE_INPUT | now.SEND)),
                entry.ready.eq(now.STORE_INPUT),
                o.valid.eq(now.SEND),
                o.payload.place.eq(now.address),
                o.payload.last.eq(now.flag),
            ]
        with m.Elif(has_turned | (entry.valid & entry.ready) | (o.valid & o.ready)):
            m.d.sync += [runs.eq(1), entry.ready.eq(0), o.valid.eq(0)]


def _widen(number: Value) -> Value:
    return Cat(number, number[-1]).as_signed()


def _is_outside(word: Value) -> Value:
    return is_saturated(Cat(word, 0), FORMAT)
