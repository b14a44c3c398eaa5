"""Opinion dynamics, in which each agent holds one outcome and polls a few random neighbours.

The agents converge, but none of them can tell when that has happened. The simulation therefore
stops them as soon as all honest agents agree.
"""

import abc
from typing import ClassVar

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh_lab.protocols.game import NONE
from tmesh_lab.protocols.protocol import PollAnswers, Protocol


class _Dynamics(Protocol):
    """The base of opinion dynamics, which run until all honest agents hold the same outcome."""

    #: Neighbours that each agent asks in a step.
    asked: ClassVar[int]

    def ask(self, agents: IntArray, step: int) -> IntArray:
        """Choose `self.asked` random neighbours for each of `agents` to poll in this step."""
        return self.game.sample(agents, self.asked)

    def hear(self, heard: PollAnswers) -> None:
        """Update the agents' outcomes, and end the run if all honest agents agree."""
        self.words[heard.agents] = self.update(self.words[heard.agents], heard.answers)
        honest = self.words[~self.game.byzantine]
        if honest[0] != NONE and np.all(honest == honest[0]):
            self.decide(np.arange(self.game.agents), self.opinions)

    @staticmethod
    @abc.abstractmethod
    def update(own: FloatArray, answers: FloatArray) -> FloatArray:
        """Return the next outcome of each of m agents, after one poll of its neighbours.

        `own` (m,) has the current outcomes, and `answers` (m, asked) the replies.
        """


class Voter(_Dynamics):
    """The voter model: in each step, each agent adopts the outcome of a random neighbour."""

    name, source, asked = "voter", "Clifford and Sudbury 1973, Holley and Liggett 1975", 1

    @staticmethod
    def update(own: FloatArray, answers: FloatArray) -> FloatArray:
        """Return the polled neighbour's outcome, or the agent's own if no answer came."""
        return np.where(np.isnan(answers[:, 0]), own, answers[:, 0])


class ThreeMajority(_Dynamics):
    """The 3-majority protocol: each agent polls three random neighbours and adopts the majority."""

    name, source, asked = "3-majority", "Becchetti et al. 2014", 3

    @staticmethod
    def update(own: FloatArray, answers: FloatArray) -> FloatArray:
        """Return each agent's next outcome: the majority of its three polled neighbours' answers.

        If missing answers cause a tie, the agent keeps its current outcome, `own`.
        """
        lead = np.sum(answers == 1, axis=1) - np.sum(answers == 0, axis=1)
        return np.where(lead == 0, own, lead > 0)


class ApproximateMajority(_Dynamics):
    """The three-state majority protocol, in which each agent polls one random neighbour.

    An agent that sees the opposite outcome becomes undecided. An undecided agent adopts the outcome
    that it sees.
    """

    name, source, asked = "approximate majority", "Angluin, Aspnes and Eisenstat 2008", 1

    @staticmethod
    def update(own: FloatArray, answers: FloatArray) -> FloatArray:
        """Return each agent's state after polling one neighbour: 0, 1, or `NONE` for undecided."""
        met = np.where(np.isnan(answers[:, 0]), NONE, answers[:, 0])
        other = (met != NONE) & (own != NONE) & (met != own)
        return np.where(other, NONE, np.where(own == NONE, met, own))
