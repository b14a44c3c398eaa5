"""Add a stage to the step, so that it also returns each qubit's purity Tr ρ².

The change leads from the golden model through the gateware and its bench to exported Verilog::

    i ─ Kronecker ─ MAC ─ partial trace ─ normalise ─ purity ─ o

docs/library.md explains `Dataflow` and `Timetable`. The program writes only into `build`.

A block that ships with T-MESH has its model in sw/tmesh/core/tensor/golden, its gateware in
hw/tmesh_hw/tensor, and its wrapper in hw/tmesh_hw/ip/tensor.py. Its `BlockBench` joins `BLOCKS` in
sim/tmesh_sim/vectors.py for `make sim`, here with ``formats=(16,)``. Its name joins `_PLACES` in
hw/tmesh_hw/catalogue.py for `tmesh verilog`. A new result of the engine also needs a command.
"""

from pathlib import Path

import numpy as np
from amaranth import Module, Signal, signed
from amaranth.lib import data, wiring

from tmesh.core.numeric import round_shift
from tmesh.core.tensor.golden import fixed
from tmesh.core.tensor.golden.quads import pack_hermitian
from tmesh_hw.ip import block_design, write
from tmesh_hw.ip.patient import PatientBlock
from tmesh_hw.layouts import pulses, struct
from tmesh_hw.numbers.dataflow import Dataflow
from tmesh_hw.tensor.arithmetic import Addend, add_up, round_even
from tmesh_hw.tensor.formats import QUAD
from tmesh_hw.tensor.step import TensorStep
from tmesh_hw.tensor.timetable import Timetable
from tmesh_sim.benches import runner
from tmesh_sim.block_bench import BlockBench
from tmesh_sim.operands import states
from tmesh_sim.payload_rows import rows
from tmesh_sim.vectors import BLOCKS

# 1. The golden model comes first, because it defines the bits.


def compute_purity(qubits):
    """Return Tr ρ² (...,) in Q(6,16) for packed qubits (..., 4) in Q(2,16).

    A packed qubit is ρ₀₀, ρ₁₁, Re ρ₀₁ and Im ρ₀₁, so Tr ρ² is a weighted sum of four squares. It
    is rounded once, half to even, and cannot overflow.
    """
    return round_shift(qubits**2 @ np.array([1, 1, 2, 2]), 16)


plus, mixed = 2**15 * np.array([[1, 1, 1, 0], [1, 1, 0, 0]])
print("purities of a pure and a mixed qubit:", *compute_purity(np.array([plus, mixed])) / 2**16)

# 2. The gateware.

PURITY = signed(22)
#: One cycle for the input registers, three to multiply, two to add and two to round.
FLOW_CYCLES = 8
LATENCY = 1 + FLOW_CYCLES + 2


class PurityStep(wiring.Component):
    """A step that also returns the purity of both new qubits, in Q(6,16).

    Four multipliers serve both qubits in turn. The timetable counts from the step's result::

        cycle     0      1      2      …      9      10     11
        held      load
        flow in          first  second
        flow out                              first  second
        o                                                   valid

    `held` must last until cycle 11. At an interval of 2 or 4, the next pair would overwrite it, so
    the qubits would need a delay line.
    """

    interval = 16

    def __init__(self):
        self.step = TensorStep(interval=self.interval)
        self.latency = self.step.latency + LATENCY
        result = struct(stepped=self.step.o.payload.shape(), purities=data.ArrayLayout(PURITY, 2))
        super().__init__({**self.step.signature.members, "o": wiring.Out(pulses(result))})

    def elaborate(self, platform):
        m = Module()
        m.submodules.step = step = self.step
        wiring.connect(m, wiring.flipped(self.i), step.i)
        wiring.connect(m, wiring.flipped(self.i_u), step.i_u)

        times = Timetable(m, step.o.valid, LATENCY)
        held = times.hold_input(step.o.payload, is_staged=False)
        qubit = times.choose(1, [0, 1], list(held.states))  # [1, 0] makes the bench fail

        flow = Dataflow(m, platform, "purity")
        squares = [flow.multiply(x, x) for x in map(flow.register, flow.enter(*qubit))]
        doubled = [flow.wire(lambda x: x.shift_left(1), square) for square in squares[2:]]
        total = add_up(flow, map(Addend, squares[:2] + doubled), width=38)
        purity = Signal(PURITY)
        flow.leave(FLOW_CYCLES, [(purity, round_even(flow, total, 16))])

        first, second = times.gather([1 + FLOW_CYCLES, 2 + FLOW_CYCLES], purity)
        m.d.comb += [
            self.o.payload.stepped.eq(held),
            self.o.payload.purities[0].eq(first),
            self.o.payload.purities[1].eq(second),
            self.o.valid.eq(times[LATENCY]),
            self.overrun.eq(step.overrun),
        ]
        return m


# 3. The bench: cocotb compares the Verilog with the vectors, under random stalls and resets.


class PurityStepBlock(PatientBlock):
    """A `PurityStep` with a queue and a handshake, so that its receiver may stall."""

    def __init__(self):
        step = PurityStep()
        super().__init__(step, struct(a=QUAD, b=QUAD), i_u=step.signature.members["i_u"])

    def adapt_ports(self, m, platform, result):
        wiring.connect(m, wiring.flipped(self.i_u), self.block.i_u)


def draw_vectors(block, rng, count):
    """Return operands and their results, with one row of numbers for each payload.

    U stays the identity, since the step's own bench covers other operators.
    """
    a, b = states(rng, count, 16), states(rng, count, 16)
    step = fixed.evolve(fixed.identity(4, 16), a, b, 16)
    qubits = pack_hermitian(step.states)
    sent = rows(pack_hermitian(a), pack_hermitian(b))
    return sent, rows(qubits, step.saturated, step.vanished, compute_purity(qubits))


BLOCKS["purity_step"] = BlockBench(lambda f, lanes: PurityStepBlock(), draw_vectors)
print(runner.run("purity_step", 16, 1, Path("build/purity").resolve(), transactions=200, seed=1))

# 4. The export has AXI4-Stream ports, a data sheet, and files for other tools.

design = block_design(PurityStepBlock(), "a step with purities", "purity_step")
for file in write(design, Path("build/verilog")):
    print(file)
