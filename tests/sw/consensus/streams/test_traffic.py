"""Which signatures an agent checks, and what it sends, forwards, asks for and answers."""

import pytest

from tmesh.consensus.seam import Send
from tmesh.consensus.sections.items import Form
from tmesh.consensus.streams.message import TickMessage
from tmesh.fusion import Point, encode_evidence

from .harness import WHERE, CheapKeys, Swarm


class Bench:
    """Agent 0 alone. The test plays all other members, and sees the messages for them."""

    def __init__(self, size=4, *, is_started=False, tick=20, distant=()):
        self.swarm = Swarm(size)
        self.agent, self.now, self.distant = self.swarm.boot(0), 0.0, dict(distant)
        if is_started:
            self.agent.start(WHERE, 0)
        self.openings = [self.swarm.sign_opening(author, tick) for author in range(size)]
        for author in range(1, size):
            self.give(author, tick, self.openings[author])

    def give(self, source, tick, *items, **requests):
        message = TickMessage(WHERE, tick, self.distant.get(source, 0), items, **requests)
        return self.read(self.agent.receive(message.encode(), source, self.now))

    def wait(self, until):
        """Return (time, neighbour, message) of all that the agent sends until then."""
        sent = []
        for _ in range(100):
            if (deadline := self.agent.deadline) <= until:
                sent += [(deadline, *send) for send in self.read(self.agent.expire(deadline))]
        self.now = until
        return sent

    def attest(self, author, tick=20, body=bytes(40)):
        return WHERE.sign_item(self.swarm.computers[author].signer, tick, Form.ATTEST, body)

    def list_held(self, tick=20):
        return [item for _, m in self.give(1, tick, held=(0, 0, 0)) for item in m.items]

    @staticmethod
    def read(effects):
        return [(e.to, TickMessage.decode(e.message)) for e in effects if isinstance(e, Send)]


def test_a_full_mesh_checks_a_quorum_of_votes_and_the_openings_of_its_proposals():
    swarm = Swarm().launch().run(0.35)
    before = CheapKeys.checks
    swarm.run(2.8)
    # In each tick, 7 agents check 4 votes, and 2 of them check 6 openings to name them.
    assert (CheapKeys.checks - before) / 28 == pytest.approx(7 * 4 + 2 * 6, abs=2)


def test_an_unchecked_opening_with_a_false_signature_is_passed_to_nobody():
    bench = Bench()
    false = bench.swarm.sign_opening(3, 21)._replace(signature=bytes(64))
    bench.give(3, 21, false)
    assert (bench.agent.refused, bench.list_held(21)) == (0, [])
    bench.give(2, 21, bench.swarm.sign_opening(1, 21)._replace(signature=bytes(64)))
    bench.give(3, 21, bench.attest(3, 21)._replace(signature=bytes(64)))
    assert bench.agent.refused == 2


@pytest.mark.parametrize(
    ("front", "tick", "is_kept"),
    [(20, 12, False), (20, 13, True), (20, 21, True), (20, 22, False), (1, 2, True)],
)
def test_a_relay_keeps_the_last_eight_ticks_and_the_next(front, tick, is_kept):
    for sign in (Bench.attest, lambda bench, *item: bench.swarm.sign_opening(*item)):
        bench = Bench(tick=front)
        bench.give(3, tick, item := sign(bench, 3, tick))
        assert bench.list_held(tick) == [item] * is_kept


def test_a_relay_forgets_a_tick_after_eight_periods():
    bench = Bench()
    bench.wait(0.79)
    assert bench.list_held() == bench.openings[1:]
    bench.wait(0.8)
    assert bench.list_held() == []


def test_a_new_tick_starts_with_its_openings_of_the_last_two_periods_but_no_repeat():
    bench = Bench(10)
    openings = [bench.swarm.sign_opening(author, 30, int(author == 3)) for author in range(5)]
    for author, time in [(1, 0), (2, 0.02), (3, 0.2), (4, 0.21)]:
        bench.wait(time)
        bench.give(author, 30, openings[author])
    assert bench.list_held(30) == [openings[2], openings[4]]


def test_a_relay_forwards_an_item_once_to_those_out_of_its_author_s_range():
    bench = Bench(7, distant={1: 1 << 6, 2: 1 << 6, 3: 1 << 5, 6: 1 << 6})
    for author in range(1, 6):  # a quorum, after which others may still need a vote
        bench.give(author, 20, bench.attest(author))
    vote = bench.attest(6)
    assert bench.give(2, 20, vote) == [(1, TickMessage(WHERE, 20, 0, (vote,)))]
    assert bench.give(6, 20, vote) == []


def test_a_proposal_passes_once_its_openings_are_fetched():
    bench = Bench(distant={1: 0b1000})
    second = bench.swarm.sign_opening(2, 20, report=encode_evidence(Point([5]), 2))
    proposal = bench.swarm.sign_proposal(3, 20, [bench.openings[1], second, bench.openings[3]])
    wanted = proposal.body[36:72]
    assert bench.give(3, 20, proposal) == [(3, TickMessage(WHERE, 20, wanted=wanted))]
    assert proposal not in bench.list_held()
    assert bench.give(3, 20, second) == [(1, TickMessage(WHERE, 20, 0, (proposal,)))]
    assert bench.give(1, 20, wanted=2 * wanted) == [(1, TickMessage(WHERE, 20, 0, (second,)))]


def test_an_answer_has_only_what_the_neighbour_lacks_in_full_datagrams():
    bench = Bench(31)
    for author in (4, 5):
        bench.give(author, 20, bench.attest(author))
    replies = [message for _, message in bench.give(1, 20, held=(0b110, 0, 1 << 4))]
    assert [item for m in replies for item in m.items] == [*bench.openings[3:], bench.attest(5)]
    assert [len(message.items) for message in replies] == [11, 11, 7]
    assert max(len(message.encode()) for message in replies) < 1100


def test_a_relay_asks_three_neighbours_in_turn_five_times_a_period():
    sent = Bench(7).wait(1)
    assert [to for _, to, _ in sent] == [*range(1, 7), *range(1, 7), 1, 2, 3]
    assert [time for time, _, _ in sent[::3]] == pytest.approx([0.02, 0.04, 0.06, 0.08, 0.1])
    assert {(message.tick, message.held) for *_, message in sent} == {(20, (0b1111110, 0, 0))}


@pytest.mark.parametrize(
    ("proposer", "voters", "asks"), [(1, [1, 2, 3], False), (2, [1, 2, 3], True), (1, [1, 2], True)]
)
def test_a_relay_asks_until_it_has_a_quorum_and_more_than_a_receipt(proposer, voters, asks):
    bench = Bench()  # the order of tick 20 starts with agent 0, which has not opened it
    bench.give(proposer, 20, bench.swarm.sign_proposal(proposer, 20, bench.openings[1:]))
    for voter in voters:
        bench.give(voter, 20, bench.attest(voter))
    assert bool(bench.wait(1)) == asks


@pytest.mark.parametrize(("is_started", "expected"), [(False, [1.25, 2.25]), (True, [])])
def test_only_an_agent_that_signs_nothing_names_its_range_each_second(is_started, expected):
    bench = Bench(is_started=is_started)
    bench.agent.connect(0b0110)
    hints, hint = [], TickMessage(WHERE, 20, 0b1000)
    for count, time in enumerate([0.75, 1.25, 2, 2.25], 1):
        bench.wait(time)
        sent = bench.give(1, 20, bench.swarm.sign_opening(1, 20, count))
        hints += [time] * ((1, hint) in sent and (2, hint) in sent)
    bench.wait(5)
    assert (hints, bench.give(1, 20)) == (expected, [])  # a hint draws no hint


def test_a_neighbour_that_falls_silent_gets_all_items_after_some_seconds():
    bench, served = Bench(), {}
    for step in range(1, 13):
        bench.wait(step / 2)
        bench.give(2, 20)
        sent = bench.give(1, 20, bench.swarm.sign_opening(1, 20, step))
        served[step / 2] = [to for to, message in sent if message.items]
    assert served == {step / 2: [3] * (step >= 10) for step in range(1, 13)}


@pytest.mark.parametrize(("delay", "proposes"), [(0.19, True), (0.2, True), (0.21, False)])
def test_an_agent_signs_no_receipt_after_two_periods(delay, proposes):
    bench = Bench(7, is_started=True, tick=1)
    bench.wait(0.05)
    for author in (1, 2, 3):  # these make it jump, and a fifth opening completes the section
        bench.give(author, 9, bench.swarm.sign_opening(author, 9))
    bench.wait(0.05 + delay)
    sent = bench.give(4, 9, bench.swarm.sign_opening(4, 9))
    assert any(item.form == Form.PROPOSAL for _, m in sent for item in m.items) == proposes


def test_a_paused_stream_signs_nothing_until_it_resumes():
    bench = Bench(is_started=True)
    bench.agent.paused.add(WHERE.id)
    bench.wait(0.3)
    for author in (1, 2):
        assert bench.give(author, 21, bench.swarm.sign_opening(author, 21)) == []
    sent = bench.read(bench.agent.resume(WHERE.id, 0.5))
    assert {(m.tick, m.items[0].form) for _, m in sent} == {(21, Form.OPENING)}
    assert bench.wait(0.53)[0][0] == pytest.approx(0.52)
