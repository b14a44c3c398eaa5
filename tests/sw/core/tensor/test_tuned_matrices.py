"""The vector code for matrices gives the bits, flags and errors of the golden model."""

import contextlib
import os
import subprocess
import sys
from collections import Counter
from unittest import mock

import numpy as np
import pytest

from tests.sw.core.devices.test_tuned import compare, draw_hermitian, draw_operands
from tmesh import density
from tmesh.core.compiler import emitting, loading, tracing
from tmesh.core.config import DEFAULT_ENGINE
from tmesh.core.devices.precompile import open_staged
from tmesh.core.devices.software import open_golden, open_model
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.numeric import Q
from tmesh.core.tensor.calls.passes import FEW_MATRICES
from tmesh.core.tensor.golden import operations
from tmesh.core.tensor.operands import programs, results
from tmesh.core.tensor.operands.matrices import MatrixOperand, integers
from tmesh.core.tensor.twin import single_calls, vector_machine
from tmesh.core.tensor.twin.unit import DATAPATH
from tmesh.support.errors import InvalidInput, NotSupported

#: A batch that is long enough for the kernels, and ends within a vector.
COUNT = FEW_MATRICES + 3

#: The fraction bits of a tensor engine.
F = 16

SWAP = np.eye(4)[[0, 2, 1, 3]]


def draw_unitaries(rng, *shape):
    return np.linalg.qr(rng.normal(size=(*shape, 4, 4)) + 1j * rng.normal(size=(*shape, 4, 4))).Q


def draw_states(rng, *shape, length=None):
    """Draw qubits with Bloch vectors of the `length`; by default half are pure."""
    vectors = rng.normal(size=(*shape, 3))
    lengths = np.minimum(rng.uniform(0, 2, (*shape, 1)), 1) if length is None else length
    return density(vectors / np.linalg.norm(vectors, axis=-1, keepdims=True) * lengths)


def draw_commands(rng):
    """Draw operands (u, x): extreme ones, and states whose weights range from 0 to above 2."""
    u, x = (rng.permutation(draw_operands(rng, F, 200, 4, 4, 2)) for _ in range(2))
    operators = draw_unitaries(rng, 1001) * 2 ** rng.uniform(-5, 0.8, (1001, 1, 1))
    operators[:50] = np.eye(4) * np.repeat(2.0 ** np.arange(-4, 1), 10)[:, None, None]
    states = operations.block_diagonal(*integers(draw_states(rng, 2, 1001), Q(2, F)))
    return np.concatenate([u, integers(operators, Q(2, F))]), np.concatenate([x, states])


def attempt(device, name, *operands, **options):
    """Return all that a caller can see of a call. Bytes also tell −0 from 0."""
    before = device.saturations
    try:
        answer = getattr(device, name)(*operands, **options)
    except InvalidInput as error:
        return str(error), device.saturations - before
    arrays = answer if isinstance(answer, tuple) else (answer,)
    seen = [(type(x), x.dtype, x.shape, x.flags.carray, x.tobytes()) for x in arrays]
    return seen, device.saturations - before


@contextlib.contextmanager
def count_slow_rows():
    """Count the matrices that NumPy checks, and those that it corrects."""
    rows, check, correct = Counter(), MatrixOperand.check, results.states
    programs._programs.clear()

    def count_checks(x):
        rows["checked"] += x.array.size // x.order**2
        return check(x)

    def count_corrections(rho, q):
        rows["corrected"] += len(rho)
        return correct(rho, q)

    with (
        mock.patch.object(MatrixOperand, "check", count_checks),
        mock.patch.object(results, "states", count_corrections),
    ):
        yield rows


def compare_call(name, *operands, is_quick=False, **options):
    """Assert that all three ways answer alike. If `is_quick`, NumPy checks at most a shared U."""
    expected = attempt(open_golden(), name, *operands, **options)
    for device in (open_model(), open_staged()):
        with count_slow_rows() as rows:
            assert attempt(device, name, *operands, **options) == expected
        assert not (is_quick and (rows["checked"] > 1 or isinstance(expected[0], str)))
    return expected


