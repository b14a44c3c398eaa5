"""Randomised agreement with a common coin."""

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh_lab.protocols.game import NONE, Game
from tmesh_lab.protocols.protocol import PollAnswers, Protocol


class BenOr(Protocol):
    """Ben-Or's randomised binary agreement, with a common coin and f < n/5.

    There are n agents, of which f may be Byzantine. Two steps alternate:

    1. Each agent reports its outcome. An agent that hears one outcome from more than (n + f)/2
       agents will propose it.
    2. Each agent sends its proposal. It adopts an outcome with more than f proposals, and decides
       one with more than (n + f)/2. Without such an outcome, it adopts the common coin's value.
    """

    name, source = "Ben-Or", "Ben-Or 1983, with the common coin of Rabin 1983"
    lockstep = complete = True

    def __init__(self, game: Game) -> None:
        super().__init__(game)
        self._faults = min(game.faults, (game.agents - 1) // 5)

    def ask(self, agents: IntArray, step: int) -> IntArray:
        """Return the peers that each of `agents` listens to: all agents, including itself."""
        return np.broadcast_to(np.arange(self.game.agents), (len(agents), self.game.agents))

    def hear(self, heard: PollAnswers) -> None:
        """Run one step of Ben-Or's protocol on the answers that the agents received.

        In an even step, each agent chooses its proposal. In an odd step, it counts the proposals
        and decides, adopts an outcome, or follows the common coin.
        """
        agents, counts = heard.agents, heard.counts()
        top_count, side = counts.max(axis=1), counts.argmax(axis=1)
        enough = 2 * top_count > self.game.agents + self._faults
        if heard.step % 2 == 0:
            self.words[agents] = np.where(enough, side, NONE)
            return
        coin = self.game.common(heard.step) < 0.5
        self.words[agents] = np.where(top_count > self._faults, side, coin)
        self.decide(agents[enough], side[enough])
