"""An estimate of the bytes that agents would send, for the round model, which has no messages.

It adds the encoded size of each statement, vote and proof, once for each time that the protocol
would send it. It ignores losses, headers and repeated requests, so real agents usually send more.
"""

import random
from collections.abc import Iterator

import numpy as np

from tmesh.consensus.wire.keys import SIGNATURE_BYTES
from tmesh.core.numeric import BoolArray
from tmesh_legacy.rounds.agent.opinion import Opinions
from tmesh_legacy.rounds.agent.sight import Level
from tmesh_legacy.rounds.agent.statement import Statement, digest
from tmesh_legacy.rounds.agent.step import PlaceRules
from tmesh_legacy.rounds.model.rounds import NEVER, Averaging

#: Votes of an agent in an epoch: it enters, attests and commits.
VOTES = 3

#: Agents whose traffic stands for the whole swarm at level `sampled`.
LISTENERS = 8

#: A statement, by round and author.
_Name = tuple[int, int]


class Traffic:
    """Estimates the bytes and signatures that a decision in the round model would cost.

    Pass the method `add` to `course.decide` as its callback `watch`. The attributes are means per
    agent: `bytes` sent, signatures made (`signed`) and signatures verified (`checked`).

    At audit level `sampled`, the estimate counts the traffic of only a few random agents, including
    their random spot checks. `seed` makes these choices repeatable.
    """

    def __init__(self, seed: int) -> None:
        self.bytes = self.signed = self.checked = 0.0
        self._rng = random.Random(seed)

    def add(self, rules: PlaceRules, ended: Averaging) -> None:
        """Add the bytes and signatures of a finished series of gossip rounds to the totals.

        `ended` is the round model's record of these rounds, and `rules` has their links and
        settings.
        """
        senders = _find_senders(ended)
        sizes = np.array([_estimate_statement_bytes(rules, count) for count in range(len(senders))])
        members = [agent for agent, near in enumerate(rules.draw.neighbours) if near]
        if not members:
            return
        share = len(members) / senders.shape[1]  # excluded agents receive no statements
        self.signed += int(senders.sum()) / senders.shape[1]
        if rules.sampled:
            listeners = self._rng.sample(members, min(LISTENERS, len(members)))
            for listener in listeners:
                names = list(_Inbox(rules, ended, listener, self._rng).received(senders))
                self.bytes += share * float(sizes[[n for n, _ in names]].sum()) / len(listeners)
                self.checked += share * len(set(names)) / len(listeners)
        else:  # a broadcast tree brings each statement to each member once
            self.bytes += share * float(senders.sum(axis=1) @ sizes)
            self.checked += share * int(senders.sum())
        if ended.lied.any():  # a proof holds a lie and its citations
            count = int((2 + ended.lists[-1][ended.lied].sum(axis=1)).sum())
            self.bytes += count * int(sizes[max(0, ended.rounds - 1)])
        else:
            count = VOTES * int(np.count_nonzero(ended.silent[members] == NEVER))
            self.bytes += count * SIGNATURE_BYTES
            self.signed += count / senders.shape[1]
        self.checked += count


def _find_senders(ended: Averaging) -> BoolArray:
    """Return a mask whose entry [r, a] tells whether agent a sent a statement in round r.

    `ended` is the record of the simulated rounds. The mask has a row for each round from 0 to
    `ended.rounds`, inclusive.
    """
    count = np.arange(ended.rounds + 1)[:, None]
    unsettled = (ended.settled == NEVER) | (count <= ended.settled)
    speaking = (ended.silent == NEVER) | (count < ended.silent)
    return ended.lists[0].any(axis=1) & unsettled & speaking


def _estimate_statement_bytes(rules: PlaceRules, count: int) -> int:
    """Return the size in bytes of a typical signed statement whose round number is `count`."""
    z, author = (rules.rules.most,), len(rules.genesis.keys) // 2
    levels = min(count, rules.rules.horizon) if rules.sampled else 0
    sight = (Level(z, z, rules.draw.members),) * levels
    list_, cites = ((1 << rules.rules.k) - 1, digest([])) if count else (0, b"")
    statement = Statement(
        rules.place, author, count, list_, cites, Opinions.opening(z), sight=sight
    )
    return len(statement.body) + SIGNATURE_BYTES


class _Inbox:
    """Models which statements one agent receives at audit level `sampled`, to estimate traffic.

    The agent gets its neighbours' statements, and the statements that these cite. It also fetches
    older statements for its random spot checks.
    """

    def __init__(self, rules: PlaceRules, ended: Averaging, me: int, rng: random.Random) -> None:
        self._ended, self._rng = ended, rng
        self._spot = rules.rules.spot if ended.silent[me] == NEVER else 0
        self._me, self._near = me, rules.draw.lists[me]
        self._known = set[_Name]()

    def received(self, made: BoolArray) -> Iterator[_Name]:
        """Yield (round, author) of each statement that the agent receives, with duplicates.

        `made[round, author]` says whether that statement was sent.
        """
        direct = {self._me, *self._near}
        for count, authors in enumerate(made):
            heard = [(count, other) for other in self._near if authors[other]]
            cited = [
                citation
                for name in heard
                for citation in self._list_citations(name)
                if citation[1] not in direct
            ]
            self._known.update(heard, cited, [(count, self._me)])
            yield from heard + cited
            yield from self._walk([[name] * self._spot for name in heard])

    def _walk(self, walks: list[list[_Name]]) -> Iterator[_Name]:
        """Yield (round, author) of the statements that an agent fetches for its spot checks.

        A spot check is a random walk from a neighbour's statement back along citations. After each
        step it ends with probability ½. If the agent lacks a statement that the visited one cites,
        it fetches all statements that the visited one cites.

        `walks` has a list for each neighbour, with the first statement of each walk.
        """
        while any(walks):
            walks = [
                [self._rng.choice(self._list_citations(step)) for step in steps if step[0]]
                for steps in walks
            ]
            replies = [self._build_reply(steps) for steps in walks]
            for reply in replies:
                self._known |= reply
                yield from reply
            walks = [[step for step in steps if self._rng.random() < 0.5] for steps in walks]

    def _build_reply(self, steps: list[_Name]) -> set[_Name]:
        lists = map(self._list_citations, steps)
        return {
            citation for cited in lists if not self._known.issuperset(cited) for citation in cited
        }

    def _list_citations(self, name: _Name) -> list[_Name]:
        count, author = name
        if not count:
            return []
        others = np.flatnonzero(self._ended.lists[count][author]).tolist()
        return [(count - 1, agent) for agent in (author, *others)]
