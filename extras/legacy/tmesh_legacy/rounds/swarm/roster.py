"""Groups of agents that decide together: all agents, or subsets."""

import dataclasses
from functools import cached_property
from typing import Self

import numpy as np

from tmesh.core.numeric import BoolArray
from tmesh.simulation.swarm.scenario import Scenario
from tmesh_legacy.rounds.decision import Decision


@dataclasses.dataclass(frozen=True)
class Group:
    """A group of agents that decide together: the whole swarm, or one of a scenario's subsets.

    name: the subset's name; empty for the whole swarm.
    there: a boolean mask over all agents that marks the group's members.
    faults: how many members may be Byzantine.
    decisions: the indices of the group's decisions among all decisions of the simulated run.
    """

    name: str
    there: BoolArray
    faults: int
    decisions: range
    labels: tuple[str, ...]

    def decision(self, number: int) -> Decision:
        """Describe one of this group's decisions for voting: its members, fault bound and labels.

        `number` is the decision's index among the decisions of all groups in the simulated run.
        """
        agents = sum(1 << agent for agent in np.nonzero(self.there)[0].tolist())
        place = number - self.decisions.start
        resource = f"subset {self.name}" if self.name else "swarm"
        return Decision(resource.encode(), agents, self.faults, self.labels, place)


@dataclasses.dataclass(frozen=True)
class Roster:
    """All groups of agents that take decisions in a simulated run.

    The decisions are numbered consecutively across the groups.
    """

    groups: tuple[Group, ...]

    @classmethod
    def of(cls, scenario: Scenario) -> Self:
        """Build the groups of agents that take decisions in a scenario.

        The whole swarm comes first, then the groups listed in `scenario.subsets`. A group that has
        no decision to take is left out.
        """
        everyone = np.ones(scenario.agents, dtype=np.bool_)
        digits = len(str(scenario.outcomes - 1))
        labels = tuple(f"{outcome:0{digits}}" for outcome in range(scenario.outcomes))
        groups = [Group("", everyone, scenario.declared, range(scenario.decisions), labels)]
        for subset in scenario.subsets:
            there = np.zeros(scenario.agents, dtype=np.bool_)
            there[list(subset.agents)] = True
            first = groups[-1].decisions.stop
            decisions = range(first, first + subset.decisions)
            groups.append(Group(subset.name, there, subset.declared, decisions, labels))
        return cls(tuple(group for group in groups if group.decisions))

    @cached_property
    def decisions(self) -> list[Decision]:
        """The decisions of all groups, starting with those of the whole swarm."""
        return [group.decision(number) for group in self.groups for number in group.decisions]

    @cached_property
    def members(self) -> BoolArray:
        """A boolean array (decisions, agents) that marks the members of each decision."""
        return np.stack([group.there for group in self.groups for _ in group.decisions])
