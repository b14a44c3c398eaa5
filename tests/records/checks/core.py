"""Repeats the stored calls of the core."""

import functools

import numpy as np

import tmesh
from tests.records.checks.records import hash_values

SMALL_ENGINE = "ulx3s-25f-tensor"

#: A record's integer for a matrix's entry 1.
MATRIX_SCALE = 2**20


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


@functools.cache
def read_matrices(record):
    with np.load(record.folder / "matrices.npz") as archive:
        return {name: array.astype(np.int64) for name, array in archive.items()}


def read_complex(record, name):
    return read_matrices(record)[name] @ [1, 1j] / MATRIX_SCALE


def hash_results(results):
    """Compute the pin of a call's array or arrays."""
    arrays = results if isinstance(results, tuple) else [results]
    scaled = (np.rint(np.array([x.real, x.imag]) * MATRIX_SCALE).astype(int) for x in arrays)
    return hash_values(*scaled)


def to_words(digits, link):
    return np.frombuffer(bytes.fromhex(digits), "<u4").reshape(-1, link // 32)


def read_operand(record, stored):
    match stored:
        case [str(name), int(count)]:
            return read_complex(record, name)[:count]
    return stored


def read_gates(record, stored):
    if isinstance(stored, int):
        return tmesh.plan_interference(stored)
    return [(read_complex(record, name)[row], tuple(qubits)) for name, row, qubits in stored]


def call_core(core, record, method, *stored):
    arguments = [read_operand(record, operand) for operand in stored]
    if method == "weigh":
        return core.evolve(*arguments, weight=True)
    if method in ("apply_gates", "evolve_hyperedges"):
        arguments[0] = read_gates(record, stored[0])
    return getattr(core, method)(*arguments)


def check_call(core, record, name):
    call, pin = record.read("calls")[name]
    assert hash_results(call_core(core, record, *call)) == pin, name
