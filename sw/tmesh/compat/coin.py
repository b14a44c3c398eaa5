"""The first release's common coin, a shared random number. Today's agents do not use it.

A single shared object simulates a protocol with threshold signatures (Cachin, Kursawe and Shoup
2000). It reveals a round's number once enough agents have fixed their sample of neighbours'
opinions for that round.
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
    """A common coin: a number in [−1, 1] for each round, derived from `name`.

    A round's number is revealed, or *open*, once `needed` agents have committed to that round.
    """

    def __init__(self, kind: Kind, name: str, needed: int) -> None:
        self.kind, self._name, self._needed = kind, name, needed
        self._committed: dict[Round, set[int]] = {}
        self._last_open: dict[int, int] = {}
        self._last_of_agent: dict[int, Round] = {}

    def next(self, agent: int, epoch: int) -> Round:
        """Return the round for which an agent will next ask the common coin.

        That is the round after its previous one. An agent that lags skips to the latest round whose
        number is already revealed.
        """
        last = self._last_of_agent.get(agent, Round(0, 0))
        own = last.round + 1 if last.epoch == epoch else 1
        return Round(epoch, max(own, self._last_open.get(epoch, 1)))

    def commit(self, agent: int, epoch: int) -> Round:
        """Count an agent towards revealing its next round's random number; return that round."""
        round_ = self._last_of_agent[agent] = self.next(agent, epoch)
        self._committed.setdefault(round_, set()).add(agent)
        if self.opened(round_):
            self._last_open[epoch] = max(round_.round, self._last_open.get(epoch, 1))
        return round_

    def opened(self, round_: Round) -> bool:
        """Tell whether enough agents have committed to a round to reveal its number."""
        return len(self._committed.get(round_, ())) >= self._needed

    def number(self, round_: Round) -> float:
        """Return the coin's number for a round, in [−1, 1]; 0 for the kind `none`."""
        if self.kind == "none":
            return 0.0
        text = f"tmesh coin {self._name} {round_.epoch} {round_.round}"
        return int.from_bytes(hashlib.sha256(text.encode()).digest()[:8]) / 2**63 - 1

    def betrayed(self, round_: Round) -> float:
        """Return a round's random number if Byzantine agents can already know it, or else NaN."""
        known = self.kind == "known" or (self.kind == "rushing" and self.opened(round_))
        return self.number(round_) if known else math.nan
