"""The votes, timers and journal of one agent of four in one slot, without a relay."""

import pytest

from tmesh.consensus.seam import Persist
from tmesh.consensus.sections import Collapse, Provisional
from tmesh.consensus.sections.instance import Instance
from tmesh.consensus.sections.items import OPENINGS, Form, Topic
from tmesh.consensus.sections.message import Gossip
from tmesh.consensus.sections.proposal import (
    Listing,
    decode_proposal,
    draw_order,
    encode_proposal,
    wrap_exhibit,
)
from tmesh.consensus.sections.records import Content, JournalEntry
from tmesh.support.errors import InvalidInput

from .bench import ATTESTS, COMMITS, DELTA, EAST, NORTH, WEST, Bench, mask
from .harness import PAD, STAND_IN

#: The proposers of epochs 2 to 5.
SECOND, THIRD, FOURTH, FIFTH = draw_order(PAD.id, 0b1111)
ENTER, ATTEST, COMMIT, PROPOSAL = Form.ENTER, Form.ATTEST, Form.COMMIT, Form.PROPOSAL


class Voter(Bench):
    def __init__(self, me=FIFTH, **rules):
        super().__init__(me=me, **rules)
        self.others = [agent for agent in range(4) if agent != me]
        self.restart()

    def restart(self):
        self.instance = Instance(self.agent, PAD)
        self.scope, self.ballot = self.instance.scope, self.instance.ballot

    def react(self):
        self.instance.advance()

    def hear(self, *items):
        self.instance.gather(items)
        self.instance.hear_votes(items)
        self.react()

    def hear_votes(self, form, epoch, value=None, count=3):
        body, topic = value.digest if value else b"", Topic(form, epoch)
        self.hear(*(self.swarm.sign_item(author, topic, body) for author in self.others[:count]))

    def hear_proposal(self, proposal, epoch=2, author=SECOND):
        """Hear a lock, or a section's hashes and then its items."""
        items = proposal if isinstance(proposal, list | tuple) else None
        body = encode_proposal(proposal if items is None else Listing.of_section(items))
        self.hear(self.swarm.sign_item(author, Topic(PROPOSAL, epoch), body))
        for item in items or ():
            self.hear(wrap_exhibit(item, epoch))

    def lock(self, epoch, value, form=ATTEST):
        return self.swarm.sign_certificate(self.others, Topic(form, epoch), value)

    def close(self):
        """Hear all four openings, which settle no choice, and return them."""
        openings = [self.swarm.sign_opening(a, label) for a, label in enumerate("aabb")]
        self.hear(*openings)
        return openings

    def take(self, kind, end=None):
        log = self.run_until(self.now if end is None else end)
        return [effect for _, effect in log if isinstance(effect, kind)]

    def find_vote(self, form, epoch):
        item = self.scope.pool.get(Topic(form, epoch), self.scope.me)
        return item and item.body

    def list_records(self):
        return [JournalEntry.decode(effect.record) for effect in self.take(Persist)]


def test_the_value_precedes_the_attestation_in_the_journal_and_the_lock_the_commit():
    voter = Voter()
    voter.ballot.attest(1, EAST)
    voter.hear_votes(ATTEST, 1, EAST, 2)
    lock = voter.swarm.sign_certificate([FIFTH, *voter.others[:2]], ATTESTS, EAST)
    attestation, commit = (voter.swarm.sign_item(FIFTH, t, EAST.digest) for t in (ATTESTS, COMMITS))
    assert voter.list_records() == [
        JournalEntry(Content.VALUE, PAD, EAST.encoded),
        JournalEntry.of_item(PAD, attestation),
        JournalEntry(Content.LOCK, PAD, lock.encoded),
        JournalEntry.of_item(PAD, commit),
    ]


@pytest.mark.parametrize("scheme", [None, STAND_IN])
def test_a_certificate_waits_for_its_value_and_has_the_lowest_quorum(scheme):
    voter = Voter(3, scheme=scheme)
    voter.hear_votes(ATTEST, 1, EAST)
    voter.hear_votes(COMMIT, 1, EAST)
    assert voter.ballot.best is None
    voter.ballot.attest(1, EAST)
    assert voter.ballot.best == voter.lock(1, EAST, COMMIT)


def test_an_agent_that_learns_value_lock_and_certificate_together_signs_no_commit():
    voter = Voter()
    voter.hear_votes(COMMIT, 1, EAST)
    voter.ballot.adopt(voter.lock(1, EAST))
    assert (voter.ballot.best.final, voter.list_records()) == (True, [])


