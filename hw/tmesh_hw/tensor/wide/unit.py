"""The wide tensor unit: the gossip equation as one pipeline, between its memories."""

from typing import Any

from amaranth import Cat, Module, Signal, Value
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa.commands import TENSOR
from tmesh_hw.blocks import Queue
from tmesh_hw.numbers import onehot_mux
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor.formats import QUAD, STREAMED, any_of
from tmesh_hw.tensor.jacobi import TensorJacobi
from tmesh_hw.tensor.kronecker import TensorKronecker
from tmesh_hw.tensor.mac import TensorMac
from tmesh_hw.tensor.normalise import TensorNormalise
from tmesh_hw.tensor.partial_trace import TensorPartialTrace
from tmesh_hw.tensor.shared.accumulator import Accumulator
from tmesh_hw.tensor.shared.sweeper import Sweeper
from tmesh_hw.tensor.shared.weigher import Weigher
from tmesh_hw.tensor.timetable import copy_bit, switch
from tmesh_hw.tensor.wide.dispatcher import ORDER, Dispatcher
from tmesh_hw.tensor.wide.operand_register import OperandRegister
from tmesh_hw.tensor.wide.operator_memory import OperatorMemory
from tmesh_hw.tensor.wide.purifier import Purifier
from tmesh_hw.tensor.wide.result_rounder import ResultRounder
from tmesh_hw.tensor.wide.spectrum_writer import SpectrumWriter
from tmesh_hw.tensor.wide.state_memory import StateMemory
from tmesh_hw.tensor.wide.streamer import Streamer
from tmesh_hw.tensor.wide.tiles.tiler import Tiler
from tmesh_hw.vendor import vendor_of

#: New work starts while fewer quads of results wait. The rest of their queue is for the work in
#: flight: at most a result of nine quads, and a quad for every four cycles on its way.
_WAITING_RESULTS, _RESULTS = 8, 32
assert _WAITING_RESULTS + 9 + (SpectrumWriter.latency + 16) // 4 <= _RESULTS

#: The cycles from a step's result until the scheduler may launch a step that reads it.
_WRITE_BACK = 5


class WideUnit(wiring.Component):
    """Executes the commands of `tmesh.core.isa.commands.TENSOR` on quads.

    A *step* is ρᵢ′ = Trⱼ(U (ρᵢ ⊗ ρⱼ) U†), for both of two stored qubits. Its pipeline never
    stalls, and takes a step every 2 or 4 cycles::

        Sweeper ─┬─ StateMemory ─ Kronecker ─ MAC ─ partial trace ─ normalise ─ StateMemory
                 └─ OperatorMemory ────────────┘

        packet or StateMemory ─ Jacobi ─ SpectrumWriter

    Two operations close the loop of a gossip, so that its states never leave the chip. They share
    one `Accumulator`::

        StateMemory ─ Purifier ─ StateMemory
        a step at full swap ─ Weigher ─ the Sweeper's levels

    The `OperandRegister` is a second entry of the same pipeline, and the `ResultRounder` taps it
    behind any block. The `Streamer` sends a packet's operands that way, and the `Tiler` the tiles
    of joint states.

    `tmesh.core.tensor.golden.unit` defines the bits.

    Members
    -------
    i: stream of `ORDER`
    o: stream of the quads of all results
    """

    def __init__(self, *, config: CoreConfig) -> None:
        self.config = config
        super().__init__({"i": In(stream.Signature(ORDER)), "o": Out(stream.Signature(QUAD))})

    def elaborate(self, platform: Any) -> Module:
        m, parts = Module(), _Parts(self.config)
        orders, room = parts.dispatcher, Signal()
        is_solving = copy_bit(m, any_of(orders.command, "SOLVE"))
        vendor = vendor_of(platform)
        gates = {
            **dict.fromkeys(("jacobi", "spectra"), is_solving),
            **dict.fromkeys(("kronecker", "mac", "normalise"), ~is_solving),
            "purifier": copy_bit(m, orders.command.PURIFY),
            "tiler": copy_bit(m, orders.command.TILES),
            "weigher": copy_bit(m, any_of(orders.command, "WEIGH", "PUT_THRESHOLDS")),
        }
        for name, part in vars(parts).items():
            if (awake := gates.get(name)) is not None:
                part = vendor.gate_clock(m, name, vendor.gate_in_simulation(part, awake), awake)
            m.submodules[name] = part
        wiring.connect(m, wiring.flipped(self.i), orders.i)
        wiring.connect(m, parts.results.o, wiring.flipped(self.o))
        m.d.sync += room.eq(parts.results.level < _WAITING_RESULTS)
        _connect_orders(m, parts, room)
        _connect_step(m, parts)
        _connect_entry_and_exit(m, parts)
        _connect_states(m, parts)
        _connect_loop(m, parts, room)
        _connect_solver(m, parts, room)
        _connect_results(m, parts)
        return m


