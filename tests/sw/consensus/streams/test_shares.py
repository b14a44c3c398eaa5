"""A member that floods a stream's agents spends only its own share of their memory and traffic."""

import pytest

from tmesh.consensus.seam import Send
from tmesh.consensus.sections.items import Form
from tmesh.consensus.streams import StreamName
from tmesh.consensus.streams.items import OPENING_HEAD, REFERENCE, TickItem
from tmesh.consensus.streams.message import TickMessage
from tmesh.fusion import Point, encode_evidence
from tmesh.support.errors import InvalidInput

from .harness import WHERE, Swarm

#: Agent 0 lies. It reaches the others through agent 1, as does the honest agent 2.
LINKS = [(0, 1), (1, 2), (1, 3), (3, 4)]
LIAR, RELAY = 0, 1


def sign(swarm, author, stream, tick, form, body):
    item = stream.sign_item(swarm.computers[author].signer, tick, form, body)
    return TickMessage(stream, tick, items=(item,)).encode()


def sign_opening(swarm, author, stream, tick, count=0, time=0, report=b""):
    return sign(swarm, author, stream, tick, Form.OPENING, OPENING_HEAD.pack(count, time) + report)


def flood(swarm, make_message, count):
    """Send the relay messages within a second, and return the bytes that it passes on."""
    agent, sent = swarm.computers[RELAY].agent, 0
    for index in range(count):
        effects = agent.receive(make_message(index), LIAR, swarm.now + index / count)
        sent += sum(len(effect.message) for effect in effects if isinstance(effect, Send))
    return sent


def test_junk_streams_take_eight_places_and_a_bounded_share_of_the_traffic():
    swarm = Swarm(5, LINKS)
    relay = swarm.boot(RELAY)
    sent = flood(
        swarm, lambda i: sign_opening(swarm, LIAR, StreamName(b"%d" % i, 5000), 1, 0, i), 3000
    )
    assert len(relay.relays) == 8
    assert not any(stream.pools for stream in relay.relays.values())
    assert 0 < sent < 400_000  # unbounded, it would be over a megabyte
    assert relay.refused == 0


def test_replayed_streams_of_an_honest_author_do_not_displace_its_present_one():
    swarm = Swarm(5, LINKS)
    relay = swarm.boot(RELAY)
    relay.receive(sign_opening(swarm, 2, WHERE, 1, time=1000), 2, 0)
    flood(swarm, lambda i: sign_opening(swarm, 2, StreamName(b"%d" % i, 5000), 1, time=i), 50)
    assert WHERE.id in relay.relays
    assert len(relay.relays) == 8
    # After a minute, a stream gets a place even if its author's clock has stepped back.
    relay.receive(sign_opening(swarm, 2, later := StreamName.of("later", 10), 1), 2, 62)
    assert later.id in relay.relays


@pytest.mark.parametrize("rises", ["tick", "count"])
def test_a_hasty_author_neither_moves_the_ticks_nor_floods_the_mesh(rises):
    swarm = Swarm(5, LINKS).launch([1, 2, 3, 4]).run(0.55)
    position = {"tick": lambda i: (100 + i, 0), "count": lambda i: (5, 1 + i)}[rises]
    sent = flood(swarm, lambda i: sign_opening(swarm, LIAR, WHERE, *position(i)), 1000)
    assert sent < 15_000  # unbounded, it would be over 100 kB
    assert len(swarm.computers[RELAY].agent.relays[WHERE.id].pools) <= 10


def test_short_requests_draw_a_bounded_rate_of_replies():
    slow = StreamName.of("slow", 1)
    swarm = Swarm(7).launch(stream=slow).run(1.5)
    request = TickMessage(slow, 1, held=(0, 0, 0)).encode()
    assert 1e6 < flood(swarm, lambda _: request, 3000) < 2.01e6  # a second's rate, and its burst


def test_invalid_items_are_refused_and_change_nothing():
    swarm = Swarm(5, LINKS).launch([1, 2, 3, 4]).run(0.55)
    agent, tick = swarm.computers[RELAY].agent, 6
    references = [REFERENCE.pack(author, bytes(32)) for author in range(5)]
    honest = sign_opening(swarm, 2, WHERE, tick)
    messages = [
        honest[:-10] + bytes([honest[-10] ^ 1]) + honest[-9:],
        sign_opening(swarm, 2, WHERE, tick + 1).replace(b"\x07\x40", b"\x06\x40", 1),
        sign_opening(swarm, LIAR, WHERE, tick, report=b"\xff"),
        sign_opening(swarm, LIAR, WHERE, tick, time=1 << 63),
        sign_opening(swarm, LIAR, WHERE, tick, report=encode_evidence(Point([1]), 0) + bytes(9000)),
        sign(swarm, LIAR, WHERE, tick, Form.PROPOSAL, b"".join(references[:3])),
        sign(swarm, LIAR, WHERE, tick, Form.PROPOSAL, b"".join(references[:3] + references[2:3])),
        sign(swarm, LIAR, WHERE, tick, Form.COMMIT, bytes(40)),
    ]
    assert [agent.receive(message, LIAR, swarm.now) for message in messages] == [[]] * 8
    assert agent.refused == 8
    assert len(swarm.run(0.5).list_certificates(4)) >= 4


def test_an_unchecked_opening_with_a_bad_signature_is_never_passed_on():
    swarm = Swarm(4).launch([1, 2, 3]).run(0.45)
    forged = TickItem(Form.OPENING, LIAR, bytes(16), bytes(64))
    swarm.deliver(LIAR, 1, TickMessage(WHERE, 5, items=(forged,)).encode())  # 1 proposes in tick 5
    assert swarm.computers[1].agent.relays[WHERE.id].pools[5].openings[LIAR] == forged
    swarm.deliver(3, 1, TickMessage(WHERE, 5, held=(0, 0, 0)).encode())
    assert [certificate.number for certificate in swarm.run(0.1).list_certificates(3)] == [5]
    assert swarm.computers[3].agent.refused == 0


def test_a_user_gets_clear_errors_for_what_others_would_refuse():
    agent = Swarm(4).boot(0)
    for number in range(8):
        agent.start(StreamName.of(f"stream {number}", 10), 0)
    with pytest.raises(InvalidInput, match="at most 8"):
        agent.start(WHERE, 0)
    labels = {f"{number:060}": 1 for number in range(200)}
    with pytest.raises(InvalidInput, match="a stream takes 8192 bytes"):
        agent.update(StreamName.of("stream 0", 10), labels, 0, 1, 0)
    for time in (-1, float("nan"), 1.8e18):
        with pytest.raises(InvalidInput, match="time"):
            agent.update(StreamName.of("stream 0", 10), "east", time, 1, 0)
    for hertz in (0, 201, float("nan"), "10"):
        with pytest.raises(InvalidInput, match="hertz"):
            StreamName.of("where", hertz)
