"""The engine's unit for the commands of arithmetic 3: Pauli sweeps, ALIGN and COMPOSE."""

from typing import Any

from amaranth import Cat, Module, Signal, Value
from amaranth.lib import stream, wiring
from amaranth.lib.fifo import SyncFIFOBuffered
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa.commands import GEOMETRY
from tmesh.core.isa.packets import Status
from tmesh.core.isa.spectra import BATCH, count_words
from tmesh_hw.blocks import Queue
from tmesh_hw.engine.record_reader import ORDER, RecordReader
from tmesh_hw.geometry import Align, Compose, PauliSweeps, pauli_sweeps
from tmesh_hw.layouts import pulses, word_layout
from tmesh_hw.numbers import onehot_mux

#: More replies than the engine can hold before this unit.
MAX_REPLIES = 32


class GeometryPort(wiring.Component):
    """Executes the commands of `isa.commands.GEOMETRY`, whose bodies are batches of records.

    The records wait in a FIFO until the whole packet is checked, so a bad packet changes nothing.
    They then stream through their datapath, whose results are appended to the reply. The next
    packet enters the FIFO meanwhile. All of the engine's replies pass through this unit.

    Members
    -------
    start: announces a packet, see `ORDER`; only after the previous one's reply is `queued`
    i: stream of the words of the packet's body
    verdict: the packet's status, for one cycle. The engine's next reply must be to this packet.
    queued: input that the engine pulses whenever it issues a reply
    idle: low from the reply to a valid packet until its last record has run
    i_replies: stream of the words of all the engine's replies
    o: the same stream, with the results appended
    """

    def __init__(self, *, config: CoreConfig) -> None:
        self.config = config
        word = stream.Signature(word_layout(config.link))
        super().__init__(
            {
                "start": In(pulses(ORDER)),
                "i": In(word),
                "verdict": Out(pulses(Status)),
                "queued": In(1),
                "idle": Out(1, init=1),
                "i_replies": In(word),
                "o": Out(word),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.reader = reader = RecordReader(config=self.config)
        width = len(reader.o.payload.as_value())
        m.submodules.records = records = SyncFIFOBuffered(width=width, depth=BATCH + 1)
        wiring.connect(m, wiring.flipped(self.start), reader.start)
        wiring.connect(m, wiring.flipped(self.i), reader.i)
        m.d.comb += [
            records.w_data.eq(reader.o.payload),
            records.w_en.eq(reader.o.valid),
            reader.o.ready.eq(records.w_rdy),
            self.verdict.payload.eq(reader.status),
        ]
        # The running command, and how many of its records and results are left.
        kind = Signal.like(reader.order.kind)
        unfed, unsent = Signal.like(reader.results), Signal.like(reader.results)
        results = self._add_datapaths(m, kind, records, unfed)
        earlier_replies = self._append_results(m, kind, results, unsent)
        m.d.sync += self.idle.eq((unfed == 0) & (unsent == 0))
        with m.FSM():
            with m.State("IDLE"), m.If(self.start.valid):
                m.next = "READ"
            with m.State("READ"), m.If(reader.done & self.idle & (earlier_replies == 0)):
                m.next = "DISCARD"
            with m.State("DISCARD"):
                with m.If((reader.status == Status.OK) | (records.level == 0)):
                    m.d.comb += self.verdict.valid.eq(1)
                    m.next = "REPLY"
                with m.Else():
                    m.d.comb += records.r_en.eq(1)
            with m.State("REPLY"), m.If(self.queued):
                m.next = "IDLE"
                with m.If(reader.status == Status.OK):
                    m.d.sync += [kind.eq(reader.order.kind), self.idle.eq(0)]
                    m.d.sync += [unfed.eq(reader.order.last + 1), unsent.eq(reader.results)]
        return m

    def _add_datapaths(self, m: Module, kind: Any, records: SyncFIFOBuffered, unfed: Signal) -> Any:
        """Feed `unfed` records to the datapath of `kind`, and return the stream of its results."""
        config = self.config
        m.submodules.align = align = Align(f=config.f)
        m.submodules.compose = compose = Compose(f=config.f)
        m.submodules.sweeps = sweeps = PauliSweeps(
            f=config.f, agents=config.agents, links=config.links
        )
        sweep_kind = Cat(kind[command.name] for command in pauli_sweeps.COMMANDS)
        results = stream.Signature(len(align.o.payload.as_value())).create()
        units: list[wiring.Component] = [align, compose, sweeps]
        chosen = kind.ALIGN, kind.COMPOSE, sweep_kind.any()
        m.d.comb += [
            align.i.payload.eq(records.r_data),
            compose.i.payload.eq(records.r_data),
            sweeps.i.payload.eq(Cat(sweep_kind, records.r_data)),
            results.payload.eq(onehot_mux(chosen, [unit.o.payload for unit in units])),
            results.valid.eq(Cat(unit.o.valid for unit in units).any()),
        ]
        for unit, is_chosen in zip(units, chosen, strict=True):
            m.d.comb += [
                unit.i.valid.eq(is_chosen & records.r_rdy & (unfed != 0)),
                unit.o.ready.eq(results.ready),
            ]
        with m.If(Cat(unit.i.valid & unit.i.ready for unit in units).any()):
            m.d.comb += records.r_en.eq(1)
            m.d.sync += unfed.eq(unfed - 1)
        return results

    def _append_results(self, m: Module, kind: Any, results: Any, unsent: Signal) -> Value:
        """Forward the replies, and append `unsent` of the `results` to the next one that ends.

        Returns the number of replies that the engine has issued, but that have not passed yet.
        """
        m.submodules.queue = queue = Queue(self.o.payload.shape(), depth=8)
        wiring.connect(m, queue.o, wiring.flipped(self.o))
        replies, out, link = self.i_replies, queue.i, self.config.link
        words = [count_words(command.spec.result_numbers, self.config) for command in GEOMETRY]
        place, last_place = Signal(range(max(words))), Signal(range(max(words)))
        appending, waiting = Signal(), Signal(range(MAX_REPLIES))
        passes, completes = (
            replies.valid & replies.ready & replies.payload.last,
            place == last_place,
        )
        m.d.sync += [
            waiting.eq(waiting + self.queued - passes),
            last_place.eq(onehot_mux(kind.as_value(), [max(n - 1, 0) for n in words])),
        ]
        with m.If(appending):
            m.d.comb += [
                out.valid.eq(results.valid),
                out.payload.data.eq(results.payload.word_select(place, link)),
                out.payload.last.eq(completes & (unsent == 1)),
                results.ready.eq(completes & out.ready),
            ]
            with m.If(out.valid & out.ready):
                m.d.sync += [place.eq(place + 1), appending.eq(~out.payload.last)]
                with m.If(completes):
                    m.d.sync += [place.eq(0), unsent.eq(unsent - 1)]
        with m.Else():
            m.d.comb += [
                out.valid.eq(replies.valid),
                replies.ready.eq(out.ready),
                out.payload.data.eq(replies.payload.data),
                out.payload.last.eq(replies.payload.last & (unsent == 0)),
            ]
            m.d.sync += appending.eq(passes & (unsent != 0))
        return waiting
