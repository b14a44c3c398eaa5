"""A short call on `model` uses the kernels that are loaded, and does not wait for the others."""

from collections import Counter
from unittest import mock

import numpy as np
import pytest

from tests.sw.core.tensor.test_tuned_matrices import COUNT, attempt, draw_states, draw_unitaries
from tmesh import InvalidInput, density
from tmesh.core.compiler import loading
from tmesh.core.devices.software import open_golden, open_model
from tmesh.core.tensor.golden import operations

CALLS = "kron", "conjugate", "partial_trace", "evolve", "evolve_pairs", "purify"


@pytest.fixture(autouse=True)
def plain_steps(monkeypatch):
    """Forget all kernels, and return a spy on NumPy's commands."""
    monkeypatch.setattr(loading, "functions", {})
    monkeypatch.setattr(loading, "_short_calls", Counter())
    monkeypatch.setattr(operations, "execute", mock.Mock(wraps=operations.execute))
    return operations.execute


def draw_operands(name, count):
    rng = np.random.default_rng(count)
    u = draw_unitaries(rng)
    a, b = draw_states(rng, 2, count, length=0.8)
    joints = np.array([np.kron(*factors) for factors in zip(a, b, strict=True)])
    return {
        "kron": (a, b),
        "conjugate": (u, joints),
        "partial_trace": (joints,),
        "evolve": (u, a, b),
        "evolve_pairs": (u, np.concatenate([a, b]), np.arange(2 * count).reshape(-1, 2)),
        "purify": (a, 2),
    }[name]


@pytest.mark.parametrize("name", CALLS)
def test_a_short_call_uses_a_kernel_only_after_a_long_call_has_loaded_it(name, plain_steps):
    model, short = open_model(), draw_operands(name, 3)
    expected = attempt(open_golden(), name, *short)
    model.entropy(np.eye(2) / 2)  # it loads the compiler, and other kernels
    loaded = set(loading.functions)
    assert attempt(model, name, *short) == expected
    assert set(loading.functions) == loaded

    attempt(model, name, *draw_operands(name, COUNT))
    plain_steps.reset_mock()
    assert attempt(model, name, *short) == expected
    assert not plain_steps.called


def test_numpy_repeats_the_pairs_whose_careful_kernel_is_missing(plain_steps):
    model = open_model()
    u, states, pairs = draw_operands("evolve_pairs", COUNT)
    model.evolve_pairs(u, states, pairs, 10)  # too long for the pass of short sweeps
    loaded = set(loading.functions)
    work = u, density([[0, 0, 1]] * 2), [(0, 1)]
    outcome = attempt(model, "evolve_pairs", *work)
    assert plain_steps.called
    assert set(loading.functions) == loaded
    assert outcome == attempt(open_golden(), "evolve_pairs", *work)


@pytest.mark.parametrize("name", CALLS)
def test_a_loop_of_short_calls_loads_their_kernel(name, plain_steps):
    model, work = open_model(), draw_operands(name, 1)
    for _ in range(loading.FEW_CALLS + 5):
        getattr(model, name)(*work)
    assert plain_steps.call_count == loading.FEW_CALLS


def test_an_operator_that_changes_in_place_is_checked_again():
    model, (u, states, pairs) = open_model(), draw_operands("evolve_pairs", 2)
    model.evolve_pairs(u, states, pairs)
    u *= 1.1
    with pytest.raises(InvalidInput, match=r"^u must have a spectral norm of at most 1"):
        model.evolve_pairs(u, states, pairs)
