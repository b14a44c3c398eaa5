"""The table `[[subsets]]` of a scenario: decisions that only some of the agents take."""

from typing import Annotated, Self

from pydantic import Field, model_validator

from tmesh.consensus.finality import quorum, tolerated
from tmesh.simulation.network.network import Agents
from tmesh.support.errors import InvalidInput
from tmesh.support.settings import Settings

#: The most decisions of a scenario.
MOST_DECISIONS = 4096


class Subset(Settings):
    """A group of agents that takes decisions without the rest of the swarm, in *rounds*."""

    name: Annotated[str, Field(min_length=1)]
    """Name of the subset in results."""
    agents: Agents
    """Numbers of the subset's agents."""
    decisions: Annotated[int, Field(ge=1, le=MOST_DECISIONS)] = 1
    """Number of decisions that the subset takes."""
    faults: Annotated[int | None, Field(ge=0)] = None
    """Number of Byzantine agents that the subset's quorum tolerates; by default the largest number
    below a third of the subset."""

    @property
    def declared(self) -> int:
        """The number of Byzantine agents that the subset's quorum tolerates."""
        return tolerated(len(self.agents)) if self.faults is None else self.faults

    @model_validator(mode="after")
    def _check_agents(self) -> Self:
        if len(set(self.agents)) != len(self.agents):
            raise InvalidInput("agents: one is named twice")
        if len(self.agents) < 2:
            raise InvalidInput(f"agents: {len(self.agents)} cannot ask each other")
        quorum(len(self.agents), self.declared)
        return self
