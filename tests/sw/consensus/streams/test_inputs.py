"""Streams take each legal argument, message and certificate, and refuse those just beyond."""

import math

import cbor2
import pytest
from scipy.spatial.transform import Rotation

from tmesh.consensus.sections.items import Form
from tmesh.consensus.streams import StreamAgent, StreamName, TickCertificate
from tmesh.consensus.streams.message import TickMessage
from tmesh.fusion import Frames, Point, encode_evidence
from tmesh.support.errors import InvalidCertificate, InvalidInput

from .harness import WHERE, CheapSigner, Swarm, make_genesis

LAST = (1 << 63) - 1
SIGNATURE = bytes(64)
VOTE = [1, 0, bytes(40), SIGNATURE]
FIELDS = {
    "version": 1,
    "resource": b"where",
    "period": 100_000,
    "tick": 1,
    "distant": b"",
    "items": [],
    "held": [],
    "wanted": b"",
}


def encode_with(**changes):
    return cbor2.dumps(list((FIELDS | changes).values()))


def as_items(form, *lengths):
    return [[[form, 0, bytes(length), SIGNATURE]] for length in lengths]


@pytest.mark.parametrize(
    ("field", "legal", "illegal"),
    [
        ("version", [1], [0, 2, True]),
        ("resource", [b"", bytes(1024)], [bytes(1025), "where"]),
        ("period", [5000, 10_000_000], [4999, 10_000_001]),
        ("tick", [1, LAST], [0, LAST + 1]),
        ("distant", [b"\x05"], [5]),
        ("held", [[b"\x01", b"", b"\x06"]], [2 * [b""], 4 * [b""], [0, 0, 0]]),
        ("wanted", [bytes(36), bytes(36 * 1024)], [bytes(35), bytes(36 * 1025)]),
        ("items", [16 * [VOTE]], [17 * [VOTE], [VOTE[:3]], [b"vote"]]),
        ("items", as_items(1, 40), as_items(1, 39, 41) + as_items(2, 40)),
        ("items", as_items(3, 16, 8218), as_items(3, 15, 8219)),
        ("items", as_items(5, 36, 44, 72), as_items(5, 0, 8, 37)),
        ("items", [[[1, 2**32 - 1, *VOTE[2:]]]], [[[1, a, *VOTE[2:]]] for a in (-1, 2**32)]),
        ("items", [[VOTE]], [[[*VOTE[:3], bytes(63)]]]),
    ],
)
def test_a_message_s_fields_have_the_documented_ranges(field, legal, illegal):
    for value in legal:
        assert TickMessage.decode(data := encode_with(**{field: value})).encode() == data
    for value in illegal:
        with pytest.raises(InvalidInput):
            TickMessage.decode(encode_with(**{field: value}))


def test_the_fullest_message_passes_and_one_of_many_tiny_values_is_not_decoded(monkeypatch):
    assert TickMessage.decode(encode_with(items=16 * [VOTE], held=3 * [b""])).held == (0, 0, 0)
    monkeypatch.delattr(cbor2, "loads")
    with pytest.raises(InvalidInput):
        TickMessage.decode(encode_with(items=5000 * [[]]))


@pytest.mark.parametrize(
    "data", [encode_with(items=[[[[0]]]]), b"\x9f" + encode_with()[1:] + b"\xff"]
)
def test_a_short_message_is_not_decoded_if_it_is_deep_or_has_no_definite_length(data):
    with pytest.raises(InvalidInput, match="no CBOR"):
        TickMessage.decode(data)


def name_authors(*authors):
    return b"".join(author.to_bytes(4) + bytes(32) for author in authors)


@pytest.mark.parametrize("source", [2, 3])
@pytest.mark.parametrize(
    ("form", "body", "refused"),
    [
        (Form.OPENING, 2 * LAST.to_bytes(8), 0),
        (Form.OPENING, (LAST + 1).to_bytes(8) + bytes(8), 1),
        (Form.OPENING, bytes(8) + (LAST + 1).to_bytes(8), 1),
        (Form.OPENING, bytes(16) + encode_evidence(Point([1]), 3), 0),
        (Form.OPENING, bytes(16) + encode_evidence(Point([1]), 3)[:-1], 1),
        (Form.PROPOSAL, name_authors(0, 1, 3), 0),
        (Form.PROPOSAL, name_authors(0, 1, 3) + bytes(8), 1),
        (Form.PROPOSAL, name_authors(0, 1), 1),
        (Form.PROPOSAL, name_authors(0, 1, 1), 1),
        (Form.PROPOSAL, name_authors(1, 0, 3), 1),
    ],
)
def test_an_agent_refuses_a_signed_item_that_breaks_a_rule(source, form, body, refused):
    swarm = Swarm(4).launch(range(3)).run(0.15)
    swarm.send_items(source, 0, 1, [WHERE.sign_item(swarm.computers[3].signer, 1, form, body)])
    assert swarm.computers[0].agent.refused == refused


