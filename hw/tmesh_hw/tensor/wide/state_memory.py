"""The memory of the stored qubits, which a step reads and later writes back."""

from typing import Any

from amaranth import Cat, Module, Signal
from amaranth.hdl import ShapeLike
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks import Queue
from tmesh_hw.blocks.wide_memory import WideMemory
from tmesh_hw.layouts import NamedArray, pulses, struct
from tmesh_hw.numbers import onehot_mux
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor.timetable import copy_bit


class StateMemory(wiring.Component):
    """Reads both states of each step, and remembers their addresses until the results return.

    It has one read port and one write port, and a step uses each for two cycles. The host's reads
    and writes must wait until no step is unfinished.

    Parameters
    ----------
    shape: the shape of a state. depth: the number of states.
    in_flight: more than the steps that may be unfinished: 4, 8, 16, 32 or 64.

    Members
    -------
    steps: pulses of two addresses. operands: their states, `latency` cycles later.
    results: pulses of the two new states of each step, in order
    finished: a pulse for each step whose results can be read from the next cycle on
    write: pulses of ``{state, address}``
    read, fetch: two ports for pulses of an address. o: pulses of the state there.
    discards: the results are not written. It must not change while any step is unfinished.
    """

    latency = 1 + WideMemory.latency + 1

    def __init__(self, *, shape: ShapeLike, depth: int, in_flight: int) -> None:
        self._depth, self._in_flight = depth, in_flight
        address, pair = range(depth), NamedArray(shape, 2)
        super().__init__(
            {
                "steps": In(pulses(NamedArray(address, 2))),
                "operands": Out(pulses(pair)),
                "results": In(pulses(pair)),
                "finished": Out(1),
                "write": In(pulses(struct(state=shape, address=address))),
                "read": In(pulses(address)),
                "fetch": In(pulses(address)),
                "o": Out(pulses(shape)),
                "discards": In(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m, width = Module(), self.operands.payload.shape().size // 2
        m.submodules.words = memory = WideMemory(width=width, depth=self._depth)
        self._read_states(m, memory)
        self._write_states(m, memory)
        return m

    def _read_states(self, m: Module, memory: WideMemory) -> None:
        first, second = self.steps.payload
        stepping = delay_pulse(m, self.steps.valid, self.latency)
        second = add_delays(m, second, 1, reset_less=True)[-1]
        reads = Cat(self.read.valid, self.fetch.valid)
        sources = first, second, self.read.payload, self.fetch.payload
        address = onehot_mux(Cat(stepping[:2], reads), sources)
        earlier = add_delays(m, memory.value, 1, reset_less=True)[-1]
        m.d.comb += [
            memory.address.eq(add_delays(m, address, 1, reset_less=True)[-1]),
            self.operands.payload.eq(Cat(earlier, memory.value)),
            self.operands.valid.eq(stepping[-1]),
            self.o.payload.eq(earlier),
            self.o.valid.eq(delay_pulse(m, reads.any(), self.latency)[-1]),
        ]

    def _write_states(self, m: Module, memory: WideMemory) -> None:
        layout = self.steps.payload.shape()
        # Each step brings one result, which comes from far away and too late for a counter.
        m.submodules.owed = owed = Queue(layout, depth=self._in_flight, in_luts=True, guarded=False)
        returns = delay_pulse(m, self.results.valid, 3)
        m.d.comb += [
            owed.i.payload.eq(add_delays(m, self.steps.payload, 1, reset_less=True)[-1]),
            owed.i.valid.eq(add_delays(m, self.steps.valid, 1)[-1]),
            owed.o.ready.eq(returns[0]),
            self.finished.eq(returns[2]),
        ]
        addresses = add_delays(m, owed.o.payload, 2, reset_less=True)
        states = add_delays(m, self.results.payload, 2, reset_less=True)
        from_host = add_delays(m, self.write.payload, 1, reset_less=True)[-1]
        sources = [Cat(addresses[1 + k][k], states[1 + k][k]) for k in (0, 1)]
        sources.append(Cat(from_host.address, from_host.state))
        stores = [returns[k] & ~self.discards for k in (0, 1)]
        turns = [copy_bit(m, turn) for turn in (*stores, self.write.valid)]
        write = Signal.like(memory.write, reset_less=True)
        m.d.sync += write.eq(Cat(onehot_mux(turns, sources), Cat(turns).any()))
        m.d.comb += memory.write.eq(write)