@pytest.mark.parametrize("opcode", DATAPATH, ids=lambda opcode: opcode.name)
def test_a_command_gives_the_golden_bits(opcode):
    u, x = draw_commands(np.random.default_rng([F, opcode]))
    assert 0 < compare(DEFAULT_ENGINE, lambda device: device.run_command(opcode, u, x)) < len(x)
    if opcode == Opcode.EVOLVE:
        assert 0 < operations.execute(opcode, u, x, F).vanished.sum() < len(x)


def test_a_command_takes_any_batch():
    u, x = (each[-COUNT:] for each in draw_commands(np.random.default_rng(0)))
    x.flags.writeable = False
    layouts = [(u, x), (u[::-1], np.asfortranarray(x)), (u[:1], x), (u, x.astype(np.int32))]
    for operands in [*layouts, (None, x), (u[:0], x[:0])]:
        compare(DEFAULT_ENGINE, lambda device, x=operands: device.run_command(Opcode.EVOLVE, *x))


@pytest.mark.parametrize("name", ["u", "x"])
def test_a_command_refuses_numbers_beyond_its_format(name):
    operands = dict(zip("ux", np.zeros((2, COUNT, 4, 4, 2), dtype=np.int64), strict=True))
    operands[name][-1, 3, 0, 1] = 1 << 17
    with pytest.raises(InvalidInput, match=f"{name} holds {1 << 17}"):
        open_model().run_command(Opcode.KRON, **operands)


def test_valid_matrices_take_one_pass_and_get_the_golden_bits():
    rng, lsb = np.random.default_rng(F), 2.0**-F
    a, b = draw_states(rng, 2, 1001)
    poles = density(np.concatenate([np.eye(3), -np.eye(3), np.zeros((1, 3))]))
    a[:49], b[:49] = np.repeat(poles, 7, axis=0), np.tile(poles, (7, 1, 1))
    a[100:300] = density(rng.integers(-8, 9, (200, 3)) / 16 + rng.integers(-1, 2, (200, 3)) * lsb)
    b[100:300] = density(rng.integers(-2, 3, (200, 3)) / 4)  # products that are ties
    x = draw_hermitian(rng, 1001, 4, rng.uniform(0, 0.98, (1001, 1, 1)))
    x[:200] = np.rint(x[:200] * 2 ** (F - 3)) * lsb / 2
    skew = rng.uniform(-1, 1, x.shape) * (1 + 1j) * lsb / 40
    unitaries, symmetric = draw_unitaries(rng, 1001), (np.eye(4) + SWAP) / 2
    for u in (unitaries, unitaries[0], unitaries[1] * 0.7, symmetric, SWAP, -1j * np.eye(4)):
        compare_call("evolve", u, a + skew[:, :2, :2], b, weight=True, is_quick=True)
        compare_call("conjugate", u, 1.9 * x + skew, is_quick=True)
    compare_call("kron", 1.9 * x[:, :2, 2:], b, is_quick=True)
    for keep in (0, 1):
        compare_call("partial_trace", x + skew, keep, is_quick=True)
    for kappa in (1, 8):
        compare_call("purify", a + skew[:, :2, :2], kappa, is_quick=True)
    compare_call("purity", a, is_quick=True)


def test_drifted_states_take_one_pass_and_get_the_golden_bits():
    rng, drift = np.random.default_rng(F), 2.0**-7
    u = draw_unitaries(rng, COUNT) * (1 + 2**-11)
    a, b = draw_states(rng, 2, COUNT, length=1 + rng.uniform(-1, 0.7, (2, COUNT, 1)) * drift)
    a[:9], b[:9], u[:9] = np.diag([1.002, -0.002]), np.diag([1, 0]), SWAP * (1 + 2**-11 * 1.5)
    a = a * (1 + rng.uniform(-0.7, 0.7, (COUNT, 1, 1)) * drift)
    joint = np.einsum("nij,nkl->nikjl", a, b).reshape(-1, 4, 4)
    assert compare_call("evolve", u, a, b, weight=True)[1]
    assert compare_call("purify", a, 2)[1] == compare_call("purity", a)[1] >= 9
    # Only a row that saturates leaves the pass, and that needs an entry beyond 1.
    is_inside = (np.abs([a / a.trace(0, 1, 2)[:, None, None], b]) < 1).all(axis=(0, 2, 3))
    inside = [np.tile(x[is_inside], (2, 1, 1)) for x in (u, a, b)]
    compare_call("evolve", *inside, weight=True, is_quick=True)
    compare_call("purify", inside[1], 2, is_quick=True)
    compare_call("purify", a, 1, is_quick=True)
    for x in (a, joint):
        compare_call("entropy", x, is_quick=True)
        compare_call("entropy", x, diagonal=True, is_quick=True)
        compare_call("eigvalsh", x, is_quick=True)
        compare_call("eigh", x, is_quick=True)


