"""Frames and fragments: their bytes, their sizes, and what a liar can do with them."""

import hashlib
import random

import pytest

from tmesh.consensus.sections import Slot
from tmesh.consensus.sections.fragments import MAX_UNFINISHED, Reassembly, split_frame
from tmesh.consensus.sections.frame import decode_frame, encode_frames
from tmesh.consensus.sections.items import OPENINGS, Form, Item, Topic
from tmesh.consensus.sections.message import FINAL, Gossip
from tmesh.consensus.sections.station import Station
from tmesh.consensus.wire import Signer
from tmesh.support.errors import InvalidInput

PAD, COMMITS = Slot("pad", 7), Topic(Form.COMMIT, 1)


def draw_authors(rng, agents):
    density = rng.choice([0.002, 0.05, 0.5, 0.95, 1])
    return sum((rng.random() < density) << author for author in range(agents)) or 1


def test_a_frame_has_the_documented_bytes():
    items = tuple(Item(OPENINGS, author, b"ab", b"S" * 64) for author in (2, 5))
    gossip = Gossip(PAD, {OPENINGS: 0b100100}, rank=1, items=items, orders={3: {COMMITS: 1 << 20}})
    head, topic = b"\xb1\x03pad\x07", b"\x06\x03\x00\x40"
    openings = b"\x09\x03ab" + b"S" * 64 + b"\x0c\x00" + b"S" * 64
    order, status = b"\x01\x03\x01\x02\x01\x04\x14", b"\x00\x02\x00\x20\x01\x03\x00\x03\x24"
    assert encode_frames(gossip, 32, 1452) == [head + topic + openings + order + status]


@pytest.mark.parametrize("frame_bytes", [116, 1452])
@pytest.mark.parametrize("seed", range(8))
def test_the_frames_of_a_thousand_agents_fit_and_add_up_to_the_message(seed, frame_bytes):
    rng = random.Random(seed)
    inventory = {topic: draw_authors(rng, 1000) for topic in (OPENINGS, COMMITS)}
    items = [Item(OPENINGS, rng.randrange(1000), rng.randbytes(11), bytes(64)) for _ in range(30)]
    items += [Item(COMMITS, author, bytes(32), rng.randbytes(64)) for author in (0, 999)]
    rank = rng.choice([0, 1, FINAL - 1, FINAL])
    frames = encode_frames(Gossip(PAD, inventory, rank, items=tuple(items)), 1000, frame_bytes)
    assert max(map(len, frames)) <= frame_bytes
    parts = [decode_frame(frame, 1000) for frame in frames]
    assert [item for part in parts for item in part.items] == items
    assert sum(part.span for part in parts) == (1 << 1000) - 1
    assert {part.rank for part in parts if part.span} == {rank}
    assert {t: sum(part.inventory.get(t, 0) for part in parts) for t in inventory} == inventory


def test_items_fill_a_frame_before_the_next_begins():
    items = tuple(Item(OPENINGS, a, a.to_bytes(11), bytes(64)) for a in range(200, 300))
    frames = encode_frames(Gossip(PAD, items=items, span=0), 1000, 1452)
    assert min(map(len, frames[:-1])) > 1452 - 78


@pytest.mark.parametrize(
    ("parts", "complaint"),
    [
        (b"\x08\x01" + bytes(64), "before its topic"),
        (b"\x06\x03\x00\x40\x0b\x01" + bytes(64), "part is no number below 11"),
        (b"\x06\x02\x01\x40\x08\x02x" + bytes(64), "body: not 32 bytes"),
        (b"\x00\x01\x00\x04\x01\x03\x00\x04\x04", "beyond its span"),
        (b"\x05", "note is no number"),
        (b"\x05\x02x", "a note"),
        (b"\x00\x01\x02\x03\x00", "span is no number below 3"),
        ((b"\x01\x00\x10" + b"\x03\x00\x02" * 16) * 100, "number of topics"),
    ],
)
def test_a_malformed_frame_is_refused(parts, complaint):
    with pytest.raises(InvalidInput, match=complaint):
        decode_frame(b"\xb1\x03pad\x07" + parts, 4)


