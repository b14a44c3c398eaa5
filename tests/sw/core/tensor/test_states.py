"""`States` act as the plain arrays of their bits, and only listed operations carry their value."""

import collections
import copy
import io
import json
import pickle
import re
import statistics
import tracemalloc
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import numpy as np
import pytest
import scipy.linalg
from matplotlib.figure import Figure

import tmesh
from tmesh.core.devices.precompile import compile_packing_kernels
from tmesh.core.tensor.exact.states import CARRYING

H = np.array([[1, 1], [1, -1]]) / np.sqrt(2)
TURN = scipy.linalg.expm(7e-6j * np.array([[0, 1], [1, 0]]))
START = np.array(tmesh.density([[0.1, 0.2, 0.4], [0.3, 0, -0.4], [0, 0.5, 0.5], [0.2, 0.1, 0]]))


@pytest.fixture(params=["checked at once", "in a loop", "deferred"])
def pair(request):
    """Return a result in each form that a value can have, and its value by plain NumPy."""
    core = tmesh.open_core()
    if request.param == "deferred":
        return core.purify(START, 1), START.copy()
    for _ in range(8 if request.param == "in a loop" else 1):
        result = core.evolve_pairs(np.kron(TURN, TURN), START, [(0, 1), (2, 3)], 30)
    turn = np.linalg.matrix_power(TURN, 30)
    return result, turn @ START @ turn.conj().T


def assign(target, key, new):
    target[key] = new
    return target


def add_in_place(s):
    s += s[0]
    s @= H
    return s


def write_through_views(s):
    s = s.copy(order="F")
    s.reshape(s.shape).mT[0] = s[1]
    np.moveaxis(s, 0, 2).real[0] = 0.5
    return s


def shuffle(s):
    np.random.default_rng(0).shuffle(s)
    return s


CARRIED = {
    "astype": lambda s: s.astype(complex),
    "copy": lambda s: np.copy(s.copy("F")),
    "reshape": lambda s: s.mT.reshape(-1, 4),
    "ravel": lambda s: s.mT.ravel(),
    "flatten": lambda s: s.flatten(),
    "copyto": lambda s: (np.copyto(s, s[0], where=H > 0), s)[1],
    "where": lambda s: np.where(H > 0, s, 2 * s),
    "diag": lambda s: np.diag(np.diag(s[0])),
    "take": lambda s: s.take([1, 1], axis=0),
    "stack": lambda s: np.stack(collections.deque(s)),
    "vstack": lambda s: np.vstack([s[0], H]),
    "concatenate": lambda s: np.concatenate([s, s]),
    "append": lambda s: np.append(s, s[:1], axis=0),
    "insert": lambda s: np.insert(s, 1, s[3], axis=0),
    "delete": lambda s: np.delete(s, 1, axis=0),
    "repeat": lambda s: s.repeat(2, axis=0),
    "tile": lambda s: np.tile(s[0], (3, 1, 1)),
    "roll": lambda s: np.roll(s, 1, axis=0),
    "add": add_in_place,
    "subtract": lambda s: H - s,
    "multiply": lambda s: H * (2 * s[0, 0, 1].imag - s[1, 0, 0].conjugate()),
    "divide": lambda s: s / np.trace(s[0] @ s[1]).real,
    "negative": lambda s: -s * -s[0, 0, 0],
    "conjugate": lambda s: s.conj(),
    "matmul": lambda s: H @ s @ H,
    "dot": lambda s: s[0].dot(np.dot(H, s[1])),
    "tensordot": lambda s: np.tensordot(H, s, (0, 1)),
    "einsum": lambda s: np.einsum("nij,njk->ik", s, s),
    "kron": lambda s: np.kron(s[0], s[1]),
    "sum": lambda s: s.sum(axis=0) * np.sum(s),
    "mean": lambda s: s.mean(axis=0) * s.mean(),
    "average": lambda s: np.average(s, axis=0, weights=[1, 2, 3, 4]),
    "trace": lambda s: (s @ s).trace(0, 1, 2),
    "views": lambda s: np.broadcast_to(np.split(s[::-1].T.imag, 2, 2)[1], (3, 2, 2, 2)),
    "a view as floats": lambda s: s.view(float),
    "indexing": lambda s: s[[True, False, True, True], :, [1, 0, 0]],
    "assignment": lambda s: assign(np.empty_like(s), slice(None), [*s[::-1]]),
    "assignment of numbers": lambda s: assign(s, (1, 0), [s[0, 1, 1], 0.5]),
    "assignment through views": write_through_views,
    "shuffle": shuffle,
    "copy.copy": lambda s: copy.copy(copy.deepcopy(s)) * copy.deepcopy(s[0, 0, 1]),
    "pickle": lambda s: np.multiply(*pickle.loads(pickle.dumps([s[::2], s[0, 0, 1]]))),
    "bloch": lambda s: tmesh.bloch([s[0], s[2]]),
    "density": lambda s: tmesh.density(tmesh.bloch(s) / 2),
}


