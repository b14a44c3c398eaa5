"""The consensus protocols Snowflake and Snowball, with the default parameters of avalanchego."""

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh_lab.protocols.game import NONE, Game
from tmesh_lab.protocols.protocol import PollAnswers, Protocol

#: Neighbours in a poll, answers that make it a success, and successes in a row that decide.
K, ALPHA, BETA = 20, 15, 20


class Snowflake(Protocol):
    """The Snowflake protocol, in which each agent repeatedly polls `K` random neighbours.

    An agent decides an outcome that gets at least `ALPHA` answers in each of `BETA` polls in a row.
    """

    name, source = "snowflake", "Team Rocket et al., arXiv 1906.08936"
    least = ALPHA

    def __init__(self, game: Game) -> None:
        super().__init__(game)
        self._last = np.full(game.agents, NONE)
        self._row = np.zeros(game.agents, dtype=np.int64)

    def ask(self, agents: IntArray, step: int) -> IntArray:
        """Choose the `K` random neighbours that each of `agents` polls in this step."""
        return self.game.sample(agents, K)

    def hear(self, heard: PollAnswers) -> None:
        """Count the answers of one poll, which succeeds if at least `ALPHA` name the same outcome.

        An agent decides an outcome after `BETA` successful polls for it in a row.
        """
        agents, counts = heard.agents, heard.counts()
        won = np.where(counts.max(axis=1) >= ALPHA, counts.argmax(axis=1), NONE)
        success, again = won != NONE, won == self._last[agents]
        self._row[agents] = np.where(success, np.where(again, self._row[agents] + 1, 1), 0)
        successful, side = agents[success], won[success]
        self._last[successful] = side
        self.prefer(successful, side)
        done = agents[self._row[agents] >= BETA]
        self.decide(done, self._last[done])

    def ready(self, heard: PollAnswers) -> bool:
        """Tell whether an agent's poll can end early, because `ALPHA` answers already agree."""
        return bool(heard.counts().max() >= ALPHA)

    def prefer(self, agents: IntArray, sides: IntArray) -> None:
        """Make each of `agents` prefer the outcome that just won its poll, given in `sides`."""
        self.words[agents] = sides


class Snowball(Snowflake):
    """A variant of Snowflake in which an agent prefers the outcome that won the most polls."""

    name = "snowball"

    def __init__(self, game: Game) -> None:
        super().__init__(game)
        self._polls = np.zeros((game.agents, 2), dtype=np.int64)

    def prefer(self, agents: IntArray, sides: IntArray) -> None:
        """Record the outcome that won each agent's poll, and prefer the one with most wins so far.

        `sides` has the winning outcome for each of `agents`.
        """
        self._polls[agents, sides] += 1
        zeros, ones = self._polls[agents].T
        self.words[agents] = np.where(zeros == ones, self.words[agents], ones > zeros)
