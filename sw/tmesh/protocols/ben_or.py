"""Randomised agreement with a common coin."""

import numpy as np

from tmesh.numeric import IntArray
from tmesh.protocols.game import NONE, Game
from tmesh.protocols.protocol import Heard, Protocol


class BenOr(Protocol):
    """Ben-Or's randomised binary agreement, with a common coin and f < n/5.

    In even steps all agents report their outcome. In odd steps they propose an outcome that more
    than (n + f)/2 reported. An agent adopts an outcome with more than f proposals, and decides one
    with more than (n + f)/2. Otherwise it takes the common coin.
    """

    name, source = "Ben-Or", "Ben-Or 1983, with the common coin of Rabin 1983"
    lockstep = complete = True

    def __init__(self, game: Game) -> None:
        super().__init__(game)
        self._faults = min(game.faults, (game.agents - 1) // 5)

    def ask(self, agents: IntArray, step: int) -> IntArray:
        """Return all agents as each agent's peers, including the agent itself."""
        return np.broadcast_to(np.arange(self.game.agents), (len(agents), self.game.agents))

    def hear(self, heard: Heard) -> None:
        """Count the reports in an even step, or the proposals in an odd step."""
        agents, counts = heard.agents, heard.counts()
        top_count, side = counts.max(axis=1), counts.argmax(axis=1)
        enough = 2 * top_count > self.game.agents + self._faults
        if heard.step % 2 == 0:
            self.words[agents] = np.where(enough, side, NONE)
            return
        coin = self.game.common(heard.step) < 0.5
        self.words[agents] = np.where(top_count > self._faults, side, coin)
        self.decide(agents[enough], side[enough])
