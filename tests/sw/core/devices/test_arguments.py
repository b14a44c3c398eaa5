"""Hostile arguments of device calls: refused by name, alike on all devices, and without a trace."""

from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import numpy as np
import pytest
from hypothesis import assume, example, given, settings
from hypothesis import strategies as st

import tmesh
from tests.sw import hostile
from tests.sw.cores import open_named
from tests.sw.float_core import open_float64
from tmesh.core.devices import TensorEngine
from tmesh.core.tensor.golden.reference import SYMMETRIC

LSB = 2.0**-16
RHO = np.array([[0.75, 0.125 - 0.25j], [0.125 + 0.25j, 0.25]])
JOINT = np.kron(RHO, RHO.conj())
U = np.asarray(SYMMETRIC)
PAIRS = np.array([[0, 1], [2, 1]])


class Call(NamedTuple):
    """A device call with one argument left open: the argument's name, a good value, its kind."""

    argument: str
    good: Any
    kind: str
    call: Callable[[TensorEngine, Any], object]


CALLS = [
    Call("a", RHO, "complex", lambda d, x: d.kron(x, RHO)),
    Call("b", RHO, "complex", lambda d, x: d.kron(RHO, x)),
    Call("u", U, "complex", lambda d, x: d.conjugate(x, JOINT)),
    Call("x", JOINT, "complex", lambda d, x: d.conjugate(U, x)),
    Call("x", JOINT, "complex", lambda d, x: d.partial_trace(x)),
    Call("u", U, "complex", lambda d, x: d.evolve(x, RHO, RHO)),
    Call("a", RHO, "complex", lambda d, x: d.evolve(U, x, RHO)),
    Call("b", RHO, "complex", lambda d, x: d.evolve(U, RHO, x, weight=True)),
    Call("u", U, "complex", lambda d, x: d.evolve_pairs(x, [RHO] * 3, PAIRS)),
    Call("states", np.array([RHO] * 3), "complex", lambda d, x: d.evolve_pairs(U, x, PAIRS)),
    Call("pairs", PAIRS, "pairs", lambda d, x: d.evolve_pairs(U, [RHO] * 3, x)),
    Call("a", RHO, "complex", lambda d, x: d.interfere(x, RHO)),
    Call("a", RHO, "complex", lambda d, x: d.purify(x, 4)),
    Call("a", RHO, "complex", lambda d, x: d.purity(x)),
    Call("x", RHO, "complex", lambda d, x: d.eigvalsh(x)),
    Call("x", JOINT, "complex", lambda d, x: d.eigh(x)),
    Call("x", JOINT, "complex", lambda d, x: d.entropy(x)),
    Call("x", RHO, "complex", lambda d, x: d.entropy(x, diagonal=True)),
]

#: Numbers and words among the arguments.
OPTIONS = [
    ("keep", hostile.NO_INTEGERS, lambda d, x: d.partial_trace(JOINT, keep=[x])),
    ("keep", [x for x in hostile.NO_INTEGERS if not np.ndim(x)],
     lambda d, x: d.partial_trace(JOINT, keep=x)),
    ("kappa", hostile.NO_INTEGERS, lambda d, x: d.purify(RHO, x)),
    ("repeats", [*hostile.NO_INTEGERS, -1], lambda d, x: d.evolve_pairs(U, [RHO] * 3, PAIRS, x)),
    ("weight", hostile.NO_FLAGS, lambda d, x: d.evolve(U, RHO, RHO, weight=x)),
    ("diagonal", hostile.NO_FLAGS, lambda d, x: d.entropy(RHO, diagonal=x)),
]  # fmt: skip


@pytest.fixture(scope="module")
def exact() -> Iterator[list[TensorEngine]]:
    """The two devices that take no time to build."""
    with open_float64() as one, tmesh.open_core("model") as other:
        yield [one, other]


def is_huge(x: Any) -> bool:
    return x.dtype.kind in "fc" and bool(1e100 < abs(x.real).max() < np.inf)


def refusal(
    device: TensorEngine, call: Callable[[TensorEngine, Any], object], value: object
) -> str:
    """The error for a value."""
    with pytest.raises(tmesh.InvalidInput) as caught:
        call(device, value)
    return str(caught.value)


def outcome(
    device: TensorEngine, call: Callable[[TensorEngine, Any], object], value: object
) -> str:
    """The error for a value, or nothing."""
    try:
        call(device, value)
    except tmesh.InvalidInput as error:
        return str(error)
    return ""


@pytest.mark.slow
@settings(max_examples=200)
@given(st.data())
def test_a_hostile_array_is_refused_by_name(exact: list[TensorEngine], data: st.DataObject) -> None:
    number = data.draw(st.integers(0, len(CALLS) - 1))
    argument, good, kind, call = CALLS[number]
    value = data.draw(hostile.spoiled(kind, good))
    if call.__code__.co_names[0] in ("eigh", "eigvalsh"):  # a huge entry is only another scale
        assume(not (np.shape(good) == getattr(value, "shape", ()) and is_huge(value)))
    errors = {refusal(device, call, value) for device in exact}
    assert len(errors) == 1, "devices disagree"
    assert hostile.names(errors.pop(), argument)
    for device in exact:
        assert outcome(device, call, good) == ""


