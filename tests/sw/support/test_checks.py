"""Numbers and arrays at the border of every public call that is not a device's."""

import json
from array import array
from collections import deque
from collections.abc import Callable
from typing import Any

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import tmesh
from tests.sw import hostile
from tmesh.core.config import CONFIGS
from tmesh.core.devices.golden_engine import EngineModel
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.numeric import Q, round_shift, saturate
from tmesh.core.tensor.golden import bounds, cordic, jacobi, operations, reference
from tmesh.core.tensor.golden.cordic import CordicFormat
from tmesh.simulation.swarm import Scenario
from tmesh.support import checks
from tmesh_lab.experiments.linear import linear

RHO = np.array([[0.75, 0.125 - 0.25j], [0.125 + 0.25j, 0.25]])
JOINT = np.kron(RHO, RHO)
R = np.array([[0, 0, 0.5], [0.25, 0, 0]])

#: Functions of one array: the argument's name, its kind, a good value.
ARRAYS: list[tuple[str, str, Any, Callable[[Any], object]]] = [
    ("rho", "complex", RHO, tmesh.bloch),
    ("r", "real", R, tmesh.density),
]


@pytest.mark.parametrize("number", range(len(ARRAYS)))
def test_a_hostile_array_is_refused_by_name(number: int) -> None:
    argument, kind, good, call = ARRAYS[number]
    call(good)
    for way, spoil in hostile.KINDS[kind].items():
        with pytest.raises(tmesh.InvalidInput) as caught:
            call(spoil(good))
        assert hostile.names(str(caught.value), argument), way
    if kind in ("complex", "real"):
        for value in (np.nan, np.inf, -np.inf):
            with pytest.raises(tmesh.InvalidInput) as caught:
                call(hostile.with_number(good, value))
            assert hostile.names(str(caught.value), argument), value
    for value in (1e200, 1e-200, 5e-324, 1e308, -0.0):
        if kind in ("complex", "real"):
            finite_or_refused(argument, lambda v=value: call(hostile.with_number(good, v)))


def finite_or_refused(argument: str, call: Callable[[], object]) -> None:
    try:
        result = call()
    except tmesh.InvalidInput as error:
        result, named = 0.0, hostile.names(str(error), argument)
    else:
        named = True
    assert named
    if isinstance(result, np.ndarray | float):
        assert np.all(np.isfinite(result))


