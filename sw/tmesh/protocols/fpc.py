"""Fast probabilistic consensus: a random threshold that Byzantine agents cannot know in advance."""

import numpy as np

from tmesh.numeric import IntArray
from tmesh.protocols.game import Game
from tmesh.protocols.protocol import Heard, Protocol

#: `K` neighbours are polled, and `ROW` equal opinions in a row decide. `FIRST` is the threshold of
#: the first round, and later thresholds stay `BETA` away from 0 and 1.
K, ROW, FIRST, BETA = 11, 10, 0.666, 0.3


class Fpc(Protocol):
    """Fast probabilistic consensus: poll K neighbours, and compare with a random threshold.

    An agent adopts a reference outcome if that outcome's share of the answers exceeds the
    threshold. Otherwise it adopts the other outcome. The threshold is fixed in the first round, and
    random in later ones, but the same for all agents. The reference outcome is chosen at random for
    each run.
    """

    name, source = "FPC", "Müller et al., arXiv 1905.10895"

    def __init__(self, game: Game) -> None:
        super().__init__(game)
        self._row = np.zeros(game.agents, dtype=np.int64)
        self._outcome = int(game.rng.integers(2))

    def ask(self, agents: IntArray, step: int) -> IntArray:
        """Return K random neighbours of each agent."""
        return self.game.sample(agents, K)

    def hear(self, heard: Heard) -> None:
        """Update opinions from one poll, and decide after `ROW` unchanged opinions in a row."""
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
