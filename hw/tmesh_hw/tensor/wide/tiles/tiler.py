"""Executes TILES: passes over joint states, which stay in the state memory."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.tensor.commands import OPERATOR_QUADS, Notes
from tmesh_hw.blocks import Queue
from tmesh_hw.layouts import pulses, struct
from tmesh_hw.numbers import onehot_mux
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor.formats import OPERAND_QUAD, QUAD, RESULT_QUAD, STREAMED, fetch_layout
from tmesh_hw.tensor.shared.tile_sequencer import TileSequencer
from tmesh_hw.tensor.timetable import copy_bit, switch
from tmesh_hw.tensor.wide.operand_register import OperandRegister
from tmesh_hw.tensor.wide.state_memory import StateMemory
from tmesh_hw.tensor.wide.tiles.loader import TileLoader
from tmesh_hw.tensor.wide.tiles.shuffle import delay_data
from tmesh_hw.tensor.wide.tiles.storer import TileStorer
from tmesh_hw.vendor import vendor_of


class Tiler(wiring.Component):
    """Reads each tile of a pass, sends it through the pipeline's blocks, and writes it back.

    It has no multiplier, and shares the pipeline's second entry and exit with the `Streamer`::

        StateMemory ─ loader ─┬─ OperandRegister ─ blocks ─ ResultRounder ─┬─ storer ─ StateMemory
                              └──────────────── TRANSPOSE ─────────────────┘

    Parameters
    ----------
    config: the core configuration.
    pair_lead, matrix_lead: the cycles from a `fetch` until the Kronecker product takes its
       operands, and until the MAC takes X.

    Members
    -------
    i, accepts, idle, room: as in `TileSequencer`
    read: pulses of an address. rows: the quad there, `StateMemory.latency` cycles later.
    operands: pulses of quads for the `OperandRegister`. fetch: pulses that start a product.
    joins: the MAC must take X from the Kronecker product. taps: see `ResultRounder`.
    turns, result: the outputs of the `ResultRounder`
    write: pulses of ``{state, address}``
    o: pulses of each run's notes

    Timing
    ------
    A tile takes two steps of the MAC, since one gives only three quads of Y. At an interval of 2,
    both ports of the state memory then work in every cycle.

    Numerics
    --------
    The bits are those of `tmesh.core.tensor.golden.passes.run_tiles`.
    """

    def __init__(self, *, config: CoreConfig, pair_lead: int, matrix_lead: int) -> None:
        self.config = config
        self._pair_lead = pair_lead
        self._matrix_lead = matrix_lead
        address = range(config.tensor_states)
        super().__init__(
            {
                "i": In(pulses(QUAD)),
                "accepts": Out(1),
                "idle": Out(1),
                "room": In(1),
                "read": Out(pulses(address)),
                "rows": In(QUAD),
                "operands": Out(pulses(OPERAND_QUAD)),
                "fetch": Out(pulses(fetch_layout(config.tensor_operators))),
                "joins": Out(1),
                "taps": Out(STREAMED),
                "turns": In(4),
                "result": In(RESULT_QUAD),
                "write": Out(pulses(struct(state=QUAD, address=address))),
                "o": Out(pulses(QUAD)),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        interval = self.config.tensor_interval
        m.submodules.runs = runs = TileSequencer(config=self.config)
        m.submodules.loader = loader = TileLoader()
        m.submodules.storer = storer = TileStorer(has_gaps=interval > 2)
        mode = runs.mode
        m.d.sync += [
            self.joins.eq(mode.PAIR | mode.JOIN),
            self.taps.CONJUGATE.eq(mode.PAIR | mode.JOIN | mode.MIX),
            self.taps.PARTIAL_TRACE.eq(mode.SPLIT),
            self.taps.STEP.eq(mode.NORMALISE),
        ]
        bypass = Cat(loader.turns, loader.o.payload.quad, 0, 0)
        results = switch(m, mode.TRANSPOSE, bypass, Cat(self.turns, self.result))
        wiring.connect(m, loader.o, wiring.flipped(self.operands))
        m.d.comb += [
            runs.i.payload.eq(delay_data(m, self.i.payload, 1)),
            runs.i.valid.eq(delay_pulse(m, self.i.valid, 1)[-1]),
            runs.room.eq(copy_bit(m, self.room)),
            self.accepts.eq(runs.accepts),
            self.idle.eq(runs.idle),
            loader.mode.eq(Cat(copy_bit(m, bit) for bit in mode.as_value())),
            storer.mode.eq(Cat(copy_bit(m, bit) for bit in mode.as_value())),
            loader.i.eq(self.rows),
            Cat(storer.turns, storer.i).eq(results),
        ]

        # U takes longer to reach the MAC than a tile does, so the earliest fetch sets all times.
        loaded = 1 + self._matrix_lead - OperandRegister.matrix_latency - 3
        paired = loaded + 1 + OperandRegister.pair_latency
        times = delay_pulse(m, runs.starts, loaded - loader.latency)
        m.d.comb += loader.starts.eq(times[-1])
        self._read_tiles(m, platform, runs, times[: -StateMemory.latency])
        self._fetch_operators(m, runs, paired - self._pair_lead)
        self._write_tiles(m, runs, storer, times[1])
        return m

    def _read_tiles(self, m: Module, platform: Any, runs: TileSequencer, times: Value) -> None:
        """Read each tile's quads. `times` runs from its start until the first read is due."""
        tile = runs.tile
        reads_line = copy_bit(m, runs.starts & runs.mode.PAIR)
        reads_qubit = copy_bit(m, times[1] & self.joins)
        row = _locate_row(tile.address, runs.stride, times[1:5])
        address = delay_data(m, Mux(reads_line, tile.line, Mux(reads_qubit, tile.qubit, row)), 1)
        wait = len(times) - 3
        m.d.comb += self.read.payload.eq(vendor_of(platform).long_delay(m, address, wait))
        m.d.sync += self.read.valid.eq(delay_pulse(m, times[-2], 3).any())

    def _fetch_operators(self, m: Module, runs: TileSequencer, join_cycle: int) -> None:
        """Fetch U in the cycle after a tile's start, or in the `join_cycle`; twice for all of Y."""
        mode = runs.mode
        joining = delay_pulse(m, runs.starts & (mode.PAIR | mode.JOIN), join_cycle - 1)[-1]
        first = joining | (runs.starts & mode.MIX)
        second = delay_pulse(m, first, self.config.tensor_interval)[-1]
        single = runs.starts & (mode.SPLIT | mode.NORMALISE)
        m.d.sync += [
            self.fetch.valid.eq(first | second | single),
            self.fetch.payload.exchanges.eq(second),
            self.fetch.payload.operand.eq(runs.operator * OPERATOR_QUADS),
        ]

    def _write_tiles(
        self, m: Module, runs: TileSequencer, storer: TileStorer, has_tile: Value
    ) -> None:
        """Remember each tile's address until its rows return, and gather the flags of each run."""
        tile = runs.tile
        layout = struct(address=tile.address.shape(), is_last=1)
        m.submodules.owed = owed = Queue(layout, depth=32, in_luts=True)
        target = Mux(runs.mode.NORMALISE, tile.qubit, tile.address)
        m.d.comb += [
            owed.i.payload.eq(delay_data(m, Cat(target, tile.is_last), 1)),
            owed.i.valid.eq(add_delays(m, has_tile, 1)[-1]),
            owed.o.ready.eq(storer.will_end),
            runs.is_drained.eq(~owed.o.valid),
        ]
        oldest = delay_data(m, owed.o.payload, 1)
        m.d.comb += [
            self.write.payload.state.eq(storer.o.quad),
            self.write.payload.address.eq(_locate_row(oldest.address, runs.stride, storer.rows)),
            self.write.valid.eq(storer.rows.any()),
        ]
        m.d.sync += self.o.valid.eq(add_delays(m, storer.will_end, 1)[-1] & oldest.is_last)
        for note in Notes.SATURATED, Notes.VANISHED:
            seen = Signal()
            m.d.sync += seen.eq(storer.o[note.name.lower()] | (seen & ~self.o.valid))
            m.d.comb += self.o.payload[note].eq(seen)


def _locate_row(tile: Value, stride: Value, rows: Value) -> Value:
    """Return the address of that row of a `tile` whose bit in `rows` is set."""
    offset = onehot_mux([rows[1] | rows[3], rows[2] | rows[3]], [stride, stride.shift_left(1)])
    return (tile | offset)[: len(tile)]