HEAD = b"\xb1\x03pad\x07"
HINTS = [
    ({"certificate": b"lock"}, b"\x03\x04lock"),
    ({"notes": (b"a", b"bc")}, b"\x05\x01a\x05\x02bc"),
    ({"fingerprint": b"F" * 16}, b"\x04\x10" + b"F" * 16),
    ({"to": 0, "ranges": b"r"}, b"\x02\x00\x00\x01r"),
    ({"to": 127, "asks": True}, b"\x02\x7f\x01\x00"),
    ({"to": 128, "subscribed": (1 << 300) - 1}, b"\x02\x80\x01\x02\x00"),
    ({"to": 299, "asks": True, "subscribed": (1 << 300) - 1}, b"\x02\xab\x02\x03\x00"),
    ({"orders": {299: {}, 1: {COMMITS: 1}}}, b"\x01\xab\x02\x00\x01\x01\x01\x02\x01\x03\x01"),
    ({"span": (1 << 300) - 1, "rank": FINAL}, b"\x00\x00\x00\xac\x02\x00"),
    ({"span": (1 << 300) - 1, "rank": FINAL - 1}, b"\0\x80\x80\x80\x80\x10\0\xac\x02\0"),
]


@pytest.mark.parametrize(("fields", "parts"), HINTS)
def test_each_part_has_its_documented_bytes(fields, parts):
    gossip = Gossip(PAD, **{"span": 0, **fields})
    assert encode_frames(gossip, 300, 1452) == [HEAD + parts]
    assert decode_frame(HEAD + parts, 300) == gossip


@pytest.mark.parametrize(
    ("authors", "coded"),
    [
        ({0, 8}, b"\x06\x01\x01"),
        ({0, 16}, b"\x07\x00\x10"),
        ({3, 203, 204}, b"\x0d\x03\xc8\x01\x01"),
        ({*range(1, 16), 135}, b"\x31" + b"\x01" * 15 + b"\x78"),
        ({*range(15), 142}, b"\x34\x00" + b"\x01" * 14 + b"\x80\x01"),
        ({*range(16), 143}, b"\x36\xff\xff" + bytes(15) + b"\x80"),
        (set(range(300)), b"\x02"),
        (set(range(300)) - {2, 7}, b"\x08\x02\x05"),
    ],
)
def test_a_set_of_authors_takes_its_shortest_coding_and_a_bitmask_wins_a_tie(authors, coded):
    gossip = Gossip(PAD, span=0, orders={1: {COMMITS: sum(1 << author for author in authors)}})
    frame = HEAD + b"\x01\x01\x01\x02\x01" + coded
    assert encode_frames(gossip, 300, 1452) == [frame]
    assert decode_frame(frame, 300) == gossip


@pytest.mark.parametrize(
    ("fields", "size"),
    [
        ({"items": (Item(OPENINGS, 1, b"a", bytes(64)), Item(OPENINGS, 2, b"b", bytes(64)))}, 144),
        ({"notes": (b"a", b"b")}, 12),
    ],
)
def test_parts_share_a_frame_up_to_its_last_byte(fields, size):
    gossip = Gossip(PAD, span=0, **fields)
    assert [len(encode_frames(gossip, 4, limit)) for limit in (size, size - 1, 7)] == [1, 2, 2]


@pytest.mark.parametrize(
    ("agents", "frame_bytes", "spans"),
    [(16, 16, [0xFFFF]), (16, 15, [0xFF, 0xFF00]), (17, 1, [0xFF, 0x1FF00]), (15, 1, [0x7FFF])],
)
def test_a_status_is_halved_until_it_fits_or_covers_under_16_authors(agents, frame_bytes, spans):
    frames = encode_frames(Gossip(PAD, {COMMITS: 0x5555}), agents, frame_bytes)
    assert [decode_frame(frame, agents).span for frame in frames] == spans


