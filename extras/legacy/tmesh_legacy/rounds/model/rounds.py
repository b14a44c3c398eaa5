"""The round model: a fast simulation of *rounds* in which all agents update in lockstep.

It models the choice of links, the frontier test, fraud proofs and generations, but no messages,
signatures or time. Simulating a thousand agents therefore takes seconds. Unless agents fall silent,
a simulation with messages gives the same opinions, bit for bit
(extras/legacy/tests/sw/rounds/model/test_round_model.py).

The swarm's audit level sets how lies are treated:

- `closure`: neighbours detect a lie at once. The fraud proof travels one link per round, so it
  reaches all agents within as many rounds as the graph's diameter. That ends the generation.
- `sampled`: the same, but a liar can also hide, by showing its statements only to accomplices that
  cite them. An agent stops listening to such an accomplice once a spot check catches it.
- `off`: lies are never detected.
"""

import dataclasses
from collections.abc import Callable
from typing import Any

import numpy as np

from tmesh.consensus.genesis import Genesis
from tmesh.core.numeric import BoolArray, IntArray
from tmesh_legacy.resident import fractions
from tmesh_legacy.rounds.adversaries import Byzantine
from tmesh_legacy.rounds.agent.coin import Coin
from tmesh_legacy.rounds.agent.draw import draw
from tmesh_legacy.rounds.agent.statement import Place
from tmesh_legacy.rounds.decision import Decision

#: Stands for the round of an event that has not happened.
NEVER = -1


@dataclasses.dataclass(frozen=True)
class Averaging:
    """The record of one simulated generation: each agent's opinion in each round.

    It also tells when each agent began to amplify, settled or fell silent, and which agents lied.
    """

    #: The opinions in each round, (rounds + 1, agents).
    z: IntArray
    #: The round in which each agent begins to amplify, or `NEVER`.
    amplified: IntArray
    #: The round in which each agent settles, or `NEVER`.
    settled: IntArray
    #: Whether each agent lied in the last round.
    lied: BoolArray
    #: The diameter of the drawn graph, in links.
    diameter: int
    #: One matrix (agents, agents) for each round. Row i marks the agents that agent i cites.
    lists: tuple[BoolArray, ...]
    #: The first round in which each agent sends nothing, or `NEVER`.
    silent: IntArray

    @property
    def rounds(self) -> int:
        """The number of rounds that were simulated, not counting the initial opinions (round 0)."""
        return len(self.z) - 1


def withheld(coin: Coin) -> int:
    """Model a tie-breaking coin that its signer never publishes: return 0 instead of a sign ±1.

    This is the default for `Adversary.fall`, the callback that gives a coin's result.
    """
    return 0


@dataclasses.dataclass(frozen=True)
class Adversary:
    """The attack that the round model simulates.

    - kinds: maps each Byzantine agent's number to the subclass of `Byzantine` that it behaves like.
    - wanted: the outcome that these agents try to force.
    - fall: a callback that returns the result of a tie-breaking coin, 1 or −1. It returns 0 if the
      agent that signs the coin withholds it.
    """

    kinds: dict[int, type[Byzantine]] = dataclasses.field(default_factory=dict)
    wanted: int = 1
    fall: Callable[[Coin], int] = withheld


def average(
    genesis: Genesis,
    decision: Decision,
    openings: IntArray,
    adversary: Adversary | None = None,
    place: Place | None = None,
    most: int = 1 << 16,
) -> Averaging:
    """Simulate one generation of *rounds* without messages, and return its opinions by round.

    It ends when all agents settle or a lie is detected. At the latest, it ends after `most` rounds
    or at the epoch's last round. `openings` has each agent's initial opinion. `place` says which
    epoch and generation to simulate, by default the first of each.
    """
    place = place or Place(decision.id, 1, 0)
    model = _Generation(genesis, decision, openings, adversary or Adversary(), place)
    while model.count < min(most, genesis.rules.last(place.epoch)) and not model.over:
        model.advance()
    return model.ending()


