"""Aggregation alone on a lossy geometric mesh; run this module with `AGENTS RUNS`.

All agents attest one value at once, and exchange nothing but notes. Each neighbour may hear a note,
as on a radio. No relay repairs anything, so the trees must do all the work.
"""

import dataclasses
import heapq
import itertools
import math
import random
import sys
from collections.abc import Callable
from typing import Any
from unittest import mock

import networkx as nx

from tmesh.consensus.genesis import Genesis, SectionRules
from tmesh.consensus.seam import SetTimer
from tmesh.consensus.sections.base_relay import BaseRelay
from tmesh.consensus.sections.instance import Instance
from tmesh.consensus.sections.items import Topic
from tmesh.consensus.sections.mandate import Mandate
from tmesh.consensus.sections.notes import Aggregate, Tally, decode_note
from tmesh.consensus.sections.scope import AgentScope
from tmesh.fusion import Value, encode_evidence

from .harness import PAD, STAND_IN, compute_value, make_keys, make_vote_keys

EAST = compute_value(((0, encode_evidence("east", 0)),), 1, 0)
DEGREE = 15


class NoteRelay(BaseRelay):
    update_peers = hear = spread = finish = None

    def take_notes(self) -> list[bytes]:
        notes, self._notes = self._notes, {}
        return list(dict.fromkeys(data for data, _ in notes.values()))


class Decided(Mandate):
    def find_inherited(self, slot: Any) -> Value:
        return EAST


def draw_mesh(size: int, rng: random.Random, droppers: set[int]) -> nx.Graph:
    while True:
        graph = nx.random_geometric_graph(size, math.sqrt(DEGREE / math.pi / size), seed=rng)
        if nx.is_connected(graph.subgraph(set(graph) - droppers)):
            return graph


@dataclasses.dataclass
class Outcome:
    #: The beats until the first honest agent had a certificate, or None before any flooding.
    beats: float | None
    notes_per_agent: float
    bytes_per_agent: float
    checks_per_agent: float


class TreeRun:
    """One run, with time in beats. Droppers offer routes, and pass on only their own votes."""

    def __init__(self, size: int, seed: int, *, loss: float, droppers: int = 0) -> None:
        self.rng, self.loss = random.Random(seed), loss
        self.droppers = set(self.rng.sample(range(size), droppers))
        self.graph = draw_mesh(size, self.rng, self.droppers)
        hops = nx.diameter(self.graph, usebounds=True)
        rules = SectionRules(aggregate=True, beat=1, delta=2 * (hops + 1), window=1e6)
        (keys, signers), votes = make_keys(size, 0), make_vote_keys(size, STAND_IN)
        self.genesis = Genesis(keys, (size - 1) // 3, sections=rules, vote_keys=votes)
        with mock.patch("tmesh.consensus.sections.instance.Relay", NoteRelay):
            self.instances = [
                Instance(AgentScope(self.genesis, rules, signer, 0, Decided()), PAD)
                for signer in (self.genesis.signer(s.author, s.secret) for s in signers)
            ]
        self.events, self.order, self.now, self.sent = [], itertools.count(), 0.0, []

    def run(self) -> Outcome:
        size, final_at = len(self.instances), None
        for agent in range(size):
            self.call_later(self.rng.random(), agent, bool)
        while self.events:
            self.now, _, agent, action, arguments = heapq.heappop(self.events)
            instance = self.instances[agent]
            if instance.ballot.state.final:
                continue
            action(*arguments)
            instance.advance()
            self.carry_out(agent)
            if instance.ballot.state.final and agent not in self.droppers:
                instance.ballot.best.verify(self.genesis)
                final_at = self.now
                break
            if not instance.scope.pool.withheld:
                break
        totals = len(self.sent), sum(map(len, self.sent)), self.genesis.keys.votes.checks
        return Outcome(final_at, *(total / size for total in totals))

    def call_later(self, beats: float, agent: int, action: Callable, *arguments: Any) -> None:
        heapq.heappush(self.events, (self.now + beats, next(self.order), agent, action, arguments))

    def carry_out(self, agent: int) -> None:
        instance = self.instances[agent]
        scope = instance.scope
        effects, scope.agent.effects = scope.agent.effects, []
        for effect in effects:
            if isinstance(effect, SetTimer):
                self.call_later(effect.seconds, agent, self.expire, agent, effect.timer[1])
        notes = instance.relay.take_notes()
        if agent in self.droppers:
            notes = [self.strip(agent, n) for n in map(decode_note, notes) if isinstance(n, Tally)]
        self.sent += notes
        delay = self.rng.uniform(0.1, 0.4)
        for neighbour in self.graph[agent] if notes else ():
            if self.rng.random() >= self.loss:
                self.call_later(
                    delay, neighbour, self.instances[neighbour].hear_notes, agent, notes
                )

    def expire(self, agent: int, number: int) -> None:
        self.instances[agent].scope.timers.pop(number, bool)()

    def strip(self, agent: int, tally: Tally) -> bytes:
        votes = self.instances[agent].scope.pool.select(Topic(tally.form, 1))
        own = tuple(Aggregate(vote.body, 1 << agent, vote.signature) for vote in votes)
        return tally._replace(aggregates=own).encode()


if __name__ == "__main__":
    agents, runs = map(int, sys.argv[1:])
    for loss, share in (0.08, 0), (0.2, 0), (0.2, 0.2):
        for seed in range(runs):
            print(loss, share, TreeRun(agents, seed, loss=loss, droppers=int(share * agents)).run())
