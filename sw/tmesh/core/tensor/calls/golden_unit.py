"""The unit that runs the golden model in plain NumPy, block by block."""

import functools

from tmesh.core.config import CoreConfig
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.calls import spectra
from tmesh.core.tensor.calls.hyperedges import run_hyperedges
from tmesh.core.tensor.calls.pairs import run_colours, run_pairs, run_request
from tmesh.core.tensor.calls.unit import ComputeUnit
from tmesh.core.tensor.golden import joint, operations
from tmesh.core.tensor.golden.instructions import LoopReply, LoopRequest
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.core.tensor.operands.gates import Circuit
from tmesh.core.tensor.operands.packing import Spectra
from tmesh.core.tensor.operands.rounding import TriangleBatch


class GoldenUnit(ComputeUnit):
    """The reference against which the twin and the chips are tested."""

    def __init__(self, config: CoreConfig) -> None:
        self.config = config

    def execute(self, opcode: Opcode, u: IntArray, x: IntArray) -> operations.Reply:
        return operations.execute(opcode, u, x, self.config.f)

    def solve_spectra(
        self, x: TriangleBatch, *, values: bool, vectors: bool, entropy: bool
    ) -> Spectra:
        if x.order in spectra.ENGINE_SIZES:
            return spectra.solve_by_command(self.execute, x, self.config.q, vectors=vectors)
        return spectra.solve_until_converged(x.round_all(), self.config.q, vectors=vectors)

    def run_pairs(
        self, operators: IntArray, states: IntArray, pairs: IntArray, repeats: int
    ) -> tuple[IntArray, int, int]:
        evolve = functools.partial(self.execute, Opcode.EVOLVE)
        return run_pairs(evolve, operators, states, pairs, repeats)

    def run_hyperedges(
        self, circuit: Circuit, states: IntArray, hyperedges: IntArray, repeats: int
    ) -> tuple[IntArray, bool]:
        return run_hyperedges(circuit.connected, states, hyperedges, repeats)

    def run_gates(self, circuit: Circuit, states: IntArray) -> tuple[IntArray, bool]:
        return joint.apply_gates(circuit.gates, states)

    def run_sweeps(
        self, states: IntArray, links: ColouredLinks, couplings: IntArray
    ) -> tuple[IntArray, int]:
        evolve = functools.partial(self.execute, Opcode.EVOLVE)
        return run_colours(evolve, states, links, couplings, self.config.f)

    def run_request(self, request: LoopRequest) -> LoopReply:
        return run_request(self.run_sweeps, request)