class _Generation:
    """The state of all agents in one generation, as arrays with a row for each agent.

    Excluded agents keep their rows, and are never heard.
    """

    def __init__(
        self,
        genesis: Genesis,
        decision: Decision,
        openings: IntArray,
        adversary: Adversary,
        place: Place,
    ) -> None:
        self.rules, self.quorum, n = genesis.rules, decision.quorum, len(openings)
        _, epoch, generation = place
        drawn = draw(genesis, decision, epoch, generation)
        self.coin, self.faults = Coin.of(self.rules, drawn, place), decision.faults
        self.side = adversary.fall(self.coin) if self.coin.leader is not None else 0
        self.members = np.array([drawn.members >> agent & 1 == 1 for agent in range(n)])
        self.limit, self.count = self.rules.limit(epoch), 0
        self.kinds = adversary.kinds
        self.claim = self.rules.one if adversary.wanted == 0 else -self.rules.one
        self.ranks = {agent: rank for rank, agent in enumerate(sorted(self.kinds))}
        self.gone = sum(generation >> agent & 1 for agent in self.kinds)
        self.near = np.zeros((n, n), dtype=np.bool_)
        for agent, others in enumerate(drawn.lists):
            self.near[agent, list(others)] = True
        self.diameter = _measure_diameter(self.near)
        self.lists, self.silent = [self.near], np.full(n, NEVER)
        self.z = [np.where(self.members, openings, 0)]
        self.amplified = np.full(n, NEVER)
        self.streak = np.zeros(n, dtype=np.int64)
        self.settled = np.full(n, NEVER)
        self.known = np.where(np.eye(n, dtype=np.bool_), 0, NEVER)
        self.changed = 0  # the last round in which a list shrank
        self._reach, self._near_at = self.near, -1
        self.checked = self.rules.level != "off"
        self.launders = np.array(
            [agent in self.kinds and self.kinds[agent].launders for agent in range(n)]
        )
        odd = [agent for agent, rank in self.ranks.items() if rank % 2]
        self.hidden = self.launders & np.isin(np.arange(n), odd)
        self._rng = np.random.default_rng(list(genesis.id + bytes([epoch % 256])))
        self._sight: _Sight | None = None
        if self.rules.level == "sampled":
            self._sight = _Sight(self.rules.horizon, self.z[0])
        self.lied = self._find_liars(0)

    @property
    def over(self) -> bool:
        """Whether the simulation should stop, because a lie was detected or all members settled.

        It does not wait for silent members. Nor does it wait for liars that show their statements
        only to accomplices, or for these accomplices.
        """
        watched = (
            self.members
            & ~self.launders
            & ~np.isin(np.arange(len(self.members)), list(self._find_silent()))
        )
        return bool(self.lied.any() or np.all(self.settled[watched] >= 0))

    def advance(self) -> None:
        """Simulate one round: each agent that has not settled on an outcome updates its opinion."""
        self.count += 1
        self._shrink_lists()
        self.lists.append(self.near)
        own = self.z[-1]
        places, there = _pad_neighbours(self.near)
        open_ = self.members & (self.settled < 0)
        seen = self.known if self._sight is not None else self._merge_known_rounds(places, there)
        if self._sight is not None:
            self._sight.advance(self.near & open_[:, None], own)
        tossing = self._find_tossing(self._test_frontier(seen, open_), seen)
        r = np.zeros((len(own), 3), dtype=np.int64)
        r[:, 2] = own
        heard = r[places]
        r[tossing] = self._apply_coin(r[tossing])
        heard[tossing] = self._apply_coin(heard[tossing])
        mean = fractions.mean(r, heard, there, True, self.rules.f)
        results = own.copy()
        high = self.rules.kappa.bit_length() - 1 if self.rules.amplify == "purify" else None
        for amplify in (False, True):
            updating = open_ & ((self.amplified >= 0) == amplify)
            part = fractions.Fraction(
                mean.numerator[updating],
                mean.denominator[updating],
                mean.saturated[updating],
                mean.vanished[updating],
            )
            if amplify and high is None:
                other = fractions.settle(part, 0, self.rules.f)[0]
                met = fractions.interfere(r[updating], other, self.rules.f)
                results[updating] = fractions.settle(met, 0, self.rules.f)[0][:, 2]
            else:
                squarings = high if amplify and high is not None else 0
                results[updating] = fractions.settle(part, squarings, self.rules.f)[0][:, 2]
        self._apply_unchecked_lies(results)
        certain = open_ & (self.amplified >= 0) & (np.abs(results) >= self.rules.certain)
        self.streak = np.where(certain, self.streak + 1, np.where(open_, 0, self.streak))
        self.settled[open_ & (self.streak >= self.rules.beta)] = self.count
        self.z.append(results)
        self.known = seen
        self.known[np.arange(len(own))[open_], np.arange(len(own))[open_]] = self.count
        self.lied = self._find_liars(self.count)

    def _merge_known_rounds(self, places: IntArray, there: BoolArray) -> IntArray:
        """Return how recent each agent's knowledge of the others is, after hearing its neighbours.

        Entry (i, j) of the result is the latest round of agent j that has reached agent i. Row i of
        `places` lists the neighbours of agent i, with padding. `there` is False at the padding.
        """
        seen: IntArray = _join_neighbours(np.maximum, self.known, places, there)
        seen[np.arange(len(seen)), np.arange(len(seen))] = self.known.diagonal()
        return seen

    def _apply_unchecked_lies(self, results: IntArray) -> None:
        """Overwrite each undetected liar's entry in `results` with the opinion that it claims.

        `results` has each agent's new opinion in this round. A lie is undetected if audits are off,
        or if the liar shows its statements only to accomplices.
        """
        for agent, liar in self.kinds.items():
            amplified = bool(self.amplified[agent] >= 0)
            lies = liar.lies(self.count, amplified, self.ranks[agent], self.gone)
            if self.hidden[agent] or (lies and not self.checked):
                results[agent] = liar.claims(int(results[agent]), self.claim)

    def ending(self) -> Averaging:
        """Return the record of the rounds simulated so far, with each agent's opinion in each."""
        z, lists = np.array(self.z), tuple(self.lists)
        return Averaging(
            z, self.amplified, self.settled, self.lied, self.diameter, lists, self.silent
        )

    def _find_tossing(self, begun: BoolArray, known: IntArray) -> BoolArray:
        """Return the mask of agents that take their opinion's sign from the coin in this round.

        The coin breaks ties. Only agents in the mask `begun` qualify: those that have used up their
        rounds for averaging without passing the frontier test. `known[i, j]` is the latest round of
        agent j that has reached agent i.
        """
        leader = self.coin.leader
        if not self.side or leader is None or self.count != self.coin.tossed or not begun.any():
            return np.zeros_like(begun)
        amplifies = (self.amplified >= 0) & (self.amplified < self.count)
        seen = np.any(amplifies & (known >= self.amplified), axis=1)
        for_0, for_1 = (
            self._reach @ (self.z[0] * sign > 0).astype(np.int64) > self.faults for sign in (1, -1)
        )
        tied = for_0 == for_1
        return begun & (known[:, leader] >= self.coin.stated) & ~seen & tied

    def _apply_coin(self, r: IntArray) -> IntArray:
        """Return a copy of the Bloch vectors `r` (..., 3), in which every z has the coin's sign.

        The z components are opinions, and the coin breaks a tie among them. Each keeps its
        magnitude, except that zero becomes ±1 LSB.
        """
        tossed = r.copy()
        tossed[..., 2] = self.side * np.maximum(np.abs(r[..., 2]), 1)
        return tossed

    def _test_frontier(self, known: IntArray, open_: BoolArray) -> BoolArray:
        """Run the frontier test, and record which agents start to amplify in this round.

        Only the agents in the mask `open_`, which have not settled yet, are tested. `known[i, j]`
        is the latest round of agent j that has reached agent i.

        From round `self.limit` on, an agent may start even if the opinions differ in sign. Returns
        the mask of agents that start now only because of this deadline. At the audit level
        `sampled`, the mask is always all False.
        """
        untested = np.zeros_like(open_)
        if self._sight is not None:
            self._test_sight(self._sight, open_)
            return untested
        if self._near_at < self.changed:
            self._reach, self._near_at = _find_reachable(self.near), self.changed
        last = np.where(self.settled >= 0, 1 << 30, 0)  # a settled statement stands
        stands = known == np.where(self.settled >= 0, self.settled, -2)[None, :]
        latest = np.where(stands, last[None, :], known)
        reached = np.min(np.where(self._reach, latest, 1 << 30), axis=1)
        reached = np.minimum(reached, self.count - 1)
        present = self._reach.sum(axis=1)
        signs = dict[tuple[int, bytes], int]()
        for agent in np.nonzero(open_ & (self.amplified < 0) & (present >= self.quorum))[0]:
            at = int(reached[agent])
            sign = 0
            if at >= self.changed:
                key = at, self._reach[agent].tobytes()
                if key not in signs:
                    z = self.z[at][self._reach[agent]]
                    signs[key] = 1 if z.min() > 0 else -1 if z.max() < 0 else 0
                sign = signs[key]
            if sign or self.count >= self.limit:
                self.amplified[agent] = self.count
                untested[agent] = not sign
        return untested

    def _test_sight(self, sight: "_Sight", open_: BoolArray) -> None:
        present, signs = sight.frontier()
        starting = open_ & (self.amplified < 0) & (present >= self.quorum)
        if self.count < self.limit:
            starting &= signs != 0
        # An author that amplifies by the test counted the agents that it lists as present.
        stated = np.where(self.settled >= 0, self.settled, self.count - 1)
        amplifies = (self.amplified >= 0) & (self.amplified < self.count) & (stated < self.limit)
        starting |= open_ & (self.amplified < 0) & np.any(self.near & amplifies, axis=1)
        self.amplified[starting] = self.count

    def _shrink_lists(self) -> None:
        """Update which neighbours each agent still listens to.

        An agent drops a neighbour that is silent, or that no longer listens to this agent. At the
        audit level `sampled`, an honest agent also drops liars that withhold their statements from
        it. It drops a liar's accomplice once its own spot check finds a withheld statement.
        """
        before = self.near
        near = before.copy()
        silent = self._find_silent()
        near[:, list(silent)] = False
        self.silent[[agent for agent in silent if self.silent[agent] == NEVER]] = self.count - 1
        if self.count == 1:
            for agent, liar in self.kinds.items():
                others = np.nonzero(near[agent])[0].tolist()
                honest = [other for other in others if other not in self.kinds]
                fellows = [other for other in others if other in self.kinds]
                near[agent] = False
                near[agent, liar.keeps(agent, honest, fellows)] = True
        if self.hidden.any() and self._sight is not None:
            keepers = ~np.isin(np.arange(len(near)), list(self.kinds))
            near[np.ix_(keepers, self.hidden)] = False
            if self.count > 1:
                near &= ~(self._draw_refused(before) & keepers[:, None])
        if self.count > 1:  # the list of round r − 1 names the agents that its author hears
            near &= before.T
        if not np.array_equal(near, before):
            self.near, self.changed = near, self.count

    def _draw_refused(self, near: BoolArray) -> BoolArray:
        """Simulate this round's spot checks, which can catch an agent that cites a hidden liar.

        A hidden liar shows its false statements only to accomplices. `near` is the adjacency
        matrix. Entry (i, j) of the result is True if agent i's random checks would catch agent j.
        """
        # How likely one walk behind an agent's statement is to meet a hidden one. Half of the walks
        # go on behind the first citation; an honest agent's citations have shown everything.
        cites = (near | np.eye(len(near), dtype=np.bool_)) & self.launders[:, None]
        cites &= ~self.hidden[:, None]
        weights = cites / np.maximum(cites.sum(axis=1, keepdims=True), 1)
        met = self.hidden.astype(np.float64)
        for _ in range(self.rules.horizon):
            met = weights @ np.where(self.hidden, 1.0, met / 2)
        caught = 1 - (1 - met) ** self.rules.spot
        refused: BoolArray = self._rng.random(near.shape) < caught[None, :]
        return refused

    def _find_silent(self) -> set[int]:
        silent = {
            agent
            for agent, liar in self.kinds.items()
            if liar.silent_from is not None
            and self.count > liar.silent_from + liar.staggered * self.ranks[agent]
        }
        leader = self.coin.leader
        if leader in self.kinds and not self.side and self.count > self.coin.stated:
            silent.add(leader)
        return silent

    def _find_liars(self, count: int) -> BoolArray:
        lied = np.zeros(len(self.members), dtype=np.bool_)
        for agent, liar in self.kinds.items():
            if self.members[agent] and self.checked:
                amplified = bool(self.amplified[agent] >= 0)
                lies = liar.lies(count, amplified, self.ranks[agent], self.gone)
                # At level `closure` its fellows pass a hidden agent's statements on.
                shown = self.hidden[agent] and self._sight is None and count > 0
                lied[agent] = lies or shown
        return lied


