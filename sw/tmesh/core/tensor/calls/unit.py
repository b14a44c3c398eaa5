"""The protocol between a core and its one *unit*, which computes on integers."""

from collections.abc import Callable
from typing import NamedTuple, Protocol

from tmesh.core.config import CoreConfig
from tmesh.core.isa.opcodes import SPECTRAL, Opcode
from tmesh.core.numeric import IntArray, Q
from tmesh.core.tensor.calls.passes import CallPlan, Options, Shape
from tmesh.core.tensor.golden.instructions import LoopReply, LoopRequest
from tmesh.core.tensor.golden.operations import Reply
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.core.tensor.operands.gates import Circuit
from tmesh.core.tensor.operands.packing import Spectra
from tmesh.core.tensor.operands.rounding import Rounding, TriangleBatch, build_rounding
from tmesh.support.errors import NotSupported

#: Takes packed qubits (n, 3, 4) and couplings. Returns the new qubits, and counts the saturations.
PlannedSweeps = Callable[[IntArray, IntArray], tuple[IntArray, int]]

_NO_TENSOR_UNIT = "this configuration has no tensor unit"


class SweepPlan(NamedTuple):
    """Links that one device has checked and scheduled, by `tmesh.TensorEngine.plan_sweeps`."""

    device: object
    agents: int
    links: ColouredLinks
    sweep: PlannedSweeps | None  #: None if each run must go through `tmesh.TensorEngine.run_sweeps`


class ComputeUnit(Protocol):
    """Gives the bits of the golden model. A unit refuses each run that it does not implement.

    No unit inherits from another, so a chip cannot compute on the host unseen. All operands are
    checked, apart from the numbers of `execute`, and stay unchanged.
    """

    config: CoreConfig

    def execute(self, opcode: Opcode, u: IntArray, x: IntArray) -> Reply:
        """Run the command `opcode` on matrices `u` and `x` (m, 4, 4, 2) in Q(2, f).

        A shared or missing operator comes as a read-only view whose first stride is 0.
        """

    def solve_spectra(
        self, x: TriangleBatch, *, values: bool, vectors: bool, entropy: bool
    ) -> Spectra:
        """Run the eigensolver on `x`. The flags tell which results the caller will read."""

    def run_pairs(
        self, operators: IntArray, states: IntArray, pairs: IntArray, repeats: int
    ) -> tuple[IntArray, int, int]:
        """Do the work of `pairs.run_pairs`."""
        raise NotSupported(_NO_TENSOR_UNIT)

    def run_hyperedges(
        self, circuit: Circuit, states: IntArray, hyperedges: IntArray, repeats: int
    ) -> tuple[IntArray, bool]:
        """Do the work of `hyperedges.run_hyperedges`, with at least one step."""
        raise NotSupported(_NO_TENSOR_UNIT)

    def run_gates(self, circuit: Circuit, states: IntArray) -> tuple[IntArray, bool]:
        """Do the work of `golden.joint.apply_gates`, with at least one gate and one state."""
        raise NotSupported(_NO_TENSOR_UNIT)

    def run_sweeps(
        self, states: IntArray, links: ColouredLinks, couplings: IntArray
    ) -> tuple[IntArray, int]:
        """Do the work of `pairs.run_colours`."""
        raise NotSupported(_NO_TENSOR_UNIT)

    def run_request(self, request: LoopRequest) -> LoopReply:
        """Do the work of `golden.instructions.run_request`."""
        raise NotSupported(_NO_TENSOR_UNIT)

    # These three only gain speed.

    def plan_sweeps(self, agents: int, links: ColouredLinks) -> PlannedSweeps | None:
        """Prepare `run_sweeps` for three packed qubits, or return None if that is no gain."""
        return None

    def plan_call(
        self, method: str, options: Options, shapes: list[Shape]
    ) -> CallPlan | bool | None:
        """Be the `passes.Planner` of this unit."""
        return None

    def choose_rounding(self, q: Q, *, is_long: bool) -> Rounding:
        """Return the host's code around a command. A batch that `is_long` may load kernels."""
        return build_rounding(q)


def require_command(config: CoreConfig, opcode: Opcode) -> None:
    """Raise `NotSupported`, and name the missing block, unless the core has `opcode`."""
    if opcode.available(config):
        return
    if opcode not in SPECTRAL:
        raise NotSupported(_NO_TENSOR_UNIT)
    block = "eigenvectors" if config.cordics else "eigensolver"
    raise NotSupported(f"this configuration has no {block}")