def test_matrices_of_any_layout_and_type_get_the_golden_bits():
    rng = np.random.default_rng(0)
    u, (a, b) = draw_unitaries(rng, COUNT), draw_states(rng, 2, COUNT, length=0.9)
    x = draw_hermitian(rng, COUNT, 4, 0.9)
    changes = [
        lambda m: m[::-1].mT,
        lambda m: m.real,
        lambda m: m.tolist(),
        lambda m: m.astype(np.complex64),
        lambda m: m.astype(">c16"),
        lambda m: np.broadcast_to(m[:, None], (COUNT, 2, *m.shape[1:])),
    ]
    for change in changes:
        compare_call("evolve", u[0], change(a), change(b), weight=True, is_quick=True)
        compare_call("kron", change(a), change(b), is_quick=True)
        compare_call("conjugate", change(u), change(x), is_quick=True)
        compare_call("partial_trace", change(x), is_quick=True)
    compare_call("evolve", u[:3, None, None], a[:7, None], b[:9], weight=True, is_quick=True)
    compare_call("evolve", u, a[0], b[:1], is_quick=True)
    compare_call("evolve", u[:1, None], a, b, is_quick=True)
    compare_call("conjugate", SWAP.astype(int).tolist(), x, is_quick=True)
    compare_call("conjugate", u, x[0], is_quick=True)
    compare_call("interfere", a, b, is_quick=True)
    compare_call("evolve", u[:0, None], a, b, weight=True)


def draw_doubtful(rng, name, lsb):
    """Return valid operands of the call `name`, and for each a list of matrices near its limits."""

    def spread(count, centre, steps):
        return centre + rng.uniform(-steps, steps, (count, 1, 1)) * lsb

    def spoil(x):
        spoiled = np.repeat(x[None], 24, axis=0)
        spoiled[:6, 1, 1] = [np.nan, np.inf, 1e300, complex(0, np.nan), -2, 2.1]
        spoiled[6:8, 1, 0] = [np.nan, -np.inf]
        spoiled[8:16, 1, 0] += np.linspace(0.3, 0.7, 8) * lsb * np.exp(1j * np.arange(8))
        spoiled[16:, 0, 0] += np.linspace(0.15, 0.35, 8) * lsb * 1j
        return list(spoiled)

    u, rho, x = draw_unitaries(rng), draw_states(rng, length=0.5), draw_hermitian(rng, 1, 4, 0.5)[0]
    gain, drift = 1 + max(2**-10, 4 * lsb), max(2**-7, 4 * lsb)
    operators = [*spoil(u), *draw_unitaries(rng, 20) * spread(20, gain, 2), SWAP * gain]
    joints = [*spoil(x), *draw_hermitian(rng, 20, 4, spread(20, 2, 2)), np.eye(4)]
    if name == "kron":
        bases = np.linalg.qr(draw_unitaries(rng, 40)[:, :2, :2]).Q
        factors = [*spoil(rho), *bases[:20] * spread(20, 2, 2), *bases[20:] * spread(20, 1.6, 2)]
        return [rho, 1.25 * np.eye(2)], [factors, factors]
    if name == "conjugate":
        return [u * (1 + 2 * lsb), x], [operators, [*joints, (2 - lsb) * np.eye(4)]]
    if name == "partial_trace":
        blocks = np.kron(draw_hermitian(rng, 20, 2, spread(20, 1, 2)), np.eye(2))
        return [x], [[*joints, *blocks, np.diag([1.5, -1.5, 1.5, -1.5])]]
    if name == "eigvalsh":
        return [x], [joints]
    if name == "entropy":
        bases, lowest = draw_unitaries(rng, 20), spread(20, -drift, 2)
        edges = bases * ([0.5, 0.5, 0, 0] + lowest * [-1, 0, 0, 1]) @ bases.conj().mT
        joint = np.kron(rho, rho)
        return [joint], [[*spoil(joint), *joint * spread(10, 1 - drift, 3), *edges]]
    states = [*spoil(rho), *rho * spread(20, 1 + drift, 3), np.diag([1 + drift, -drift])]
    states += [*draw_states(rng, 30, length=spread(30, 1 + 2 * drift, 4)[:, 0])]
    faint = draw_unitaries(rng, 20) * 2 ** rng.uniform(-4.1, -3.9, (20, 1, 1))
    return [u, rho, rho], [[*operators, *faint, 0 * u], states, states]


