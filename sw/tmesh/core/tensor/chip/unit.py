"""The unit of a tensor engine, which turns each call on integers into commands."""

from tmesh.core.config import CoreConfig
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.numeric import IntArray, Q
from tmesh.core.tensor.calls.passes import CallPlan, Options, Shape
from tmesh.core.tensor.calls.unit import ComputeUnit, PlannedSweeps
from tmesh.core.tensor.chip import looper, streamer, sweeper, tiler
from tmesh.core.tensor.chip.channel import Chip, TensorChannel
from tmesh.core.tensor.golden.instructions import LoopReply, LoopRequest
from tmesh.core.tensor.golden.operations import Reply
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.core.tensor.operands.gates import Circuit
from tmesh.core.tensor.operands.packing import Spectra
from tmesh.core.tensor.operands.rounding import Rounding, TriangleBatch
from tmesh.core.tensor.twin.unit import TwinUnit, choose_rounding


class ChipUnit(ComputeUnit):
    """Runs each call on the chip, or raises `NotSupported`. The twin only prepares operands."""

    def __init__(self, config: CoreConfig, channel: TensorChannel) -> None:
        self.config, self._chip = config, Chip(config, channel)

    def execute(self, opcode: Opcode, u: IntArray, x: IntArray) -> Reply:
        return streamer.execute(self._chip, opcode, u, x)

    def solve_spectra(
        self, x: TriangleBatch, *, values: bool, vectors: bool, entropy: bool
    ) -> Spectra:
        return streamer.solve_spectra(self._chip, x, values=values, vectors=vectors)

    def run_pairs(
        self, operators: IntArray, states: IntArray, pairs: IntArray, repeats: int
    ) -> tuple[IntArray, int, int]:
        return sweeper.run_pairs(self._chip, operators, states, pairs, repeats)

    def run_hyperedges(
        self, circuit: Circuit, states: IntArray, hyperedges: IntArray, repeats: int
    ) -> tuple[IntArray, bool]:
        return tiler.run_hyperedges(self._chip, circuit, states, hyperedges, repeats)

    def run_gates(self, circuit: Circuit, states: IntArray) -> tuple[IntArray, bool]:
        return tiler.run_gates(self._chip, circuit, states)

    def run_sweeps(
        self, states: IntArray, links: ColouredLinks, couplings: IntArray
    ) -> tuple[IntArray, int]:
        return sweeper.run_sweeps(self._chip, states, links, couplings)

    def run_request(self, request: LoopRequest) -> LoopReply:
        return looper.run_request(self._chip, request)

    def plan_sweeps(self, agents: int, links: ColouredLinks) -> PlannedSweeps | None:
        return sweeper.plan_sweeps(self._chip, agents, links) if len(links.pairs) else None

    def plan_call(
        self, method: str, options: Options, shapes: list[Shape]
    ) -> CallPlan | bool | None:
        if method != "find_gains":  # any other pass would compute the result on the host
            return None
        return TwinUnit(self.config).plan_call(method, options, shapes)

    def choose_rounding(self, q: Q, *, is_long: bool) -> Rounding:
        return choose_rounding(q, is_long=is_long)
