"""Repeats the stored calls of the core."""

import numpy as np

import tmesh
from tests.compat.checks.records import hash_values

SMALL_ENGINE = "ulx3s-25f-tensor"

#: A record's integer for a matrix's entry 1.
MATRIX_SCALE = 2**20


def check_capacity(config: str, released: dict[str, int]) -> None:
    with tmesh.open_core("model", config) as device:
        for key, capacity in released.items():
            assert getattr(device.config, key) >= capacity


def call_matrices(device, u, k, x, a, b, rho):
    return {
        "kron": [device.kron(a, b)],
        "conjugate": [device.conjugate(u, x)],
        "partial_trace": [device.partial_trace(x), device.partial_trace(x, keep=1)],
        "evolve": [*device.evolve(u, a, b), *device.evolve(k, a, b, weight=True)],
        "eigh": [*device.eigh(x), *device.eigh(a)],
        "eigvalsh": [device.eigvalsh(x)],
        "entropy": [*map(device.entropy, (rho, a)), device.entropy(rho, diagonal=True)],
    }


def read_complex(matrices):
    return matrices.astype(np.int64) @ [1, 1j] / MATRIX_SCALE


def hash_results(results):
    """Compute the pin of a call's array or arrays."""
    arrays = results if isinstance(results, tuple) else [results]
    scaled = (np.rint(np.array([x.real, x.imag]) * MATRIX_SCALE).astype(int) for x in arrays)
    return hash_values(*scaled)


def to_words(digits, link):
    return np.frombuffer(bytes.fromhex(digits), "<u4").reshape(-1, link // 32)


def read_operand(stored, read_array):
    match stored:
        case [str(name), int(count)]:
            return read_array(name)[:count]
    return stored


def read_gates(stored, read_array):
    if isinstance(stored, int):
        return tmesh.plan_interference(stored)
    return [(read_array(name)[row], tuple(qubits)) for name, row, qubits in stored]


def run_call(device, method, *stored, read_array):
    arguments = [read_operand(operand, read_array) for operand in stored]
    if method in ("apply_gates", "evolve_hyperedges"):
        arguments[0] = read_gates(stored[0], read_array)
    return getattr(device, method)(*arguments)