class _Parts:
    """The submodules of a `WideUnit`."""

    def __init__(self, config: CoreConfig) -> None:
        interval, operators = config.tensor_interval, config.tensor_operators
        self.dispatcher = Dispatcher()
        self.kronecker = TensorKronecker(interval=interval)
        self.mac = TensorMac(interval=interval)
        self.partial_trace = TensorPartialTrace()
        self.normalise = TensorNormalise(interval=interval)
        self.jacobi = TensorJacobi(lanes=config.cordics)
        self.spectra = SpectrumWriter()
        self.operators = OperatorMemory(operators=operators, interval=interval)
        # U takes longer to reach the MAC than the states do, so it sets the time.
        lead = OperatorMemory.latency - self.mac.rows_lag
        blocks = self.mac, self.partial_trace, self.normalise
        window = (1 + lead + sum(block.latency for block in blocks) + _WRITE_BACK) // interval
        self.sweeper = Sweeper(config=config, window=window)
        in_flight = 1 << (window + 3).bit_length()
        self.states = StateMemory(shape=QUAD, depth=config.tensor_states, in_flight=in_flight)
        self.purifier = Purifier(states=config.tensor_states)
        self.weigher = Weigher(in_flight=min(in_flight, 32))
        self.accumulator = Accumulator()
        self.streamer = Streamer(operators=operators, lead=1 + lead)
        self.operands = OperandRegister()
        self.rounder = ResultRounder()
        pair_lead = 1 + lead - self.kronecker.latency
        self.tiler = Tiler(config=config, pair_lead=pair_lead, matrix_lead=1 + lead)
        self.results = Queue(QUAD, depth=_RESULTS, in_luts=True)


def _connect_orders(m: Module, parts: _Parts, room: Value) -> None:
    """Give each command's orders to the part that executes it."""
    orders, sweeper, streamer = parts.dispatcher, parts.sweeper, parts.streamer
    command, accepts, streamed = orders.command, orders.accepts, tuple(STREAMED.members)
    for port, commands in (
        (parts.operators.write, ["PUT_OPERATORS"]),
        (parts.operators.couplings, ["SWEEP_ROTATIONS"]),
        (sweeper.write, ["PUT_LINKS"]),
        (sweeper.i, ["SWEEP"]),
        (streamer.i, streamed),
        (parts.tiler.i, ["TILES"]),
    ):
        m.d.comb += [port.payload.eq(orders.o), port.valid.eq(any_of(orders.delivers, *commands))]
    m.d.comb += [
        parts.states.read.payload.eq(orders.o.address),
        parts.states.read.valid.eq(any_of(orders.delivers, "GET_STATES", "SOLVE_STATES")),
        *(accepts[each.name].eq(1) for each in TENSOR if each.name.startswith("PUT")),
        *(accepts[name].eq(room & sweeper.idle) for name in ("SWEEP_OPERATORS", "SWEEP_ROTATIONS")),
        *(accepts[name].eq(room & streamer.accepts) for name in streamed),
        *(accepts[name].eq(parts.jacobi.accepts) for name in ("SOLVE", "SOLVE_STATES")),
        accepts.GET_STATES.eq(room),
        accepts.PURIFY.eq(parts.purifier.accepts),
        accepts.WEIGH.eq(sweeper.accepts),
        accepts.TILES.eq(parts.tiler.accepts),
        parts.tiler.room.eq(room),
    ]
    are_others_idle = copy_bit(m, sweeper.has_weighed & parts.purifier.idle & parts.tiler.idle)
    m.d.sync += [
        orders.is_strict.eq(any_of(command, "SWEEP", "PURIFY", "TILES", *streamed)),
        orders.idle.eq(sweeper.idle & streamer.idle & parts.jacobi.idle & are_others_idle),
        *(streamer.command[name].eq(command[name]) for name in streamed),
    ]
    for mode, bit in (
        (sweeper.mode.rotates, command.SWEEP_ROTATIONS | command.WEIGH),
        (sweeper.mode.is_weighed, orders.options.WEIGHED),
        (sweeper.mode.weighs, command.WEIGH),
        (sweeper.mode.adds, orders.options.BASE),
        (parts.operators.rotates, command.SWEEP_ROTATIONS | command.WEIGH),
        (parts.operators.swaps, command.WEIGH),
        (parts.states.discards, command.WEIGH),
    ):
        m.d.comb += mode.eq(copy_bit(m, bit))