@pytest.mark.parametrize("number", range(len(CALLS)))
def test_every_kind_of_hostile_array_is_refused(exact: list[TensorEngine], number: int) -> None:
    """Each way to spoil each argument once, which the random draws need not reach."""
    argument, good, kind, call = CALLS[number]
    for way, spoil in hostile.KINDS[kind].items():
        value = spoil(good)
        errors = {refusal(device, call, value) for device in exact}
        assert len(errors) == 1, way
        assert hostile.names(errors.pop(), argument), way


@pytest.mark.parametrize("number", range(len(OPTIONS)))
def test_a_hostile_option_is_refused_by_name(exact: list[TensorEngine], number: int) -> None:
    argument, values, call = OPTIONS[number]
    for value in values:
        errors = {refusal(device, call, value) for device in exact}
        assert len(errors) == 1
        error = errors.pop()
        assert error.startswith(f"{argument} must be")
        assert len(error) < 120
        assert "\n" not in error


def test_numpy_scalars_are_taken_for_numbers(exact: list[TensorEngine]) -> None:
    for device in exact:
        for kind in (np.int8, np.int64, np.uint8, np.array):
            assert device.partial_trace(JOINT, keep=kind(0)).shape == (2, 2)
            assert device.purify(RHO, kind(4)).shape == (2, 2)
        assert len(device.evolve(U, RHO, RHO, weight=np.True_)) == 3  # type: ignore[call-overload]


def test_harmless_arrays_give_the_same_results(exact: list[TensorEngine]) -> None:
    """Read-only, strided, other byte orders and widths, lists: all are the numbers they hold."""
    wide = np.zeros((2, 2, 3), dtype=np.complex128)
    wide[:, :, 0] = RHO
    fixed_ = RHO.copy()
    fixed_.setflags(write=False)
    for device in exact:
        wanted = device.purify(RHO, 2)
        for same in (
            wide[:, :, 0], fixed_, RHO.tolist(), RHO.astype(">c16"), RHO.astype(np.complex64),
            RHO.astype(np.clongdouble), np.asfortranarray(RHO),
        ):  # fmt: skip
            np.testing.assert_array_equal(device.purify(same, 2), wanted)
        wanted = device.evolve_pairs(U, [RHO] * 3, PAIRS)
        for kind in (np.int8, np.uint64, ">i4"):
            evolved = device.evolve_pairs(U, [RHO] * 3, PAIRS.astype(kind))
            np.testing.assert_array_equal(evolved, wanted)


# The edges of the ranges: some LSB around each limit, off the grid and on it.

steps = st.floats(-2, 7, allow_nan=False)
directions = st.integers(0, 10**6).map(lambda seed: np.random.default_rng(seed).normal(size=(2, 3)))


def is_state(rho: Any) -> None:
    diagonal = np.diagonal(rho, axis1=-2, axis2=-1).real
    assert np.all((diagonal >= 0) & (diagonal <= 1))
    np.testing.assert_array_equal(diagonal.sum(axis=-1), 1)
    assert np.linalg.eigvalsh(rho).min() >= -4 * LSB


@settings(max_examples=50)
@given(steps, steps, directions)
@example(trace=1.0, excess=4.0, r=np.random.default_rng(0).normal(size=(2, 3)))
def test_density_matrices_at_the_edge(
    exact: list[TensorEngine], trace: float, excess: float, r: Any
) -> None:
    """One verdict; results are states, and a device takes them back."""
    r = r / np.linalg.norm(r, axis=1, keepdims=True) * (1 + 2 * excess * LSB)
    a, b = tmesh.density(r) + np.eye(2) * trace * LSB / 2
    for call in (
        lambda d, x: d.purify(x, 1),
        lambda d, x: d.evolve(U, x, x),
        lambda d, x: d.entropy(x),
        lambda d, x: d.purity(x),
    ):
        errors = {outcome(device, call, a) for device in exact}
        assert len(errors) == 1
    if errors != {""} or outcome(exact[0], lambda d, x: d.purity(x), b):
        return
    for device in exact:
        assert 0.5 <= device.purity(a) <= 1
        assert device.entropy(a) >= 0
        state, visibility = device.interfere(a, b)
        assert 0.5 <= visibility <= 1
        first, second, weight = device.evolve(U / 8, a, b, weight=True)
        assert 2**-8 <= weight <= 1
        for rho in (state, first, second, device.purify(a, 1), device.purify(b, 8)):
            is_state(rho)
            device.purify(rho, 2)


