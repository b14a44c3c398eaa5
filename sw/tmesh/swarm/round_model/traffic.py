"""An estimate of the bytes in the round model, which sends no messages.

Each statement, vote and proof counts with its encoded size, once for each time that the rules send
it. Losses, headers and repeated requests do not count, so real agents usually send more.
"""

import random
from collections.abc import Iterator

import numpy as np

from tmesh.agent.opinion import Opinions
from tmesh.agent.sight import Level
from tmesh.agent.statement import Statement, digest
from tmesh.agent.step import PlaceRules
from tmesh.numeric import BoolArray
from tmesh.swarm.round_model.rounds import NEVER, Averaging
from tmesh.wire.keys import SIGNATURE_BYTES

#: Votes of an agent in an epoch: it enters, attests and commits.
VOTES = 3

#: Agents whose traffic stands for the whole swarm at level `sampled`.
LISTENERS = 8

#: A statement, by round and author.
_Name = tuple[int, int]


class Traffic:
    """Sums the costs of a decision. Pass `add` to `course.decide` as `watch`.

    `bytes`, `signed` and `checked` are means per agent: bytes sent, and signatures made and
    checked. `seed` draws the listeners and their walks.
    """

    def __init__(self, seed: int) -> None:
        self.bytes = self.signed = self.checked = 0.0
        self._rng = random.Random(seed)

    def add(self, rules: PlaceRules, ended: Averaging) -> None:
        """Count one generation."""
        made = _made(ended)
        sizes = np.array([_size(rules, count) for count in range(len(made))])
        members = [agent for agent, near in enumerate(rules.draw.neighbours) if near]
        if not members:
            return
        share = len(members) / made.shape[1]  # excluded agents receive no statements
        self.signed += int(made.sum()) / made.shape[1]
        if rules.sampled:
            listeners = self._rng.sample(members, min(LISTENERS, len(members)))
            for listener in listeners:
                names = list(_Inbox(rules, ended, listener, self._rng).received(made))
                self.bytes += share * float(sizes[[n for n, _ in names]].sum()) / len(listeners)
                self.checked += share * len(set(names)) / len(listeners)
        else:  # a broadcast tree brings each statement to each member once
            self.bytes += share * float(made.sum(axis=1) @ sizes)
            self.checked += share * int(made.sum())
        if ended.lied.any():  # a proof holds a lie and its citations
            count = int((2 + ended.lists[-1][ended.lied].sum(axis=1)).sum())
            self.bytes += count * int(sizes[max(0, ended.rounds - 1)])
        else:
            count = VOTES * int(np.count_nonzero(ended.silent[members] == NEVER))
            self.bytes += count * SIGNATURE_BYTES
            self.signed += count / made.shape[1]
        self.checked += count


def _made(ended: Averaging) -> BoolArray:
    """Whether each agent sends a statement in each round, (rounds + 1, agents)."""
    count = np.arange(ended.rounds + 1)[:, None]
    unsettled = (ended.settled == NEVER) | (count <= ended.settled)
    speaking = (ended.silent == NEVER) | (count < ended.silent)
    return ended.lists[0].any(axis=1) & unsettled & speaking


def _size(rules: PlaceRules, count: int) -> int:
    """The bytes of a typical statement of a round."""
    z, author = (rules.rules.most,), len(rules.genesis.keys) // 2
    levels = min(count, rules.rules.horizon) if rules.sampled else 0
    sight = (Level(z, z, rules.draw.members),) * levels
    list_, cites = ((1 << rules.rules.k) - 1, digest([])) if count else (0, b"")
    one = Statement(rules.place, author, count, list_, cites, Opinions.opening(z), sight=sight)
    return len(one.body) + SIGNATURE_BYTES


class _Inbox:
    """The statements that reach one agent at level `sampled`, as in `tmesh.agent.spots`."""

    def __init__(self, rules: PlaceRules, ended: Averaging, me: int, rng: random.Random) -> None:
        self._ended, self._rng = ended, rng
        self._spot = rules.rules.spot if ended.silent[me] == NEVER else 0
        self._me, self._near = me, rules.draw.lists[me]
        self._known = set[_Name]()

    def received(self, made: BoolArray) -> Iterator[_Name]:
        """Each statement, as often as it arrives."""
        direct = {self._me, *self._near}
        for count, authors in enumerate(made):
            heard = [(count, other) for other in self._near if authors[other]]
            cited = [one for name in heard for one in self._cited(name) if one[1] not in direct]
            self._known.update(heard, cited, [(count, self._me)])
            yield from heard + cited
            yield from self._walk([[name] * self._spot for name in heard])

    def _walk(self, walks: list[list[_Name]]) -> Iterator[_Name]:
        """Follow the walks. If one citation of a step is missing, the neighbour sends them all."""
        while any(walks):
            walks = [
                [self._rng.choice(self._cited(one)) for one in some if one[0]] for some in walks
            ]
            replies = [self._reply(some) for some in walks]
            for reply in replies:
                self._known |= reply
                yield from reply
            walks = [[one for one in some if self._rng.random() < 0.5] for some in walks]

    def _reply(self, steps: list[_Name]) -> set[_Name]:
        lists = map(self._cited, steps)
        return {one for cited in lists if not self._known.issuperset(cited) for one in cited}

    def _cited(self, name: _Name) -> list[_Name]:
        count, author = name
        if not count:
            return []
        others = np.flatnonzero(self._ended.lists[count][author]).tolist()
        return [(count - 1, one) for one in (author, *others)]
