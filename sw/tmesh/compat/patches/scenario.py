"""Restores the old attributes and methods of `Scenario`, computed from today's keys."""

from collections.abc import Mapping
from typing import Any

import numpy as np

from tmesh.compat.patches.tools import Function, add_attribute, add_method, wrap
from tmesh.compat.scenario_keys import ADVICE, BEATS_PER_ROUND, REMOVED, RULES
from tmesh.numeric import BoolArray, FloatArray
from tmesh.swarm import Scenario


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
    """Translate old keys: a plain copy validates nothing, so they would have no effect."""
    if update and update.keys() & ADVICE.keys():
        return self.varied(**update)
    return copy(self, update=update, deep=deep)


@add_method(Scenario, "call Scenario itself", of_class=True)
def checked(cls: type[Scenario], **values: Any) -> Scenario:
    """Make a scenario. Raises `InvalidInput`."""
    return cls(**values)


@add_method(Scenario, "use Scenario.beliefs")
def initial_evidence(
    self: Scenario, rng: np.random.Generator, lying: BoolArray, there: BoolArray
) -> FloatArray:
    """Return the probabilities (m, outcomes) of the m agents that the mask `there` selects."""
    return self.beliefs(rng, lying, there)[there]


@add_method(Scenario, "use Scenario.beliefs")
def initial_states(
    self: Scenario, rng: np.random.Generator, lying: BoolArray, there: BoolArray
) -> FloatArray:
    """Return the Bloch vectors (m, 3) of the m agents that the mask `there` selects."""
    return np.outer(2 * self.beliefs(rng, lying, there)[there, 0] - 1, [0.0, 0.0, 1.0])


@add_method(Scenario, "use Scenario.edges_given")
def initial_edges(self: Scenario) -> Any:
    """Return the edges of the file, or None."""
    return self.edges_given()
