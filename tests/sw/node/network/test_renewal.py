"""Handshakes lose no message, whatever happens to their hellos, and stolen keys open nothing."""

import hashlib
import heapq
import itertools
import random

import pytest
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey
from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305

from tests.sw.node.network.test_exchange import KEYS, SECRETS, SWARM
from tests.sw.node.network.test_outsiders import HOMES, start
from tmesh.node.network import key_ring
from tmesh.node.network.exchange import Exchange
from tmesh.node.network.noise import Handshake
from tmesh.node.network.session import HELLO

STEP = 0.1


class Line:
    """Two nodes. Their data arrive within 20 ms, and their hellos are at an outsider's mercy.

    It drops the share `loss` of them, delays them by up to `lateness`, and replays earlier ones.
    """

    def __init__(self, seed=0, loss=0.0, lateness=0.0, replays=0.0):
        self.rng = random.Random(seed)
        self.loss, self.lateness, self.replays = loss, lateness, replays
        self.nodes = [start(0), start(1)]
        self.now, self.flying, self.order = 0.0, [], itertools.count()
        self.hellos, self.data = [], []
        self.sent, self.arrived = [], []

    def post(self, sender, datagrams):
        for _, _, data in datagrams:
            is_hello = data[1] == HELLO
            (self.hellos if is_hello else self.data).append((sender, data))
            if not is_hello or self.rng.random() >= self.loss:
                self.fly(sender, data, 0.02 + self.lateness * is_hello)

    def fly(self, sender, data, most):
        time = self.now + self.rng.uniform(0.001, most)
        heapq.heappush(self.flying, (time, next(self.order), sender, data))

    def run(self, seconds, is_talking=True):
        for _ in range(round(seconds / STEP)):
            end = self.now + STEP
            for me, node in enumerate(self.nodes):
                self.post(me, node.tick(self.now))
                if is_talking:
                    self.sent.append(len(self.sent).to_bytes(4))
                    self.post(me, node.send(1 - me, self.sent[-1], self.now))
            if self.rng.random() < self.replays:
                self.fly(*self.rng.choice(self.hellos), STEP)
            while self.flying and self.flying[0][0] < end:
                self.now, _, sender, data = heapq.heappop(self.flying)
                node = self.nodes[1 - sender]
                self.post(1 - sender, node.receive(data, HOMES[sender], self.now))
                self.arrived += [message for _, message in node.arrived]
                node.arrived.clear()
            self.now = end

    def count_keys(self):
        """Count node 0's keys from outside: the counter of its data begins at 1 with each."""
        return sum(sender == 0 and int.from_bytes(data[6:14]) == 1 for sender, data in self.data)


@pytest.mark.parametrize("seed", range(8))
def test_lost_late_crossed_and_replayed_hellos_cost_no_message(seed, monkeypatch):
    monkeypatch.setattr(key_ring, "RENEWAL", 3.0)
    line = Line(seed, loss=0.2, lateness=0.3, replays=0.5)
    line.run(1)
    line.run(5, is_talking=False)  # a link queues only 64 messages before its first handshake
    line.run(50)
    line.run(1, is_talking=False)
    assert sorted(line.arrived) == line.sent
    assert 8 <= line.count_keys() <= 19


@pytest.mark.parametrize("restarted", [0, 1])
@pytest.mark.parametrize("seed", range(6))
def test_a_restart_at_any_point_of_a_renewal_loses_none_of_the_new_runs_messages(
    seed, restarted, monkeypatch
):
    monkeypatch.setattr(key_ring, "RENEWAL", 1.0)
    line = Line(seed, loss=0.2, lateness=0.2, replays=0.5)
    line.run(5 + seed * 0.3)
    other = line.nodes[1 - restarted].peers[restarted]
    other.returned = False
    line.nodes[restarted], first = start(restarted), len(line.sent)
    line.run(1)
    line.run(8, is_talking=False)
    assert set(line.sent[first + restarted :: 2]) <= set(line.arrived)
    assert other.returned

    first = len(line.sent)
    line.run(5)
    line.run(1, is_talking=False)
    assert set(line.sent[first:]) <= set(line.arrived)
    assert len(set(line.arrived)) == len(line.arrived)