@pytest.mark.parametrize("name", ["float64", "model"])
def test_a_device_takes_back_the_states_that_it_returns(name: str) -> None:
    """Operands lie on the grid, with the longest Bloch vectors that their traces allow."""
    rng, one = np.random.default_rng(16), 2**16
    r = rng.normal(size=(4000, 3))
    r *= (one + rng.uniform(4, 12, (4000, 1))) / np.linalg.norm(r, axis=1, keepdims=True)
    x, y, z = r.T / 2
    middle = (one + rng.integers(-3, 4, 4000)) / 2
    rho = np.round([[middle + z, x - 1j * y], [x + 1j * y, middle - z]]).transpose(2, 0, 1) / one
    rho = rho[np.linalg.eigvalsh(rho)[:, 0] > -3.999 / one]
    assert len(rho) > 1000
    with open_named(name) as device:
        states = [device.purify(rho, 1), device.purify(rho, 2), device.interfere(rho, rho)[0]]
        for state in (*states, *device.evolve(np.eye(4) / 4, rho, rho[::-1])):
            assert np.linalg.eigvalsh(np.round(state * one)).min() >= -4 - 1e-9
            device.purity(state)


@settings(max_examples=40)
@given(st.floats(-3, 3), st.sampled_from([2, 4]), st.integers(0, 10**6), st.booleans())
def test_norms_at_the_edge_of_the_format(
    exact: list[TensorEngine], steps: float, n: int, seed: int, diagonal: bool
) -> None:
    rng = np.random.default_rng(seed)
    g = rng.normal(size=(n, n)) + 1j * rng.normal(size=(n, n))
    vectors = np.eye(n) if diagonal else np.linalg.qr(g)[0]
    values = rng.uniform(-1, 1, n)
    values[0] = rng.choice([-1, 1]) * (2 + steps * LSB)
    x = vectors @ np.diag(values) @ vectors.conj().T
    calls = [lambda d, x: d.eigvalsh(x), lambda d, x: d.eigh(x)]
    if n == 4:
        calls += [lambda d, x: d.conjugate(np.eye(4), x), lambda d, x: d.partial_trace(x, 1)]
    else:
        calls += [lambda d, x: d.kron(np.eye(2), x), lambda d, x: d.kron(x, np.eye(2))]
    for call in calls:
        assert len({outcome(device, call, x) for device in exact}) == 1


@pytest.mark.parametrize("x", [2 - 2.0**-24, 2 - LSB / 2, -2.0, -2 + 2.0**-30, 2 - 2.0**-17])
def test_a_value_that_rounds_to_2_is_refused_or_scaled(exact: list[TensorEngine], x: float) -> None:
    for device in exact:
        with pytest.raises(tmesh.InvalidInput, match=r"x must have a spectral norm below 2, not 2"):
            device.conjugate(np.eye(4), np.diag([x, 0, 0, 0]))
        np.testing.assert_allclose(device.eigvalsh(np.diag([x, 0])), sorted([0, x]), atol=2 * LSB)
        np.testing.assert_allclose(device.eigvalsh(np.diag([2 - LSB, 0])), [0, 2 - LSB], atol=LSB)


@settings(max_examples=60)
@given(st.floats(-30, 30), directions, st.booleans())
def test_weights_at_the_limit(exact: list[TensorEngine], off: float, r: Any, unitary: bool) -> None:
    """The core's roundings decide whether a weight is below 2⁻⁸; float64 follows them."""
    r = np.rint(r / np.linalg.norm(r, axis=1, keepdims=True) * 0.9 / LSB) * LSB
    a, b = tmesh.density(r)
    gate = np.eye(4) if unitary else U
    p = np.trace(gate @ np.kron(a, b) @ gate.conj().T).real
    u = gate * np.sqrt((2**-8 + off * LSB) / p)
    errors = [outcome(device, lambda d, u: d.evolve(u, a, b), u) for device in exact]
    assert all(error.startswith("u: the weight") for error in errors) or not any(errors)


@pytest.mark.slow
def test_the_core_gives_the_same_verdicts(exact: list[TensorEngine]) -> None:
    """A fixed table on the Verilated core: its refusals and its answers are the model's."""
    edge = np.diag([2 - 2.0**-24, 0])
    table: list[Callable[[TensorEngine], object]] = [
        lambda d: d.eigvalsh(edge),
        lambda d: d.eigvalsh(np.diag([2 - LSB, 0])),
        lambda d: d.partial_trace(1.5 * np.eye(4)),
        lambda d: d.conjugate((1 + 1j) * 1e200 * np.eye(4), np.eye(4) / 4),
        lambda d: d.purify(np.diag([1 + 3 * LSB, -2 * LSB]), 1),
        lambda d: d.evolve(np.eye(4) * 2**-4, RHO, RHO, weight=True)[2],
        lambda d: d.evolve(np.eye(4) * (2**-4 - LSB), RHO, RHO),
    ]
    with tmesh.open_core("verilator") as core:
        for call in table:
            answers = []
            for device in (exact[1], core):
                try:
                    answers.append(call(device))
                except tmesh.InvalidInput as error:
                    answers.append(str(error))
            np.testing.assert_array_equal(*answers)