class _Sight:
    """The round model's summary, for each agent, of the opinions that reached it from nearby.

    It tracks the authors within `horizon` hops, and the minimum and maximum of their opinions. At
    the audit level `sampled`, the frontier test reads this summary instead of single statements.
    """

    def __init__(self, horizon: int, z: IntArray) -> None:
        self._horizon = horizon
        self._low, self._high = [z], [z]
        self._authors = [np.packbits(np.eye(len(z), dtype=np.bool_), axis=1)]

    def advance(self, near: BoolArray, z: IntArray) -> None:
        """Update each agent's summary of earlier rounds, by merging in its neighbours' summaries.

        A summary has the agents whose opinions have reached this agent, and the minimum and maximum
        of these opinions. `near` is the adjacency matrix, and `z` has the current opinions.
        """
        self._low[0] = self._high[0] = z
        places, there = _pad_neighbours(near)
        keep = min(len(self._low), self._horizon)
        low = [_join_neighbours(np.minimum, level, places, there) for level in self._low[:keep]]
        high = [_join_neighbours(np.maximum, level, places, there) for level in self._high[:keep]]
        authors = [
            _join_neighbours(np.bitwise_or, level, places, there) for level in self._authors[:keep]
        ]
        self._low, self._high = [z, *low], [z, *high]
        self._authors = [self._authors[0], *authors]

    def frontier(self) -> tuple[IntArray, IntArray]:
        """Run each agent's frontier test, and return two arrays (agents,): counts and signs.

        An agent's count is the number of agents whose opinions have reached it over at most
        `horizon` links. Its sign is 1 or −1 if all these opinions have that sign. The sign is 0 if
        they differ, or if agents farther away may also influence this agent.
        """
        low, high, authors = self._low[-1], self._high[-1], self._authors
        signs = np.where(low > 0, 1, np.where(high < 0, -1, 0))
        whole = len(authors) > self._horizon and np.all(authors[-1] == authors[-2], axis=1)
        present = np.unpackbits(authors[-1], axis=1).sum(axis=1, dtype=np.int64)
        return present, np.where(whole, signs, 0)


