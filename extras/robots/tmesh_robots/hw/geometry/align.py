"""ALIGN: the registration of sets of pairs of points."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal
from amaranth.lib import data, stream, wiring
from amaranth.lib.fifo import SyncFIFOBuffered
from amaranth.lib.wiring import In, Out

from tmesh_robots.hw.geometry.covariance import Covariance
from tmesh_robots.hw.geometry.formats import numbers
from tmesh_robots.hw.geometry.horn_solver import HornSolver
from tmesh_robots.hw.geometry.moments import Moments


class Align(wiring.Component):
    """Finds the rotation and the centroids of each set of pairs, like `golden.align.align`.

    It takes a pair in each cycle, and pauses for 18 cycles between sets. The solver limits it to a
    set in `interval` cycles. An idle unit answers `latency` cycles after a set's last pair. It has
    25 multipliers and two pipelined CORDICs.

    A `folded` unit takes a pair in nine cycles, and has five multipliers and one CORDIC, which is
    `iterative` or pipelined.

    Members
    -------
    i: stream of ``{a, b, weight}`` in Q(2, f). The last pair of a set has its weight complemented,
       and the weights of a set must sum to 1.
    o: stream of ``{rotation, values, centroid_a, centroid_b}``. The first two are zero if the set
       saturated.
    """

    def __init__(self, *, f: int, folded: bool = False, iterative: bool = True) -> None:
        self.f = f
        self._moments, self._covariance = Moments(f=f, fold=3 if folded else 1), Covariance(f=f)
        self._solver = HornSolver(f=f, folded=folded, iterative=iterative)
        self.interval = self._solver.interval
        # A result spends two more cycles in its FIFO, and one in the output register.
        self.latency = self._moments.latency + Covariance.latency + self._solver.latency + 3
        sizes = {"rotation": 4, "values": 4, "centroid_a": 3, "centroid_b": 3}
        result = data.StructLayout({name: numbers(f, size) for name, size in sizes.items()})
        pairs = stream.Signature(self._moments.i.payload.shape())
        super().__init__({"i": In(pairs), "o": Out(stream.Signature(result))})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.moments = moments = self._moments
        m.submodules.covariance = covariance = self._covariance
        m.submodules.solver = solver = self._solver
        # A set enters the solver only with a place in `rests`, so `solved` always has room.
        rest = Signal.like(covariance.o.payload.rest)
        solution = Signal.like(solver.o.payload)
        depth = 1 + (1 << int(self.latency / self.interval + 1).bit_length())
        m.submodules.rests = rests = SyncFIFOBuffered(width=rest.shape().size, depth=depth)
        m.submodules.solved = solved = SyncFIFOBuffered(width=solution.shape().size, depth=depth)
        wiring.connect(m, wiring.flipped(self.i), moments.i)
        wiring.connect(m, moments.o, covariance.i)
        result = Signal.like(self.o.payload, reset_less=True)
        loads = solved.r_rdy & ~self.o.valid
        m.d.comb += [
            solver.i.payload.eq(covariance.o.payload.entries),
            solver.i.valid.eq(covariance.o.valid & rests.w_rdy),
            rests.w_data.eq(covariance.o.payload.rest),
            rests.w_en.eq(covariance.o.valid & solver.i.ready),
            covariance.o.ready.eq(solver.i.ready & rests.w_rdy),
            solved.w_data.eq(solver.o.payload),
            solved.w_en.eq(solver.o.valid),
            Cat(rest, solution).eq(Cat(rests.r_data, solved.r_data)),
            rests.r_en.eq(loads),
            solved.r_en.eq(loads),
            self.o.payload.eq(result),
        ]
        spectral = Cat(solution.rotation, solution["values"])
        spectral = Mux(rest.saturated | solution.saturated, 0, spectral)
        with m.If(~self.o.valid):
            m.d.sync += result.eq(Cat(spectral, rest.centroid_a, rest.centroid_b))
        m.d.sync += self.o.valid.eq(Mux(self.o.valid, ~self.o.ready, solved.r_rdy))
        return m
