"""When agent 0 of seven, with f = 2, starts its window, closes its section, and checks items."""

import pytest

from tmesh.consensus.sections import Excluded
from tmesh.consensus.sections.items import OPENINGS, Form, Topic, prove_fraud
from tmesh.consensus.sections.section import Section, build_collapse
from tmesh.fusion import encode_evidence
from tmesh.support.errors import InvalidInput

from .bench import ATTESTS, COMMITS, DELTA, EAST, WEST, WINDOW, Bench, make_item, mask
from .harness import PAD, STAND_IN


class Collector(Bench):
    def __init__(self, absent=0, **options):
        super().__init__(7, **options)
        self.agent.absent = absent
        self.section = Section(self.scope)

    def glue(self, evidence, *authors):
        for author in authors:
            self.section.glue(self.swarm.sign_opening(author, evidence))

    def closes_at(self, time):
        self.run_until(time)
        return self.section.try_closing()


@pytest.mark.parametrize(("witnesses", "needed"), [(1, 3), (4, 4), (7, 5)])
def test_the_window_needs_its_witnesses_but_from_f_plus_1_to_n_minus_f(witnesses, needed):
    bench = Collector(witnesses=witnesses)
    bench.glue(None, 6)
    bench.glue("east", *range(1, needed))
    assert not bench.section.has_enough_witnesses
    bench.section.sign_opening(encode_evidence("east", 0))
    assert bench.section.has_enough_witnesses


@pytest.mark.parametrize(("report", "witnesses"), [(b"", 0), (b"report", mask(3))])
def test_an_agent_signs_one_opening_and_is_a_witness_only_with_evidence(report, witnesses):
    bench = Collector(me=3)
    for body in (report, b"second"):
        bench.section.sign_opening(body)
    assert ([i.body for i in bench.section.items], bench.section.witnesses) == ([report], witnesses)


def test_an_agent_abstains_at_the_end_of_the_window_and_closes_two_deltas_later():
    bench = Collector()
    bench.glue("east", 1, 2, 3, 4)
    bench.section.start_window()
    assert [time for time, _ in bench.run_until(WINDOW)] == [WINDOW]
    assert bench.scope.pool.get(OPENINGS, 0).body == b""
    end = WINDOW + 2 * DELTA
    assert [bench.closes_at(time) for time in (end - 0.01, end, end)] == [False, True, False]
    assert (bench.section.closed_with, bench.agent.absent) == (0b11111, mask(5, 6))


def test_a_section_never_closes_with_fewer_than_n_minus_f_authors():
    bench = Collector()
    bench.glue("east", 1, 2, 3)
    bench.section.start_window()
    assert not bench.closes_at(999)


def test_absent_members_are_awaited_for_one_beat():
    bench = Collector(me=1, absent=mask(0, 6, 9))
    bench.glue("east", 1, 2, 3, 4, 5)
    bench.section.start_window()
    assert [bench.closes_at(time) for time in (0.9, 1)] == [False, True]
    assert bench.agent.absent == mask(0, 6, 9)


@pytest.mark.parametrize("was_absent", [False, True])
def test_a_member_that_was_heard_in_a_slot_is_awaited_although_another_slot_misses_it(was_absent):
    bench = Collector(absent=mask(6) * was_absent)
    bench.glue("east", 0, 1, 2, 3, 4, 5)
    bench.section.start_window()
    bench.agent.absent = 0
    assert not bench.closes_at(1)
    bench.agent.absent = mask(6)
    assert not bench.closes_at(WINDOW)


def test_an_agent_never_takes_itself_for_absent():
    bench = Collector(me=1)
    bench.glue("east", 2, 3, 4, 5, 6)
    bench.section.sign_opening = bool  # its own window never ends
    bench.section.start_window()
    assert (bench.closes_at(99), bench.agent.absent) == (True, mask(0))


def test_a_valid_item_shows_that_its_author_is_present():
    bench = Collector()
    bench.agent.absent = mask(0, 3, 4)
    bench.glue(None, 3)
    assert bench.agent.absent == mask(0, 4)


def test_a_second_opening_makes_one_proof_and_nothing_of_its_author_is_read_again():
    bench = Collector()
    bench.glue(None, 3, 3)
    bench.glue("west", 3)
    bench.section.glue(make_item(OPENINGS, 3))
    proof = prove_fraud(*(bench.swarm.sign_opening(3, evidence) for evidence in (None, "west")))
    assert (bench.section.items, bench.section.witnesses) == ([proof], mask(3))
    assert bench.run_until(0) == [(0, Excluded(PAD, proof))]
    other = prove_fraud(*(bench.swarm.sign_opening(4, label) for label in ("east", "west")))
    bench.glue("north", 4)
    bench.section.glue(other)
    assert bench.section.items == [proof, other]


def test_a_collapse_has_only_the_evidence_and_its_token_depends_on_nothing_else():
    bench = Collector(teams=[{"prefix": "pad", "agents": [0, 1, 2, 3]}])
    bench.glue("east", 1, 3)
    before = build_collapse(bench.scope, bench.section.items)
    bench.glue(None, 2)
    assert build_collapse(bench.scope, bench.section.items[::-1]) == before
    bench.glue("west", 3)
    after = build_collapse(bench.scope, bench.section.items)
    assert (after.reports, after.agents, after.faults) == ({1: encode_evidence("east", 1)}, 7, 1)
    assert after.token != before.token


