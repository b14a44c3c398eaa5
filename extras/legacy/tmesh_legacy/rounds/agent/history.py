"""Stores the statements of one epoch and generation, and runs the frontier test on them.

The test tells an agent that the sign of an opinion can no longer change, so amplifying is safe. It
finds a round R and a set P of authors that cite only each other after R. It passes if their
opinions in round R all have one sign, say positive. That sign then lasts:

1. In round R + 1, an author in P averages its opinion with those of the neighbours that it cites.
2. These neighbours are in P, because the test adds to P all that the author cites in round R + 1.
   If it has not seen that statement, it uses the author's statement of round R instead. That
   suffices, because an author may drop neighbours, but never adds one.
3. Positive opinions are at least one LSB, and so is their mean, even after amplification.
4. So all opinions in P are positive in round R + 1, and by induction ever after.

At audit level `sampled`, R lies a fixed number of rounds back, given by the setting `horizon`. P is
the set of authors whose statements of round R the agent cites, directly or indirectly. The test
requires the same set for round R + 1. The statements of P in that round then cite only P, as step 2
needs. An agent may also amplify if it cites a neighbour that has passed the test. Neighbours cite
each other, so that neighbour's set P includes the agent, unless the agent was dropped.

The argument does not cover a liar that signs two versions of a statement, or agents outside P. Nor
does it cover agents that amplify without the test, as they do from round `SwarmRules.limit` on.
Opinions can then split, and the agents need another epoch or generation. The safety of certificates
never depends on the test.
"""

import itertools
import operator
from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np

from tmesh.consensus.wire.bitmasks import bitmap, bits
from tmesh.core.numeric import IntArray
from tmesh.support.errors import InvalidInput
from tmesh_legacy.rounds.agent.sight import Frontier
from tmesh_legacy.rounds.agent.statement import Statement, digest
from tmesh_legacy.rounds.agent.step import PlaceRules

#: A statement may wait for its citations up to this many rounds beyond its author's last checked
#: one.
AHEAD = 64


class Entry(NamedTuple):
    """A checked statement, with a summary of its past: all that it cites, directly or indirectly.

    `known[a]` is the latest round of author a in the statement or its past. `amplified` has one bit
    for each branching, set if the statement or its past amplifies the opinion there. At audit level
    `sampled`, there is no summary, and both fields are empty.
    """

    statement: Statement
    #: The ids of the cited statements.
    cited: frozenset[bytes]
    #: The agents on the statement's list.
    heard: tuple[int, ...]
    #: The same agents as a bitmask.
    list_: int
    #: The last round of each agent in the statement's past, (agents,). −1 means none.
    known: IntArray
    #: A bitmask of the branchings that the statement or its past amplifies.
    amplified: int
    #: Whether the author's opinions are settled. The author then makes no more statements.
    stands: bool