def test_a_team_s_stream_takes_messages_and_items_of_its_members_only():
    swarm = Swarm(genesis=make_genesis(4, teams=[{"prefix": "crane", "agents": [1, 3]}]))
    crane = StreamName.of("crane hook", 5)
    for source, target, author in [(0, 1, 3), (3, 0, 3), (1, 1, 3), (3, 1, 0), (3, 1, 3)]:
        agent = swarm.boot(target)
        if target == 1:
            swarm.start(target, crane)
        swarm.send_items(source, target, 1, [swarm.sign_opening(author, 1, stream=crane)], crane)
        assert agent.refused == ((source, target, author) != (3, 1, 3))


def test_a_stream_s_name_has_a_text_and_a_rate_in_range():
    assert StreamName.of("u\u0308", 0.1) == StreamName("\u00fc".encode(), 10_000_000)
    assert StreamName.of("", 200).microseconds == 5000
    assert StreamName(b"a\xff", 5000).text == "a\\xff"
    for hertz in (0.099, 200.1, math.nan, "10"):
        with pytest.raises(InvalidInput, match="hertz"):
            StreamName.of("where", hertz)
    with pytest.raises(InvalidInput, match="not bytes"):
        StreamName.of(b"where", 10)


def test_an_agent_runs_eight_streams_and_forgets_one_that_nobody_runs():
    agent = Swarm(4).boot(0)
    streams = [StreamName.of(str(number), 10) for number in range(9)]
    assert agent.deadline == math.inf
    for stream in 2 * streams[:8]:
        agent.start(stream, 7)
    with pytest.raises(InvalidInput, match="at most 8"):
        agent.start(streams[8], 7)
    assert (agent.deadline, agent.expire(7), agent.deadline) == (7, [], 7.1)
    for stream in streams:
        agent.stop(stream)
    assert (agent.relays, agent.deadline) == ({}, math.inf)


def test_a_stream_has_at_most_1024_deciders():
    largest, too_large = make_genesis(1024), make_genesis(1025)
    StreamAgent(largest, CheapSigner(0, largest)).start(WHERE, 0)
    with pytest.raises(InvalidInput, match="1025 deciders"):
        StreamAgent(too_large, CheapSigner(0, too_large)).start(WHERE, 0)


@pytest.mark.parametrize(
    ("evidence", "time", "reason"),
    [
        (Point([1]), -1, "time"),
        (Point([1]), 1e13, "too large"),
        (Frames({4: Rotation.identity()}), 0, "4"),
        ({f"option {number:053}": 1 / 200 for number in range(200)}, 0, "8192 bytes"),
    ],
)
def test_bad_evidence_leaves_the_earlier_in_place(evidence, time, reason):
    swarm = Swarm(1)
    swarm.boot(0).start(WHERE, 0)
    swarm.start(0, WHERE)
    agent = swarm.computers[0].agent
    agent.update(WHERE, Point([7]), 0.25, 1, 0)
    with pytest.raises(InvalidInput, match=reason):
        agent.update(WHERE, evidence, time, 1, 0)
    [certificate] = swarm.run(0.15).list_certificates(0)
    assert (list(certificate.value), certificate.time) == ([7], 0.25)


def test_a_tick_without_evidence_has_no_time_and_no_value():
    swarm = Swarm(1)
    swarm.boot(0)
    swarm.start(0, WHERE)
    [(_, estimate, certificate)] = swarm.run(0.15).settled[0]
    assert (estimate.witnesses, estimate.time, certificate.time, certificate.value) == (
        0,
        0,
        0,
        None,
    )


@pytest.mark.parametrize(
    ("place", "legal", "illegal"),
    [
        (0, [], ["tmesh tick 1", 1]),
        (3, [0, 2**32 - 1], [-1, 2**32]),
        (4, [1, LAST], [0, LAST + 1]),
        (5, [0, LAST], [-1, LAST + 1]),
        (6, [], [b"", 0]),
        (7, [b"\x08"], [b"\x03", 1]),
        (8, [bytes(64)], [bytes(63), bytes(128)]),
    ],
)
def test_a_certificate_s_fields_have_the_documented_ranges(place, legal, illegal):
    fields = cbor2.loads(Swarm(1).launch().run(0.15).list_certificates(0)[0].encoded)

    def encode(value):
        return cbor2.dumps([*fields[:place], value, *fields[place + 1 :]])

    for value in legal:
        assert TickCertificate.decode(encode(value)).encoded == encode(value)
    for value in illegal:
        with pytest.raises(InvalidCertificate):
            TickCertificate.decode(encode(value))


def test_a_certificate_of_a_later_release_names_its_version():
    with pytest.raises(InvalidCertificate, match="unknown version 2"):
        TickCertificate.decode(cbor2.dumps(["tmesh tick certificate 2"]))
