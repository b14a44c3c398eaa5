"""The pipeline of the narrow unit, from reading a job's operands to writing its result."""

import itertools
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import TILE_ORDER, WIDTH, Pass
from tmesh_hw.blocks.register_queue import make_queue
from tmesh_hw.layouts import pulses, struct
from tmesh_hw.numbers import Complex, onehot_mux
from tmesh_hw.numbers.look_up import look_up
from tmesh_hw.numbers.pipeline import delay_pulse, hold
from tmesh_hw.tensor.formats import NUMBER, QUAD, STREAMED
from tmesh_hw.tensor.narrow.bursts import LEAD, register
from tmesh_hw.tensor.narrow.kronecker import ROW_SLOTS, X_ORDER, NarrowKronecker
from tmesh_hw.tensor.narrow.mac import NarrowMac
from tmesh_hw.tensor.narrow.memory import NumberMemory
from tmesh_hw.tensor.narrow.normalise import NarrowNormalise
from tmesh_hw.tensor.narrow.partial_trace import NarrowPartialTrace
from tmesh_hw.tensor.narrow.rounder import WHOLE_PLACES, NarrowRounder
from tmesh_hw.tensor.timetable import Timetable

#: What the jobs compute, one-hot: a streamed command, or a pass of TILES. A sweep takes STEP.
KIND = data.StructLayout({**STREAMED.members, **dict.fromkeys(Pass.__members__, 1)})

#: The kinds that need both products of the MAC.
WHOLE = "CONJUGATE", "PAIR", "JOIN", "MIX"

#: The weight and the flags of a job's result.
OUTCOME = struct(weight=NUMBER, saturated=1, vanished=1, is_last=1)


class _Spot(NamedTuple):
    """The place of a number: a column of a row, which counts from a job's first or second quad."""

    row: int
    column: int
    is_second: int = 0


#: The spot of each slot of a burst that is used.
type _Pattern = Mapping[int, _Spot]

#: One slot of a pattern.
_SLOT = struct(row=2, column=2, is_second=1, is_used=1, is_last=1)

#: The spots of a packed matrix: in four quads, and in a tile.
_PACKED = [_Spot(*divmod(place, 4)) for place in range(16)]
_TILED = [_Spot(*spot) for spot in itertools.chain(*TILE_ORDER)]

