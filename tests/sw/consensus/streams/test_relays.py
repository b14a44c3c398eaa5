"""A relay passes on what honest agents need, and each member's share bounds its work and memory."""

import itertools

import pytest

from tmesh.consensus.sections.items import Form
from tmesh.consensus.streams import StreamName
from tmesh.consensus.streams.claims import Claims
from tmesh.consensus.streams.items import REPORT_BYTES, TickItem
from tmesh.consensus.streams.message import TickMessage, find_max_bytes
from tmesh.fusion import encode_evidence
from tmesh.simulation.adversaries.stream_liars import StreamLiar

from .harness import WHERE, CheapKeys, Swarm

#: Agent 1 only relays, and is the only way between the signers.
STAR, SIGNERS = [(0, 1), (1, 2), (1, 3)], [0, 2, 3]


def launch_star():
    swarm = Swarm(4, STAR)
    swarm.boot(1)
    return swarm.launch(SIGNERS).run(0.55)


def name_streams(prefix, count, hertz=10):
    return [StreamName.of(f"{prefix} {number}", hertz) for number in range(count)]


@pytest.mark.slow_cases(count=[30])
@pytest.mark.parametrize("robots", [[0], SIGNERS])
@pytest.mark.parametrize("count", [8, 30])
def test_short_streams_do_not_cut_robots_out_of_their_long_one(robots, count):
    swarm = launch_star()
    for number, stream in enumerate(name_streams("short", count, 50)):
        for robot in robots:
            swarm.call_at(0.6 + number / 8, lambda r=robot, s=stream: swarm.flash(r, s))
    assert [c.signers for c in swarm.run(5).list_certificates(0)] == 50 * [0b1101]
    assert len(swarm.computers[1].agent.relays) == min(1 + count, 16)


class OnlyOpens(StreamLiar):
    def forge(self, to, item):
        return item.body if item.form == Form.OPENING else None

    def tamper(self, to, message):
        own = tuple(item for item in message.items if item.author == self.me)
        return super().tamper(to, message._replace(items=own))


def test_a_liar_s_other_streams_hide_no_opening_that_a_proposal_names():
    groups = (0, 1, 2, 3, 6), (3, 4, 5, 6)
    links = sorted({link for group in groups for link in itertools.combinations(group, 2)})
    swarm = Swarm(7, links, {6: OnlyOpens})
    swarm.links.delay = swarm.links.jitter = 0.002
    swarm.boot(3)
    swarm.launch([0, 1, 2, 4, 5, 6])
    for stream in name_streams("other", 24, 0.1):
        opening = swarm.sign_opening(6, 1, stream=stream, time=1 << 60)
        swarm.run(0.125).send_items(6, 3, 1, [opening], stream)
    assert len(swarm.run(2.1).list_certificates(0)) == 18


def renew_all(claims, streams, signed, now):
    return {claims.renew(0, stream, signed, now) for stream in streams} - {None}


def test_replays_displace_no_stream_that_ran_before_them():
    claims, live = Claims(), name_streams("live", 8)
    for step in range(5):
        lost = renew_all(claims, live, 0, step / 2)
        lost |= renew_all(claims, name_streams("replayed", 40), 9000, step / 2 + 0.1)
        assert lost.isdisjoint(live)


def test_replays_that_came_first_displace_no_stream_with_later_evidence():
    claims, live = Claims(), name_streams("live", 8)
    for step in range(5):
        lost = renew_all(claims, name_streams("replayed", 40), 1000, step / 2)
        lost |= renew_all(claims, live, 9000, step / 2 + 0.1)
        assert lost.isdisjoint(live)


def test_a_stream_that_has_ended_gives_way_and_returns_as_the_youngest():
    claims, ended, live = Claims(), name_streams("ended", 16), name_streams("live", 8)
    renew_all(claims, ended, 9000, 0)
    assert renew_all(claims, live, 0, 0.9) == set(ended[:8])
    claims = Claims()
    renew_all(claims, ended[:8], 0, 0)
    renew_all(claims, live, 0, 0.9)
    renew_all(claims, ended[:8], 0, 1)
    assert renew_all(claims, ended[8:], 9000, 1.1) == set(ended[:8])


def count_checks(swarm, messages, seconds):
    """Send agent 3's messages to agent 1 over some time. Count the checks of signatures."""
    before = CheapKeys.checks
    for message in messages:
        swarm.run(seconds / len(messages)).deliver(3, 1, message.encode())
    return CheapKeys.checks - before


def boot_relay():
    swarm = Swarm(4, STAR)
    swarm.boot(1)
    return swarm


