"""Restores the old attributes and methods of `Scenario`, computed from its current fields."""

from collections.abc import Mapping
from typing import Any

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.legacy.first_release.patches.tools import Function, add_attribute, add_method, wrap
from tmesh.legacy.first_release.scenario_keys import ADVICE, BEATS_PER_ROUND, REMOVED, RULES
from tmesh.simulation.swarm import Scenario


def _read_key(scenario: Scenario, key: str) -> Any:
    rules = scenario.swarm_rules(16)
    return {
        **{name: getattr(rules, name) for name in RULES},
        **{name: value for name, (value, _) in REMOVED.items()},
        "adversary": next(iter(scenario.byzantine), "stubborn"),
        "timeout": round(rules.epoch_beats / BEATS_PER_ROUND),
        "rounds": round(scenario.seconds / rules.beat / BEATS_PER_ROUND),
        "states": None,
        "folder": ".",
    }[key]


for _key in ADVICE.keys() - {"faulty"}:  # `faulty` is still a property
    add_attribute(Scenario, _key, ADVICE[_key], lambda self, key=_key: _read_key(self, key))

add_attribute(
    Scenario, "round_seconds", "use swarm_rules(f).beat", lambda self: 2 * self.swarm_rules(16).beat
)


@wrap("model_copy", Scenario)
def _copy(
    copy: Function, self: Scenario, *, update: Mapping[str, Any] | None = None, deep: bool = False
) -> Any:
    """Wrap `Scenario.model_copy`, so that deprecated keys in `update` still take effect.

    A plain copy skips validation, which is the step that translates these keys.
    """
    if update and update.keys() & ADVICE.keys():
        return self.varied(**update)
    return copy(self, update=update, deep=deep)


@add_method(Scenario, "call Scenario itself", of_class=True)
def checked(cls: type[Scenario], **values: Any) -> Scenario:
    """Create a `Scenario` from keyword arguments. Raises `InvalidInput` if they fail validation."""
    return cls(**values)


@add_method(Scenario, "use Scenario.beliefs")
def initial_evidence(
    self: Scenario, rng: np.random.Generator, lying: BoolArray, there: BoolArray
) -> FloatArray:
    """Return the agents' initial probabilities for each outcome, (selected agents, outcomes).

    `lying` is a mask of the Byzantine agents, and `there` a mask of the agents to return.
    """
    return self.beliefs(rng, lying, there)[there]


@add_method(Scenario, "use Scenario.beliefs")
def initial_states(
    self: Scenario, rng: np.random.Generator, lying: BoolArray, there: BoolArray
) -> FloatArray:
    """Return the agents' initial opinions as Bloch vectors, (selected agents, 3).

    `lying` is a mask of the Byzantine agents, and `there` a mask of the agents to return.
    """
    return np.outer(2 * self.beliefs(rng, lying, there)[there, 0] - 1, [0.0, 0.0, 1.0])


@add_method(Scenario, "use Scenario.edges_given")
def initial_edges(self: Scenario) -> Any:
    """Return the links from the scenario's `edges` file, or None if it names no such file."""
    return self.edges_given()