def _connect_step(m: Module, parts: _Parts) -> None:
    """Chain the blocks of a step, behind the memories or the second entry."""
    sweeper, streamer, states = parts.sweeper, parts.streamer, parts.states
    kronecker, mac, trace, normalise = (
        parts.kronecker,
        parts.mac,
        parts.partial_trace,
        parts.normalise,
    )

    def during(*commands: str) -> Value:
        return copy_bit(m, any_of(parts.dispatcher.command, *commands))

    on_links = "SWEEP", "WEIGH"
    step, fetch = sweeper.steps, Signal.like(parts.operators.i.payload, reset_less=True)
    tiler, operands = parts.tiler, parts.operands
    entering = switch(m, during("TILES"), tiler.fetch.payload, streamer.fetch.payload)
    m.d.sync += [
        fetch.eq(switch(m, during(*on_links), step.payload.fetch, entering)),
        parts.operators.i.valid.eq(step.valid | streamer.fetch.valid | tiler.fetch.valid),
    ]
    start = OperatorMemory.latency - mac.rows_lag - kronecker.latency
    wait = 1 + start - StateMemory.latency
    qubits = switch(m, during(*on_links), states.operands.payload, Cat(operands.a, operands.b))
    product = Cat(kronecker.o.payload.k, kronecker.o.payload.saturated)
    joins = copy_bit(m, during(*on_links, "STEP") | (during("TILES") & tiler.joins))
    normalises = copy_bit(m, during(*on_links) | parts.rounder.taps.STEP)
    m.d.comb += [
        parts.operators.i.payload.eq(fetch),
        states.steps.payload.eq(add_delays(m, step.payload.states, wait, reset_less=True)[-1]),
        states.steps.valid.eq(delay_pulse(m, step.valid, wait)[-1]),
        kronecker.i.payload.eq(Cat(qubits, during("KRON"))),
        kronecker.i.valid.eq(delay_pulse(m, parts.operators.i.valid, start)[-1]),
        mac.i.payload.eq(switch(m, joins, product, Cat(operands.x, operands.saturated))),
        mac.i.valid.eq(kronecker.o.valid & ~during("KRON")),
        mac.u.eq(parts.operators.u),
        trace.i.payload.eq(mac.o.payload),
        trace.i.valid.eq(mac.o.valid),
        normalise.i.payload.eq(trace.o.payload),
        normalise.i.valid.eq(trace.o.valid & normalises),
        states.results.payload.eq(normalise.o.payload.states),
        states.results.valid.eq(normalise.o.valid & during(*on_links)),
        sweeper.finished.eq(states.finished),
    ]
    wiring.connect(m, normalise.o, sweeper.results)


def _connect_entry_and_exit(m: Module, parts: _Parts) -> None:
    """Give the pipeline's second entry and exit to the streamer, or to the tiler."""
    streamer, tiler, rounder = parts.streamer, parts.tiler, parts.rounder
    has_tiles = copy_bit(m, parts.dispatcher.command.TILES)
    quad = switch(m, has_tiles, tiler.operands.payload, streamer.operands.payload)
    m.d.sync += [
        rounder.taps.eq(switch(m, has_tiles, tiler.taps, streamer.command)),
        rounder.has_slack.eq(has_tiles & tiler.taps.CONJUGATE),
    ]
    m.d.comb += [
        parts.operands.i.payload.eq(quad),
        parts.operands.i.valid.eq(tiler.operands.valid | streamer.operands.valid),
        streamer.turns.eq(rounder.turns),
        streamer.result.eq(rounder.o),
        streamer.has_notes.eq(rounder.has_notes),
        tiler.turns.eq(rounder.turns & copy_bit(m, has_tiles).replicate(len(rounder.turns))),
        tiler.result.eq(rounder.o),
    ]
    wiring.connect(m, parts.kronecker.o, rounder.product)
    wiring.connect(m, parts.mac.o, rounder.joint)
    wiring.connect(m, parts.partial_trace.o, rounder.traces)
    wiring.connect(m, parts.normalise.o, rounder.stepped)