def test_the_statuses_of_one_frame_add_up_and_a_bitmask_ends_with_its_span():
    low, high = b"\0\1\0\2\1\2\1\3\xff", b"\0\1\4\4\1\2\1\3\2"
    assert decode_frame(HEAD + low + high, 8) == Gossip(PAD, {COMMITS: 0b100011}, span=0b11110011)


def test_a_first_item_that_repeats_its_body_has_an_empty_one():
    (item,) = decode_frame(HEAD + b"\x06\x03\x00\x01\x07\x00S", 4).items
    assert item == Item(OPENINGS, 0, b"", b"S")


def list_offers(count):
    """Return an order of `count` offers of agent 0, below 128."""
    return bytes([1, 0, count]) + b"".join(bytes([6, n + 1, 3, 1]) for n in range(count))


@pytest.mark.parametrize(
    ("largest", "beyond"),
    [
        (list_offers(22), list_offers(23)),
        (b"\x01\x03\x00", b"\x01\x04\x00"),
        (b"\x02\x03\x03\x00", b"\x02\x04\x03\x00"),
        (b"\x02\x03\x03\x00", b"\x02\x03\x04\x00"),
        (b"\x02\x83\x00\x03\x00", b"\x02\x84\x00\x03\x00"),
        (b"\x00\x01\x03\x00\x00", b"\x00\x01\x04\x00\x00"),
        (b"\x04\x10" + bytes(16), b"\x04\x11" + bytes(17)),
        (b"\x05" + b"\x80" * 4 + b"\0", b"\x05" + b"\x80" * 5 + b"\0"),
        (b"\x05\x00", b"\x05"),
        (b"\x01\0\1\3\0\x07\1\2", b"\x01\0\1\3\0\x07\1\3"),
    ],
    ids="topics provider addressee flag long-number first fingerprint digits end gap".split(),  # noqa: SIM905
)
def test_each_number_in_a_frame_has_its_limit(largest, beyond):
    assert decode_frame(HEAD + largest, 4).slot == PAD
    with pytest.raises(InvalidInput):
        decode_frame(HEAD + beyond, 4)


def test_a_frame_has_four_sets_of_authors_for_each_agent_and_some_more(monkeypatch):
    monkeypatch.setattr("tmesh.consensus.sections.frame._SPARE_SETS", 3)
    assert decode_frame(HEAD + list_offers(12) + list_offers(11), 5).orders
    with pytest.raises(InvalidInput, match="number of topics"):
        decode_frame(HEAD + list_offers(12) + list_offers(12), 5)


def test_a_frame_needs_its_tag_and_has_at_most_4_mib():
    with pytest.raises(InvalidInput, match="not of a swarm that broadcasts"):
        decode_frame(b"\xb0" + HEAD[1:], 4)
    with pytest.raises(InvalidInput, match="more than 4194304"):
        decode_frame(bytes((1 << 22) + 1), 4)


def test_a_frame_has_no_more_parts_or_ranges_than_its_swarm_can_cause():
    for gossip in (Gossip(PAD, notes=(b"",) * 600), Gossip(PAD, to=1, ranges=bytes(2049))):
        [frame] = encode_frames(gossip._replace(span=0), 10, 4000)
        assert decode_frame(frame, 10) == gossip._replace(span=0)
        with pytest.raises(InvalidInput, match=r"too many parts|more than 2048"):
            decode_frame(frame, 4)


def test_a_list_of_authors_is_no_longer_than_its_span_allows():
    def order(gaps):
        return HEAD + bytes([1, 0, 1, 3, 0, 3 * gaps + 1]) + bytes(gaps)

    assert decode_frame(order(12), 4).orders == {0: {OPENINGS: 1}}
    with pytest.raises(InvalidInput, match="too long for its span"):
        decode_frame(order(13), 4)


