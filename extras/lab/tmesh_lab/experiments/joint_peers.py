"""`apply_gates` as a skilled user would write it in NumPy, C, Qulacs and Qiskit Aer.

As in `engine_peers`, only the `run` of each `PlannedPeer` is timed. All gates have two qubits.
"""

import ctypes
import functools
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np

from tmesh.core.compiler.helpers import copy_aligned
from tmesh.core.numeric import ComplexArray
from tmesh.core.tensor.operands.joint_states import count_qubits
from tmesh_lab.experiments.engine_peers import PAULIS, PlannedPeer
from tmesh_lab.experiments.peers import compile_c

Circuit = Sequence[tuple[ComplexArray, tuple[int, int]]]


def plan_in_numpy(gates: Circuit, x: ComplexArray) -> PlannedPeer:
    """Move each gate's axes to the front, and multiply by its transfer matrix in float32."""
    start = _to_paulis(x)
    state = copy_aligned(start)
    moved = copy_aligned(start)
    axes = list(range(start.ndim))
    steps = []
    for transfer, (_, pair) in zip(_build_transfers(gates), gates, strict=True):
        order = [*pair, *(qubit for qubit in axes if qubit not in pair)]
        places, width = _plan_gather(tuple(map(axes.index, order)))
        steps.append((state.reshape(-1, width).take, places, moved.reshape(-1, width), transfer))
        axes = order
    columns = moved.reshape(16, -1)
    results = state.reshape(16, -1)

    def run() -> Any:
        state[...] = start
        for take, places, target, transfer in steps:
            take(places, 0, target, "clip")
            transfer.dot(columns, results)
        return state

    return PlannedPeer(run, functools.partial(_from_paulis, axes))


def plan_all_in_numpy(gates: Circuit, x: ComplexArray) -> PlannedPeer:
    """Do the same with its set-up on the clock, as for a circuit that runs once."""

    def run() -> Any:
        peer = plan_in_numpy(gates, x)
        return peer.convert(peer.run())

    return PlannedPeer(run)


def plan_in_c(gates: Circuit, x: ComplexArray) -> PlannedPeer:
    """Apply the same transfer matrices, with one tile in a vector."""
    start = _to_paulis(x)
    axes = list(range(start.ndim))
    indices = np.arange(start.size).reshape(start.shape)
    places = np.empty((len(gates), start.size // 16, 16), dtype=np.uint16)
    for tiles, (_, pair) in zip(places, gates, strict=True):
        order = [*(qubit for qubit in axes if qubit not in pair), *pair]
        tiles[:] = indices.transpose(*map(axes.index, order)).reshape(-1, 16)
        axes = order
    transfers = copy_aligned(_build_transfers(gates).swapaxes(1, 2))
    strides = places[:, 0, [4, 1]].astype(np.int32, order="C")
    states = copy_aligned(np.array([start, start]))
    pointers = [array.ctypes for array in (transfers, strides, places[..., 0].copy(), *states)]

    def run() -> Any:
        states[0] = start
        _load_c().apply_gates(*places.shape[:2], *pointers)
        return states[len(gates) % 2]

    return PlannedPeer(run, functools.partial(_from_paulis, axes))


def plan_in_qulacs(gates: Circuit, x: ComplexArray) -> PlannedPeer:
    """Update a ``DensityMatrix`` in float64. Qulacs numbers the qubits from the right."""
    import qulacs

    qubits = count_qubits(len(x))
    circuit = qulacs.QuantumCircuit(qubits)
    for u, (i, j) in gates:
        circuit.add_dense_matrix_gate([qubits - 1 - j, qubits - 1 - i], u)
    start = qulacs.DensityMatrix(qubits)
    start.load(x)

    def run() -> Any:
        state = start.copy()
        circuit.update_quantum_state(state)
        return state

    return PlannedPeer(run, lambda state: state.get_matrix())


def plan_in_aer(gates: Circuit, x: ComplexArray) -> PlannedPeer:
    """Run the method ``density_matrix`` in float32, by Aer's C++ alone.

    `AerSimulator.run` would add the circuit's conversion, and hide its work in another thread.
    """
    from qiskit import QuantumCircuit
    from qiskit_aer import AerSimulator
    from qiskit_aer.backends.aer_compiler import assemble_circuits, generate_aer_config
    from qiskit_aer.backends.backend_utils import cpp_execute_circuits
    from qiskit_aer.backends.controller_wrappers import aer_controller_execute

    qubits = count_qubits(len(x))
    circuit = QuantumCircuit(qubits)
    circuit.set_density_matrix(x)
    for u, (i, j) in gates:
        circuit.unitary(u, [qubits - 1 - j, qubits - 1 - i])
    circuit.save_density_matrix()
    simulator = AerSimulator(method="density_matrix", precision="single", max_parallel_threads=1)
    assembled, _ = assemble_circuits([circuit])
    config = generate_aer_config([circuit], simulator.options, shots=1)
    return PlannedPeer(
        functools.partial(cpp_execute_circuits, aer_controller_execute(), assembled, None, config),
        lambda output: np.asarray(output["results"][0]["data"]["density_matrix"]),
    )


@functools.cache
def _plan_gather(order: tuple[int, ...]) -> tuple[Any, int]:
    """Return the rows that transpose a state's axes to that `order`, and their width."""
    places = np.arange(4 ** len(order)).reshape([4] * len(order)).transpose(order).ravel()
    width = int(np.cumprod(places == np.arange(len(places))).sum())
    return places[::width] // width, width


def _build_transfers(gates: Circuit) -> Any:
    """Return the Pauli transfer matrices (g, 16, 16) in float32."""
    u = np.array([matrix for matrix, _ in gates], dtype=np.complex64)
    basis = np.einsum("aij,bkl->abikjl", PAULIS, PAULIS / 2).reshape(16, 16).astype(np.complex64)
    both = (u[:, :, None, :, None] * u.conj()[:, None, :, None, :]).reshape(-1, 16)
    return copy_aligned((basis.conj() @ (both @ basis.T).reshape(-1, 16, 16)).real)


def _to_paulis(x: ComplexArray) -> Any:
    """Return the expectations (4, …, 4) of all products of Pauli matrices, in float32."""
    qubits = count_qubits(len(x))
    tensor = x.reshape([2] * 2 * qubits).transpose(np.arange(2 * qubits).reshape(2, -1).T.ravel())
    for _ in range(qubits):
        tensor = tensor.reshape(4, -1).T @ PAULIS.reshape(4, 4).conj().T
    return tensor.real.astype(np.float32).reshape([4] * qubits)


def _from_paulis(axes: list[int], state: Any) -> ComplexArray:
    """Reverse `_to_paulis` for a `state` whose `axes` have these qubits."""
    qubits = len(axes)
    tensor = state.transpose(np.argsort(axes))
    for _ in range(qubits):
        tensor = tensor.reshape(4, -1).T @ (PAULIS.reshape(4, 4) / 2)
    order = np.arange(2 * qubits).reshape(-1, 2).T.ravel()
    return np.asarray(tensor.reshape([2] * 2 * qubits).transpose(order).reshape(1 << qubits, -1))


@functools.cache
def _load_c() -> ctypes.CDLL:
    return compile_c(Path(__file__).with_suffix(".c"))
