"""The engine's port to the tensor unit: it checks packets, and converts words to quads and back."""

from collections.abc import Callable, Sequence
from typing import Any

from amaranth import Array, C, Cat, Module, Mux, Signal, Value
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa.commands import TENSOR, Command
from tmesh.core.isa.packets import Status
from tmesh.core.tensor import commands as tensor
from tmesh.core.tensor.commands import MAX_RECORDS, PASS_BITS, QUAD_BYTES, Option, Pass, QuadSpec
from tmesh_hw.blocks import BlockQueue, Queue
from tmesh_hw.blocks.crossing import ClockCrossing
from tmesh_hw.blocks.gearbox import Gearbox
from tmesh_hw.engine.interface import MAX_REPLIES
from tmesh_hw.layouts import pulses, struct, word_layout
from tmesh_hw.numbers import onehot_mux
from tmesh_hw.numbers.pipeline import delay_pulse, hold
from tmesh_hw.tensor import TensorUnit
from tmesh_hw.tensor.formats import ORDER, QUAD
from tmesh_hw.vendor import vendor_of

#: The most quads of a packet's body, and of its results.
_MAX_QUADS, _MAX_RESULTS = 4 * MAX_RECORDS, 9 * MAX_RECORDS

#: The options, from the lowest on, that bear on the size or the address of a record.
_SIZING_OPTIONS = Option.VECTORS.bit_length()

#: A packet's announcement: its command, one-hot, and the fields of its argument.
_HEADER = struct(kind=len(TENSOR), **tensor.ARGUMENT)

#: A checked packet. It has `count` orders, or that many quads to drop unless it `is_good`. A record
#: is `operands` quads, and its orders have one address.
_JOB = struct(
    **{name: ORDER[name].shape for name in ("address", "command", "options")},
    count=range(_MAX_QUADS + 1),
    operands=range(5),
    advances=1,
    is_good=1,
)