@pytest.mark.parametrize(("size", "is_shared"), [(1500, True), (1501, False)])
def test_the_agents_of_a_process_share_only_small_frames_and_their_items(size, is_shared):
    item = Item(OPENINGS, 1, bytes(size - 77), bytes(64))
    (frame,) = encode_frames(Gossip(PAD, items=(item,), span=0), 4, size)
    first, again, other = (decode_frame(frame, agents) for agents in (4, 4, 5))
    assert (len(frame), first.items) == (size, (item,))
    assert (first is again, first.items[0] is other.items[0]) == (is_shared, is_shared)


LONG = random.Random(0).randbytes(1000)
FRAGMENTS = split_frame(LONG, 116)


def test_fragments_of_several_neighbours_add_up_in_any_order():
    reassembly = Reassembly()
    frames = [reassembly.add(piece, i % 3) for i, piece in enumerate(reversed(FRAGMENTS))]
    assert frames == [None] * 9 + [LONG]
    assert max(map(len, FRAGMENTS)) == 116


def test_a_liar_neither_spoils_nor_displaces_the_fragments_of_another():
    reassembly, honest, liar = Reassembly(), 0, 1
    for piece in FRAGMENTS[1:]:
        reassembly.add(piece, honest)
    for number in range(10 * MAX_UNFINISHED):
        reassembly.add(split_frame(LONG + bytes([number]), 116)[0], liar)
    assert len(reassembly._pieces) == 1 + MAX_UNFINISHED
    assert {reassembly.add(piece[:-1] + b"?", liar) for piece in FRAGMENTS} == {None}
    assert reassembly.add(FRAGMENTS[0], honest) == LONG


def test_a_fragment_has_the_documented_bytes():
    frame = LONG[:21]
    head = b"\xb2" + hashlib.sha256(frame).digest()[:8] + b"\0\3\0"
    pieces = [head + b"\0" + frame[:7], head + b"\1" + frame[7:14], head + b"\2" + frame[14:]]
    assert (split_frame(frame, 21), split_frame(frame, 20)) == ([frame], pieces)


def test_a_frame_of_more_than_65535_fragments_is_not_sent():
    assert [len(split_frame(bytes(size), 14)) for size in (65535, 65536)] == [65535, 0]


@pytest.mark.parametrize("tail", [b"\0\2\0\0", b"\0\2\0\2x"], ids=["empty", "index"])
def test_a_malformed_fragment_is_refused(tail):
    with pytest.raises(InvalidInput, match="fragment"):
        Reassembly().add(b"\xb2" + bytes(8) + tail, 0)


@pytest.mark.parametrize(("others", "frame"), [(15, LONG), (16, None)], ids=["kept", "displaced"])
def test_a_neighbour_has_16_unfinished_frames_and_loses_the_one_heard_longest_ago(others, frame):
    reassembly = Reassembly()
    for piece, count in ((FRAGMENTS[0], 15), (FRAGMENTS[1], others)):
        reassembly.add(piece, 0)
        for number in range(count):
            reassembly.add(split_frame(LONG + piece + bytes([number]), 116)[0], 0)
    assert [reassembly.add(piece, 0) for piece in FRAGMENTS[2:]][-1] == frame


@pytest.mark.parametrize(
    ("limit", "frame"), [(9 * 116, LONG), (9 * 116 - 1, None)], ids=["in", "out"]
)
def test_a_neighbours_fragments_have_a_limit_of_bytes_without_repeats(monkeypatch, limit, frame):
    monkeypatch.setattr("tmesh.consensus.sections.fragments.MAX_MESSAGE_BYTES", limit)
    reassembly = Reassembly()
    assert [reassembly.add(piece, 0) for piece in FRAGMENTS[:3] + FRAGMENTS][-1] == frame