@pytest.mark.parametrize("scheme", [None, STAND_IN])
def test_the_best_lock_is_that_of_the_latest_epoch(scheme):
    voter = Voter(scheme=scheme)
    for epoch, value in ((2, EAST), (5, WEST), (4, NORTH)):
        voter.ballot.adopt(voter.lock(epoch, value))
    assert (voter.ballot.best, voter.ballot.state.epoch) == (voter.lock(5, WEST), 5)
    assert voter.find_vote(ENTER, 5) == b""


@pytest.mark.parametrize("scheme", [None, STAND_IN])
def test_only_the_votes_and_values_of_the_previous_epoch_stay_in_memory(scheme):
    voter = Voter(scheme=scheme)
    for epoch, value in enumerate([EAST, WEST, NORTH], 1):
        voter.ballot.adopt(voter.lock(epoch, value))
    ballot = voter.ballot
    assert {vote.epoch for vote in (*ballot._signers, *ballot._signatures, *ballot._quorums)} == {
        2,
        3,
    }
    assert list(ballot._values.values()) == [WEST, NORTH]
    assert {topic.epoch for topic in voter.scope.pool.authors} == {2, 3}


@pytest.mark.parametrize("kept", [3, 4], ids=["before the commit", "after the commit"])
def test_a_restart_keeps_the_lock_and_signs_only_a_missing_commit(kept):
    voter = Voter()
    voter.ballot.attest(1, EAST)
    voter.hear_votes(ATTEST, 1, EAST, 2)
    lock, records = voter.ballot.best, voter.list_records()
    del voter.agent.journal[PAD.id][kept:]
    voter.restart()
    voter.ballot.attest(1, WEST)
    assert (voter.ballot.best, voter.list_records()) == (lock, records[2:] if kept == 3 else [])
    voter.hear_votes(COMMIT, 1, EAST, 2)
    assert voter.ballot.best.final


def test_a_restarted_agent_knows_the_value_that_it_attested():
    voter = Voter()
    voter.ballot.attest(1, EAST)
    voter.restart()
    voter.hear_votes(ATTEST, 1, EAST, 2)
    assert voter.find_vote(COMMIT, 1) == EAST.digest


def test_the_votes_before_a_false_one_count():
    voter = Voter()
    voter.ballot.attest(1, EAST)
    *votes, last = voter.lock(1, EAST).votes
    with pytest.raises(InvalidInput, match="did not sign"):
        voter.hear(*votes, last._replace(body=WEST.digest))
    assert voter.find_vote(COMMIT, 1) == EAST.digest


def test_a_closed_section_is_collapsed_once_and_its_value_attested():
    voter = Voter()
    openings = voter.close()
    voter.instance.request_provisional()
    voter.react()
    (collapse,) = voter.take(Collapse)
    assert collapse.reports == {item.author: item.body for item in openings}
    voter.instance.take_value(b"another token", WEST)
    voter.instance.take_value(collapse.token, EAST)
    voter.instance.request_provisional()
    assert voter.take((Provisional, Collapse)) == [Provisional(PAD, EAST, 4)] * 2
    assert voter.find_vote(ATTEST, 1) == EAST.digest


def test_epoch_e_lasts_3e_deltas_from_the_votes_of_n_minus_f_agents():
    voter = Voter()
    voter.close()
    voter.ballot.attest(1, EAST)
    voter.hear_votes(COMMIT, 1, WEST, 1)
    for epoch, form, value in ((1, COMMIT, WEST), (2, ENTER, None), (3, ENTER, None)):
        voter.run_until(start := voter.now + 500)
        voter.hear_votes(form, epoch, value, 2)
        voter.run_until(start + 3 * epoch * DELTA - 0.01)
        assert voter.ballot.state.epoch == epoch
        voter.run_until(start + 3 * epoch * DELTA)
        assert voter.ballot.state.epoch == epoch + 1


def test_no_epoch_ends_before_the_section_is_closed():
    voter = Voter()
    voter.hear_votes(ENTER, 2)
    assert voter.instance.section.window_started
    voter.run_until(999)
    assert voter.ballot.state.epoch == 2


def test_a_lock_starts_the_window_and_establishes_the_slot():
    voter = Voter()
    voter.ballot.adopt(voter.lock(1, EAST))
    voter.react()
    assert (voter.instance.section.window_started, voter.instance.is_established) == (True, True)