def save_and_load(s):
    np.save(file := io.BytesIO(), s)
    return np.load(io.BytesIO(file.getvalue()))


DROPPED = {
    "array": np.array,
    "asarray": np.asarray,
    "assignment into a plain array": lambda s: assign(np.empty(s.shape, complex), ..., s),
    "a plain sum in place": lambda s: np.zeros(s.shape, complex).__iadd__(s),
    "a positional out": lambda s: np.dot(H, s[0], np.empty((2, 2), complex)),
    "save": save_and_load,
    "linalg": lambda s: np.linalg.eigh(s).eigenvectors,
    "SciPy": lambda s: scipy.linalg.expm(s[0]),
    "abs": abs,
    "power": lambda s: s**2,
    "round": lambda s: s.round(3),
    "clip": lambda s: s.real.clip(0, 0.5),
    "sort": np.sort,
    "argsort": lambda s: s.argsort(),
    "prod": lambda s: s.prod(axis=0),
    "cumsum": lambda s: s.cumsum(axis=0),
    "std": lambda s: s.std(axis=0),
    "comparison": lambda s: s.real > 0.4,
    "float32": lambda s: s.astype(np.complex64),
}


def describe(x):
    return x.dtype, x.shape, x.flags.c_contiguous, x.flags.f_contiguous, x.tobytes()


@pytest.mark.parametrize("name", CARRIED)
def test_a_listed_operation_shows_numpys_bits_and_carries_the_value(name, pair):
    states, exact = pair
    bits = CARRIED[name](np.array(states))
    result = CARRIED[name](states)
    assert describe(result) == describe(bits)
    np.testing.assert_allclose(result.exact, CARRIED[name](exact), atol=1e-12)
    assert abs(result.exact - np.asarray(bits)).max() > 1e-7


@pytest.mark.parametrize("name", DROPPED)
def test_any_other_operation_gives_numpys_plain_result(name, pair):
    result = DROPPED[name](pair[0])
    assert type(result) is np.ndarray
    assert describe(result) == describe(DROPPED[name](np.array(pair[0])))


def test_the_manual_and_the_tests_have_the_whole_list():
    manual = Path(__file__).parents[4] / "docs" / "core.md"
    table = re.search(r"(?s)\| carries the value.*?\n\n", manual.read_text(encoding="utf-8"))[0]
    named = {*re.findall(r"`(\w+)`", table)} - {"States", "shuffle", "density", "bloch", "conj"}
    signs = {"add", "subtract", "multiply", "divide", "negative", "matmul", "conjugate"}
    assert named | signs == set(CARRYING)
    assert set(CARRYING) <= CARRIED.keys()


def test_a_matrix_that_is_overwritten_unseen_means_its_numbers_and_no_other_does(pair):
    states, exact = pair
    np.asarray(states)[1, 0, 1] = 0.25
    exact[1] = np.asarray(states)[1]
    for read in (lambda s: s), (lambda s: s[::-1].mT), (lambda s: s[:, 0]), np.ravel:
        np.testing.assert_allclose(read(states).exact, read(exact), atol=1e-12)


def test_a_write_that_numpy_sees_ends_a_value_even_with_equal_bits(pair):
    states, _ = pair
    bits = np.array(states)
    states[0] = bits[0]
    np.positive(bits[1:], out=states[1:])
    np.testing.assert_equal(states.exact, bits)


def test_a_refused_write_changes_no_value(pair):
    states, exact = pair
    states.flags.writeable = False
    with pytest.raises(ValueError, match="read-only"):
        states[0] = states[1]
    states.flags.writeable = True
    with pytest.raises(ValueError, match="broadcast"):
        states[0] = states
    np.testing.assert_allclose(states.exact, exact, atol=1e-12)


