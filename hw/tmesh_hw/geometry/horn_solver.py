"""The third stage of ALIGN: Jacobi's method on Horn's matrix."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.golden import align
from tmesh_hw.blocks import Cordic
from tmesh_hw.eigen.operations import Operand, Recording
from tmesh_hw.eigen.program import Program, size_banks
from tmesh_hw.eigen.real_datapath import RealDatapath
from tmesh_hw.eigen.real_lane import build_microcode
from tmesh_hw.geometry.formats import numbers
from tmesh_hw.layouts import pulses
from tmesh_hw.numbers import round_shift
from tmesh_hw.numbers.rounding import exceeds
from tmesh_hw.vendor import vendor_of

#: Datapaths that run the microcode in lockstep. A matrix needs 75 operations of a CORDIC.
LANES = 2


class _HornRecording(Recording):
    """The operations of `tmesh.core.golden.align.solve_horn`."""

    def __init__(self) -> None:
        self.operations = []
        self.inputs = [Operand("input", number) for number in range(9)]
        self.values, vector = align.solve_horn(self, self.inputs)
        self.columns = [[(entry, self.zero) for entry in vector]]


class HornSolver(wiring.Component):
    """Finds the rotation and the spectrum that belong to a 3×3 covariance matrix.

    It runs the microcode of `tmesh.core.golden.align.solve_horn` on two of the eigensolver's
    datapaths, each with one CORDIC. A pass of the microcode starts the matrices that have arrived,
    which makes one in `interval` cycles. The results keep their order, and never stall.

    Members
    -------
    i: stream of covariance matrices, 9 × Q(2, f+6) by rows
    o: ``{rotation, values, saturated: 1}`` in Q(2, f), for one cycle; the values ascend
    """

    def __init__(self, *, f: int) -> None:
        self._cordics = [Cordic(f=f, iterative=False) for _ in range(LANES)]
        cordic = self._cordics[0]
        self._program = Program(_HornRecording(), cordic.latency)
        self.interval, self.latency = self._program.interval / LANES, self._program.done + 3
        result = {"rotation": numbers(f, 4), "values": numbers(f, 4), "saturated": 1}
        super().__init__(
            {
                "i": In(stream.Signature(numbers(cordic.format.fraction, 9))),
                "o": Out(pulses(data.StructLayout(result))),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m, program = Module(), self._program
        depths = size_banks([program])
        layout, microcode = build_microcode([program], depths)
        m.submodules.microcode = microcode
        last, read = program.interval - 1, microcode.read_port()
        address, row = Signal(range(program.interval), init=last), read.data
        rotation = Signal(range(max(depths.values())))
        # The lanes fill in order. Entry k of `valid` has the lanes that were full k passes ago.
        full, loading = Signal(LANES), Signal()
        valid = Signal(data.ArrayLayout(LANES, program.done // program.interval + 1))
        awake, ends, starts, leaving = Signal(), Signal(init=1), Signal(), Signal(LANES)
        takes = self.i.valid & self.i.ready
        # An idle solver waits at the end of a pass.
        m.d.comb += [
            starts.eq(ends & awake),
            self.i.ready.eq(~(full[-1] | loading | starts)),
            read.addr.eq(Mux(ends, Mux(awake, 0, last), address + 1)),
        ]
        m.d.sync += [address.eq(read.addr), ends.eq(Mux(ends, ~awake, address == last - 1))]
        with m.If(row.loaded):
            m.d.sync += loading.eq(0)
        with m.If(takes):
            m.d.sync += [full.eq(Cat(1, full)), awake.eq(1)]
        with m.If(starts):
            following = Cat(full, valid[:-1])
            m.d.sync += [full.eq(0), loading.eq(1), rotation.eq(rotation + 1)]
            m.d.sync += [valid.eq(following), awake.eq(following.any())]

        results = []
        for lane, cordic in enumerate(self._cordics):
            datapath = RealDatapath(cordic=cordic, layout=layout, depths=depths, fine=True)
            m.submodules[f"lane{lane}"] = vendor_of(platform).gate_in_simulation(datapath, awake)
            entries = Signal.like(self.i.payload, reset_less=True)
            with m.If(loading & row.write_input):
                m.d.sync += entries.as_value().eq(entries[1:])
            with m.Elif(~loading & ~full[lane]):
                m.d.sync += entries.eq(self.i.payload)
            m.d.comb += [datapath.tick.eq(1), datapath.row.eq(row), datapath.rotation.eq(rotation)]
            m.d.comb += datapath.entry.eq(entries[0])
            results.append(self._collect(m, datapath))
        # The results leave one after the other, before the next pass clears them.
        second = Signal()
        m.d.sync += [leaving.eq(Mux(row.done, valid[-1], leaving[1:])), second.eq(leaving[1])]
        m.d.comb += [self.o.valid.eq(leaving[0]), self.o.payload.eq(Mux(second, *results[::-1]))]
        return m

    def _collect(self, m: Module, datapath: RealDatapath) -> Any:
        """Round the numbers that a lane puts out, and sort the eigenvalues by insertion."""
        fmt, row = self._cordics[0].format, datapath.row
        result = Signal.like(self.o.payload, reset_less=True)
        rounded = round_shift(datapath.stored, fmt.fraction - fmt.f)
        number, overflow = Signal(numbers(fmt.f), reset_less=True), Signal(reset_less=True)
        is_value, values = Signal(), list(result["values"])
        m.d.sync += [
            number.eq(rounded),
            overflow.eq(datapath.saturated | exceeds(rounded, len(number))),
            is_value.eq(row.store_value),
        ]
        with m.If(row.clear):
            m.d.sync += [result.saturated.eq(0), *(v.eq((2 << fmt.f) - 1) for v in values)]
        with m.If(is_value):
            m.d.sync += result.saturated.eq(result.saturated | overflow)
            for k, value in enumerate(values):
                with m.If(number < value):
                    m.d.sync += value.eq(
                        Mux(number < values[k - 1], values[k - 1], number) if k else number
                    )
        for k, component in enumerate(result.rotation):
            with m.If(row.store_entry & (row.part == 2 * k)):
                m.d.sync += component.eq(number)
        return result
