"""Frames and fragments: their bytes, their sizes, and what a liar can do with them."""

import random

import pytest

from tmesh.consensus.sections import Slot
from tmesh.consensus.sections.fragments import MAX_UNFINISHED, Reassembly, split_frame
from tmesh.consensus.sections.frame import decode_frame, encode_frames
from tmesh.consensus.sections.items import OPENINGS, Form, Item, Topic
from tmesh.consensus.sections.message import FINAL, Gossip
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
        (b"\x00\x01\x02\x03\x00", "span is no number below 3"),
        ((b"\x01\x00\x10" + b"\x03\x00\x02" * 16) * 100, "number of topics"),
    ],
)
def test_a_malformed_frame_is_refused(parts, complaint):
    with pytest.raises(InvalidInput, match=complaint):
        decode_frame(b"\xb1\x03pad\x07" + parts, 4)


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