def test_states_copy_their_argument_with_its_value(pair):
    states, exact = pair
    copied = tmesh.States([states[1], np.eye(2) / 2])
    states[1] = 0
    copied.exact[...] = 0
    np.testing.assert_allclose(copied.exact, [exact[1], np.eye(2) / 2], atol=1e-12)
    with pytest.raises(tmesh.InvalidInput, match="not text"):
        tmesh.States("up")


def test_threads_fill_one_array_and_share_a_deferred_value():
    results = tmesh.open_core().purify(np.tile(START, (50, 1, 1)), 1)
    target = np.empty_like(results)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda n: assign(target, n, results[n]), range(len(target))))
    np.testing.assert_allclose(target.exact, np.tile(START, (50, 1, 1)), atol=1e-12)


def test_text_json_and_pictures_show_the_bits(pair):
    states, _ = pair
    bits = np.array(states)
    for show in repr, str, lambda s: f"{s[0, 0, 0].real:.9f} {s[0, 0, 1]!r} {s[1, 1, 1].real!r}":
        assert show(states) == show(bits)
    assert json.dumps([states.real.tolist(), states[0, 0, 0].real]) == json.dumps(
        [bits.real.tolist(), bits[0, 0, 0].real]
    )

    def draw(s):
        axes = Figure().subplots()
        axes.imshow(s[0].real)
        axes.plot(tmesh.bloch(s), s[:, 0, 0].real)
        axes.figure.savefig(file := io.BytesIO(), format="raw", dpi=20)
        return file.getvalue()

    assert draw(states) == draw(bits)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::UserWarning:qutip")
def test_qutip_and_qiskit_read_the_bits(pair):
    qutip, (states, _) = pytest.importorskip("qutip"), pair
    bits = np.array(states)
    assert np.array_equal((states[0, 0, 1] * qutip.Qobj(states[1])).full(), bits[0, 0, 1] * bits[1])
    qiskit = pytest.importorskip("qiskit.quantum_info")
    mixed, plain = (qiskit.DensityMatrix(x[0]).evolve(H) for x in (states, bits))
    assert qiskit.entropy(mixed) == qiskit.entropy(plain)


def test_an_unchecked_core_and_the_protocol_read_the_bits_and_return_plain_arrays(pair):
    states, _ = pair
    core = tmesh.open_core(tolerance=None)
    assert type(core.purify(states, 2)) is np.ndarray
    np.testing.assert_equal(core.purify([*states], 2), core.purify(np.array(states), 2))
    fused, plain = (
        tmesh.fuse([tmesh.Point(vector) for vector in tmesh.bloch(x)])
        for x in (states, np.array(states))
    )
    assert fused == plain


def test_the_standard_library_makes_numbers_that_mean_themselves(pair):
    heights = tmesh.bloch(pair[0])[:, 2]
    assert statistics.mean(heights) + 1 == pytest.approx(np.array(heights).mean() + 1)


@pytest.mark.filterwarnings("ignore::PendingDeprecationWarning")
def test_a_product_with_a_numpy_matrix_is_the_matrix_product(pair):
    state = pair[0][0]
    assert np.array_equal(state * np.asmatrix(H), np.array(state) @ H)


def test_a_named_tuple_in_a_list_keeps_its_value(pair):
    states, exact = pair
    couple = collections.namedtuple("Couple", "first second")(*states[:2])
    assert np.allclose(tmesh.States([couple]).exact[0], exact[:2], rtol=0, atol=1e-12)


def test_a_small_partial_trace_keeps_no_copy_of_its_large_operand():
    core, x = tmesh.open_core(), np.eye(64, dtype=complex) / 64
    for _ in range(20):
        core.partial_trace(x, 0)
    tracemalloc.start()
    results = [core.partial_trace(x, 0) for _ in range(100)]
    held, _ = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert held < 10 * x.nbytes
    assert np.array_equal(results[-1].exact, np.eye(2) / 2)


def test_an_invalid_operand_is_refused_beside_an_empty_batch():
    compile_packing_kernels()
    with pytest.raises(tmesh.InvalidInput, match="holds nan"):
        tmesh.open_core().interfere(np.empty((0, 2, 2)), np.full((2, 2), np.nan))