def test_a_member_that_invents_streams_gets_eight_a_second_and_holds_sixteen():
    swarm, streams = boot_relay(), name_streams("invented", 1000)
    flood = [TickMessage(s, 1, 0, (swarm.sign_opening(3, 1, stream=s),)) for s in streams]
    assert count_checks(swarm, flood, 5) == pytest.approx(8 + 5 * 8, abs=1)
    assert len(swarm.computers[1].agent.relays) == 16
    swarm.send_items(0, 1, 1, [swarm.sign_opening(0, 1)])
    assert WHERE.id in swarm.computers[1].agent.relays


@pytest.mark.parametrize(
    ("is_started", "labels", "is_capped"),
    [(True, 60, False), (False, 1, False), (False, 60, True)],
)
def test_a_member_that_hurries_gets_two_checks_a_period_or_30_kb_a_second(
    is_started, labels, is_capped
):
    odds = {f"option {number:023}": 1 / labels for number in range(labels)}
    swarm, report = boot_relay(), encode_evidence(odds, 3)
    per_second = 30_000 / (500 + 16 + len(report)) if is_capped else 20
    if is_started:
        swarm.start(1, WHERE)
    flood = [
        TickMessage(WHERE, tick, 0, (swarm.sign_opening(3, tick, report=report),))
        for tick in range(10, 1000)
    ]
    assert count_checks(swarm, flood, 5) == pytest.approx(4 + 5 * per_second, abs=2)


def test_a_recording_of_a_thousand_ticks_draws_the_work_of_five():
    swarm = boot_relay()
    tape = [
        TickMessage(WHERE, tick, 0, tuple(swarm.sign_opening(author, tick) for author in SIGNERS))
        for tick in range(1, 1001)
    ]
    assert count_checks(swarm, tape, 0) == 5 * len(SIGNERS)


def test_long_reports_do_not_slow_a_relay():
    swarm = launch_star()
    swarm.measure = lambda agent: {f"option {number:053}": 1 / 100 for number in range(100)}
    assert len(swarm.run(1).list_certificates(0)) == 10


def test_replays_do_not_use_up_the_share_of_their_author():
    swarm = boot_relay()
    swarm.launch([2])
    for tick in range(1, 50):
        swarm.send_items(3, 1, tick, [swarm.sign_opening(0, tick)])
    swarm.tape = []
    swarm.send_items(0, 1, 50, [opening := swarm.sign_opening(0, 50)])
    assert (1, 2, (opening,)) in [(s, t, m.items) for s, t, m in swarm.run(0.01).tape]


def test_a_neighbour_that_forges_gets_a_hundred_checks_a_second():
    swarm = Swarm(4, STAR).launch([1, 2]).run(0.15)
    forged = TickMessage(WHERE, 1, 0, (TickItem(Form.ATTEST, 0, bytes(40), bytes(64)),))
    swarm.kill(2)
    assert count_checks(swarm, 1000 * [forged], 0.5) == pytest.approx(150, abs=1)
    assert swarm.computers[1].agent.refused == pytest.approx(150, abs=1)


def test_a_neighbour_that_asks_and_asks_gets_a_megabyte_a_second():
    swarm = launch_star()
    relay = swarm.computers[1].agent
    request = TickMessage(WHERE, 5, 0, (), (0, 0, 0)).encode()
    for source in (3, 2):  # each has its own share
        replies = [e for _ in range(1500) for e in relay.receive(request, source, swarm.now)]
        assert 0.5e6 < sum(len(reply.message) for reply in replies) < 0.8e6
        assert {reply.to for reply in replies} == {source}


@pytest.mark.parametrize("agents", [4, 300, 1024, 5000])
def test_the_longest_honest_message_fits_the_bound(agents):
    stream, everybody = StreamName(1024 * b"r", 10_000_000), (1 << agents) - 1
    references = bytes(36 * min(agents, 1024))
    opening = TickItem(Form.OPENING, agents - 1, bytes(16 + REPORT_BYTES), bytes(64))
    head = stream, (1 << 63) - 1, everybody
    longest = max(
        len(message.encode())
        for message in (
            TickMessage(*head, (opening,)),
            TickMessage(*head, (opening._replace(form=Form.PROPOSAL, body=references),)),
            TickMessage(*head, (), 3 * (everybody,), references),
        )
    )
    assert longest <= find_max_bytes(agents) < longest + 300


def test_a_longer_message_is_refused_although_it_is_well_formed():
    swarm = launch_star()
    for references, refused in [(260, 0), (270, 1)]:
        swarm.deliver(3, 1, TickMessage(WHERE, 5, wanted=bytes(36 * references)).encode())
        assert swarm.computers[1].agent.refused == refused
