"""Fast probabilistic consensus (FPC), a baseline protocol to compare T-MESH with.

Agents poll their neighbours, and compare the answers with a random threshold that Byzantine agents
cannot know in advance.
"""

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh_lab.protocols.game import Game
from tmesh_lab.protocols.protocol import PollAnswers, Protocol

#: `K` neighbours are polled, and `ROW` equal opinions in a row decide. `FIRST` is the threshold of
#: the first round, and later thresholds stay `BETA` away from 0 and 1.
K, ROW, FIRST, BETA = 11, 10, 0.666, 0.3


class Fpc(Protocol):
    """Fast probabilistic consensus, in which agents choose one of two outcomes by repeated polls.

    Before the run, one outcome is picked at random; call it A, and the other B. In each round, an
    agent polls `K` neighbours. It adopts A if the share of answers for A exceeds a threshold, and
    otherwise B.

    All agents use the same threshold. It is fixed in the first round, and random in later ones.
    """

    name, source = "FPC", "Müller et al., arXiv 1905.10895"

    def __init__(self, game: Game) -> None:
        super().__init__(game)
        self._row = np.zeros(game.agents, dtype=np.int64)
        self._outcome = int(game.rng.integers(2))

    def ask(self, agents: IntArray, step: int) -> IntArray:
        """Choose the `K` random neighbours that each of `agents` polls in this step."""
        return self.game.sample(agents, K)

    def hear(self, heard: PollAnswers) -> None:
        """Update each agent's preferred outcome from the answers to its latest poll.

        An agent decides once its preference has stayed the same for `ROW` consecutive polls.
        """
        agents, own = heard.agents, self.words[heard.agents]
        given = np.sum(~np.isnan(heard.answers), axis=1)
        share = heard.counts()[:, self._outcome] / np.maximum(given, 1)
        threshold = BETA + (1 - 2 * BETA) * self.game.common(heard.step) if heard.step else FIRST
        new = np.where(share > threshold, self._outcome, 1 - self._outcome)
        new = np.where(given == 0, own, new)
        self._row[agents] = np.where((new == own) & (given > 0), self._row[agents] + 1, 0)
        self.words[agents] = new
        done = agents[self._row[agents] >= ROW]
        self.decide(done, self.opinions[done])