class TensorPort(wiring.Component):
    """Executes the commands of `isa.commands.TENSOR` on a `TensorUnit`.

    A packet's quads wait in a FIFO until all of it is checked, so a bad packet changes nothing.
    They then go to the unit, while the next packet arrives. All of the engine's replies pass
    through this port, which appends the results.

    Parameters
    ----------
    config: the core configuration.
    clock: the unit's clock, if it has its own. It must be no slower than the port's.

    Members
    -------
    As in `GeometryPort`, except that `start` has all fields of the header's argument.
    """

    def __init__(self, *, config: CoreConfig, clock: Value | None = None) -> None:
        self.config, self._clock = config, clock
        word = stream.Signature(word_layout(config.link))
        super().__init__(
            {
                "start": In(pulses(_HEADER)),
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
        unit: Any = TensorUnit(config=self.config)
        if self._clock is not None:
            unit = ClockCrossing(unit, paced=True)
            gated = vendor_of(platform).gate_clock_in_simulation(m, self._clock, ~self.idle)
            m.d.comb += unit.clock.eq(gated)
            m.submodules.unit = unit
        else:
            m.submodules.unit = vendor_of(platform).gate_clock(m, "unit", unit, ~self.idle)
        m.submodules.quads = quads = BlockQueue(QUAD, depth=_MAX_QUADS)
        m.submodules.jobs = jobs = Queue(_JOB, depth=8)
        m.submodules.owed = owed = Queue(range(_MAX_RESULTS + 1), depth=MAX_REPLIES)

        results = self._check_packets(m, quads.i, jobs.i)
        is_issuing = _issue_orders(m, jobs.o, quads.o, unit.i)
        finishes = self._append_results(m, unit.o, owed.o)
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

    def _check_packets(self, m: Module, quads: Any, jobs: Any) -> Value:
        """Queue each packet's `quads`, and then its job. Return the number of its results."""
        size = self.config.link // 8
        m.submodules.cutter = cutter = Gearbox(i_bytes=size, o_bytes=QUAD_BYTES)
        header = hold(m, self.start.payload, self.start.valid)
        operands = _look_up(m, header, QuadSpec.count_operands)
        records = header.last + 1
        expected, results = (
            _multiply(m, records, each)
            for each in (operands, _look_up(m, header, QuadSpec.count_results))
        )
        begins = delay_pulse(m, self.start.valid, 3)[-1]
        # Of the body's bytes, and of its quads. The first stops at the first negative number.
        missing, stored = Signal(range(-size - 1, QUAD_BYTES * _MAX_QUADS)), Signal.like(expected)
        reading, has_ended, is_whole, is_beyond = Signal(), Signal(), Signal(), Signal()
        is_wanted, word = Signal(), self.i.payload
        m.d.comb += [
            cutter.i.payload.eq(word),
            cutter.i.valid.eq(self.i.valid & reading),
            self.i.ready.eq(cutter.i.ready & reading),
            quads.payload.eq(cutter.o.payload.data),
            quads.valid.eq(cutter.o.valid & is_wanted),
            cutter.o.ready.eq(quads.ready | ~is_wanted),
        ]
        with m.If(self.i.valid & self.i.ready):
            m.d.sync += [reading.eq(~word.last), is_whole.eq((missing >= 0) & (missing < size))]
            with m.If(missing >= 0):
                m.d.sync += missing.eq(missing - size)
        with m.If(quads.valid & quads.ready):
            m.d.sync += [stored.eq(stored + 1), is_wanted.eq(stored + 1 != expected)]
        with m.If(cutter.o.valid & cutter.o.ready & cutter.o.payload.last):
            m.d.sync += has_ended.eq(1)
        exceeds = self._check_addresses(header, quads.payload, stored[0])
        with m.If(begins | (quads.valid & exceeds)):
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
            job.command.eq(onehot_mux(header.kind, map(C, range(len(TENSOR))))),
            job.options.eq(header.options),
            job.count.eq(Mux(operands == 0, records, stored)),
            job.operands.eq(operands),
            job.advances.eq(_look_up(m, header, lambda spec, n: spec.advances or n & Option.EACH)),
            job.is_good.eq(is_whole & ~is_beyond),
        ]
        return results

    def _check_addresses(self, header: Any, quad: Any, is_second: Value) -> Value:
        """Tell whether a `quad` of PUT_LINKS or TILES names something that the unit lacks."""
        limits = list(tensor.list_run_limits(self.config).values())
        is_bad_link = _exceed_limits(quad, tensor.list_link_limits(self.config))
        is_bad_pass = _exceed_limits(quad, limits[:4]) | ~quad[0][:PASS_BITS].matches(*Pass)
        is_bad_run = Mux(is_second, _exceed_limits(quad, limits[4:]), is_bad_pass)
        kinds = (header.kind[TENSOR.index(each)] for each in (Command.PUT_LINKS, Command.TILES))
        return onehot_mux(kinds, [is_bad_link, is_bad_run])

    def _append_results(self, m: Module, results: Any, owed: Any) -> Value:
        """Forward the replies, each with the quads of `results` that its entry in `owed` counts.

        Returns a pulse for the end of each reply that has results.
        """
        size = self.config.link // 8
        m.submodules.joiner = joiner = Gearbox(i_bytes=QUAD_BYTES, o_bytes=size)
        m.submodules.queue = queue = Queue(self.o.payload.shape(), depth=8)
        wiring.connect(m, queue.o, wiring.flipped(self.o))
        replies, out, has_results = self.i_replies, queue.i, owed.payload.any()
        appending, unsent, is_taking = Signal(), Signal.like(owed.payload), Signal()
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
            m.d.sync += [unsent.eq(owed.payload), is_taking.eq(has_results)]
        with m.If(owed.ready | finishes):
            m.d.sync += appending.eq(owed.ready & has_results)
        return delay_pulse(m, finishes, 1)[-1]


def _exceed_limits(quad: Any, limits: Sequence[int]) -> Value:
    """Tell whether any unsigned number of a `quad` reaches its limit."""
    flags = []
    for number, limit in zip(quad, limits, strict=True):
        bits = (limit - 1).bit_length()
        flags += [number[bits:].any(), number[:bits].matches(*range(limit, 1 << bits))]
    return Cat(flags).any()


def _look_up(m: Module, header: Any, rule: Callable[[QuadSpec, int], int]) -> Signal:
    """Return a register with the `rule`'s number for the command and the options of `header`."""
    specs = [command.spec.quads for command in TENSOR if command.spec.quads]
    options = range(1 << _SIZING_OPTIONS)
    tables = [Array(C(int(rule(spec, n & spec.options)), 4) for n in options) for spec in specs]
    number = Signal(4, reset_less=True)
    chosen = (table[header.options[:_SIZING_OPTIONS]] for table in tables)
    m.d.sync += number.eq(onehot_mux(header.kind, chosen))
    return number


def _multiply(m: Module, records: Value, quads: Value) -> Signal:
    """Return a register with `records` · `quads`, from adders instead of a multiplier."""
    product = Signal(range(_MAX_RESULTS + 1), reset_less=True)
    m.d.sync += product.eq(sum(Mux(bit, records << n, 0) for n, bit in enumerate(quads)))
    return product


def _issue_orders(m: Module, jobs: Any, quads: Any, orders: Any) -> Value:
    """Turn each of `jobs` and its `quads` into `orders`. Return a bit that is high during a job."""
    job, place, is_busy = Signal(_JOB, reset_less=True), Signal(2), Signal()
    has_body, is_there = Signal(reset_less=True), Signal()
    moves = is_there & (orders.ready | ~job.is_good)
    m.d.comb += [
        jobs.ready.eq(~is_busy),
        is_there.eq(is_busy & (quads.valid | ~has_body)),
        quads.ready.eq(moves & has_body),
        orders.valid.eq(is_there & job.is_good),
        orders.payload.eq(Cat(quads.payload, job.address, job.command, job.options)),
    ]
    with m.If(moves):
        ends_record = place + 1 >= job.operands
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
