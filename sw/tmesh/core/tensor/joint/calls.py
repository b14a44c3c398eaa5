"""The calls on joint states in Q(2,16), for every exact device."""

import logging
from typing import TYPE_CHECKING

from tmesh.core.isa.opcodes import Opcode
from tmesh.core.numeric import ComplexArray, IntArray
from tmesh.core.tensor.golden import joint
from tmesh.core.tensor.host import GoldenTensor
from tmesh.core.tensor.joint.gates import GateOperand
from tmesh.core.tensor.joint.states import FORMAT, convert_states, round_states
from tmesh.core.tensor.operands import MatrixOperand
from tmesh.core.tensor.pairs import mark_strays
from tmesh.core.tensor.rounding import Rounding

if TYPE_CHECKING:
    from tmesh.core.devices.commands import TensorCore

log = logging.getLogger("tmesh")


class FixedJoints:
    """Checks and rounds operands, gives each call whole to the `unit`, and converts the result.

    `Device` describes the calls.
    """

    def __init__(self, device: "TensorCore", unit: GoldenTensor) -> None:
        self._device = device
        self._unit = unit

    def apply_gates(self, gates: GateOperand, x: ComplexArray) -> ComplexArray:
        rounded = self._round_gates(gates)
        tensors = round_states(x)
        if gates.pairs and len(x):
            tensors, saturated = self._unit.run_gates(rounded, tensors)
            if saturated:
                self._report_overflow("apply_gates")
        return convert_states(tensors)

    def evolve_hyperedges(
        self, gates: GateOperand, states: MatrixOperand, hyperedges: IntArray, repeats: int
    ) -> ComplexArray:
        rounded = self._round_gates(gates)
        rounding = self._choose_rounding(states.rows)
        qubits = rounding.round_triangles(states)
        if repeats:
            connected = joint.connect_gates(rounded)
            qubits, saturated = self._unit.run_hyperedges(connected, qubits, hyperedges, repeats)
            if saturated or mark_strays(qubits, FORMAT).any():
                self._report_overflow("evolve_hyperedges")
        return rounding.convert_triangles(qubits)

    def _round_gates(self, gates: GateOperand) -> joint.Gates:
        operators = self._choose_rounding(gates.matrices.rows).round_operators(gates.matrices)
        return joint.Gates(operators, gates.pairs, gates.members)

    def _choose_rounding(self, rows: int) -> Rounding:
        if not self._unit.is_worth_compiling(Opcode.EVOLVE, rows):
            return Rounding(FORMAT)
        from tmesh.core.tensor.tuned.rounding import CompiledRounding

        return CompiledRounding(FORMAT)

    def _report_overflow(self, call: str) -> None:
        self._device.saturations += 1
        log.warning(
            "%s: rounding drove a state out of its range, so results may be wrong: "
            "compare with the device reference",
            call,
        )
