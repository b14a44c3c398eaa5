"""The tuned kernels of `model` give the bits, flags and errors of the plain golden models."""

import dataclasses
import os
import subprocess
import sys

import numpy as np
import pytest

from tmesh.core.config import DEFAULT_ENGINE, CoreConfig
from tmesh.core.devices.software import open_golden, open_model
from tmesh.core.isa.opcodes import SPECTRAL, Opcode
from tmesh.core.isa.packets import MAX_PAIRS
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.core.tensor.operands import packing
from tmesh.support.errors import InvalidInput, NotSupported

FORMATS = range(8, 17)


def compare(config, call, open_plain=open_golden):
    """Assert that `call` gives the same on both devices. Return the number of saturations."""
    golden, tuned = open_plain(config), open_model(config)
    expected, got = call(golden), call(tuned)
    if dataclasses.is_dataclass(expected):
        expected, got = dataclasses.astuple(expected), dataclasses.astuple(got)
    elif not isinstance(expected, tuple):
        expected, got = (expected,), (got,)
    for a, b in zip(got, expected, strict=True):
        np.testing.assert_array_equal(a, b, strict=True)
    assert tuned.saturations == golden.saturations
    return golden.saturations


def compare_poses(f, call):
    """Do the work of `compare` for a `call` on the units for poses."""
    units = pytest.importorskip("tmesh_robots.units")
    return compare(
        CoreConfig(f=f), lambda core: call(units.find_units(core)), units.open_golden_poses
    )


def unpack_qubits(vectors, f):
    """Return the matrices (..., 2, 2, 2) whose ρ₀₀ − ½, Re ρ₀₁ and Im ρ₀₁ are `vectors`."""
    z, re, im = np.moveaxis(vectors, -1, 0)
    return packing.expand(np.stack([2 ** (f - 1) + z, 2 ** (f - 1) - z, re, im], axis=-1), 2)


