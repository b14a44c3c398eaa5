"""Runs each kernel of the devices once, so that a read-only cache can hold them all."""

import itertools

import numpy as np

from tmesh.core.config import CoreConfig
from tmesh.core.devices.client import EngineClient
from tmesh.core.devices.commands import Drivers
from tmesh.core.devices.engine import EngineDevice
from tmesh.core.devices.golden_engine import EngineModel, Words
from tmesh.core.devices.interface import DeviceInfo, device_info
from tmesh.core.devices.model import ModelDevice
from tmesh.core.devices.self_test import list_checks
from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import BoolArray
from tmesh.core.tensor import operands
from tmesh.core.tensor.golden.instructions import LoopRequest, Purify
from tmesh.core.tensor.golden.sized_jacobi import SIZES
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.core.tensor.host import FEW_MATRICES, GoldenTensor, TunedTensor
from tmesh.core.tensor.joint.states import FORMAT
from tmesh.core.tensor.link_order import order_pairs
from tmesh.core.tensor.matrices import FixedMatrices
from tmesh.core.tensor.tuned import quads
from tmesh.core.tensor.tuned.rounding import CompiledRounding


class _StagedTensor(TunedTensor):
    solve_spectra = GoldenTensor.solve_spectra


class StagedDevice(ModelDevice):
    """Rounds, computes and converts in separate steps, as a device with an engine does."""

    _fixed_matrices = FixedMatrices

    def _open_drivers(self) -> Drivers:
        return super()._open_drivers()._replace(tensor=_StagedTensor(self.config))


class _ModelledBoard(EngineDevice):
    """Sends a board's packets to the model of its engine."""

    name = "model"

    def __init__(self, config: str | CoreConfig) -> None:
        super().__init__(config)
        self._engine = EngineModel(self.config)
        self._client = EngineClient(self.config, 1, self._exchange)
        self._client.identify()

    @property
    def info(self) -> DeviceInfo:
        return device_info(self.name, self.config, None, "")

    def _exchange(self, words: Words, last: BoolArray, _: int) -> Words:
        packets = np.split(words, np.flatnonzero(last) + 1)[:-1]
        return np.concatenate([words[:0], *map(self._engine.execute, packets)])


def compile_board_kernels() -> None:
    """Compile the kernels that pack the operands of a board for maps or trails."""
    for board in map(_ModelledBoard, ("ecpix5-map", "ecpix5-trail")):
        for check in list_checks(board.config):
            check.run(board)
        board.align_points(np.eye(3), np.eye(3))


def compile_packing_kernels() -> None:
    """Compile the kernels with which a tensor engine's host packs long batches of qubits."""
    rounding = CompiledRounding(FORMAT)
    qubits = operands.read("qubits", [np.eye(2) / 2], FORMAT, operands.check_state, 2)
    rounding.round_states(qubits, qubits)
    rounding.pack_matrices(qubits.rule, qubits.array, np.zeros((1, 4), np.uint32), records=1)
    order_pairs(np.array([[0, 1]]), 2, latency=1)
    quad = quads.encode_quads(np.zeros((1, 4), np.int64))
    for lsb in 0.0, FORMAT.lsb:
        quads.read_results(quad[None], 1, 1, np.arange(4), lsb)


def _compile_spectra(count: int) -> None:
    for device in ModelDevice(), StagedDevice(), _ModelledBoard("ulx3s-25f-tensor"):
        for n, rows in itertools.product(SIZES, (1, count)):
            states = np.tile(np.eye(n) / n, (rows, 1, 1))
            device.eigvalsh(states)
            device.entropy(states)


def compile_matrix_kernels() -> None:
    """Compile the kernels of `model`, and those of a tensor engine's host."""
    count = FEW_MATRICES + 1
    # Steps on |0⟩ need the careful kernels too.
    a, u = np.tile(np.diag([1.0 + 0j, 0]), (count, 1, 1)), np.tile(np.eye(4), (count, 1, 1))
    pairs = np.tile([0, 1], (count, 1))
    for device in ModelDevice(), StagedDevice():
        x = device.kron(a, device.purify(a, 2))
        for operator in u, u[0]:  # a shared matrix has its own kernel
            device.evolve(operator, a, a)
            device.partial_trace(device.conjugate(operator, x))
        device.conjugate(u, x[0])
    _compile_spectra(count)
    for operator in u, u[0]:
        device.evolve_pairs(operator, a, pairs)
    gates = [(u[0], (0, 1))]
    device.apply_gates(gates, x)
    _ModelledBoard("ulx3s-25f-tensor").apply_gates(gates, x[0])
    device.evolve_hyperedges(gates, a, pairs)
    q = device.config.q
    turn = q.quantise(np.eye(1, 4))
    links = ColouredLinks(pairs[:1], device.run_compose(turn, turn), pairs[:1, 0])
    device.run_sweeps(operands.integers(a, q)[:, None], links, turn[:, :2])
    mixed = np.tile(q.quantise(np.array([0.5, 0.5, 0, 0])), (2, AXES, 1))
    ModelDevice().run_request(LoopRequest(mixed, turn, np.array([[0, 1, 0, 0]]), [Purify()]))
    compile_packing_kernels()
