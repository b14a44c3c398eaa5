"""The engine's port to the tensor unit: it checks packets, and converts words to beats and back."""

import itertools
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from amaranth import C, Cat, Module, Mux, Signal, Value
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa.commands import TENSOR, Command
from tmesh.core.isa.packets import Status
from tmesh.core.tensor import commands as tensor
from tmesh.core.tensor.commands import (
    PASS_BITS,
    QUAD_BYTES,
    WIDTH,
    Option,
    Pass,
    QuadSpec,
)
from tmesh_hw.blocks import BlockQueue, Queue
from tmesh_hw.blocks.crossing import ClockCrossing
from tmesh_hw.blocks.gearbox import Gearbox
from tmesh_hw.blocks.register_queue import make_queue
from tmesh_hw.engine.interface import MAX_REPLIES
from tmesh_hw.layouts import pulses, struct, word_layout
from tmesh_hw.numbers import onehot_mux
from tmesh_hw.numbers.look_up import look_up
from tmesh_hw.numbers.pipeline import delay_pulse, hold
from tmesh_hw.tensor.narrow.unit import NarrowUnit
from tmesh_hw.tensor.wide.unit import WideUnit
from tmesh_hw.vendor import vendor_of

#: The most quads of a record in a packet's body, and of its results.
_RECORD_QUADS, _RECORD_RESULTS = 4, 9

#: The options, from the lowest on, that bear on the size or the address of a record.
_SIZING_OPTIONS = Option.VECTORS.bit_length()


