"""Messages over a simulated network that loses, delays and copies datagrams."""

import random
from collections.abc import Callable

import numpy as np
import pytest
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey
from hypothesis import given, settings
from hypothesis import strategies as st

from tmesh.node.network.exchange import RATE, Address, Datagram, Exchange
from tmesh.node.network.parts import (
    BULK_BYTES,
    KEPT,
    LARGEST,
    PART_BYTES,
    PARTIAL,
    WINDOW,
    Receiver,
    Sender,
)
from tmesh.node.network.session import DATAGRAM_BYTES
from tmesh.simulation.network import GilbertElliott, Mesh, Network, Topology

SWARM = bytes(32)
SECRETS = [X25519PrivateKey.from_private_bytes(bytes([number + 1] * 32)) for number in range(3)]
KEYS = [one.public_key().public_bytes_raw() for one in SECRETS]


class Wire:
    """Three agents on a network in simulated time. Agent i has the address ("", i + 1)."""

    def __init__(self, seed: int = 0, **channel: float) -> None:
        rng = np.random.default_rng(seed)
        mesh = Mesh(Topology(kind="complete"), 4, rng)
        self.network = Network(GilbertElliott(delay="uniform", **channel), mesh, rng)
        self.agents = [self.start(agent) for agent in range(3)]
        self.arrived: list[tuple[int, int, bytes]] = []
        self.sizes: list[int] = []
        for agent in range(3):
            self.network.wake(agent, 0.0, None)

    def start(self, agent: int) -> Exchange:
        """A new run of an agent, which knows all addresses."""
        keys = {other: key for other, key in enumerate(KEYS) if other != agent}
        made = Exchange(agent, SECRETS[agent], keys, SWARM)
        for other, peer in made.peers.items():
            peer.address = ("", other + 1)
        return made

    def carry(self, agent: int, datagrams: list[Datagram]) -> None:
        for _, (_, port), data in datagrams:
            self.sizes.append(len(data))
            self.network.send(agent, port - 1, (("", agent + 1), data), len(data))

    def send(self, agent: int, to: int, message: bytes) -> None:
        self.carry(agent, self.agents[agent].send(to, message, self.network.now))

    def run(self, seconds: float, until: Callable[[], bool] = lambda: False) -> None:
        end = self.network.now + seconds
        while not until():
            events = self.network.window(end)
            if not events:
                return
            for time, agent, event in events:
                if agent == 3:  # nothing listens there
                    continue
                exchange = self.agents[agent]
                if event is None:
                    self.carry(agent, exchange.tick(time))
                    self.network.wake(agent, 0.02, None)
                else:
                    source, data = event
                    self.carry(agent, exchange.receive(data, source, time))
                self.arrived += [(sender, agent, message) for sender, message in exchange.arrived]
                exchange.arrived.clear()


@pytest.mark.parametrize("loss", [0.0, 0.2, 0.5])
def test_long_messages_arrive_whole_over_a_bad_network(loss: float) -> None:
    wire, rng = Wire(loss=loss, duplicates=0.1, spread=0.01), random.Random(0)
    wire.run(5)
    messages = [rng.randbytes(size) for size in (0, 1, 1169, 1170, 1171, 40_000, LARGEST)]
    long = {message for message in messages if len(message) > 10 * DATAGRAM_BYTES}
    for message in messages:
        wire.send(0, 1, message)
    wire.run(30, lambda: set(messages) <= {message for *_, message in wire.arrived})
    found = {message for _, _, message in wire.arrived}
    assert found <= set(messages)
    assert long <= found
    assert loss or found == set(messages)
    assert {(sender, to) for sender, to, _ in wire.arrived} == {(0, 1)}
    assert max(wire.sizes) <= DATAGRAM_BYTES


def test_messages_before_the_greeting_are_kept() -> None:
    wire = Wire()
    for number in range(10):
        wire.send(2, 0, bytes([number]))
    wire.run(1)
    assert sorted(wire.arrived) == [(2, 0, bytes([number])) for number in range(10)]


def test_a_restarted_agent_is_heard_within_a_second() -> None:
    wire = Wire(spread=0.005)
    wire.run(1)
    wire.agents[1] = wire.start(1)
    wire.run(1)
    wire.send(0, 1, b"to")
    wire.send(1, 0, b"from")
    wire.run(1)
    assert sorted(wire.arrived) == [(0, 1, b"to"), (1, 0, b"from")]


def test_an_agent_that_moves_is_answered_at_its_new_address() -> None:
    """It sends data or a hello from there; a question finds out whether it receives there, too."""
    for moved in ("data", "hello"):
        wire = Wire()
        wire.run(1)
        one, two, there = wire.agents[1], wire.agents[0], ("", 9)
        session = one.peers[0].session
        data = session.seal(b"\0hi") if moved == "data" else session.hello(("", 1))
        (hello,) = two.receive(data, there, 99.0)
        assert two.peers[1].address == ("", 2)
        assert hello.to == there
        answers = one.receive(hello.data, ("", 1), 99.0)
        assert two.receive(answers[0].data, there, 99.0) == []
        assert two.peers[1].address == there