def _join_neighbours(join: np.ufunc, values: Any, places: IntArray, there: BoolArray) -> Any:
    """Combine each agent's row of `values` with its neighbours' rows by the ufunc `join`.

    Row i of `places` lists the neighbours of agent i, with padding. `there` is False at the
    padding.
    """
    joined = values.copy()
    for column in range(places.shape[1]):
        rows = there[:, column]
        joined[rows] = join(joined[rows], values[places[rows, column]])
    return joined


def _pad_neighbours(near: BoolArray) -> tuple[IntArray, BoolArray]:
    """Convert the adjacency matrix `near` into a table whose row i lists agent i's neighbours.

    Short rows are padded. Returns the table (agents, max degree), and a mask of the same shape that
    is False at the padding.
    """
    degree = near.sum(axis=1)
    max_degree = int(degree.max(initial=0))
    places = np.argsort(~near, axis=1, kind="stable")[:, :max_degree]
    return places, np.arange(max_degree)[None, :] < degree[:, None]


def _measure_diameter(near: BoolArray) -> int:
    """Return the longest shortest path between two connected agents, in links."""
    places, there = _pad_neighbours(near)
    reached, links = np.packbits(np.eye(len(near), dtype=np.bool_), axis=1), 0
    while True:
        further = _join_neighbours(np.bitwise_or, reached, places, there)
        if np.array_equal(further, reached):
            return links
        reached, links = further, links + 1


def _find_reachable(near: BoolArray) -> BoolArray:
    """Return the reflexive, transitive closure of the adjacency matrix `near`."""
    places, there = _pad_neighbours(near)
    reached = np.packbits(np.eye(len(near), dtype=np.bool_), axis=1)
    while True:
        further = _join_neighbours(np.bitwise_or, reached, places, there)
        if np.array_equal(further, reached):
            return np.unpackbits(reached, axis=1, count=len(near)).astype(np.bool_)
        reached = further