def _connect_states(m: Module, parts: _Parts) -> None:
    """Share the state memory's ports for single quads among the host, tiler and purifier."""
    orders, states = parts.dispatcher, parts.states
    tiler, purifier = parts.tiler, parts.purifier
    purifies = orders.command.PURIFY
    put = Cat(orders.o.quad, orders.o.address)
    write = Signal.like(states.write.payload, reset_less=True)
    writes = Signal()
    m.d.sync += [
        write.eq(switch(m, orders.command.TILES, tiler.write.payload, put)),
        writes.eq(orders.delivers.PUT_STATES | tiler.write.valid),
    ]
    m.d.comb += [
        states.write.payload.eq(switch(m, purifies, purifier.write.payload, write)),
        states.write.valid.eq(writes | purifier.write.valid),
        states.fetch.payload.eq(switch(m, purifies, purifier.read.payload, tiler.read.payload)),
        states.fetch.valid.eq(purifier.read.valid | tiler.read.valid),
        tiler.rows.eq(states.o.payload),
    ]


def _connect_loop(m: Module, parts: _Parts, room: Value) -> None:
    """Give the purifier the states, and the weigher the steps. They take turns on the products."""
    orders, states, sweeper = parts.dispatcher, parts.states, parts.sweeper
    purifier, weigher, accumulator = parts.purifier, parts.weigher, parts.accumulator
    purifies, weighs = orders.command.PURIFY, copy_bit(m, orders.command.WEIGH)
    wiring.connect(m, weigher.level, sweeper.added)
    m.d.comb += [
        purifier.i.payload.eq(orders.o.address),
        purifier.i.valid.eq(orders.delivers.PURIFY),
        purifier.room.eq(copy_bit(m, room)),
        purifier.qubits.payload.eq(states.o.payload),
        purifier.qubits.valid.eq(states.o.valid & copy_bit(m, purifies)),
    ]
    m.d.comb += [
        weigher.thresholds.payload.threshold.eq(orders.o.quad),
        weigher.thresholds.payload.address.eq(orders.o.address),
        weigher.thresholds.valid.eq(orders.delivers.PUT_THRESHOLDS),
        sweeper.weigh.payload.eq(orders.o.address),
        sweeper.weigh.valid.eq(orders.delivers.WEIGH),
        sweeper.room.eq(copy_bit(m, room)),
        weigher.own.payload.eq(states.operands.payload[0]),
        weigher.own.valid.eq(states.operands.valid & weighs),
        weigher.carried.payload.eq(parts.normalise.o.payload),
        weigher.carried.valid.eq(parts.normalise.o.valid & weighs),
    ]
    m.d.comb += [
        accumulator.term.eq(switch(m, purifies, purifier.sums.term, weigher.sums.term)),
        purifier.sums.total.eq(accumulator.total),
        weigher.sums.total.eq(accumulator.total),
    ]


def _connect_solver(m: Module, parts: _Parts, room: Value) -> None:
    """Feed the eigensolver from the packet or from the states, and its results to the entropy."""
    orders, jacobi, states = parts.dispatcher, parts.jacobi, parts.states
    is_resident, quad = orders.command.SOLVE_STATES, Signal(QUAD, reset_less=True)
    m.d.sync += [
        jacobi.task.small.eq(orders.options.SMALL | is_resident),
        jacobi.task.vectors.eq(orders.options.VECTORS),
        jacobi.room.eq(room),
        jacobi.i.valid.eq(orders.delivers.SOLVE | (states.o.valid & is_resident)),
        quad.eq(switch(m, is_resident, states.o.payload, orders.o.quad)),
        parts.spectra.values.eq(orders.options.VALUES),
    ]
    m.d.comb += jacobi.i.payload.eq(quad)
    wiring.connect(m, jacobi.o, parts.spectra.i)


def _connect_results(m: Module, parts: _Parts) -> None:
    """Queue the quads of whichever part executes the command."""
    command = parts.dispatcher.command
    quad = Signal(QUAD, reset_less=True)
    sources = (
        (parts.states.o, ["GET_STATES"]),
        (parts.sweeper.o, ["SWEEP"]),
        (parts.streamer.o, STREAMED.members),
        (parts.spectra.o, ["SOLVE"]),
        (parts.purifier.o, ["PURIFY"]),
        (parts.weigher.o, ["WEIGH"]),
        (parts.tiler.o, ["TILES"]),
    )
    turns = [copy_bit(m, any_of(command, *commands)) for _, commands in sources]
    quads = [add_delays(m, source.payload, 1, reset_less=True)[-1] for source, _ in sources]
    valids = Cat(add_delays(m, source.valid, 1)[-1] for source, _ in sources)
    m.d.sync += [
        quad.eq(onehot_mux(turns, quads)),
        parts.results.i.valid.eq((valids & Cat(turns)).any()),
    ]
    m.d.comb += parts.results.i.payload.eq(quad)