@pytest.mark.slow
@settings(max_examples=300)
@given(st.binary(max_size=DATAGRAM_BYTES + 1), st.integers(0, 3))
def test_bytes_of_a_stranger_change_nothing_and_earn_no_longer_answer(
    noise: bytes, sender: int
) -> None:
    exchange = Wire().agents[0]
    for kind in (1, 2):
        data = bytes([1, kind, 0, 0, 0, sender]) + noise
        answers = exchange.receive(data, ("", 9), 1.0)
        assert all(answer.to != ("", 9) for answer in answers)
        assert sum(len(answer.data) for answer in answers) <= 70
    assert exchange.arrived == []
    assert not any(peer.session.ready for peer in exchange.peers.values())


def test_a_flood_of_one_neighbour_is_cut_at_its_rate() -> None:
    wire = Wire()
    wire.run(1)
    sender, receiver = wire.agents[1].peers[0].session, wire.agents[0]
    here: Address = ("", 2)
    for number in range(20_000):
        receiver.receive(sender.seal(b"\0" + bytes(1000)), here, 1 + number / 20_000)
    assert len(receiver.arrived) * 1001 < 2.1 * RATE
    assert len(receiver.arrived) * 1001 > 1.5 * RATE


def test_replies_to_one_neighbour_are_cut_at_the_rate_and_short_messages_still_pass() -> None:
    wire = Wire()
    wire.run(1)
    sent, agent = 0, wire.agents[0]
    for now in np.linspace(1, 2, 1000):
        sent += sum(len(datagram.data) for datagram in agent.send(1, bytes(30_000), now))
        assert agent.send(1, bytes(200), now)
    assert 1.5 * RATE < sent < 2.1 * RATE
    assert agent.send(2, bytes(30_000), 2.0)


def test_parts_that_a_neighbour_asks_for_count_as_its_own() -> None:
    wire = Wire()
    wire.run(1)
    asking, asked, here = wire.agents[1].peers[0].session, wire.agents[0], ("", 2)
    asked.send(1, bytes(LARGEST), 1.0)
    number = asked.peers[1].sender.contents(bytes(2 * PART_BYTES))[0][1:5]
    question = b"\2" + number + b"\0\0\0\1" * 16
    sent = 0
    for count in range(10_000):
        answers = asked.receive(asking.seal(question), here, 1 + count / 10_000)
        sent += sum(len(one.data) for one in answers)
    assert 1.5 * RATE < sent < 2.1 * RATE


def test_a_neighbour_makes_an_agent_keep_only_a_few_incomplete_messages() -> None:
    receiver, sender = Receiver(), Sender()
    for _ in range(100):
        first, *_ = sender.contents(bytes(LARGEST))
        assert receiver.take(first, 0.0) is None
    questions = list(receiver.questions(1.0))
    assert len(questions) == PARTIAL
    for question in questions:
        assert len(sender.answer(question)) == WINDOW
    for now in range(2, 30):
        questions = list(receiver.questions(float(now)))
    assert questions == []  # it gives up


def test_a_bulk_message_arrives_once_among_its_copies_and_many_later_messages() -> None:
    wire, rng = Wire(loss=0.02, spread=0.01), random.Random(0)
    wire.run(1)
    bulk = rng.randbytes(4_000_000)
    wire.send(0, 1, bulk)
    wire.run(0.5)
    wire.send(0, 1, bulk)
    for _ in range(5 * KEPT):
        wire.send(0, 1, bytes(8000))
        wire.run(0.05)
    assert all(message != bulk for *_, message in wire.arrived)
    wire.run(30)
    assert sum(message == bulk for *_, message in wire.arrived) == 1


def test_bulk_messages_take_bounded_memory_at_both_ends() -> None:
    receiver, sender = Receiver(), Sender()
    firsts = [sender.contents(bytes(BULK_BYTES))[0] for _ in range(KEPT)]
    for first in firsts:
        receiver.take(first, 0.0)
    assert len(list(receiver.questions(1.0))) == 1
    assert sum(bool(sender.answer(b"\2" + first[1:5] + bytes(2))) for first in firsts) == 2
    receiver = Receiver()
    receiver.take(sender.contents(bytes(BULK_BYTES + PART_BYTES))[0], 0.0)
    assert not receiver.is_waiting


@given(st.binary(max_size=200))
def test_parts_of_any_content_are_refused_or_kept(content: bytes) -> None:
    receiver, sender = Receiver(), Sender()
    sender.contents(bytes(5000))
    for kind in range(4):
        message = receiver.take(bytes([kind]) + content, 0.0)
        assert message == (content if kind == 0 else None) or kind == 1
        assert len(sender.answer(bytes([kind]) + content)) <= WINDOW