@pytest.mark.parametrize(
    "name", ["kron", "conjugate", "partial_trace", "evolve", "eigvalsh", "entropy"]
)
def test_one_doubtful_matrix_gets_the_verdict_of_the_exact_checks(name):
    rng = np.random.default_rng(F)
    valid, doubtful = draw_doubtful(rng, name, 2.0**-F)
    for place, candidates in enumerate(doubtful):
        refusals = 0
        for n, candidate in enumerate(candidates):
            operands = [np.repeat(x[None], COUNT, axis=0).astype(complex) for x in valid]
            operands[place][-1 - n % 9] = candidate
            if place == 0 and name in ("conjugate", "evolve") and n % 2:
                operands[0] = candidate
            refusals += isinstance(compare_call(name, *operands)[0], str)
        assert 6 < refusals < len(candidates) - 6


@pytest.mark.parametrize("kind", [open_model, open_staged])
def test_numpy_checks_only_the_matrix_that_lies_on_a_limit(kind):
    a = draw_states(np.random.default_rng(0), COUNT, length=0.5)
    x = np.array([np.kron(rho, rho) for rho in a])
    a[7], x[7] = np.diag([1 + 2**-7, -(2**-7)]), np.diag([1 + 2**-7, 0, 0, -(2**-7)])
    edge, device = SWAP * (1 + 2**-10), kind()
    for name, *operands in [("entropy", x), ("purity", a), ("conjugate", edge, x)]:
        with count_slow_rows() as rows:
            getattr(device, name)(*operands)
        assert rows["checked"] <= 2
    with count_slow_rows() as rows:
        device.evolve(edge, a, a[0])
    assert rows == {"checked": 3, "corrected": 1}  # the three operands of one row


@pytest.mark.parametrize("kind", [open_model, open_staged])
def test_a_loop_on_pure_states_stays_in_compiled_code(kind):
    rng, device = np.random.default_rng(0), kind()
    gate = np.kron(*np.linalg.qr(draw_unitaries(rng, 2)[:, :2, :2]).Q)
    a, b = draw_states(rng, 2, 500, length=1)
    with count_slow_rows() as rows:
        for _ in range(100):
            a, b = device.evolve(gate, a, b)
    assert rows["checked"] <= 100
    assert rows["corrected"] < 10


@pytest.mark.parametrize("kind", [open_model, open_staged])
def test_the_kernels_shorten_long_vectors_as_numpy_does(kind):
    rng = np.random.default_rng(0)
    a = draw_states(rng, 20_000, length=1 + 2.0 ** rng.uniform(-16, -7, (20_000, 1)))
    a[:3000] = density(
        rng.integers(-2, 3, (3000, 3)) * 2.0**-15 + np.eye(3).repeat(1000, 0) * 1.001
    )
    with count_slow_rows() as rows:
        outcome = attempt(kind(), "purify", a, 1)
    assert outcome == attempt(open_golden(), "purify", a, 1)
    assert rows["corrected"] < 200


def test_an_engine_gets_no_copies_of_a_shared_or_missing_operator():
    a, device = draw_states(np.random.default_rng(0), 2, COUNT), open_staged()
    with mock.patch.object(unit := device._unit, "execute", wraps=unit.execute) as execute:
        device.partial_trace(device.kron(*device.evolve(SWAP, a, a)))
    operators = [call.args[1] for call in execute.call_args_list]
    assert [(u.shape, u.strides[0]) for u in operators] == [((2 * COUNT, 4, 4, 2), 0)] * 3


