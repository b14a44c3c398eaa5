"""Repeats the stored calls of the core."""

from typing import Any

import numpy as np

import tmesh
from tests.compat.checks.records import hash_values
from tmesh_robots.relax import commands as operands
from tmesh_robots.relax.golden.relax import relax
from tmesh_robots.units import find_units

SMALL_ENGINE = "ulx3s-25f-tensor"

#: A record's integer for a matrix's entry 1.
MATRIX_SCALE = 2**20


def check_capacity(config: str, released: dict[str, int]) -> None:
    with tmesh.open_core("model", config) as device:
        for key, capacity in released.items():
            assert getattr(device.config, key) >= capacity


def read_relax(file: str) -> tuple[operands.RelaxCall, dict[str, Any]]:
    """Return a stored call, and the file's arrays, which include its results."""
    with np.load(file) as archive:
        stored = dict(archive)
    *tables, schedule = (stored[name] for name in ("BODY", "LINK", "ROW", "SWEEP"))
    arguments = operands.Framework(*tables), stored["start"], stored["silenced"], schedule
    noisy, seed = bool(stored["noisy"]), int(stored.get("seed", 0))
    exempt = stored.get("exempt", np.zeros(len(stored["LINK"]), np.bool_))
    return operands.RelaxCall(*arguments, noisy, seed, exempt), stored


def check_relax_reply(reply: operands.RelaxReply, stored: dict[str, Any]) -> None:
    for name in ("coordinates", "losses", "saturated"):
        np.testing.assert_array_equal(getattr(reply, name), stored[name])


def check_relax(file: str, config: tmesh.CoreConfig | None = None) -> None:
    """Run stored operands on the golden model and on `model`, and compare the results' bits."""
    call, stored = read_relax(file)
    *arguments, noisy, seed, exempt = call[:7]
    with tmesh.open_core("model", config) as device:
        fast = find_units(device).run_relax(*arguments, noisy=noisy, seed=seed, exempt=exempt)
    for reply in (relax(*arguments, noisy & ~exempt, seed), fast):
        check_relax_reply(reply, stored)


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