_BOTH_QUBITS = {slot: _Spot(0, slot // 2, slot % 2) for slot in range(8)}
_TILE = {slot: _TILED[place] for slot, place in enumerate(X_ORDER)}

#: Where the kinds read their operands, and where they write their results.
_READS: dict[tuple[str, ...], _Pattern] = {
    ("STEP", "KRON", "PAIR", "JOIN"): _BOTH_QUBITS,
    ("CONJUGATE", "PARTIAL_TRACE"): {slot: _PACKED[place] for slot, place in enumerate(X_ORDER)},
    ("MIX", "TRANSPOSE", "SPLIT", "NORMALISE"): _TILE,
}
_WRITES: dict[tuple[str, ...], _Pattern] = {
    ("STEP",): {slot: _Spot(0, slot % 4, slot // 4) for slot in range(8)},
    ("NORMALISE",): {slot: _Spot(0, slot % 4, 1) for slot in range(4, 8)},
    ("KRON",): dict(zip(ROW_SLOTS, _PACKED, strict=False)),
    ("PARTIAL_TRACE", "SPLIT"): dict(enumerate(_PACKED[:8])),
    ("CONJUGATE",): {slot: _PACKED[place] for slot, place in WHOLE_PLACES.items()},
    ("PAIR", "JOIN", "MIX"): {slot: _TILED[place] for slot, place in WHOLE_PLACES.items()},
    ("TRANSPOSE",): _TILE,
}

#: The cycle of a job in which the Kronecker product's burst starts.
_FETCHED = NumberMemory.latency

#: The most jobs in flight.
WINDOW = 6


class NarrowPipeline(wiring.Component):
    """Runs a *job* in every 16 cycles, or in every 32 if it needs all of Y.

    A job reads its operands number by number, and writes its results so. Its addresses gather and
    scatter a tile, so no block has to shuffle numbers::

        read ─ Kronecker ─┬─ MAC ─┬─ partial trace ─┬─ normalise ─┬─ write
                          │       └─────────────────┴─ rounder ───┤
                          └────────── KRON, TRANSPOSE ────────────┘

    Parameters
    ----------
    quads: the quads that an address can name.

    Members
    -------
    kind: see `KIND`. stride: the distance of a tile's rows, in quads. transposes: a tile's columns
       are written as its rows. discards: nothing is written. None may change during a job.
    i: pulses of jobs. A job reads from the quads `first` and `second`, and writes to `target` and
       `second`. Its mark `is_last` returns with its outcome.
    read: pulses of an address. number: the number there, `NumberMemory.latency` cycles later.
    u: U's entries, from `u_lag` cycles after a job on, as a `NarrowMac` takes them
    write: pulses of ``{address, number}``. will_write: such a pulse comes next.
    o: pulses of each job's `OUTCOME`, together with its last write
    own: pulses of each step's first qubit
    idle: no job is in flight
    """

    u_lag = _FETCHED + NarrowKronecker.latency + NarrowMac.u_lag

    def __init__(self, *, quads: int) -> None:
        self.kronecker = NarrowKronecker()
        self.mac = NarrowMac()
        self.partial_trace = NarrowPartialTrace()
        self.normalise = NarrowNormalise()
        self.rounder = NarrowRounder()
        quad, address = range(quads), range(4 * quads)
        super().__init__(
            {
                "kind": In(KIND),
                "stride": In(quad),
                "transposes": In(1),
                "discards": In(1),
                "i": In(pulses(struct(first=quad, second=quad, target=quad, is_last=1))),
                "read": Out(pulses(address)),
                "number": In(NUMBER),
                "u": In(Complex(WIDTH)),
                "write": Out(pulses(struct(address=address, number=NUMBER))),
                "will_write": Out(1),
                "o": Out(pulses(OUTCOME)),
                "own": Out(pulses(QUAD)),
                "idle": Out(1),
            }
        )

    def is_any(self, *kinds: str) -> Value:
        """Tell whether the jobs have one of these `kinds`."""
        return Cat(self.kind[name] for name in kinds).any()

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        for name in "kronecker", "mac", "partial_trace", "normalise", "rounder":
            m.submodules[name] = getattr(self, name)
        job = hold(m, self.i.payload, self.i.valid)
        times = Timetable(m, self.i.valid, _FETCHED + LEAD + 8)
        spot = self._walk_pattern(m, self.i.valid, _READS)
        m.d.comb += [
            self.read.payload.eq(self._locate(job.first, job.second, spot)),
            self.read.valid.eq(spot.is_used),
            self.kronecker.i.starts.eq(times[_FETCHED]),
            self.kronecker.i.number.eq(self.number),
            self.own.payload.eq(self.kronecker.a),
            self.own.valid.eq(times[_FETCHED + LEAD + 8]),
        ]
        layout = struct(second=job.second.shape(), target=job.target.shape(), is_last=1)
        m.submodules.owed = owed = make_queue(layout, platform, depth=16, needed=WINDOW + 1)
        m.d.comb += [owed.i.payload[name].eq(job[name]) for name in layout.members]
        m.d.comb += [owed.i.valid.eq(times[1]), self.idle.eq(~times[1] & ~owed.o.valid)]
        self._write_results(m, self._chain_blocks(m), owed.o)
        return m

    def _chain_blocks(self, m: Module) -> list[tuple[Value, Any]]:
        """Connect the blocks. Return each one that can end a job, with a bit that says so."""
        kronecker, mac, trace = self.kronecker, self.mac, self.partial_trace
        normalise, rounder = self.normalise, self.rounder
        is_whole = register(m, self.is_any(*WHOLE))
        bypasses = register(m, self.is_any("KRON", "TRANSPOSE"))
        divides = register(m, self.is_any("STEP", "NORMALISE"))
        forms = {
            "qubits": ("STEP", "PAIR"),
            "line_and_qubit": ("JOIN",),
            "rows": ("KRON",),
            "matrix": ("CONJUGATE", "PARTIAL_TRACE", "TRANSPOSE", "SPLIT"),
            "tile": ("MIX",),
            "line": ("NORMALISE",),
        }
        m.d.sync += [kronecker.form[name].eq(self.is_any(*kinds)) for name, kinds in forms.items()]
        m.d.sync += rounder.is_tile.eq(self.is_any("PAIR", "JOIN", "MIX"))
        m.d.comb += [mac.repeats.eq(is_whole), mac.u.eq(self.u), rounder.is_whole.eq(is_whole)]
        _pass_bursts(m, [(~bypasses, kronecker.o)], mac.i)
        _pass_bursts(m, [(~is_whole, mac.o)], trace.i)
        _pass_bursts(m, [(divides, trace.o)], normalise.i)
        _pass_bursts(m, [(~divides, trace.o), (is_whole, mac.o)], rounder.i)
        return [(~divides, rounder.o), (divides, normalise.o), (bypasses, kronecker.o)]

    def _write_results(self, m: Module, sources: list[tuple[Value, Any]], owed: Any) -> None:
        """Write each job's result to the addresses that it `owed`, and give its outcome."""
        result = self.normalise.o.signature.create(path=("result",))
        _pass_bursts(m, sources, result)
        spot = self._walk_pattern(m, result.starts, _WRITES)
        turned = Signal(_SLOT)
        m.d.comb += turned.eq(spot)
        with m.If(self.transposes):
            m.d.comb += [turned.row.eq(spot.column), turned.column.eq(spot.row)]
        address = self._locate(owed.payload.target, owed.payload.second, turned)
        is_first = delay_pulse(m, result.starts, LEAD)[-1]
        outcome = self.o.payload
        m.d.sync += [
            self.write.valid.eq(self.will_write),
            self.o.valid.eq(spot.is_last),
            outcome.saturated.eq(result.saturated | (outcome.saturated & ~is_first)),
            outcome.is_last.eq(owed.payload.is_last),
        ]
        m.d.comb += [
            self.will_write.eq(spot.is_used & ~self.discards),
            self.write.payload.address.eq(register(m, address)),
            self.write.payload.number.eq(register(m, result.number)),
            owed.ready.eq(spot.is_last),
            outcome.weight.eq(Mux(self.kind.STEP, self.normalise.weight, 0)),
            outcome.vanished.eq(self.normalise.vanished & self.is_any("STEP", "NORMALISE")),
        ]

    def _walk_pattern(
        self, m: Module, starts: Value, patterns: Mapping[tuple[str, ...], _Pattern]
    ) -> Any:
        """Return a register with the `_SLOT` of the jobs' pattern, for a burst that `starts`."""
        slot = Signal(range(1 + max(map(max, patterns.values()))))
        entries = []
        for pattern in patterns.values():
            table = [0] * (1 << len(slot))
            for number, spot in pattern.items():
                fields = {**spot._asdict(), "is_used": 1, "is_last": number == max(pattern)}
                table[number] = _SLOT.const(fields).as_bits()
            entries.append(look_up(table, slot))
        present = Signal(_SLOT)
        m.d.comb += present.eq(onehot_mux((self.is_any(*kinds) for kinds in patterns), entries))
        is_walking = Signal()
        walked = Signal(_SLOT)
        m.d.sync += [
            slot.eq(Mux(starts, 0, slot + is_walking)),
            is_walking.eq(starts | (is_walking & ~present.is_last)),
            walked.eq(Mux(is_walking, present, 0)),
        ]
        return walked

    def _locate(self, first: Value, second: Value, spot: Any) -> Value:
        """Return the address of the number at a `spot`."""
        row = onehot_mux(spot.row, [self.stride, self.stride.shift_left(1)])
        return Cat(spot.column, (Mux(spot.is_second, second, first) | row)[: len(first)])


def _pass_bursts(m: Module, sources: Iterable[tuple[Value, Any]], sink: Any) -> None:
    """Give `sink` the bursts of the last of the `sources` whose bit is set, or else none."""
    for place, (is_chosen, source) in enumerate(sources):
        if not place:
            m.d.comb += sink.number.eq(source.number)
        with m.If(is_chosen):
            m.d.comb += [
                sink.starts.eq(source.starts),
                sink.number.eq(source.number),
                sink.saturated.eq(source.saturated),
            ]