@pytest.mark.parametrize("has_lock", [False, True])
def test_the_proposer_sends_its_lock_or_else_its_section_after_a_third_of_the_epoch(has_lock):
    voter = Voter(SECOND)
    proposal = Listing.of_section(voter.close())
    if has_lock:
        voter.ballot.adopt(proposal := voter.lock(1, EAST))
    voter.hear_votes(ENTER, 2)
    voter.run_until(2 * DELTA - 0.01)
    assert voter.find_vote(PROPOSAL, 2) is None
    voter.run_until(2 * DELTA)
    assert decode_proposal(voter.find_vote(PROPOSAL, 2)) == proposal
    journalled = [item for entry in voter.agent.journal[PAD.id] for item in entry.read_items()]
    assert PROPOSAL not in {item.topic.form for item in journalled}


@pytest.mark.parametrize(("me", "epochs"), [(THIRD, [2]), (SECOND, [2, 3])])
def test_no_agent_proposes_out_of_turn_or_in_an_epoch_that_it_has_left(me, epochs):
    voter = Voter(me)
    voter.close()
    for epoch in epochs:
        voter.hear_votes(ENTER, epoch)
    voter.run_until(2 * DELTA)
    assert voter.find_vote(PROPOSAL, 2) is None


@pytest.mark.parametrize("epoch", [1, 2])
def test_a_proposed_lock_is_adopted_and_attested_even_with_an_open_section(epoch):
    voter = Voter()
    voter.hear_proposal(voter.lock(epoch, EAST))
    assert voter.ballot.best is None
    voter.hear_votes(ENTER, 2)
    assert (voter.ballot.best.epoch, voter.find_vote(ATTEST, 2)) == (epoch, EAST.digest)


def test_a_proposed_lock_of_a_later_epoch_is_refused():
    voter = Voter()
    with pytest.raises(InvalidInput, match="later epoch"):
        voter.hear_proposal(voter.lock(3, EAST))


def test_a_proposal_brings_its_openings_and_is_collapsed_once():
    voter = Voter()
    openings = [voter.swarm.sign_opening(a, label) for a, label in enumerate("aabb")]
    voter.hear_votes(ENTER, 2)
    voter.hear_proposal(openings)
    voter.react()
    (collapse,) = voter.take(Collapse)
    voter.instance.take_value(collapse.token, WEST)
    voter.instance.take_value(b"another token", EAST)
    voter.react()
    assert (voter.instance.section.items, voter.take(Collapse)) == (openings, [])
    assert voter.find_vote(ATTEST, 2) == WEST.digest


def test_a_proposal_without_an_author_of_the_closed_section_is_not_collapsed():
    voter = Voter()
    openings = voter.close()
    voter.take(Collapse)
    voter.hear_votes(ENTER, 2)
    voter.hear_proposal(openings[1:])
    assert voter.take(Collapse) == []


def test_a_proposal_may_not_forge_the_signature_of_an_opening():
    voter = Voter()
    first, *others = voter.close()
    voter.hear_proposal([first._replace(signature=bytes(64)), *others])
    assert first.signature in {
        item.signature for item in voter.scope.pool.select(Topic(Form.EXHIBIT, 2))
    }
    unknown = voter.swarm.sign_opening(3, "north")._replace(signature=first.signature)
    with pytest.raises(InvalidInput, match="did not sign"):
        Voter().hear_proposal([unknown])


def test_a_false_offer_is_refused_and_an_outdated_one_is_not_read():
    voter = Voter()
    old, new = (voter.swarm.sign_item(1, Topic(Form.OFFER, number)) for number in (1, 2))
    with pytest.raises(InvalidInput, match="did not sign"):
        voter.hear(new._replace(signature=old.signature))
    voter.hear(new, old)
    assert voter.scope.pool.authors == {new.topic: mask(1)}


def test_notes_are_refused_in_a_swarm_that_sums_no_votes():
    with pytest.raises(InvalidInput, match="does not aggregate"):
        Voter().instance.hear_notes(1, [b""])


