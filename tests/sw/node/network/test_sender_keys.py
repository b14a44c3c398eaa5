"""Multicast datagrams are secret, fresh, and from the member that they name."""

import random

import pytest
from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305

from tmesh.node.network.sender_keys import FRAME_BYTES, SenderKeys
from tmesh.support.errors import InvalidInput


def introduce(sender, number, receiver, now=0.0):
    receiver.accept_introduction(number, sender.build_introduction(1 - number, now))


@pytest.fixture
def pair():
    sender, receiver = SenderKeys(0), SenderKeys(1)
    introduce(sender, 0, receiver)
    return sender, receiver


def test_only_an_introduced_neighbour_reads_a_frame(pair):
    sender, receiver = pair
    frame = b"east".ljust(FRAME_BYTES)
    data = sender.seal_frame(frame)
    assert len(data) == 1200
    assert b"east" not in data
    assert SenderKeys(2).open_datagram(data, 0) is None
    assert receiver.open_datagram(data, 0) == (0, frame)


def test_a_flood_of_multicasts_is_cut_at_its_senders_rate(monkeypatch):
    monkeypatch.setattr("tmesh.node.network.sender_keys.BURST", 12_000)
    flooder, other, receiver = SenderKeys(0), SenderKeys(2), SenderKeys(1)
    introduce(flooder, 0, receiver)
    introduce(other, 2, receiver)
    opened = [receiver.open_datagram(flooder.seal_frame(b"x"), 0) for _ in range(12)]
    assert opened == 10 * [(0, b"x")] + 2 * [None]
    assert receiver.open_datagram(other.seal_frame(b"y"), 0) == (2, b"y")
    assert receiver.open_datagram(flooder.seal_frame(b"z"), 0.001) == (0, b"z")


def test_each_frame_counts_once_in_any_order(pair):
    sender, receiver = pair
    introduction = sender.build_introduction(1, 0)
    datagrams = 3 * [sender.seal_frame(bytes([number])) for number in range(50)]
    random.Random(0).shuffle(datagrams)
    opened = []
    for data in datagrams:
        opened.append(receiver.open_datagram(data, 0))
        receiver.accept_introduction(0, introduction)
    assert sorted(filter(None, opened)) == [(0, bytes([number])) for number in range(50)]


def test_a_restart_of_either_side_revives_no_old_frame(pair):
    sender, receiver = pair
    old, new_sender, new_receiver = sender.seal_frame(b"old"), SenderKeys(0), SenderKeys(1)
    for source, target in ((sender, new_receiver), (new_sender, receiver)):
        introduce(source, 0, target)
        assert target.open_datagram(old, 0) is None
        assert target.open_datagram(source.seal_frame(b"new"), 0) == (0, b"new")


def test_a_member_with_the_cipher_key_cannot_speak_for_the_sender(pair):
    sender, receiver = pair
    cipher, data = (
        ChaCha20Poly1305(sender.build_introduction(2, 0)[:32]),
        sender.seal_frame(b"east"),
    )
    head, far_head = data[:11], data[:5] + b"\xff" * 6
    content = cipher.decrypt(b"\0" + head, data[11:], None)
    for start, forged in ((head, content[:64] + b"west"), (head, b""), (far_head, content)):
        assert not receiver.open_datagram(start + cipher.encrypt(b"\0" + start, forged, None), 0)
    assert receiver.open_datagram(data, 0) == (0, b"east")


def test_every_cut_and_flipped_byte_is_refused(pair):
    sender, receiver = pair
    data = sender.seal_frame(b"east")
    for place in range(len(data)):
        flipped = data[:place] + bytes([data[place] ^ 1]) + data[place + 1 :]
        assert receiver.open_datagram(flipped, 0) is None
        assert receiver.open_datagram(data[:place], 0) is None
    with pytest.raises(InvalidInput, match="introduction"):
        receiver.accept_introduction(0, bytes(72))


def test_the_audience_is_the_neighbours_that_heard_a_recent_frame(pair):
    sender, receiver = pair
    introduce(receiver, 1, sender)
    assert sender.audience == set()
    receiver.open_datagram(sender.seal_frame(b""), 10.0)
    for now, audience in ((11.0, {1}), (16.0, set())):
        introduce(receiver, 1, sender, now)
        assert sender.audience == audience
