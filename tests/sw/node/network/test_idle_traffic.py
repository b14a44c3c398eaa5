"""The greetings and pulses of an idle node do not grow with its swarm."""

from collections import Counter

import numpy as np
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey

from tmesh.consensus.wire.bitmasks import bitmap
from tmesh.node.network.exchange import Exchange
from tmesh.node.network.reach import Reach


def count_hellos(members, heard=()):
    """Count the hellos to each silent member in the second minute."""
    secret = X25519PrivateKey.from_private_bytes(bytes(range(32)))
    keys = dict.fromkeys(range(1, members), secret.public_key().public_bytes_raw())
    exchange = Exchange(0, secret, keys, bytes(32))
    for peer in exchange.peers.values():
        peer.address = "127.0.0.1", peer.number
        peer.heard = -10.0 if peer.number in heard else None
    assert len(exchange.tick(0)) == members - 1
    ticks = np.arange(0.25, 120, 0.25)
    return Counter(hello.agent for now in ticks for hello in exchange.tick(now) if now >= 60)


def test_a_large_swarm_gets_as_few_hellos_as_a_small_one_and_each_member_gets_some():
    small, large = count_hellos(32), count_hellos(512)
    assert set(small.values()) == {40}
    assert large.total() < 1.5 * small.total()
    assert len(large) == 511


def test_a_lost_neighbour_does_not_wait_behind_the_strangers():
    assert count_hellos(512, heard=[7])[7] == 40


def test_short_pulses_keep_all_members_reachable_and_show_a_teammates_loss_soon():
    teams = [bitmap(range(20))]
    first, second = Reach(1024, teams), Reach(1024, teams)
    for now in range(120):
        for agent in set(range(1024)) - ({5} if now > 100 else set()):
            first.note_heard(agent, now)
        entries = first.select_entries(first.list_reachable(now), neighbour=1, pulse=now)
        assert len(entries) <= 20 + 32
        second.merge(entries, now, neighbours=1)
        if now in range(32, 101) or now > 106:
            assert len(second.list_reachable(now)) == (1024 if now <= 100 else 1023)
