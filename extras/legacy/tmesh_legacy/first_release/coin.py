"""The first release's common coin, a shared random number. Today's agents do not use it.

One object, shared by all agents, stands in for a protocol with threshold signatures (Cachin,
Kursawe and Shoup 2000). An agent asks for a round's number after it has sampled its neighbours'
opinions for that round. The number is revealed once enough agents have asked.

Its successor is `tmesh_legacy.rounds.agent.coin`, which a leader signs.
"""

import hashlib
import math
from typing import Literal, NamedTuple, get_args

#: How much of the coin Byzantine agents know: nothing (`ideal`), revealed numbers (`rushing`), or
#: all (`known`).
Kind = Literal["none", "ideal", "rushing", "known"]
KINDS: tuple[Kind, ...] = get_args(Kind)


class Round(NamedTuple):
    """An epoch and a round within it. The common coin has one random number for each such pair."""

    epoch: int
    round: int


class Coin:
    """A simulated common coin: one random number in [−1, 1] per round, the same for all agents.

    The string `name` seeds the numbers. A round's number is revealed once `needed` agents have
    asked for it by calling `commit`.
    """

    def __init__(self, kind: Kind, name: str, needed: int) -> None:
        self.kind, self._name, self._needed = kind, name, needed
        self._committed: dict[Round, set[int]] = {}
        self._last_open: dict[int, int] = {}
        self._last_of_agent: dict[int, Round] = {}

    def next(self, agent: int, epoch: int) -> Round:
        """Return the round whose shared random number an agent will ask for next.

        Normally that is the round after the one that it last asked for. An agent that lags behind
        skips to the latest round whose number is already revealed.
        """
        last = self._last_of_agent.get(agent, Round(0, 0))
        own = last.round + 1 if last.epoch == epoch else 1
        return Round(epoch, max(own, self._last_open.get(epoch, 1)))

    def commit(self, agent: int, epoch: int) -> Round:
        """Record that an agent asks for its next round's shared random number; return that round.

        The number is revealed once enough agents have asked for it.
        """
        round_ = self._last_of_agent[agent] = self.next(agent, epoch)
        self._committed.setdefault(round_, set()).add(agent)
        if self.opened(round_):
            self._last_open[epoch] = max(round_.round, self._last_open.get(epoch, 1))
        return round_

    def opened(self, round_: Round) -> bool:
        """Tell whether a round's random number is revealed, because enough agents asked for it."""
        return len(self._committed.get(round_, ())) >= self._needed

    def number(self, round_: Round) -> float:
        """Return a round's shared random number, in [−1, 1], or 0 if the coin's kind is `none`."""
        if self.kind == "none":
            return 0.0
        text = f"tmesh coin {self._name} {round_.epoch} {round_.round}"
        return int.from_bytes(hashlib.sha256(text.encode()).digest()[:8]) / 2**63 - 1

    def betrayed(self, round_: Round) -> float:
        """Return a round's shared random number if it has leaked to Byzantine agents, or else NaN.

        The coin's `kind` says when numbers leak: from the start (`known`), once they are revealed
        (`rushing`), or never.
        """
        known = self.kind == "known" or (self.kind == "rushing" and self.opened(round_))
        return self.number(round_) if known else math.nan
