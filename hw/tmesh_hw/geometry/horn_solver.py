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


class _HornRecording(Recording):
    """The operations of `tmesh.core.golden.align.solve_horn`."""

    def __init__(self) -> None:
        self.operations = []
        self.inputs = [Operand("input", number) for number in range(9)]
        self.values, vector = align.solve_horn(self, self.inputs)
        self.columns = [[(entry, self.zero) for entry in vector]]


class HornSolver(wiring.Component):
    """Finds the rotation and the spectrum that belong to a 3×3 covariance matrix.

    It runs the microcode of `tmesh.core.golden.align.solve_horn` on the eigensolver's datapath,
    with one CORDIC. A matrix enters every `interval` cycles. The solver never stalls.

    Members
    -------
    i: stream of covariance matrices, 9 × Q(2, f+6) by rows
    o: ``{rotation, values, saturated: 1}`` in Q(2, f), for one cycle; the values ascend
    """

    def __init__(self, *, f: int) -> None:
        self._cordic = cordic = Cordic(f=f, iterative=False)
        self._program = Program(_HornRecording(), cordic.latency)
        self.interval = self._program.interval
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
        datapath = RealDatapath(cordic=self._cordic, layout=layout, depths=depths, fine=True)
        # Bit k is high if a matrix entered k passes of the microcode ago.
        valid = Signal(program.done // program.interval + 1)
        awake = valid.any() | self.i.valid
        m.submodules.microcode = microcode
        m.submodules.datapath = vendor_of(platform).gate_in_simulation(datapath, awake)

        # An idle solver waits at the end of a pass.
        last, read, row = program.interval - 1, microcode.read_port(), datapath.row
        address = Signal(range(program.interval), init=last)
        entries = Signal.like(self.i.payload, reset_less=True)
        m.d.comb += [
            self.i.ready.eq(address == last),
            read.addr.eq(Mux(self.i.ready, Mux(awake, 0, last), address + 1)),
            row.eq(read.data),
            datapath.tick.eq(1),
            datapath.entry.eq(entries[0]),
        ]
        m.d.sync += [address.eq(read.addr), self.o.valid.eq(row.done & valid[-1])]
        with m.If(row.write_input):
            m.d.sync += entries.as_value().eq(entries[1:])
        with m.If(self.i.ready & awake):
            m.d.sync += [
                entries.eq(self.i.payload),
                valid.eq(Cat(self.i.valid, valid)),
                datapath.rotation.eq(datapath.rotation + 1),
            ]
        self._collect(m, datapath)
        return m

    def _collect(self, m: Module, datapath: RealDatapath) -> None:
        """Round the numbers that the microcode puts out, and sort the eigenvalues by insertion."""
        fmt, row = self._cordic.format, datapath.row
        result = Signal.like(self.o.payload, reset_less=True)
        rounded = round_shift(datapath.stored, fmt.fraction - fmt.f)
        number, overflow = Signal(numbers(fmt.f), reset_less=True), Signal(reset_less=True)
        is_value, values = Signal(), list(result["values"])
        m.d.comb += self.o.payload.eq(result)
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