def test_states_at_their_limits_are_clipped_counted_and_shortened_alike():
    rng, lsb, saturations = np.random.default_rng(F), 2.0**-F, 0
    edge = np.diag([1 + 7 * lsb, -3 * lsb])
    for u in (np.eye(4) * (1 + 3 * lsb), -1j * SWAP * (1 + 3 * lsb)):
        compare_call("evolve", u, [edge] * COUNT, edge, weight=True)
    for weight in np.linspace(0.07, 0.4, 12):
        a, b = draw_states(rng, 2, COUNT, length=1 + 3 * lsb)
        u = np.diag([1, weight, weight, weight]) @ draw_unitaries(rng)
        compare_call("evolve", u, a, b, weight=True)
        saturations += compare_call("evolve", np.diag([weight, 0, 1, 0]), [edge] * COUNT, edge)[1]
    assert saturations


def test_bad_shapes_types_and_options_keep_their_errors():
    a = draw_states(np.random.default_rng(0), COUNT)
    calls = [
        ("evolve", SWAP, a, a[1:]),
        ("evolve", np.eye(2), a, a),
        ("evolve", SWAP.ravel(), a, a),
        ("evolve", SWAP, a, "state"),
        ("evolve", 2 * SWAP, a, None),
        ("kron", a, a.real > 0),
        ("kron", a, [[1, 0], [0]]),
        ("conjugate", SWAP, a),
        ("partial_trace", a),
        ("partial_trace", [SWAP / 2] * COUNT, 2),
    ]
    assert all(isinstance(compare_call(*call)[0], str) for call in calls)
    with pytest.raises(NotSupported, match="no tensor unit"):
        open_model("ulx3s-25f-trail").kron(a, a)


def test_a_few_matrices_need_no_compiler():
    program = f"""
import sys, numpy as np, tmesh
device, a = tmesh.open_core("model"), [np.eye(2) / 2] * {FEW_MATRICES}
device.evolve(np.eye(4), a, device.purify(a, 2))
device.partial_trace(device.conjugate(np.eye(4), device.kron(a, a)))
assert "llvmlite" not in sys.modules
"""
    subprocess.run([sys.executable, "-c", program], check=True)


def retarget(monkeypatch, features):
    """Let the kernels take the vectors of a processor with these `features`, but run them here."""
    processor = emitting.find_processor()._replace(features=features)
    monkeypatch.setattr(emitting, "find_processor", lambda: processor)
    monkeypatch.setattr(vector_machine, "find_processor", lambda: processor)
    monkeypatch.setattr(loading, "functions", {})


@pytest.mark.parametrize("features", ["", "+avx512f"])
def test_the_loops_for_other_processors_give_the_golden_bits(features, monkeypatch):
    retarget(monkeypatch, features)
    u, x = draw_commands(np.random.default_rng(0))
    for opcode in (Opcode.EVOLVE, Opcode.EIGENVECTORS_4):
        assert compare(DEFAULT_ENGINE, lambda device, code=opcode: device.run_command(code, u, x))


@pytest.mark.slow
@pytest.mark.parametrize(
    "test",
    [
        test_valid_matrices_take_one_pass_and_get_the_golden_bits,
        test_drifted_states_take_one_pass_and_get_the_golden_bits,
    ],
)
def test_the_passes_keep_their_bits_with_eight_lanes(test, monkeypatch):
    retarget(monkeypatch, "+avx512f")
    test()


@pytest.mark.parametrize("rows", [0, 1, 3, 5, tracing.BLOCK, tracing.BLOCK + 1])
def test_a_kernel_counts_each_row_once_and_writes_no_other(rows):
    a, y = np.full((rows, 8), np.nan), np.full((rows + 8, 32), 7.0)
    assert single_calls.kron(256.0, a, a, y[:rows], np.zeros((rows, 1), int)) == rows
    assert np.all(y[rows:] == 7)


@pytest.mark.slow
def test_the_bits_hold_on_a_processor_without_wide_vectors(tmp_path):
    command = [sys.executable, "-m", "pytest", "-q", __file__, "-k", "golden"]
    settings = {"NUMBA_CPU_NAME": "generic", "NUMBA_CPU_FEATURES": "", "TMESH_CACHE": str(tmp_path)}
    done = subprocess.run(command, env=os.environ | settings, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout
