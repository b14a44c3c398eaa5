"""Restarts, moves and slow devices delay a stream only for a bounded time."""

import pytest

from tmesh.consensus.sections.items import Form
from tmesh.consensus.streams import StreamName
from tmesh.consensus.wire.bitmasks import bitmap
from tmesh.simulation.adversaries.stream_liars import StreamLiar

from .harness import WHERE, Swarm


def time_first_certificate(swarm, agent):
    start = swarm.now
    return next(now for now, _, certificate in swarm.run(3).settled[agent] if certificate) - start


@pytest.mark.parametrize("restart", ["boot", "stop"])
def test_twenty_starts_alone_cost_the_swarm_no_more_than_one(restart):
    swarm = Swarm(4)
    for _ in range(20):
        swarm.launch([0]).run(0.35)
        assert len(swarm.estimates[0]) == 3
        swarm.boot(0) if restart == "boot" else swarm.computers[0].agent.stop(WHERE)
    assert swarm.computers[0].bounds[WHERE.id] == 10
    assert time_first_certificate(swarm.launch(range(3)), 1) < 1.3


def test_liars_cannot_lead_restarting_robots_away_from_the_swarm():
    swarm = Swarm(7).launch([0, 1]).run(0.15)
    for life in range(20):
        swarm.boot(life % 2)
        swarm.launch([life % 2]).run(0.25)
        for agent in (0, 1):
            for liar in (5, 6):
                swarm.send_items(liar, agent, 1000, [swarm.sign_opening(liar, 1000)])
        swarm.run(0.25)
    assert max(swarm.computers[agent].bounds[WHERE.id] for agent in (0, 1)) <= 12
    assert time_first_certificate(swarm.launch(range(5)), 2) < 1.5


def test_a_swarm_that_restarts_as_a_whole_signs_no_tick_again():
    swarm = Swarm(4).launch().run(0.55)
    for agent in range(4):
        swarm.boot(agent)
    swarm.launch().run(0.45)
    assert [(e.number, e.count) for _, e in swarm.estimates[0][:2]] == [(11, 1), (12, 0)]
    assert [certificate.number for certificate in swarm.list_certificates(0)] == [12, 13, 14]


def test_neighbours_hear_a_restarted_robot_at_once_however_long_it_stood_still():
    swarm = Swarm(7, links=[(a, a + 1) for a in range(6)]).launch([0, 2])
    swarm.boot(1)
    swarm.tape = []
    for seconds in (0.5, 3, 2, 1):
        swarm.boot(0)
        swarm.launch([0]).run(0.25).run(seconds)
        assert {estimate.witnesses for _, estimate in swarm.estimates[2]} == {2}
    heads = [
        (message.tick, item.body[:8])
        for source, _, message in swarm.tape
        for item in message.items
        if (source, item.author, item.form) == (0, 0, Form.OPENING)
    ]
    assert heads == sorted(set(heads))


@pytest.mark.slow
def test_a_relay_that_moves_out_of_all_signers_range_is_served_again():
    swarm, line = Swarm(10), [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]
    swarm.links.delay = swarm.links.jitter = 0.0005
    for relay in (3, 4, 5):
        swarm.boot(relay)
    swarm.launch([0, 1, 2, 6, 7, 8, 9]).run(0.55)
    for agent in line:
        swarm.computers[agent].agent.connect(bitmap(a for a in line if abs(a - agent) == 1))
    assert len(swarm.run(7).run(1).list_certificates(0)) >= 9


def test_a_hung_device_queues_no_ticks_and_then_takes_a_recent_one():
    swarm = Swarm(4).launch().run(0.25)
    swarm.computers[0].collapse_seconds = 5
    swarm.run(4).computers[0].collapse_seconds = 0
    assert len(swarm.computers[0].agent.trackers[WHERE.id]._turns) <= 10
    (_, late), (now, recent), *_ = swarm.run(1.5).estimates[0]
    assert (late.number, late.fresh) == (3, False)
    assert now - recent.opened < 0.15
    assert swarm.settled[0][0][1:] == (late, None)


def test_a_device_that_hung_twice_soon_takes_each_tick_again():
    swarm = Swarm(4).launch().run(0.25)
    swarm.computers[0].collapse_seconds = 7
    swarm.run(8).computers[0].collapse_seconds = 0
    assert len(swarm.run_until(15.3) or swarm.run(1).list_certificates(0)) == 10


def test_the_value_for_a_stopped_stream_is_not_taken_for_its_next_start():
    swarm = Swarm(4).launch([0]).run(0.15)
    for seconds in (0.5, 0.6):
        swarm.computers[0].agent.stop(WHERE)
        swarm.computers[0].collapse_seconds = seconds
        swarm.launch([0]).run(0.2)
    [(_, estimate)] = swarm.run(0.55).estimates[0]
    assert estimate.value[1] == pytest.approx(estimate.time, abs=1e-6)


class ManyFaced(StreamLiar):
    """Gives each agent another opening, so that only the proposer's section is the proposal."""

    def forge(self, to, item):
        return item.body[:-1] + bytes([to]) if item.form == Form.OPENING else item.body


@pytest.mark.parametrize(("periods", "all_certified"), [(0.49, True), (0.6, False)])
def test_honest_ticks_are_certified_if_two_collapses_fit_a_period(periods, all_certified):
    swarm = Swarm(4, liars={3: ManyFaced})
    for computer in swarm.computers:
        computer.collapse_seconds = periods * WHERE.period
    swarm.launch().run(3.3)
    honest_turns = {tick for tick in range(1, 31) if tick % 4 != 3}
    numbers = [{c.number for c in swarm.list_certificates(agent)} for agent in swarm.honest]
    assert all(honest_turns <= certified for certified in numbers) == all_certified


def test_each_member_with_another_rate_is_reported_once():
    slow, other = StreamName.of("where", 5), StreamName.of("there", 2)
    swarm = Swarm(4).launch([0, 1, 2]).launch([2, 3], slow).launch([3], other).run(2)
    notices = sorted((a, n.stream.period, n.member, n.theirs.period) for a, n in swarm.notices)
    assert notices == [(0, 0.1, 3, 0.2), (1, 0.1, 3, 0.2), (3, 0.2, 0, 0.1), (3, 0.2, 1, 0.1)]