def test_after_a_false_fragment_only_one_neighbours_whole_set_counts():
    reassembly = Reassembly()
    reassembly.add(FRAGMENTS[0][:-1] + b"?", 2)
    for source, pieces in ((0, FRAGMENTS[1:]), (1, FRAGMENTS[:2])):
        assert {reassembly.add(piece, source) for piece in pieces} == {None}
    assert reassembly.add(FRAGMENTS[0], 0) == LONG
    assert [reassembly.add(piece, i % 3) for i, piece in enumerate(FRAGMENTS)][-1] == LONG


def make_station(agent=1, agents=4):
    return Station(Signer.simulated(agent, 0), agents, 48)


def test_a_whole_message_travels_in_fragments_and_any_other_in_frames():
    gossip, receiver = Gossip(PAD, notes=(bytes(30), bytes(31)), span=0), make_station(2)
    heard = [
        [receiver.unpack(effect.frame, 1) for effect in make_station().pack(message)]
        for message in (gossip, gossip._replace(is_whole=True))
    ]
    assert heard[0] == [gossip._replace(notes=(note,)) for note in gossip.notes]
    assert heard[1] == [None, None, gossip]


def test_a_station_ignores_the_request_for_another():
    gossip = Gossip(PAD, span=0, to=1, asks=True, subscribed=15, ranges=b"r")
    (effect,) = make_station(0).pack(gossip)
    assert make_station(1).unpack(effect.frame, 0) == gossip
    assert make_station(1).unpack(type("Frame", (bytes,), {})(effect.frame), 0) == gossip
    assert make_station(2).unpack(effect.frame, 0) == Gossip(PAD, span=0, to=1)
    with pytest.raises(InvalidInput, match="frame: not bytes"):
        make_station().unpack(bytearray(effect.frame), 0)


def test_a_station_serves_at_most_65536_agents():
    make_station(agents=1 << 16)
    with pytest.raises(InvalidInput, match="agents"):
        make_station(agents=(1 << 16) + 1)


def test_random_shares_are_uniform_and_depend_on_the_secret():
    station = make_station()
    shares = sorted(station.draw_share() for _ in range(1000))
    assert shares == pytest.approx([rank / 1000 for rank in range(1000)], abs=0.07)
    assert make_station(1).draw_share() != make_station(2).draw_share()


def test_replies_for_at_most_64_slots_wait():
    station = make_station()
    for number in range(70):
        station.queue_reply(Gossip(Slot("pad", number)))
    assert [reply.slot.number for reply in station.replies.values()] == list(range(64))


@pytest.mark.parametrize(
    ("certificates", "share", "kept"),
    [((b"", b""), 0.49, 1), ((b"", b""), 0.5, 0), ((b"", b"c"), 0.9, 1), ((b"c", b"c"), 0, 0)],
)
def test_of_two_replies_the_first_certificate_stays_or_else_a_random_one(certificates, share, kept):
    station = make_station()
    station.draw_share = lambda: share
    for to, certificate in enumerate(certificates):
        station.queue_reply(Gossip(PAD, certificate=certificate, to=to))
    assert station.replies[PAD.id].to == kept


def test_a_whole_false_set_of_fragments_is_dropped():
    reassembly = Reassembly()
    for piece in FRAGMENTS:
        reassembly.add(piece[:-1] + b"?", 0)
    assert [reassembly.add(piece, 1 + i % 2) for i, piece in enumerate(FRAGMENTS)][-1] == LONG


def test_a_station_keeps_the_fragments_of_its_neighbours_apart():
    station, gossip = make_station(), Gossip(PAD, notes=(bytes(60),), span=0)
    first, last = (effect.frame for effect in make_station(2).pack(gossip))
    station.unpack(first, 2)
    station.unpack(first[:-1] + b"?", 3)
    assert station.unpack(last, 2) == gossip
