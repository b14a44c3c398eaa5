"""The calls of the core, and its eigensolvers, keep their bits."""

import json

import numpy as np
import pytest

import tmesh
from tests.records.checks.core import (
    SMALL_ENGINE,
    call_core,
    call_matrices,
    check_call,
    read_matrices,
)
from tests.records.checks.records import hash_values
from tests.records.releases import V4, V5, V6, V7, V9, V10, V11, V12, each, inside
from tmesh.core.tensor.golden import parallel_jacobi, sized_jacobi
from tmesh.core.tensor.golden.sweeps import ColouredLinks


@pytest.fixture(scope="module")
def core():
    with tmesh.open_core("model", SMALL_ENGINE) as opened:
        yield opened


@each("name", {record: record.read("calls") for record in (V11, V12)})
def test_a_call_keeps_its_bits(record, name, core):
    check_call(core, record, name)


@each("number", {record: range(len(record["refused calls"])) for record in (V11, V12)})
def test_a_refused_call_is_still_refused(record, number, core):
    with pytest.raises(tmesh.InvalidInput):
        call_core(core, record, *record["refused calls"][number])


@pytest.mark.long_cases(name=["verilator"])
@pytest.mark.parametrize("name", ["model", "verilator"])
@inside(V6)
def test_matrix_calls_keep_their_bits(name):
    with np.load("matrices.npz") as archive:
        stored = dict(archive)
    operands = [stored.pop(operand) for operand in ("u", "k", "x", "a", "b", "rho")]
    with tmesh.open_core(name) as device:
        calls = call_matrices(device, *operands)
    for key, released in stored.items():
        call, index = key.split()
        is_retired = call in ("eigh", "eigvalsh", "entropy")  # that eigensolver rounded otherwise
        result = calls[call][int(index)]
        if not is_retired:
            np.testing.assert_array_equal(result, released, key, strict=True)
        elif not np.iscomplexobj(released):
            np.testing.assert_allclose(result, released, atol=1e-3)


@pytest.mark.slow_cases(name=["verilator"])
@pytest.mark.parametrize("name", ["model", "verilator"])
@inside(V7)
def test_matrix_calls_and_sweeps_keep_their_bits(name):
    with np.load("matrices.npz") as archive:
        stored = dict(archive)
    u, k, a, pairs = (stored[key] for key in ("u", "k", "a", "pairs"))
    fields = "pairs", "rotations", "colours", "weights"
    links = ColouredLinks(*(stored[f"links' {field}"] for field in fields))
    with tmesh.open_core(name, "ulx3s-25f-tensor") as device:
        operands = (stored[key][:12] for key in ("u", "k", "x", "a", "b", "rho"))
        calls = call_matrices(device, *operands) | {
            "one U": [device.evolve_pairs(u[0], a, pairs, 7)],
            "a U for each": [device.evolve_pairs(u, a, pairs, 3)],
            "no unitaries": [device.evolve_pairs(k, a, pairs)],
            "no repeats": [device.evolve_pairs(u[0], a[:4], [[0, 1]], 0)],
            "weights": [device.run_sweeps(stored["qubits"], links, stored["couplings"])],
        }
    for call, results in calls.items():
        for index, result in enumerate(results):
            np.testing.assert_array_equal(result, stored[f"{call} {index}"], call, strict=True)


@pytest.mark.slow_cases(name=["verilator"])
@pytest.mark.parametrize("name", ["model", "verilator"])
@inside(V9)
def test_a_plan_keeps_its_bits_and_follows_overwritten_rotations(name):
    with np.load("sweeps.npz") as archive:
        stored = dict(archive)
    links = ColouredLinks(stored["pairs"], stored["rotations"], stored["colours"])
    with tmesh.open_core(name, SMALL_ENGINE) as device:
        plan = device.plan_sweeps(5, links)
        first = device.run_plan(plan, stored["qubits"], stored["couplings"])
        links.rotations[:] = links.rotations[::-1]
        second = device.run_plan(plan, first, stored["couplings"])
    assert [first.tolist(), second.tolist()] == V9["run_plan"]


@pytest.mark.long_cases(size=range(4, 9))
@pytest.mark.parametrize("size", range(2, 9))
def test_spectra_of_any_size_keep_their_bits(size):
    with np.load(V10.folder / "matrices.npz") as archive:
        matrices = archive[str(size)]
    for f in range(8, 21):
        for vectors in True, False:
            spectrum = sized_jacobi.eigh(matrices >> 20 - f, f, vectors=vectors)
            pin = V10["eigh"][f"n={size} f={f} vectors={json.dumps(vectors)}"]
            assert hash_values(spectrum.values, spectrum.vectors, spectrum.saturated) == pin


@pytest.mark.parametrize("words", V11["solvers"])
def test_a_solver_keeps_its_bits_and_flags(words):
    block, *options = words.split()
    size, f, vectors = (json.loads(option.partition("=")[2]) for option in options)
    matrices = read_matrices(V11)[f"hard{size}"] >> 20 - f
    if block == "parallel-jacobi":
        spectrum = parallel_jacobi.eigh(matrices, vectors=vectors)
    else:
        spectrum = sized_jacobi.eigh(matrices, f, vectors=vectors)
    flags = "".join(map(str, spectrum.saturated + 2 * spectrum.unconverged))
    assert [hash_values(spectrum.values, spectrum.vectors), flags] == V11["solvers"][words]


@each("name", {record: sorted(record["configs"].keys() - {"default"}) for record in (V4, V5)})
def test_a_configuration_keeps_its_capacity(record, name):
    with tmesh.open_core("model", name) as core:
        for key, capacity in record["configs"][name].items():
            assert getattr(core.config, key) >= capacity