@pytest.mark.parametrize("is_talking", [True, False], ids=["busy", "idle"])
def test_keys_change_every_two_minutes(is_talking):
    line = Line()
    line.run(1)
    for expected in 1, 2, 2, 3, 3, 4:
        line.run(60, is_talking)
        line.run(1)
        assert line.count_keys() == expected


def test_keys_end_after_three_minutes_if_no_hello_passes():
    line = Line()
    line.run(1)
    line.loss = 1
    line.run(178)
    assert all(node.peers[1 - me].session.ready for me, node in enumerate(line.nodes))
    line.run(2)
    assert not any(node.peers[1 - me].session.ready for me, node in enumerate(line.nodes))
    first, line.loss = len(line.sent), 0
    line.run(3)
    line.run(1, is_talking=False)
    assert set(line.sent[first:]) <= set(line.arrived)


@pytest.mark.parametrize("outage", [30, 100, 170])
def test_a_handshake_that_an_outage_interrupts_leaves_both_ends_with_keys_of_one_age(outage):
    line = Line()
    hello = line.nodes[1].tick(0)[0].data
    for to in 0, 1:  # the responder gets the first message, and its answer is lost
        hello = line.nodes[to].receive(hello, HOMES[1 - to], 0)[0].data
    line.loss = 1
    line.run(outage, is_talking=False)
    line.loss = 0
    line.run(200)
    line.run(1, is_talking=False)
    assert sorted(line.arrived) == line.sent


def test_replays_cost_no_key_exchange(monkeypatch):
    line = Line()
    line.run(2)
    monkeypatch.setattr(key_ring, "Handshake", None)
    line.replays = 1
    line.run(20)
    line.run(1, is_talking=False)
    assert sorted(line.arrived) == line.sent


class StolenKey:
    """What a thief of the victim's key can do in the peer's name.

    It shows the peer's public key, and knows each exchange with the victim's static key.
    """

    def __init__(self, victim):
        self.victim = victim

    def public_key(self):
        return SECRETS[1 - self.victim].public_key()

    def exchange(self, public):
        if public.public_bytes_raw() == KEYS[self.victim]:
            return SECRETS[self.victim].exchange(self.public_key())
        return X25519PrivateKey.generate().exchange(public)


@pytest.mark.parametrize("victim", [0, 1])
def test_a_thief_of_a_nodes_key_cannot_pose_as_its_peer(victim, monkeypatch):
    line, thief = Line(), 1 - victim
    line.nodes[thief] = Exchange(thief, StolenKey(victim), {victim: KEYS[victim]}, SWARM)
    line.nodes[thief].peers[victim].address = HOMES[victim]
    read, reads = Handshake.read, []
    monkeypatch.setattr(Handshake, "read", lambda *given: reads.append(1) or read(*given))
    line.run(5)
    assert reads  # the thief's hellos do open
    assert not line.arrived
    assert not line.nodes[victim].peers[thief].is_answering(line.now)
    assert not any(sender == victim for sender, _ in line.data)


@pytest.mark.parametrize(("version", "age"), [(1, "an older"), (3, "a newer")])
def test_the_status_names_a_peer_of_another_release(version, age):
    shared = SECRETS[1].exchange(SECRETS[0].public_key())
    cipher = ChaCha20Poly1305(
        hashlib.blake2b(SWARM + b"hello", digest_size=32, key=shared).digest()
    )
    head, nonce = bytes([version, 1, 0, 0, 0, 1]), bytes(12)
    hello = head + nonce + cipher.encrypt(nonce, bytes(32), head)
    line = Line()
    node = line.nodes[0]
    assert node.receive(hello[:-1] + bytes([hello[-1] ^ 1]), HOMES[1], 0) == []
    assert "release" not in node.peers[1].status(0)["problem"]
    assert node.receive(hello, HOMES[1], 0) == []
    assert f"{age} release" in node.peers[1].status(0)["problem"]
    line.run(1)
    assert "release" not in node.peers[1].status(60)["problem"]