def test_a_message_loses_known_items_and_old_locks_and_needs_no_step_without_news():
    voter = Voter()
    known, new = (voter.swarm.sign_opening(author, "east") for author in (0, 1))
    voter.hear(known)
    old, held, later = (voter.lock(epoch, EAST).encoded for epoch in (1, 2, 3))
    final = voter.lock(1, EAST, COMMIT).encoded
    rival = voter.swarm.sign_certificate(range(4), Topic(ATTEST, 2), EAST).encoded

    def sift(*items, **fields):
        return voter.instance.take_openings(Gossip(PAD, items=items, **fields))

    assert sift(certificate=old) == Gossip(PAD, certificate=old)
    voter.ballot.adopt(voter.lock(2, EAST))
    assert [sift(known, certificate=lock) for lock in (b"", old, held, rival)] == [None] * 4
    assert sift(new, certificate=old) == sift(known, new) == Gossip(PAD, items=(new,))
    for fields in ({"certificate": later}, {"certificate": final}, {"notes": (b"note",)}):
        assert sift(known, **fields) == Gossip(PAD, **fields)


def test_openings_that_allow_no_step_are_stored_at_once():
    bench = Bench(7)
    instance = Instance(bench.agent, PAD)
    openings = [bench.swarm.sign_opening(author, "east") for author in range(4)]
    instance.gather(openings[:3])
    instance.advance()
    assert instance.take_openings(Gossip(PAD, items=tuple(openings))) is None
    assert instance.scope.pool.select(OPENINGS) == openings


def test_the_window_does_not_start_without_a_witness_or_a_vote():
    voter = Voter()
    voter.hear(voter.swarm.sign_opening(1, None))
    assert not voter.scope.timers


def test_the_timer_of_an_epoch_is_set_once():
    voter = Voter()
    voter.close()
    voter.hear_votes(ENTER, 2)
    timers = list(voter.scope.timers)
    voter.react()
    assert list(voter.scope.timers) == timers


def test_a_restart_keeps_the_epoch_and_the_bond_of_an_earlier_commit():
    voter = Voter()
    voter.ballot.adopt(voter.lock(1, EAST))
    voter.hear_votes(ENTER, 3)
    voter.restart()
    assert (voter.ballot.state.epoch, voter.ballot.state.bound.epoch) == (3, 1)


def test_a_quorum_without_its_value_keeps_no_later_vote_from_the_count():
    voter = Voter()
    entries = [voter.swarm.sign_item(author, Topic(ENTER, 2)) for author in voter.others]
    voter.hear(*voter.lock(1, EAST).votes, *entries)
    assert voter.ballot.state.epoch == 2


def test_votes_of_both_kinds_that_waited_all_count_towards_the_timer():
    """With five agents, q = n − f = 4."""
    bench = Bench(5, me=4)
    ballot, sign = Instance(bench.agent, PAD).ballot, bench.swarm.sign_item
    for author, topic in enumerate([ATTESTS, ATTESTS, COMMITS, COMMITS]):
        assert not ballot.state.timed
        ballot.count_votes([sign(author, topic, EAST.digest)])
    assert ballot.state.timed


def test_a_quorum_in_one_sum_adds_to_the_single_votes():
    voter = Voter(3, scheme=STAND_IN)
    voter.hear_votes(ATTEST, 1, WEST, 1)
    voter.ballot.adopt(lock := voter.swarm.sign_certificate([1, 2, 3], ATTESTS, EAST))
    assert dict(voter.ballot.state.tallies)[ATTEST, 1, int.from_bytes(EAST.digest)] == lock.signers


def test_only_the_votes_outside_a_shared_check_are_checked_singly():
    voter = Voter(scheme=STAND_IN)
    false = voter.lock(1, WEST, COMMIT).signatures
    votes = [voter.swarm.sign_item(author, ATTESTS, EAST.digest) for author in voter.others]
    with pytest.raises(InvalidInput, match="commit: agent"):
        voter.hear(*votes, votes[0]._replace(topic=COMMITS, signature=false))
    assert voter.swarm.genesis.keys.votes.checks == 2


def test_a_known_proposal_and_its_known_openings_are_not_checked_again(monkeypatch):
    voter, checked = Voter(), []
    openings = voter.close()
    monkeypatch.setattr(voter.scope, "check_item", checked.append)
    for _ in range(2):
        voter.hear_proposal(openings)
    assert [item.topic for item in checked] == [Topic(PROPOSAL, 2)]


def test_in_a_later_epoch_not_even_a_certain_choice_is_collapsed_without_a_proposal():
    voter = Voter()
    voter.hear_votes(ENTER, 2)
    voter.close()
    assert voter.take(Collapse) == []


def test_a_later_vote_leaves_the_lock_as_it_is():
    voter = Voter(3)
    voter.ballot.attest(1, EAST)
    voter.hear_votes(ATTEST, 1, EAST, 2)
    voter.hear_votes(ATTEST, 1, EAST, 3)
    assert voter.ballot.best.signers == mask(0, 1, 3)
