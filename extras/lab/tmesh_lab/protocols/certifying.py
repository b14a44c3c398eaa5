"""The base class for baseline consensus protocols whose agents finish with a certificate."""

import abc

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh_lab.protocols.protocol import PollAnswers, Protocol

#: An agent with a certificate answers with this number plus the outcome.
CERTIFIED = 1e6


class Certifying(Protocol):
    """A polling protocol in which an agent that has decided answers polls with its certificate."""

    lockstep = True

    def hear(self, heard: PollAnswers) -> None:
        """Update the agents from `heard`, the answers that their peers gave in one step.

        An agent that received a certificate adopts its outcome and stops. The other agents run the
        protocol's normal step, `work`.
        """
        best = np.max(np.nan_to_num(heard.answers), axis=1)
        told = best >= CERTIFIED
        self.certify(heard.agents[told], (best[told] - CERTIFIED).astype(np.int64))
        if told.all():
            return
        left = ~told
        self.work(
            PollAnswers(heard.agents[left], heard.peers[left], heard.answers[left], heard.step)
        )

    @abc.abstractmethod
    def work(self, heard: PollAnswers) -> None:
        """Run one step of the protocol for the agents that have no certificate yet.

        `heard` lists these agents, and the answers that their peers gave in this step.
        """

    def certify(self, agents: IntArray, outcomes: IntArray) -> None:
        """Give `agents` a certificate for their `outcomes`, which ends their run."""
        self.words[agents] = CERTIFIED + outcomes
        self.decide(agents, outcomes)