#: Calls of the functions behind the devices, each with a bad argument.
INTEGERS, HALVES, FORMAT = np.array([1, 2]), np.array([0.5, 1.5]), CordicFormat(16)
HUGE = (1 + 1j) * 1e200 * np.eye(4)
PURE: list[tuple[str, Callable[[], object]]] = [
    ("u or x is too large", lambda: reference.conjugate(HUGE, np.eye(4) / 4)),
    ("u or x is too large", lambda: reference.evolve(HUGE, RHO, RHO)),
    ("a or b is too large", lambda: reference.kron(HUGE[:2, :2], HUGE[:2, :2])),
    ("u: the trace must be positive, not 0", lambda: reference.evolve(0 * HUGE, RHO, RHO)),
    ("x is too large", lambda: reference.partial_trace(np.full((4, 4), 1e308), 0)),
    ("keep must be 0 or 1, not 5", lambda: reference.partial_trace(JOINT, 5)),
    ("kappa must be a power of two, not 3", lambda: reference.purify(RHO, 3)),
    ("a is too large", lambda: reference.purify(HUGE[:2, :2], 2)),
    ("a: the trace must be positive", lambda: reference.purify(np.zeros((2, 2)), 2)),
    (r"a holds \(nan", lambda: reference.purify(RHO * np.nan, 2)),
    ("x must have shape", lambda: reference.entropy(np.zeros((2, 3)))),
    ("eta must be real numbers", lambda: reference.partial_swap(1j)),  # type: ignore[arg-type]
    ("rho is too large", lambda: tmesh.bloch(np.diag([1.7e308, -1.7e308]))),
    ("rho is not Hermitian: it differs from its adjoint by 0.2",
     lambda: tmesh.bloch([[0.5, 0.3], [0.1, 0.5]])),
    ("x must be real numbers, not complex128", lambda: Q(2, 16).quantise([0.5j])),
    ("x holds 1e.308, which does not fit", lambda: Q(2, 16).quantise([1e308])),
    ("f must be an integer, not 16.0", lambda: Q(2, 16.0)),  # type: ignore[arg-type]
    ("i must be an integer, not True", lambda: Q(True, 4)),
    ("n must be integers", lambda: Q(2, 4).value(np.array([0.5]))),  # type: ignore[arg-type]
    ("x must be integers", lambda: round_shift(np.array([0.5]), 1)),  # type: ignore[arg-type]
    ("x must be integers", lambda: saturate(np.array([0.5]), 4)),  # type: ignore[arg-type]
    ("f must be an integer, not 8.0", lambda: CordicFormat(8.0)),  # type: ignore[arg-type]
    ("x holds 131072, which does not fit Q",
     lambda: operations.execute(Opcode.KRON, *np.full((2, 4, 4, 2), [[[[0]]], [[[1 << 17]]]]), 16)),
    ("packet must be uint32", lambda: EngineModel(CONFIGS["ecpix5-map"]).execute(np.zeros((2, 2)))),
    ("x is not Hermitian: it differs from its adjoint by 0.3",
     lambda: reference.entropy(np.array([[0.5, 0.3], [0, 0.5]]))),
    ("f must be an integer, not nan", lambda: bounds.entropy(np.nan)),  # type: ignore[arg-type]
    ("f must be from 2 to 16, not 2000", lambda: bounds.entropy(2000)),
    ("f must be an integer, not 16.0", lambda: bounds.evolve(1.0, 16.0)),  # type: ignore[arg-type]
    ("p must be positive, not 0", lambda: bounds.evolve(0.0, 16)),
    ("shift must be from 0 to 62, not 70", lambda: round_shift(INTEGERS, 70)),
    ("shift must be from 0 to 62, not -1", lambda: round_shift(INTEGERS, -1)),
    ("shift must be an integer, not 1.5", lambda: round_shift(INTEGERS, 1.5)),  # type: ignore[arg-type]
    ("width must be from 1 to 62, not 0", lambda: saturate(INTEGERS, 0)),
    ("width must be an integer, not 4.0", lambda: saturate(INTEGERS, 4.0)),  # type: ignore[arg-type]
    ("slack must be at least 0, not -1", lambda: saturate(INTEGERS, 4, -1)),
    ("x must be integers, not float64", lambda: cordic.vector(HALVES, INTEGERS, FORMAT)),
    ("y must be integers, not float64", lambda: cordic.vector(INTEGERS, HALVES, FORMAT)),
    ("z must be integers, not float64", lambda: cordic.rotate(INTEGERS, INTEGERS, HALVES, FORMAT)),
    (r"x, y and z must broadcast, not \(2,\), \(2,\), \(3,\)",
     lambda: cordic.transform(INTEGERS, INTEGERS, np.arange(3), False, FORMAT)),
    (r"x must be integers \(..., n, n, 2\), not float64",
     lambda: jacobi.eigh(np.full((2, 2, 2), 0.5), 16, vectors=True)),  # type: ignore[arg-type]
    (r"x must be integers \(..., n, n, 2\), n 2 or 4, not \(3, 3, 2\)",
     lambda: jacobi.eigh(np.zeros((3, 3, 2), dtype=np.int64), 16, vectors=True)),
    (r"x holds 131072, which does not fit Q\(2,16\)",
     lambda: jacobi.eigh(np.full((4, 4, 2), 1 << 17), 16, vectors=False)),
    ("vectors must be True or False, not 2",
     lambda: jacobi.eigh(np.zeros((2, 2, 2), np.int64), 16, vectors=2)),  # type: ignore[arg-type]
    ("config must be a name or a CoreConfig, not list", lambda: tmesh.open_core("model", [])),  # type: ignore[arg-type]
    ("trace must be a path, not 5", lambda: tmesh.open_core("verilator", trace=5)),  # type: ignore[arg-type]
    ("trace must be a path, not True", lambda: tmesh.open_core("verilator", trace=True)),  # type: ignore[arg-type]
]  # fmt: skip


@pytest.mark.parametrize(("reason", "call"), PURE)
def test_a_pure_function_refuses_by_name(reason: str, call: Callable[[], object]) -> None:
    with pytest.raises(tmesh.InvalidInput, match=f"^{reason}"):
        call()


