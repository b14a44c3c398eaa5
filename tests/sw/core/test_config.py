"""Configurations: every legal one answers everything, and each field is checked."""

import dataclasses
import math
from typing import Any

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tmesh.core.config import CONFIGS, CoreConfig, core_config
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.numeric import Q
from tmesh_hw.digest import build_digest

FIELDS = {field.name: field.type for field in dataclasses.fields(CoreConfig)}
INTEGERS = [name for name, kind in FIELDS.items() if kind is int]
TRUTHS = [name for name, kind in FIELDS.items() if kind is bool]


@st.composite
def configurations(draw: st.DrawFn) -> CoreConfig:
    """Any legal one."""
    clock = draw(st.floats(min_value=1e-3, max_value=1e12))
    named = draw(st.sampled_from(list(CONFIGS.values())))
    if named.tensor_interval:
        clock = draw(st.floats(min_value=1, max_value=2e9))
        states, links = (1 << draw(st.integers(2, 14)) for _ in range(2))
        return dataclasses.replace(named, clock_hz=clock, tensor_states=states, tensor_links=links)
    f, link = draw(st.integers(14, 16)), draw(st.sampled_from((32, 64, 128)))
    return dataclasses.replace(named, clock_hz=clock, f=f, link=link)


@given(configurations())
@settings(max_examples=300)
def test_every_legal_configuration_answers_every_property(config: CoreConfig) -> None:
    """All properties that the class has, now and later."""
    for name, member in vars(CoreConfig).items():
        if isinstance(member, property):
            getattr(config, name)
    assert config.q == Q(2, config.f)
    for operation in Opcode:
        assert isinstance(operation.available(config), bool)
    assert eval(repr(config), {"CoreConfig": CoreConfig}) == config


@given(configurations(), st.sampled_from([np.int64, np.uint32, np.int32]))
@settings(max_examples=100)
def test_equal_configurations_look_equal(config: CoreConfig, kind: Any) -> None:
    """NumPy's scalars are what Python's are, so one circuit has one name and one digest."""
    values = {name: kind(getattr(config, name)) for name in INTEGERS}
    values |= {name: np.bool_(getattr(config, name)) for name in TRUTHS}
    same = CoreConfig(**values, clock_hz=np.float64(config.clock_hz))
    assert same == config
    assert repr(same) == repr(config)
    assert hash(same) == hash(config)


def test_one_circuit_has_one_digest() -> None:
    one = CoreConfig(f=np.int64(16), eigenvectors=np.True_, clock_hz=100_000_000)
    assert build_digest(one) == build_digest(CoreConfig())


@pytest.mark.parametrize("name", INTEGERS)
@pytest.mark.parametrize(
    "value", [True, False, np.True_, 4.0, np.float64(4), "4", None, 4 + 0j, [4]]
)
def test_a_field_of_integers_takes_integers_alone(name: str, value: Any) -> None:
    with pytest.raises(ValueError, match=f"^{name} must be an integer, not "):
        CoreConfig(**{name: value})


@pytest.mark.parametrize("name", TRUTHS)
@pytest.mark.parametrize("value", [1, 0, 1.0, "yes", None, np.int64(1)])
def test_a_flag_takes_truth_values_alone(name: str, value: Any) -> None:
    with pytest.raises(ValueError, match=f"^{name} must be True or False, not "):
        CoreConfig(**{name: value})


@pytest.mark.parametrize(
    "value", [math.nan, math.inf, -math.inf, 0, -1.0, True, "1e8", None, 1j, 10**400]
)
def test_a_clock_that_does_not_tick_is_refused(value: Any) -> None:
    with pytest.raises(ValueError, match=r"^clock_hz (must|holds) "):
        CoreConfig(clock_hz=value)


@pytest.mark.parametrize("name", ["ecpix5", "icebreaker", "narrow"])
def test_a_retired_configuration_is_refused_by_name(name: str) -> None:
    with pytest.raises(ValueError, match=f"^config '{name}' is retired; use .*tensor"):
        core_config(name)