@pytest.mark.parametrize("dissenters", range(3))
def test_a_choice_is_certain_as_soon_as_n_minus_f_witnesses_agree(dissenters):
    bench, values = Collector(), []
    for author in range(dissenters + 5):
        bench.glue("west" if author < dissenters else "east", author)
        values.append(bench.section.find_early_value())
    assert [value and value.result for value in values] == [None] * (dissenters + 4) + ["east"]


@pytest.mark.parametrize(
    ("witnesses", "abstainers", "time", "most"),
    [(2, 0, 0, 0), (3, 0, None, 0), (3, 0, 0, 1), (3, 3, 0, 0), (3, 2, 0, 1), (3, 0, 99, 0)],
    ids=["f witnesses", "no window", "choice", "last opening", "last two", "after the window"],
)
def test_openings_that_allow_no_step_take_the_fast_path(witnesses, abstainers, time, most):
    bench = Collector()
    bench.glue("east", *range(1, witnesses + 1))
    bench.glue(None, *range(7 - abstainers, 7))
    if time is not None:
        bench.section.start_window()
        bench.run_until(time)
    items = [make_item(OPENINGS, 0)] * 3
    assert [n for n in (1, 2, 3) if bench.section.is_unmoved_by(items[:n])] == [1] * most
    assert not bench.section.is_unmoved_by([make_item(ATTESTS, 1)])


def test_a_key_set_may_remember_the_check_of_any_item_but_a_proof(monkeypatch):
    bench, remembered = Collector(), []
    keys, opening = bench.swarm.genesis.keys, bench.swarm.sign_opening(1, "east")
    monkeypatch.setattr(keys, "record_check", lambda *check: remembered.append(check))
    for item in (opening, prove_fraud(opening, bench.swarm.sign_opening(1, "west"))):
        bench.scope.check_item(item)
    assert remembered == [(opening.signature, (PAD.id, opening))]
    unsigned = make_item(OPENINGS, 2)
    known = (2, unsigned.signature, (PAD.id, unsigned))
    monkeypatch.setattr(keys, "recall_check", lambda *question: question == known)
    bench.scope.check_item(unsigned)
    with pytest.raises(InvalidInput, match="agent 3 did not sign"):
        bench.scope.check_item(make_item(OPENINGS, 3))


def test_only_new_votes_of_deciders_share_a_check_and_only_an_authors_first():
    bench = Bench(7, scheme=STAND_IN, teams=[{"prefix": "pad", "agents": [0, 1, 2, 3, 4]}])
    sign = bench.swarm.sign_item
    east, west = ([sign(a, ATTESTS, value.digest) for a in range(7)] for value in (EAST, WEST))
    bench.scope.pool.add(east[0])
    entries = [sign(author, Topic(Form.ENTER, 2)) for author in (1, 2)]
    items = [*entries, *east[:3], east[5], *west[1:5], sign(1, COMMITS, EAST.digest)]
    assert bench.scope.precheck_votes(items) == {*east[1:3], *west[3:5]}
    assert bench.swarm.genesis.keys.votes.checks == 2


def test_the_batches_of_votes_end_at_the_first_false_one(monkeypatch):
    monkeypatch.setattr("tmesh.consensus.sections.scope.VOTES_PER_BATCH", 2)
    bench = Bench(7, scheme=STAND_IN)
    votes = [bench.swarm.sign_item(author, ATTESTS, EAST.digest) for author in range(7)]
    assert bench.scope.precheck_votes(votes[:6]) == set(votes[:6])
    votes[3] = votes[3]._replace(signature=votes[4].signature)
    assert bench.scope.precheck_votes(votes) == set(votes[:2])


def test_each_dissenter_lets_one_more_opening_take_the_fast_path():
    bench = Bench(10)
    section = Section(bench.scope)
    for author, label in enumerate("aaaabbb"):
        section.glue(bench.swarm.sign_opening(author, label))
    section.start_window()
    assert section.find_early_value() is None
    assert section.is_unmoved_by([make_item(OPENINGS, author) for author in (7, 8)])


@pytest.mark.parametrize("absent", [0, mask(5, 6)])
@pytest.mark.parametrize("returning", [(5,), (5, 6)])
def test_after_a_healed_split_the_last_openings_get_one_more_delta(returning, absent):
    bench = Collector(absent)
    bench.glue("east", 1, 2)
    bench.section.start_window()
    assert not bench.closes_at(60)
    bench.glue("east", 3, 4)
    assert not bench.closes_at(60)
    bench.glue("east", *returning)
    assert bench.closes_at(60 + 0.9 * DELTA) == (6 in returning)
    bench.closes_at(60 + 1.1 * DELTA)
    assert bench.section.closed_with == mask(*range(5), *returning)


def test_a_split_that_heals_just_before_the_timeout_gets_its_delta_too():
    bench = Collector()
    bench.section.start_window()
    bench.run_until(healing := WINDOW + 1.9 * DELTA)
    bench.glue("east", 1, 2, 3, 4)
    closings = [bench.closes_at(healing + share * DELTA) for share in (0, 0.9, 1.1)]
    assert closings == [False, False, True]