class History:
    """Stores the statements of one epoch and generation: one for each author and round.

    `offer` queues a new statement, which waits until the statements that it cites are stored. The
    caller then checks it, and adds it with `admit`.

    At audit level `sampled`, only the statements of agent `me` and of its current neighbours are
    checked. Other authors' statements are stored unchecked, as inputs for those checks.
    """

    def __init__(self, rules: PlaceRules, me: int) -> None:
        self.rules, self.draw = rules, rules.draw
        self._branchings = len(rules.tree.branchings)
        self._chains: dict[int, list[Entry]] = {}
        self._heights = [0] * len(self.draw.lists)
        self._checked = set[bytes]()
        self._waiting: dict[int, dict[int, Statement]] = {}
        near = 1 << me | self.draw.neighbours[me]
        self._near = near if rules.sampled else self.draw.members
        self._cited: dict[int, dict[int, Statement]] = {}
        self._standing: dict[int, Statement] = {}
        self._found: dict[bytes, list[Statement]] = {}  # the first citations of a statement
        self._made: dict[int, int] = {}  # authors of checked statements by round, as bits
        self._stood = 0  # authors that made their last one, as bits

    def height(self, author: int) -> int:
        """Return the number of an author's checked statements, which is also its next round."""
        return self._heights[author]

    def last(self, author: int) -> Entry | None:
        """Return the author's last checked statement, or None."""
        chain = self._chains.get(author)
        return chain[-1] if chain else None

    def at(self, author: int, count: int) -> Entry | None:
        """Return the author's checked statement for round `count`, or None.

        An author makes no more statements once its opinions settle. Its last statement is then
        returned for all later rounds.
        """
        chain = self._chains.get(author)
        if not chain or count < 0:
            return None
        if count < len(chain):
            return chain[count]
        return chain[-1] if chain[-1].stands else None

    def present(self, count: int) -> int:
        """Return a bitmask of the authors with a checked statement for round `count`."""
        return self._made.get(count, 0) | (self._stood if count >= 0 else 0)

    def offer(self, statement: Statement) -> Statement | None:
        """Queue a statement for checking. Return a known statement that it contradicts, or None.

        Raises `InvalidInput` if the statement cannot belong to this epoch and generation.
        """
        author, count = statement.author, statement.round
        statement.heard(self.draw)
        if len(statement.opinions.z) != self._branchings or not self._takes_part(author):
            raise InvalidInput(f"statement: agent {author} has no part in it")
        if self.rules.rules.level == "off" and not self.rules.in_range(statement):
            raise InvalidInput("statement: an opinion is beyond ±1")
        known = self.signed(author, count)
        if known is not None:
            return known if known.id != statement.id else None
        if self.rules.sampled:
            rival = self._cite(statement)
            if rival is not None:
                return rival
        if count < self.height(author) + AHEAD and self._near >> author & 1:
            self._waiting.setdefault(author, {})[count] = statement
        return None

    def _cite(self, statement: Statement) -> Statement | None:
        """Store an unchecked statement that others may cite, unless it contradicts a stored one.

        An author must make no more statements once its opinions settle. A settled statement and a
        later one by the same author therefore contradict each other. Returns the stored statement
        of such a pair, or None.
        """
        # `offer` has already looked for a second statement of the same round.
        author, standing = statement.author, self._standing.get(statement.author)
        if standing is not None and standing.round < statement.round:
            return standing
        known = self._cited.setdefault(author, {})
        if self.rules.stands(statement):
            later = [other for count, other in known.items() if count > statement.round]
            if later:
                return later[0]
            self._standing[author] = statement
        known[statement.round] = statement
        return None

    def signed(self, author: int, count: int) -> Statement | None:
        """Return the author's statement of round `count`, or None if this history lacks it.

        The statement need not have passed an audit: queued and unchecked statements count too.
        """
        chain = self._chains.get(author, ())
        if count < len(chain):
            return chain[count].statement
        return self._cited.get(author, {}).get(count) or self.waiting(author, count)

    def has(self, statement: Statement) -> bool:
        """Tell whether this statement is already stored, comparing by object identity."""
        return self.signed(statement.author, statement.round) is statement

    def waiting(self, author: int, count: int) -> Statement | None:
        """Return the author's statement of round `count` if it awaits a check, else None."""
        return self._waiting.get(author, {}).get(count)

    def holds(self, ids: frozenset[bytes]) -> bool:
        """Whether this history has checked and stored every statement whose id is in `ids`."""
        return ids <= self._checked

    def continues(self, entry: Entry) -> bool:
        """Tell whether the statement in `entry` can be added at once, without waiting in the queue.

        Agents that run in one process share a cache of checked statements, and `entry` must come
        from that cache. The statement then needs no second check. It can be added if:

        - It is its author's next statement in this history, and not of round 0.
        - All statements that it cites are already checked here.
        - No statement of its author is queued.
        """
        author, count = entry.statement.author, entry.statement.round
        return (
            0 < count == self._heights[author]
            and author not in self._waiting
            and self.holds(entry.cited)
        )

    def cited(self, statement: Statement) -> list[Statement] | None:
        """Return the statements that `statement` cites: its author's previous one, then others'.

        Returns None while one of them is missing or still unchecked. At audit level `sampled`,
        unchecked ones count as available.
        """
        before, heard = statement.round - 1, statement.heard(self.draw)
        citations = self._found.pop(statement.id, [])
        for place in range(len(citations), len(heard) + 1):
            author = heard[place - 1] if place else statement.author
            chain = self._chains.get(author, ())
            entry = chain[before] if 0 <= before < len(chain) else self.at(author, before)
            citation = entry.statement if entry is not None else self._citation(author, before)
            if citation is None:
                self._found[statement.id] = citations  # the next call continues from here
                return None
            citations.append(citation)
        return citations

    def _citation(self, author: int, count: int) -> Statement | None:
        """Return an author's statement for round `count` from those stored unchecked, or None.

        Only audit level `sampled` stores such statements, as inputs for auditing the neighbours'
        statements. At other levels the result is always None.
        """
        standing = self._standing.get(author)
        if standing is not None and standing.round <= count:
            return standing
        return self._cited.get(author, {}).get(count)

    def admit(self, statement: Statement, known: Entry | None = None) -> Entry:
        """Add a statement that passed its checks to the history.

        The statements that it cites must already be stored. Returns an `Entry`: the statement with
        a summary of all that it cites. If another agent in the same process has already built that
        entry, pass it as `known` to save the work.
        """
        entry = known or self._build_entry(statement)
        self._chains.setdefault(statement.author, []).append(entry)
        self._heights[statement.author] += 1
        self._checked.add(statement.id)
        self._made[statement.round] = self._made.get(statement.round, 0) | 1 << statement.author
        self._found.pop(statement.id, None)
        self._stood &= ~(1 << statement.author)
        self._stood |= entry.stands << statement.author
        waiting = self._waiting.get(statement.author)
        if waiting is not None:
            waiting.pop(statement.round, None)
            if not waiting:
                del self._waiting[statement.author]
        return entry

    def followers(self, statement: Statement) -> list[Statement]:
        """Return the queued statements that may be ready to check now that `statement` is stored.

        A statement stays queued until all statements that it cites are stored. Only the author of
        `statement` and that author's neighbours can cite it. The result has the next unchecked
        statement of each of them, if it is of a later round than `statement`.
        """
        followers = list[Statement]()
        if self._waiting:
            near = statement.author, *self.draw.lists[statement.author]
            for author in sorted(self._waiting.keys() & near):
                candidate = self._waiting[author].get(self._heights[author])
                if candidate is not None and candidate.round > statement.round:
                    followers.append(candidate)
        return followers

    def doubtful(self) -> list[Statement]:
        """Return the queued statements that cannot be checked until a peer sends what they cite.

        Each statement carries one hash over all statements that it cites. If this agent's copies of
        those give a different hash, it needs the versions that the author used. At audit level
        `sampled`, a statement is also returned if this agent has no copy of one that it cites.
        """
        doubtful = []
        for waiting in self._waiting.values():
            for statement in waiting.values():
                ready = 0 < statement.round == self.height(statement.author)
                cited = self.cited(statement) if ready else None
                differs = (
                    cited is not None
                    and digest(citation.id for citation in cited) != statement.cites
                )
                if differs or (ready and cited is None and self.rules.sampled):
                    doubtful.append(statement)
        return doubtful

    def beyond(self, heights: Sequence[int], authors: int) -> Iterator[Statement]:
        """Yield the statements that this agent has verified and a peer lacks, in order of round.

        `heights` says how many statements of each author the peer already has. `authors` is a
        bitmask of the authors to include.
        """
        behind = map(operator.lt, heights, self._heights)
        late = [
            author
            for author in itertools.compress(range(len(self._heights)), behind)
            if authors >> author & 1
        ]
        first = min((heights[author] for author in late), default=0)
        for count in range(first, max(self._heights)):
            for author in late:
                if heights[author] <= count < self._heights[author]:
                    yield self._chains[author][count].statement

    def heights(self) -> tuple[int, ...]:
        """Return the number of checked statements of each agent of the swarm."""
        return tuple(self._heights)

    def frontier(self, author: int, count: int, heard: Sequence[int]) -> Frontier:
        """Run the frontier test, which tells whether an author may start to amplify its opinions.

        `author` cites the neighbours `heard` in round `count`. The test collects all agents that
        can still influence it: these neighbours, the neighbours that they cite, and so on. It then
        compares their opinions in the latest round that `author` has seen from all of them.

        Returns these agents, and one sign for each branching. It is the sign that all their
        opinions at that branching share, or else 0. Further averaging cannot change a shared sign.
        """
        cited = self.past(author, count, heard)
        known = np.maximum.reduce([entry.known for entry in cited]).tolist()
        present, reached = self._find_present(author, count, bitmap(heard), known)
        none = (0,) * self._branchings
        if not present:
            return Frontier(0, none)
        entries = [self.at(agent, reached) for agent in bits(present)]
        z = [entry.statement.opinions.z for entry in entries if entry is not None]
        signs = tuple(
            1 if min(column) > 0 else -1 if max(column) < 0 else 0
            for column in zip(*z, strict=True)
        )
        return Frontier(present, signs)

    def tied(self, present: int, faults: int) -> int:
        """Return a bitmask of the branchings at which the initial opinions are tied.

        The shared coin breaks such ties. A sign, positive or negative, has support if more than
        `faults` authors began with an opinion of that sign. A tie means that both signs have
        support, or neither has. Only the authors in the bitmask `present` count.
        """
        sides = self.find_backed_sides(present, faults)
        return bitmap(place for place, side in enumerate(sides) if not side)

    def find_backed_sides(self, present: int, faults: int) -> list[int]:
        """Return, for each branching, the sign that has support among the initial opinions.

        A sign, 1 or −1, has support if more than `faults` authors began with an opinion of that
        sign. The entry is 0 if both signs have support, or neither has. Only authors in the bitmask
        `present` count, and only those that began from evidence rather than from a locked outcome.
        """
        entries = [self.at(author, 0) for author in bits(present)]
        openings = [entry.statement for entry in entries if entry and not entry.statement.lock]
        sides = []
        for place in range(self._branchings):
            leads = [opening.opinions.z[place] for opening in openings]
            lower, upper = sum(z > 0 for z in leads), sum(z < 0 for z in leads)
            sides.append((lower > faults) - (upper > faults))
        return sides

    def past(self, author: int, count: int, heard: Sequence[int]) -> list[Entry]:
        """Return the statements that `author` cites in round `count` and this agent has verified.

        These are the previous round's statements of the author and of the neighbours in `heard`.
        Each comes as an `Entry`, which adds a summary of all that it cites in turn.
        """
        return [self._chains[author][count - 1]] + [
            entry for agent in heard if (entry := self.at(agent, count - 1)) is not None
        ]

    def _find_present(
        self, author: int, count: int, list_: int, known: list[int]
    ) -> tuple[int, int]:
        """Find the agents that can still influence an author's opinions, for the frontier test.

        In round `count`, `author` cites the neighbours in the bitmask `list_`. The search adds the
        neighbours that these cite, and so on. `known[a]` is the latest round of agent a that
        `author` has seen.

        Returns a bitmask of the agents found, and the latest round that `author` has seen from all
        of them. Returns (0, −1) if it has seen nothing from one of them.
        """
        reached = count - 1
        while reached >= 0:
            present = left = 1 << author
            while left:
                low = left & -left
                left ^= low
                agent = low.bit_length() - 1
                if agent == author and reached + 1 == count:
                    near = list_
                else:
                    # Follow the agent's list of the next round if seen, else the earlier list.
                    entry = self._in_past(agent, reached + 1, known[agent])
                    entry = entry or self._in_past(agent, reached, known[agent])
                    if entry is None:
                        # An earlier list has no fewer agents, so this one is present there too.
                        reached = known[agent]
                        break
                    near = entry.list_
                left |= near & ~present
                present |= near
            else:
                return present, reached
        return 0, -1

    def _in_past(self, author: int, count: int, known: int) -> Entry | None:
        """Return an author's statement for round `count`, using only its rounds up to `known`.

        This reproduces the view of another agent that has seen only those rounds. For a later
        `count` the result is None, with one exception. An author whose opinions had settled by
        round `known` makes no more statements, so its last one is returned.
        """
        if known < 0:
            return None
        chain = self._chains[author]
        if count <= known:
            return chain[count]
        return chain[known] if chain[known].stands else None

    def _build_entry(self, statement: Statement) -> Entry:
        heard, count = statement.heard(self.draw), statement.round
        stands = self.rules.stands(statement)
        cited_ids = frozenset(citation.id for citation in self.cited(statement) or ())
        if self.rules.sampled:
            return Entry(statement, cited_ids, heard, bitmap(heard), _NOTHING, 0, stands)
        known = np.full(len(self.draw.lists), -1, dtype=np.int64)
        amplified = statement.opinions.amplified
        if count:
            cited = self.past(statement.author, count, heard)
            known = np.maximum.reduce([entry.known for entry in cited])
            for entry in cited:
                amplified |= entry.amplified
        known[statement.author] = count
        return Entry(statement, cited_ids, heard, bitmap(heard), known, amplified, stands)

    def _takes_part(self, author: int) -> bool:
        return author < len(self.draw.lists) and self.draw.members >> author & 1 == 1


_NOTHING = np.empty(0, dtype=np.int64)
