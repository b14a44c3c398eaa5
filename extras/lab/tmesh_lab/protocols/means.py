"""Baseline protocols that average numbers. An agent decides once its value barely changes."""

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh_lab.protocols.game import Game
from tmesh_lab.protocols.protocol import PollAnswers, Protocol

#: A value has settled once it changes by less than `STEP` in `CALM` consecutive steps.
STEP, CALM = 1e-4, 5

#: The largest opinion with 16 fraction bits below 1.
CERTAIN = 1 - 2**-16


class LinearGossip(Protocol):
    """A baseline in which each agent repeatedly averages its value with its neighbours' values."""

    name, source = "linear gossip", "DeGroot 1974; Xiao and Boyd 2004"
    lockstep = True

    def __init__(self, game: Game) -> None:
        super().__init__(game)
        self.words = game.evidence.copy()
        self._calm = np.zeros(game.agents, dtype=np.int64)

    @property
    def opinions(self) -> IntArray:
        """The outcome that each agent's value favours: 1 if it is negative, else 0."""
        return (self.words < 0).astype(np.int64)

    def claims(self, lies: IntArray, truth: FloatArray, step: int) -> FloatArray:
        """Return the false answers (m, k) that m agents get if all their k neighbours lie.

        `lies` (m,) has the outcome that the liars want each agent to choose. They answer +1 for
        outcome 0 and −1 for outcome 1, in every `step`. The honest answers, `truth`, only set the
        result's shape.
        """
        return super().claims(1 - 2 * lies, truth, step)

    def ask(self, agents: IntArray, step: int) -> IntArray:
        """Return the peers that each of `agents` polls in a step: all its neighbours."""
        return self.game.neighbours[agents]

    def hear(self, heard: PollAnswers) -> None:
        """Average each agent's value with its neighbours' answers in `heard`.

        An agent decides once its value has barely changed for several steps.
        """
        agents, own = heard.agents, self.words[heard.agents]
        new = self.mix(own, heard.answers, self.game.faults)
        self._calm[agents] = np.where(np.abs(new - own) < STEP, self._calm[agents] + 1, 0)
        self.words[agents] = new
        done = agents[self._calm[agents] >= CALM]
        self.decide(done, self.opinions[done])

    @staticmethod
    def mix(own: FloatArray, heard: FloatArray, faults: int) -> FloatArray:
        """Return the mean of each agent's value and its neighbours' values.

        `own` (m,) has the values of m agents, and `heard` (m, k) those of their k neighbours. NaN
        marks a missing answer, which is ignored. `faults` is unused; `Wmsr` needs it.
        """
        count = 1 + np.sum(~np.isnan(heard), axis=1)
        return np.asarray((own + np.nansum(heard, axis=1)) / count)


class GeodesicGossip(LinearGossip):
    """A baseline in which agents average density matrices ρ by their log-Euclidean mean.

    That mean is exp(mean(log ρ)), scaled to trace 1, and it gives confident opinions more weight.
    Opinions are clipped to ±`CERTAIN`, because the logarithm of a fully certain one is infinite.
    """

    name, source = "geodesic gossip", "Arsigny, Fillard, Pennec and Ayache 2006"

    @staticmethod
    def mix(own: FloatArray, heard: FloatArray, faults: int) -> FloatArray:
        """Return the log-Euclidean mean of each agent's opinion and its neighbours' opinions.

        An opinion z stands for the density matrix diag(1 + z, 1 − z)/2. `own` (m,) has the opinions
        of m agents, and `heard` (m, k) those of their k neighbours, with NaN for a missing answer.
        The means are returned as opinions (m,). `faults` is unused.
        """

        def logarithm(z: FloatArray) -> FloatArray:
            z = np.clip(z, -CERTAIN, CERTAIN)
            # This is 2 artanh(z), but NumPy computes log four times faster than artanh.
            return np.log((1 + z) / (1 - z))  # the difference of the entries

        return np.tanh(LinearGossip.mix(logarithm(own), logarithm(heard), faults) / 2)


class Wmsr(LinearGossip):
    """W-MSR (weighted mean subsequence reduced): averaging that discards outliers.

    Each agent ignores the F highest values above its own and the F lowest below, for F faults.
    """

    name, source = "W-MSR", "LeBlanc, Zhang, Koutsoukos and Sundaram 2013"

    @staticmethod
    def mix(own: FloatArray, heard: FloatArray, faults: int) -> FloatArray:
        """Average each agent's value with its neighbours' values, after discarding outliers.

        Up to `faults` of the highest values above the agent's own are dropped, and likewise below.
        """
        order = np.sort(heard, axis=1)  # NaN last
        place, given = np.arange(order.shape[1]), np.sum(~np.isnan(order), axis=1)[:, None]
        low = (place < faults) & (order < own[:, None])
        high = (place >= given - faults) & (order > own[:, None])
        return LinearGossip.mix(own, np.where(low | high, np.nan, order), faults)