def test_containers_are_lists_tuples_ranges_and_arrays() -> None:
    """NumPy reads more: the bytes of a buffer, and truth values in a deque as numbers."""
    for good in ([1, 2], (1, 2), range(1, 3), np.array([1, 2]), [np.int8(1), np.array(2)]):
        np.testing.assert_array_equal(checks.integers("n", good), [1, 2])
    data = b"\1\2"
    sequences: list[Any] = [deque([True, 2]), deque([1, 2]), array("b", data), [[1], deque([2])]]
    buffers: list[Any] = [data, bytearray(data), memoryview(data), [bytearray(data)]]
    for bad in (*sequences, *buffers, {1, 2}, {1: 2}):
        with pytest.raises(tmesh.InvalidInput, match=r"^n must be integers"):
            checks.integers("n", bad)


@settings(max_examples=100)
@given(st.data(), st.lists(st.integers(1, 3), min_size=1, max_size=4))
def test_a_truth_value_is_found_at_any_place(data: st.DataObject, shape: list[int]) -> None:
    """Nested lists of numbers are an array; one truth value anywhere among them is refused."""
    entries: Any = np.arange(int(np.prod(shape)), dtype=object).reshape(shape)
    np.testing.assert_array_equal(checks.reals("x", entries.tolist()), entries.astype(float))
    entries.flat[data.draw(st.integers(0, entries.size - 1))] = data.draw(st.booleans())
    with pytest.raises(tmesh.InvalidInput, match=r"^x must be real numbers, not bool"):
        checks.reals("x", entries.tolist())


@pytest.mark.parametrize("value", ["5", b"5", [1, "a"]])
def test_text_in_place_of_a_number_is_called_text(value):
    with pytest.raises(tmesh.InvalidInput, match=r"^hertz must be real numbers, not text$"):
        checks.real("hertz", value)


def test_integers_are_those_of_python_and_numpy() -> None:
    for good in (3, np.int8(3), np.uint64(3), np.array(3)):
        assert type(checks.integer("n", good)) is int
    for bad in hostile.NO_INTEGERS:
        with pytest.raises(tmesh.InvalidInput, match="n must be an integer"):
            checks.integer("n", bad)
    with pytest.raises(tmesh.InvalidInput, match="n must be from 0 to 4, not one of 20001 bits"):
        checks.integer("n", 1 << 20_000, least=0, most=4)


SMALL = Scenario(agents=6, topology={"kind": "complete"}, device="model")
BAD_SEEDS = [*hostile.NO_INTEGERS, -1, np.int64(-1), 1 << 64, 1 << 20_000]


def test_a_seed_may_be_numpys() -> None:
    for kind in (np.int64, np.uint8, np.array):
        result = tmesh.run(SMALL, seed=kind(1))
        assert json.loads(result.to_json()) == json.loads(tmesh.run(SMALL, seed=1).to_json())
    assert linear(np.int64(10), np.int64(1)) == linear(10, 1)


@pytest.mark.parametrize("number", range(len(BAD_SEEDS)))
def test_a_bad_seed_is_refused(number: int) -> None:
    seed: Any = BAD_SEEDS[number]
    with tmesh.open_core("model", "ulx3s-25f-tensor") as device:
        for call in (
            lambda: tmesh.run(SMALL, device, seed),
            lambda: linear(10, seed),
        ):
            with pytest.raises(tmesh.InvalidInput, match="seed must be"):
                call()
        for seeds in (0, True, 2.0, None):
            with pytest.raises(tmesh.InvalidInput, match="seeds must be"):
                linear(seeds)  # type: ignore[arg-type]
        with pytest.raises(tmesh.InvalidInput, match="scenario must be a Scenario, not str"):
            tmesh.run("swarm.toml", device)  # type: ignore[arg-type]
        with pytest.raises(tmesh.InvalidInput, match="device must be an open core, not str"):
            tmesh.run(SMALL, "model")  # type: ignore[arg-type]


def test_an_integer_with_only_an_upper_limit_names_that_limit() -> None:
    with pytest.raises(ValueError, match=r"^count must be at most 3, not 4$"):
        checks.integer("count", 4, most=3)