class TensorPort(wiring.Component):
    """Executes the commands of `isa.commands.TENSOR` on a `WideUnit` or a `NarrowUnit`.

    The unit takes and gives *beats*, which are quads or single numbers. A packet's beats wait in a
    FIFO until all of it is checked, so a bad packet changes nothing. They then go to the unit,
    while the next packet arrives. All of the engine's replies pass through this port, which
    appends the results.

    Parameters
    ----------
    config: the core configuration.
    clock: the unit's clock, if it has its own. It must be no slower than the port's.

    Members
    -------
    As in `GeometryPort`. `start` has the command, one-hot, and all fields of the header's argument.
    """

    def __init__(self, *, config: CoreConfig, clock: Value | None = None) -> None:
        self.config, self._clock = config, clock
        self._commands = [command for command in TENSOR if command in Command.of(config)]
        self._unit = (NarrowUnit if config.is_narrow else WideUnit)(config=config)
        self._beat_bits = len(Cat(self._unit.o.payload))
        self._quad_beats = 4 * WIDTH // self._beat_bits
        self._max_quads = _RECORD_QUADS * config.tensor_records
        self._results = range(_RECORD_RESULTS * config.tensor_records + 1)
        word = stream.Signature(word_layout(config.link))
        super().__init__(
            {
                "start": In(pulses(struct(kind=len(self._commands), **tensor.ARGUMENT))),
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
        unit: Any = self._unit
        if self._clock is not None:
            unit = ClockCrossing(unit, paced=True)
            gated = vendor_of(platform).gate_clock_in_simulation(m, self._clock, ~self.idle)
            m.d.comb += unit.clock.eq(gated)
            m.submodules.unit = unit
        else:
            m.submodules.unit = vendor_of(platform).gate_clock(m, "unit", unit, ~self.idle)
        # Behind a short `ReplyWriter`, the narrow unit has few replies, and takes beats slowly.
        replies, ahead = (8, 8) if self.config.is_narrow else (MAX_REPLIES, 16)
        beats = BlockQueue(self._beat_bits, depth=self._max_quads * self._quad_beats, ahead=ahead)
        m.submodules.beats = beats
        m.submodules.jobs = jobs = make_queue(self._lay_out_job(), platform, depth=8, needed=1)
        m.submodules.owed = owed = Queue(self._results, depth=replies)

        results = self._check_packets(m, beats.i, jobs.i)
        is_issuing = self._issue_orders(m, jobs.o, beats.o, unit.i)
        finishes = self._append_results(m, platform, unit.o, owed.o)
        # Each reply is owed the results of its packet, which are none for other units' commands.
        is_good = self.verdict.valid & (self.verdict.payload == Status.OK)
        due, unfinished = Signal(results.shape()), Signal(range(MAX_REPLIES))
        with m.If(is_good | self.queued):
            m.d.sync += due.eq(Mux(is_good, results, 0))
        m.d.comb += [owed.i.payload.eq(due), owed.i.valid.eq(self.queued)]
        m.d.sync += [
            unfinished.eq(unfinished + (is_good & results.any()) - finishes),
            self.idle.eq(~self.verdict.valid & ~jobs.o.valid & ~is_issuing & (unfinished == 0)),
        ]
        return m

    def _lay_out_job(self) -> data.StructLayout:
        """Return the layout of a checked packet.

        It has `count` orders, or that many beats to drop unless it `is_good`. A record is
        `operands` quads, and its orders have one address.
        """
        order = self._unit.i.payload.shape()
        return struct(
            **{name: order[name].shape for name in ("address", "command", "options")},
            count=range(self._max_quads * self._quad_beats + 1),
            operands=range(5),
            advances=1,
            is_good=1,
        )

    def _check_packets(self, m: Module, beats: Any, jobs: Any) -> Value:
        """Queue each packet's `beats`, and then its job. Return the quads of its results."""
        size = self.config.link // 8
        m.submodules.cutter = cutter = Gearbox(i_bits=8 * size, o_bits=self._beat_bits)
        header = hold(m, self.start.payload, self.start.valid)
        operands = self._look_up(m, header, QuadSpec.count_operands)
        records = header.last + 1
        expected, results = (
            _multiply(m, records, each, self._results)
            for each in (operands, self._look_up(m, header, QuadSpec.count_results))
        )
        begins = delay_pulse(m, self.start.valid, 3)[-1]
        # Of the body's bytes, and of its beats. The first stops at the first negative number.
        missing = Signal(range(-size - 1, QUAD_BYTES * self._max_quads))
        stored = Signal.like(jobs.payload.count)
        reading, has_ended, is_whole, is_beyond = Signal(), Signal(), Signal(), Signal()
        is_wanted, word = Signal(), self.i.payload
        m.d.comb += [
            cutter.i.payload.eq(word),
            cutter.i.valid.eq(self.i.valid & reading),
            self.i.ready.eq(cutter.i.ready & reading),
            beats.payload.eq(cutter.o.payload.data),
            beats.valid.eq(cutter.o.valid & is_wanted),
            cutter.o.ready.eq(beats.ready | ~is_wanted),
        ]
        with m.If(self.i.valid & self.i.ready):
            m.d.sync += [reading.eq(~word.last), is_whole.eq((missing >= 0) & (missing < size))]
            with m.If(missing >= 0):
                m.d.sync += missing.eq(missing - size)
        with m.If(beats.valid & beats.ready):
            m.d.sync += stored.eq(stored + 1)
            m.d.sync += is_wanted.eq(stored + 1 != self._count_beats(expected))
        with m.If(cutter.o.valid & cutter.o.ready & cutter.o.payload.last):
            m.d.sync += has_ended.eq(1)
        exceeds = self._check_addresses(header, beats.payload, stored)
        with m.If(begins | (beats.valid & exceeds)):
            m.d.sync += is_beyond.eq(~begins)
        with m.If(begins):
            m.d.sync += [missing.eq((expected << 3) + expected - 1), stored.eq(0), is_whole.eq(1)]
            m.d.sync += [flag.eq(operands != 0) for flag in (reading, is_wanted)]
            m.d.sync += has_ended.eq(operands == 0)

        ends, job = Signal(), jobs.payload
        m.d.sync += ends.eq(has_ended & jobs.ready & ~ends)
        with m.If(ends):
            m.d.sync += has_ended.eq(0)
        status = Mux(is_whole, Mux(is_beyond, Status.BAD_ADDRESS, Status.OK), Status.BAD_LENGTH)
        m.d.comb += [
            self.verdict.valid.eq(ends),
            self.verdict.payload.eq(status),
            jobs.valid.eq(ends),
            job.address.eq(header.address),
            job.command.eq(onehot_mux(header.kind, (C(TENSOR.index(c)) for c in self._commands))),
            job.options.eq(header.options),
            job.count.eq(Mux(operands == 0, records, stored)),
            job.operands.eq(operands),
            job.advances.eq(self._look_up(m, header, QuadSpec.count_addresses)),
            job.is_good.eq(is_whole & ~is_beyond),
        ]
        return results

    def _look_up(self, m: Module, header: Any, rule: Callable[[QuadSpec, int], int]) -> Signal:
        """Return a register with the `rule`'s number for the command and options of `header`."""
        specs = [command.spec.quads for command in self._commands if command.spec.quads]
        options = range(1 << _SIZING_OPTIONS)
        tables = ([int(rule(spec, n & spec.options)) for n in options] for spec in specs)
        chosen = (look_up(table, header.options[:_SIZING_OPTIONS]) for table in tables)
        number = Signal(4, reset_less=True)
        m.d.sync += number.eq(onehot_mux(header.kind, chosen))
        return number

    def _count_beats(self, quads: Value) -> Value:
        return quads.shift_left(self._quad_beats.bit_length() - 1)

    def _check_addresses(self, header: Any, beat: Value, count: Value) -> Value:
        """Tell whether a `beat` of PUT_LINKS or TILES names something that the unit lacks.

        `count` is the number of the packet's beats before it.
        """
        numbers = [beat[start : start + WIDTH] for start in range(0, len(beat), WIDTH)]

        def choose_flags(flags: list[Value]) -> Value:
            """Return the flags of those numbers of a record that the beat has."""
            groups = [
                Cat(group).any() for group in itertools.batched(flags, len(numbers), strict=True)
            ]
            return Cat(groups).bit_select(count[: len(groups).bit_length() - 1], 1)

        links = _exceed_limits(numbers, tensor.list_link_limits(self.config))
        runs = _exceed_limits(numbers, tensor.list_run_limits(self.config).values())
        runs[0] |= ~numbers[0][:PASS_BITS].matches(*Pass)
        kinds = (header.kind[self._commands.index(c)] for c in (Command.PUT_LINKS, Command.TILES))
        return onehot_mux(kinds, [choose_flags(links), choose_flags(runs)])

    def _issue_orders(self, m: Module, jobs: Any, beats: Any, orders: Any) -> Value:
        """Turn each of `jobs` and its `beats` into `orders`. Return a bit for a job's duration."""
        job = Signal.like(jobs.payload, reset_less=True)
        place = Signal(range(4 * self._quad_beats))
        is_busy = Signal()
        has_body = Signal(reset_less=True)
        is_there = is_busy & (beats.valid | ~has_body)
        moves = is_there & (orders.ready | ~job.is_good)
        ends_record = place + 1 >= self._count_beats(job.operands)
        order = orders.payload
        m.d.comb += [
            jobs.ready.eq(~is_busy),
            beats.ready.eq(moves & has_body),
            orders.valid.eq(is_there & job.is_good),
            order.beat.eq(beats.payload),
            *(order[name].eq(job[name]) for name in ("address", "command", "options")),
            order.ends_record.eq(ends_record),
        ]
        with m.If(moves):
            m.d.sync += [
                job.count.eq(job.count - 1),
                is_busy.eq(job.count != 1),
                place.eq(Mux(ends_record, 0, place + 1)),
                job.address.eq(job.address + (ends_record & job.advances)),
            ]
        with m.If(~is_busy):
            m.d.sync += [job.eq(jobs.payload), has_body.eq(jobs.payload.operands != 0)]
            m.d.sync += [is_busy.eq(jobs.valid), place.eq(0)]
        return is_busy

    def _append_results(self, m: Module, platform: Any, results: Any, owed: Any) -> Value:
        """Forward the replies, each with as many quads of `results` as its entry in `owed` counts.

        Returns a pulse for the end of each reply that has results.
        """
        m.submodules.joiner = joiner = Gearbox(i_bits=self._beat_bits, o_bits=self.config.link)
        m.submodules.queue = queue = make_queue(self.o.payload.shape(), platform, depth=8, needed=1)
        wiring.connect(m, queue.o, wiring.flipped(self.o))
        replies, out, has_results = self.i_replies, queue.i, owed.payload.any()
        appending = Signal()
        is_taking = Signal()
        unsent = Signal.like(self._count_beats(owed.payload))
        m.d.comb += [
            joiner.i.payload.data.eq(results.payload),
            joiner.i.payload.last.eq(unsent == 1),
            joiner.i.valid.eq(results.valid & is_taking),
            results.ready.eq(joiner.i.ready & is_taking),
            joiner.o.ready.eq(out.ready),
            replies.ready.eq(out.ready & ~appending),
            owed.ready.eq(replies.valid & replies.ready & replies.payload.last),
            out.valid.eq(Mux(appending, joiner.o.valid, replies.valid)),
            out.payload.data.eq(Mux(appending, joiner.o.payload.data, replies.payload.data)),
            out.payload.last.eq(
                Mux(appending, joiner.o.payload.last, replies.payload.last & ~has_results)
            ),
        ]
        finishes = joiner.o.valid & joiner.o.ready & joiner.o.payload.last
        with m.If(results.valid & results.ready):
            m.d.sync += [unsent.eq(unsent - 1), is_taking.eq(unsent != 1)]
        with m.If(owed.ready):
            m.d.sync += [unsent.eq(self._count_beats(owed.payload)), is_taking.eq(has_results)]
        with m.If(owed.ready | finishes):
            m.d.sync += appending.eq(owed.ready & has_results)
        return delay_pulse(m, finishes, 1)[-1]


def _exceed_limits(numbers: Sequence[Value], limits: Iterable[int]) -> list[Value]:
    """Tell for each of the `limits` whether the unsigned number that has its turn reaches it."""
    flags = []
    for number, limit in zip(itertools.cycle(numbers), limits, strict=False):
        bits = (limit - 1).bit_length()
        flags.append(number[bits:].any() | number[:bits].matches(*range(limit, 1 << bits)))
    return flags


def _multiply(m: Module, records: Value, quads: Value, shape: range) -> Signal:
    """Return a register with `records` · `quads`, from adders instead of a multiplier."""
    product = Signal(shape, reset_less=True)
    m.d.sync += product.eq(sum(Mux(bit, records << n, 0) for n, bit in enumerate(quads)))
    return product