def draw_operands(rng, f, count, *shape):
    """Draw `count` operands each: of any magnitude, of the format's corners, and rich in ties."""
    limit, size = 2 << f, (count, *shape)
    shifts = rng.integers(0, f + 2, (count,) + (1,) * len(shape))
    return np.concatenate(
        [
            rng.integers(-limit, limit, size) >> rng.integers(0, 3, shifts.shape),
            rng.integers(-limit, limit, size) >> shifts,
            rng.choice([-limit, limit - 1], size),
            rng.choice([-limit, limit - 1, -1, 1, limit // 2, *[0] * 12], size),
            rng.integers(-2, 3, size) * (limit // 8) + rng.integers(-1, 2, size),
        ]
    )


def draw_units(rng, f, *shape):
    vectors = rng.normal(size=shape)
    return np.rint(vectors / np.linalg.norm(vectors, axis=-1, keepdims=True) * 2**f).astype(int)


def draw_hermitian(rng, count, n, norm):
    x = rng.normal(size=(count, n, n)) + 1j * rng.normal(size=(count, n, n))
    x += x.conj().swapaxes(1, 2)
    return x * (norm / np.linalg.norm(x, 2, axis=(1, 2), keepdims=True))


def draw_links(rng, agents, colours, draw_rotations):
    pairs = np.concatenate([rng.permutation(agents).reshape(-1, 2) for _ in range(colours)])
    return ColouredLinks(pairs, draw_rotations(len(pairs)), np.arange(colours).repeat(agents // 2))


def draw_sets(rng, f, sizes):
    cuts = [np.sort(rng.integers(0, (1 << f) + 1, size - 1)) for size in sizes]
    weights = np.concatenate([np.diff(cut, prepend=0, append=1 << f) for cut in cuts])
    return weights, np.cumsum([0, *sizes])


@pytest.mark.parametrize("f", FORMATS)
@pytest.mark.parametrize("opcode", sorted(SPECTRAL), ids=lambda opcode: opcode.name)
def test_the_eigensolver_gives_the_golden_bits(opcode, f):
    rng = np.random.default_rng([f, 2, opcode])
    diagonals = np.zeros((200, 4, 4, 2), dtype=np.int64)  # equal eigenvalues test the sort
    diagonals[:, range(4), range(4), 0] = rng.choice(draw_operands(rng, f, 2), (200, 4))
    x = np.concatenate([draw_operands(rng, f, 201, 4, 4, 2), diagonals])
    config = CoreConfig(f=f)
    assert 0 < compare(config, lambda device: device.run_command(opcode, None, x)) < len(x) * 0.8


@pytest.mark.parametrize("shape", [(0,), (1,), (31,), (32,), (33,), (2, 3), ()])
def test_the_eigensolver_takes_any_batch(shape):
    x = np.random.default_rng(0).integers(-9999, 9999, (*shape, 4, 4, 2))
    x.flags.writeable = False
    for operands in (x, np.asfortranarray(x), x.astype(np.int32)):
        compare(DEFAULT_ENGINE, lambda d, x=operands: d.run_command(Opcode.EIGENVECTORS_4, None, x))


@pytest.mark.parametrize("number", [1 << 17, -(1 << 17) - 1, 1 << 32])
def test_the_eigensolver_refuses_numbers_beyond_its_format(number):
    x = np.zeros((3, 4, 4, 2), dtype=np.int64)
    x[2, 3, 0, 1] = number
    with pytest.raises(InvalidInput, match=f"x holds {number}"):
        open_model().run_command(Opcode.EIGENVALUES_4, None, x)


@pytest.mark.parametrize("config", [DEFAULT_ENGINE, CoreConfig(f=14), "ecpix5-map"])
@pytest.mark.parametrize("n", [2, 4])
@pytest.mark.parametrize("name", ["eigh", "eigvalsh"])
def test_eigh_and_eigvalsh_give_the_golden_numbers(name, n, config):
    rng = np.random.default_rng(n)
    x = draw_hermitian(rng, 301, n, rng.uniform(0, 1.9, (301, 1, 1)))
    skewed = x + rng.uniform(-1, 1, x.shape) * 2.0**-22
    ties = np.rint(x[:40] * 2**13) / 2**17
    batches = [x, skewed, ties, x[:9].real, x[:6].reshape(2, 3, n, n), x[0], x[:0], x[:9].mT]
    batches.append(np.concatenate([x, draw_hermitian(rng, 1, n, 1.999)]))
    for batch in [*batches, x[:2].tolist(), x[:2].astype(np.complex64)]:
        compare(config, lambda device, batch=batch: getattr(device, name)(batch))


@pytest.mark.slow
@pytest.mark.parametrize("n", [2, 4])
def test_eigh_accepts_and_refuses_the_same_matrices_as_the_exact_checks(n):
    rng, lsb = np.random.default_rng(n), 2.0**-16
    near_limit = draw_hermitian(rng, 150, n, 2 + rng.uniform(-3, 2, (150, 1, 1)) * lsb)
    skewed = draw_hermitian(rng, 100, n, 1.0)
    skewed[:, 1, rng.integers(2)] += rng.uniform(0, 0.7, 100) * lsb * 1j
    spoiled = draw_hermitian(rng, 5, n, 1.0)
    spoiled[:, 1, 1] = [np.nan, np.inf, 1e300, complex(0, np.nan), -2]

    def attempt(device, x):
        try:
            return [part.tolist() for part in device.eigh(x)]
        except InvalidInput as error:
            return str(error)

    matrices = [*near_limit, *skewed, *spoiled, *draw_hermitian(rng, 20, n, 3.2)]
    outcomes = [attempt(open_model("ecpix5-map"), x) for x in matrices]
    assert outcomes == [attempt(open_golden("ecpix5-map"), x) for x in matrices]
    is_refused = [isinstance(outcome, str) for outcome in outcomes]
    assert 20 < sum(is_refused[150:250]) < 80
    assert (
        is_refused[:150] + is_refused[250:]
        == [False] * 150 + [True, True, False, True] + [False] * 21
    )


def test_a_configuration_without_eigenvectors_refuses_eigh():
    with pytest.raises(NotSupported, match="no eigenvectors"):
        open_model("ecpix5-trail").eigh(np.eye(4))


@pytest.mark.parametrize("qubits", [1, 3, 5])
@pytest.mark.parametrize("length", [0.5, 1, 1.3])
def test_sweeps_of_density_matrices_give_the_golden_bits(length, qubits):
    f = 16
    rng = np.random.default_rng(f)
    links = draw_links(rng, 50, 3, lambda count: draw_units(rng, f, count, 4))
    states = unpack_qubits((draw_units(rng, f - 1, 50, qubits, 3) * length).astype(int), f)
    couplings = draw_units(rng, f, 4, 2)
    saturations = compare(DEFAULT_ENGINE, lambda d: d.run_sweeps(states, links, couplings))
    assert saturations or length <= 1


def test_sweeps_of_matrices_that_are_not_hermitian_give_the_golden_bits():
    rng = np.random.default_rng(0)
    links = draw_links(rng, 10, 2, lambda count: draw_units(rng, 16, count, 4))
    states, couplings = rng.integers(0, 1 << 15, (10, 3, 2, 2, 2)), draw_units(rng, 16, 2, 2)
    compare(DEFAULT_ENGINE, lambda device: device.run_sweeps(states, links, couplings))


@pytest.mark.parametrize("f", [8, 14, 16])
def test_sweeps_of_unit_axes_give_the_golden_bits(f):
    rng = np.random.default_rng(f)
    links = draw_links(rng, 50, 6, lambda count: draw_units(rng, f, count, 4))
    axes, couplings = draw_units(rng, f, 50, 3, 3), draw_units(rng, f, 20, 2)
    assert not compare_poses(f, lambda d: d.run_pauli_sweeps(axes, links, couplings))


@pytest.mark.parametrize("f", FORMATS)
def test_sweeps_of_extreme_operands_give_the_golden_bits(f):
    rng, clipped = np.random.default_rng(f), 0
    for couplings in rng.permutation(draw_operands(rng, f, 8, 2)).reshape(-1, 2, 2):
        axes = draw_operands(rng, f, 40, 3, 3)
        links = draw_links(rng, 200, 2, lambda m: rng.permutation(draw_operands(rng, f, m // 5, 4)))
        operands = (axes, links, couplings)
        clipped += compare_poses(f, lambda d, x=operands: d.run_pauli_sweeps(*x))
    assert clipped


@pytest.mark.parametrize("f", FORMATS)
def test_compose_gives_the_golden_bits(f):
    rng = np.random.default_rng(f)
    a, b = (rng.permutation(draw_operands(rng, f, 1000, 4)) for _ in range(2))
    assert 0 < compare_poses(f, lambda device: device.run_compose(a, b)) < len(a)


@pytest.mark.parametrize("f", FORMATS)
def test_align_gives_the_golden_bits(f):
    rng = np.random.default_rng(f)
    weights, starts = draw_sets(rng, f, [MAX_PAIRS, *rng.integers(1, 12, 1500), MAX_PAIRS])
    a, b = (draw_operands(rng, f, len(weights) // 5 + 1, 3)[: len(weights)] for _ in range(2))
    for other in (b, a, ~a):
        operands = (a, other, weights, starts)
        assert 0 < compare_poses(f, lambda d, x=operands: d.run_align(*x)) < 1200


def test_empty_batches_give_empty_results():
    none, axes = np.zeros((0, 4), dtype=np.int64), np.ones((2, 3, 3), dtype=np.int64)
    links = ColouredLinks(none[:, :2], none, none[:, 0])
    states = unpack_qubits(axes, 16)
    compare(DEFAULT_ENGINE, lambda device: device.run_sweeps(states, links, axes[0, :, :2]))
    compare_poses(16, lambda device: device.run_compose(none, none))
    compare_poses(16, lambda device: device.run_align(none[:, :3], none[:, :3], none[:, 0], [0]))
    compare_poses(16, lambda device: device.run_pauli_sweeps(axes, links, axes[0, :, :2]))


@pytest.mark.slow
@pytest.mark.parametrize(
    "setting", [{"NUMBA_CPU_NAME": "generic", "NUMBA_CPU_FEATURES": ""}, {"NUMBA_BOUNDSCHECK": "1"}]
)
def test_the_bits_hold_without_wide_vectors_and_no_index_leaves_its_array(setting, tmp_path):
    command = [sys.executable, "-m", "pytest", "-q", __file__, "-k", "golden and 16 or batch"]
    environment = {**os.environ, **setting, "TMESH_CACHE": str(tmp_path)}
    done = subprocess.run(command, env=environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout
