"""The pipeline that computes gossip steps, each of which combines the qubits of two agents."""

from typing import Any

from amaranth import Module, Signal
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.layouts import pulses
from tmesh_legacy.hw.sweeps.formats import qubit_layout
from tmesh_legacy.hw.sweeps.kronecker_columns import KroneckerColumns
from tmesh_legacy.hw.sweeps.scaled_exchange import ScaledExchange
from tmesh_legacy.hw.sweeps.tangent_normalise import TangentNormalise
from tmesh_legacy.hw.sweeps.traced_mac import TracedMac


class SweepDatapath(wiring.Component):
    """The gossip pipeline, which applies a mesh link's 4×4 unitary to its two agents' qubits.

    Each agent holds three qubits, one for each axis of the swarm's common coordinate frame. A link
    thus takes three steps, each of which mixes the two agents' qubits for one axis.

    Parameters
    ----------
    f: fraction bits of Q(2, f).

    Members
    -------
    link: the link's rotation and the strength of the mixing, from which `ScaledExchange` computes
       the unitary. They must arrive `lead` cycles before the link's first qubit.
    i: qubits. A step's two qubits come in consecutive cycles, and a step starts every four cycles.
    o: the updated qubits, see `TangentNormalise`; each leaves `latency` cycles after it entered
    """

    #: U reaches the MAC one cycle before the first column of K, which waits for the second qubit.
    lead = ScaledExchange.latency - KroneckerColumns.latency
    latency = 1 + KroneckerColumns.latency + TracedMac.latency + TangentNormalise.latency

    def __init__(self, *, f: int) -> None:
        self._exchange, self._kronecker = ScaledExchange(f=f), KroneckerColumns(f=f)
        self._mac, self._normalise = TracedMac(f=f), TangentNormalise(f=f)
        super().__init__(
            {
                "link": In(pulses(self._exchange.i.payload.shape())),
                "i": In(pulses(qubit_layout(f))),
                "o": Out(pulses(self._normalise.o.payload.shape())),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.exchange = exchange = self._exchange
        m.submodules.kronecker = kronecker = self._kronecker
        m.submodules.mac = mac = self._mac
        m.submodules.normalise = normalise = self._normalise
        first, has_first = Signal.like(self.i.payload, reset_less=True), Signal()
        m.d.sync += [first.eq(self.i.payload), has_first.eq(self.i.valid)]
        m.d.comb += [
            kronecker.i.payload.a.eq(first),
            kronecker.i.payload.b.eq(self.i.payload),
            kronecker.i.valid.eq(has_first & self.i.valid),
        ]
        wiring.connect(m, wiring.flipped(self.link), exchange.i)
        wiring.connect(m, exchange.o, mac.u)
        wiring.connect(m, kronecker.o, mac.i)
        wiring.connect(m, mac.o, normalise.i)
        wiring.connect(m, normalise.o, wiring.flipped(self.o))
        return m
