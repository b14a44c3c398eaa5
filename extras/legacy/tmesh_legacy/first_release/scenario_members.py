"""The first release's attributes and methods of `Scenario`, computed from today's keys."""

from functools import partial
from typing import Any

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.simulation.swarm import Scenario
from tmesh.support.deprecation import warn_deprecated
from tmesh_legacy.first_release.scenario_keys import ADVICE, BEATS_PER_ROUND, REMOVED, RULES


def find_member(name: str) -> Any:
    """Return the property or method that `ReleasedMembers` declares as `name`."""
    return property(partial(_read_key, name)) if name in ADVICE else vars(_Members)[name]


def _read_key(key: str, scenario: Scenario) -> Any:
    warn_deprecated(f"Scenario.{key}", ADVICE[key])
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


class _Members:
    """The members that are no keys. Their `self` is a `Scenario`."""

    @property
    def round_seconds(self: Any) -> float:
        """The seconds of a round: two beats."""
        warn_deprecated("Scenario.round_seconds", "use swarm_rules(f).beat")
        return 2 * self.swarm_rules(16).beat

    @classmethod
    def checked(cls: Any, **values: Any) -> Scenario:
        """Create a `Scenario` from keyword arguments, or raise `InvalidInput`."""
        warn_deprecated("Scenario.checked", "call Scenario itself")
        return cls(**values)

    def initial_evidence(
        self: Any, rng: np.random.Generator, lying: BoolArray, there: BoolArray
    ) -> FloatArray:
        """Return the probabilities (agents in mask `there`, outcomes); see `Scenario.beliefs`."""
        warn_deprecated("Scenario.initial_evidence", "use Scenario.beliefs")
        return self.beliefs(rng, lying, there)[there]

    def initial_states(
        self: Any, rng: np.random.Generator, lying: BoolArray, there: BoolArray
    ) -> FloatArray:
        """Return the initial opinions as Bloch vectors (agents in mask `there`, 3)."""
        warn_deprecated("Scenario.initial_states", "use Scenario.beliefs")
        return np.outer(2 * self.beliefs(rng, lying, there)[there, 0] - 1, [0.0, 0.0, 1.0])

    def initial_edges(self: Any) -> Any:
        """Return the links from the scenario's `edges` file, or None if it names no such file."""
        warn_deprecated("Scenario.initial_edges", "use Scenario.edges_given")
        return self.edges_given()
