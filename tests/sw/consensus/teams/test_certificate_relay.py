"""Relays bring all certificates of a round to all agents, despite losses and liars."""

import contextlib
import dataclasses
import heapq
import itertools
import random

import networkx as nx
import pytest

from tmesh.consensus.seam import Broadcast, Send, SetTimer
from tmesh.consensus.teams.notice import Holdings, Parcel
from tmesh.consensus.teams.relay import BURST_TEAMS, CertificateRelay
from tmesh.consensus.teams.rounds import TeamRound
from tmesh.consensus.wire.bitmasks import bitmap
from tmesh.support.errors import InvalidInput

from .sections import SignedSwarm

SWARM = SignedSwarm([range(first, first + 4) for first in range(12)])
TRUE = SWARM.certify_all()
EVERYTHING = Holdings((1 << 12) - 1, 0, bytes(16))


class Relays:
    """One relay for each agent of a mesh, with a delay of 1 ms on each link."""

    def __init__(self, mesh, frame_bytes=None, loss=0.0):
        self.mesh, self.loss, self.rng = mesh, loss, random.Random(0)
        self.now, self.events, self.order, self.sent = 0.0, [], itertools.count(), []
        self.relays = {
            agent: CertificateRelay(
                SWARM.genesis, agent, TeamRound(), self.rng.uniform, frame_bytes
            )
            for agent in mesh
        }
        for agent, relay in self.relays.items():
            self.act(agent, relay.connect(bitmap(mesh[agent])))

    def give(self, agent, certificates):
        for certificate in certificates:
            self.act(agent, self.relays[agent].add(certificate))

    def tell(self, agent, notice, source):
        relay = self.relays[agent]
        self.act(agent, relay.receive(relay.head + notice.encode(), source))

    def act(self, agent, effects):
        for effect in effects:
            match effect:
                case SetTimer(seconds, timer):
                    self.plan(seconds, agent, "expire", timer)
                case Send(to, message):
                    self.transmit(agent, [to], message)
                case Broadcast(frame):
                    self.transmit(agent, self.mesh[agent], frame)

    def transmit(self, agent, receivers, message):
        self.sent.append(message)
        for receiver in receivers:
            if receiver in self.relays and self.rng.random() >= self.loss:
                self.plan(0.001, receiver, "receive", message, agent)

    def plan(self, seconds, *event):
        heapq.heappush(self.events, (self.now + seconds, next(self.order), *event))

    def run(self, until):
        while self.events[0][0] < until:
            self.now, _, agent, method, *arguments = heapq.heappop(self.events)
            self.act(agent, getattr(self.relays[agent], method)(*arguments))
        return [set(relay.list_certificates()) for relay in self.relays.values()]


@pytest.mark.parametrize("frame_bytes", [None, 116, 1452])
@pytest.mark.parametrize(("loss", "seconds"), [(0, 2), (0.3, 20)])
def test_all_certificates_cross_a_line_in_time_and_the_traffic_then_fades(
    frame_bytes, loss, seconds
):
    swarm = Relays(nx.path_graph(12), frame_bytes, loss)
    for agent, certificate in enumerate(TRUE):
        swarm.give(agent, [certificate])
    assert swarm.run(seconds) == [set(TRUE)] * 12
    swarm.run(1000)
    swarm.sent.clear()
    swarm.run(2000)
    assert len(swarm.sent) < 50


@pytest.mark.parametrize("values", [2, 3])
def test_a_fork_between_complete_relays_reaches_all_of_them(values):
    swarm = Relays(nx.path_graph(6), loss=0.2)
    for agent in range(6):
        swarm.give(agent, [SWARM.certify(0, turned=[agent * values // 6]), *TRUE[1:]])
    assert [len(held - set(TRUE[1:])) for held in swarm.run(10)] == [2] * 6


@pytest.mark.parametrize("frame_bytes", [None, 1452])
def test_liars_that_offer_everything_and_deliver_nothing_only_delay(frame_bytes):
    swarm = Relays(nx.Graph([(8, 9)]), frame_bytes)
    swarm.give(9, TRUE)
    for step in range(50):
        for liar in range(4):
            swarm.tell(8, dataclasses.replace(EVERYTHING, orders={0: EVERYTHING.held}), liar)
        held = swarm.run(step / 50)
    assert held[0] == set(TRUE)


def test_a_neighbour_draws_one_burst_in_a_turn_however_often_it_orders():
    swarm = Relays(nx.empty_graph(1))
    swarm.give(0, TRUE)
    for _ in range(100):
        swarm.tell(0, Holdings(0, 0, bytes(16), orders={0: EVERYTHING.held}), 1)
    assert len(swarm.sent) == BURST_TEAMS  # at once
    swarm.run(1)
    assert len(swarm.sent) == 2 * BURST_TEAMS  # and in the next turn


@pytest.mark.parametrize(
    "false",
    [
        dataclasses.replace(TRUE[0], verdict=TRUE[1].verdict),
        SWARM.certify(0, number=1),
        TRUE[1],
    ],
    ids=["forged", "of another round", "of another team"],
)
def test_a_false_certificate_is_refused_and_its_sender_causes_no_further_check(false):
    swarm = Relays(nx.empty_graph(1))
    with pytest.raises(InvalidInput):
        swarm.tell(0, Parcel(0, false.verdict.digest[:16], false.encoded), 1)
    true = Parcel(0, TRUE[0].verdict.digest[:16], TRUE[0].encoded)
    swarm.tell(0, true, 1)
    assert swarm.run(1) == [set()]
    swarm.tell(0, true, 2)
    assert swarm.run(2) == [{TRUE[0]}]


def test_damaged_notices_raise_only_invalid_input_and_add_nothing_false():
    swarm = Relays(nx.path_graph(2), frame_bytes=1452)
    swarm.give(0, TRUE[:6])
    swarm.run(1)
    for source, message in enumerate(swarm.sent * 50):
        damaged = bytearray(message)
        damaged[swarm.rng.randrange(len(damaged))] = swarm.rng.randrange(256)
        with contextlib.suppress(InvalidInput):
            swarm.act(1, swarm.relays[1].receive(bytes(damaged), source % 15))
    assert swarm.run(2) == [set(TRUE[:6])] * 2


def test_a_liar_that_keeps_a_relay_awake_draws_little_and_leaves_it_quiet():
    swarm = Relays(nx.path_graph(2))
    swarm.give(0, TRUE)
    greedy = dataclasses.replace(EVERYTHING, forked=1, orders={0: EVERYTHING.held})
    for step in range(2000):
        swarm.tell(0, greedy, 5)
        swarm.run(step / 50)
    assert sum(len(message) > 200 for message in swarm.sent) < 300
    swarm.sent.clear()
    swarm.run(100)
    assert len(swarm.sent) < 10
