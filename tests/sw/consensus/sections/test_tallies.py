"""The notes of one agent among ten that sum their votes, with a quorum of seven."""

import hashlib

import pytest

from tmesh.consensus.sections.aggregator import Aggregator
from tmesh.consensus.sections.ballot import Ballot
from tmesh.consensus.sections.items import Form, Topic
from tmesh.consensus.sections.notes import Aggregate, Quorum, Tally, decode_note
from tmesh.support.errors import InvalidInput

from .bench import ATTESTS, BEAT, COMMITS, DELTA, EAST, NORTH, WEST, Bench, mask
from .harness import PAD, STAND_IN

ATTEST, COMMIT, ALL = Form.ATTEST, Form.COMMIT, None

#: The agents in the order in which they are roots, which is the reverse of the proposers' order.
ORDER = sorted(range(10), key=lambda a: hashlib.sha256(PAD.id + a.to_bytes(4)).digest())[::-1]
ROOT, SECOND, THIRD, FOURTH, ME, A, B, C, D, E = ORDER
SEVEN = ORDER[:4] + ORDER[5:8]

#: The beats of one tree.
TREE = 2 * DELTA + 8


class Summing(Bench):
    """It stands in for the relay, and so gets the notes."""

    droppers = ()

    def __init__(self, me=ME, **rules):
        super().__init__(10, me=me, scheme=STAND_IN, **rules)
        self.ballot, self.keys = Ballot(self.scope), self.swarm.genesis.keys.votes
        self.aggregator, self.notes = Aggregator(self.scope, self.ballot, self, self.keys), []

    def is_dropper(self, agent):
        return agent in self.droppers

    def post_note(self, key, data, to):
        assert key == (type(decode_note(data)), to)
        self.notes.append((self.now, to, decode_note(data)))

    def react(self):
        self.aggregator.advance()

    def attest(self):
        self.ballot.attest(1, EAST)
        self.react()

    def add(self, *signers, form=ATTEST, value=EAST):
        lock = self.swarm.sign_certificate(signers, Topic(form, 1), value)
        return Aggregate(value.digest, lock.signers, lock.signatures)

    def hear(self, source, *notes):
        self.aggregator.hear_notes(source, [note.encode() for note in notes])
        self.react()

    def hear_child(self, source, *sums, asks=False, form=ATTEST):
        self.hear(source, tally(2, self.scope.me, *sums, asks=asks, form=form))

    def listen(self, end):
        """Return the time, addressee and content of each note until `end`."""
        self.run_until(end)
        notes, self.notes = self.notes, []
        return notes


def tally(depth, parent, *sums, tree=0, asks=False, form=ATTEST):
    return Tally(tree, depth, parent, asks, form, sums)


@pytest.fixture
def sent():
    """A child of the root at time 1. It has sent its vote at time 1/4, and awaits the receipt."""
    bench = Summing()
    bench.hear(ROOT, tally(0, None))
    bench.attest()
    assert bench.listen(1) == [(0.25, ALL, tally(1, ROOT, bench.add(ME), asks=True))]
    return bench


@pytest.fixture
def settled(sent):
    """The same agent with its receipt."""
    sent.hear(ROOT, tally(0, None, sent.add(ROOT, ME)))
    return sent


def test_the_root_announces_itself_to_all_after_a_quarter_of_a_beat():
    bench = Summing(ROOT)
    bench.attest()
    assert bench.listen(TREE - 1) == [(1 / 4, ALL, tally(0, None, bench.add(ROOT)))]
    assert bench.keys.checks == 0


def test_an_agent_without_a_vote_offers_its_route_and_starts_no_timer():
    bench = Summing()
    bench.hear(A, tally(3, B))
    assert bench.listen(999) == [(0.25, ALL, tally(4, A))]


@pytest.mark.parametrize(("delta", "pause"), [(10, 5), (3, 2)])
def test_an_agent_without_a_route_asks_all_after_half_a_delta_or_two_beats(delta, pause):
    bench = Summing(delta=delta * BEAT)
    bench.attest()
    question = tally(None, None, asks=True)
    assert bench.listen(1 + pause) == [(0.25 + pause, ALL, question)]


def test_only_an_agent_with_a_route_answers_a_neighbour_that_asks_for_one(settled):
    settled.hear(A, tally(None, None, asks=True))
    settled.hear(B, tally(None, None))
    settled.hear(C, tally(2, D, asks=True))
    assert settled.listen(9) == [(1.25, A, tally(1, ROOT, settled.add(ME)))]
    lost = Summing()
    lost.hear(A, tally(None, None, asks=True))
    assert lost.listen(9) == []


def test_a_receipt_ends_the_retries(settled):
    settled.hear(A, tally(1, ROOT))
    assert len(settled.scope.timers) == 2  # to skip the tree, and to end it
    assert settled.listen(TREE - 1) == []


def test_children_share_one_tally_and_one_check(settled):
    settled.hear_child(A, settled.add(A, C), asks=True)
    settled.hear_child(B, settled.add(B))
    total = tally(1, ROOT, settled.add(ME, A, B, C), asks=True)
    assert settled.listen(2) == [(1.25, to, total) for to in sorted([ROOT, A])]
    settled.hear(ROOT, tally(0, None, settled.add(ME, A, B, C)))
    settled.hear_child(B, settled.add(B), asks=True)
    assert settled.listen(9) == [(2.25, B, total._replace(asks=False))]
    assert settled.keys.checks == 1


def test_a_child_that_leaves_takes_its_votes_along(settled):
    settled.hear_child(A, settled.add(A))
    settled.listen(2)
    settled.hear(ROOT, tally(0, None, settled.add(ME, A)))
    settled.hear(A, tally(2, B, settled.add(A)))
    assert settled.listen(9) == [(2.25, ROOT, tally(1, ROOT, settled.add(ME)))]


def test_after_three_tries_the_agent_takes_another_parent_and_tells_the_old_one(sent):
    sent.hear(A, tally(1, ROOT))
    old, new = tally(1, ROOT, sent.add(ME), asks=True), tally(2, A, sent.add(ME), asks=True)
    assert sent.listen(6.5) == [(2.25, ROOT, old), (4.25, ROOT, old), (6.25, ALL, new)]
    sent.hear(A, tally(1, ROOT, sent.add(ME)))
    assert sent.listen(TREE - 1) == [(t, ROOT, new._replace(asks=False)) for t in (7.25, 8.25)]


def test_each_parent_gets_its_three_tries(sent):
    sent.hear(A, tally(1, ROOT))
    sent.hear(B, tally(2, A))
    moves = [(time, note.parent) for time, to, note in sent.listen(19) if to is ALL]
    assert moves == [(6.25, A), (12.25, B), (18.25, None)]


def test_a_parent_that_passes_some_votes_on_stays_and_is_asked_ever_more_rarely(settled):
    settled.hear_child(A, settled.add(A))
    notes = settled.listen(TREE - 1)
    assert [(time, to) for time, to, _ in notes] == [(t + 0.25, ROOT) for t in (1, 3, 5, 7, 11, 19)]


@pytest.mark.parametrize("flaw", ["form", "value", "signers"])
def test_a_parents_tally_without_the_vote_revives_the_retries(settled, flaw):
    changes = {
        "form": tally(0, None, settled.add(ME), form=COMMIT),
        "value": tally(0, None, settled.add(ME, value=WEST)),
        "signers": tally(0, None, settled.add(ROOT)),
    }
    settled.hear(ROOT, changes[flaw])
    assert settled.listen(4) == [(3, ROOT, tally(1, ROOT, settled.add(ME), asks=True))]


def test_an_agent_that_loses_its_route_tells_all_at_once(settled):
    settled.hear(ROOT, tally(None, None))
    lost = tally(None, None)
    assert settled.listen(6) == [(1.25, ALL, lost), (2.25, ROOT, lost), (3.25, ROOT, lost)]


def test_a_new_depth_goes_to_all_and_a_parent_without_votes_gets_no_farewell():
    bench = Summing()
    bench.hear(A, tally(1, ROOT))
    bench.listen(1)
    bench.hear(A, tally(2, B))
    assert bench.listen(2) == [(1.25, ALL, tally(3, A))]
    bench.hear(ROOT, tally(0, None))
    bench.hear(A, tally(3, B))
    assert bench.listen(9) == [(2.25, ALL, tally(3, ROOT))]


def test_larger_sums_displace_those_that_overlap_and_loops_count_for_nothing(settled):
    settled.hear_child(A, settled.add(A, C))
    settled.hear_child(B, settled.add(B, C, D))
    settled.hear_child(SECOND, settled.add(SECOND, A))
    settled.hear_child(THIRD, settled.add(D))
    settled.hear_child(E, settled.add(E, ME, SECOND, THIRD))
    settled.hear_child(FOURTH, settled.add(FOURTH, form=COMMIT), form=COMMIT)
    assert settled.listen(2) == [
        (1.25, ROOT, tally(1, ROOT, settled.add(ME, A, B, C, D, SECOND), asks=True))
    ]


def test_a_tally_has_the_own_value_first_and_then_the_strongest_other(settled):
    settled.hear_child(A, settled.add(A, B, value=NORTH))
    settled.hear_child(C, settled.add(C, D, value=WEST))
    settled.hear_child(E, settled.add(E, value=WEST))
    sums = settled.add(ME), settled.add(C, D, E, value=WEST)
    assert settled.listen(9) == [(1.25, ROOT, tally(1, ROOT, *sums))]


@pytest.mark.parametrize("forger", [A, B, C, D])
def test_a_child_with_a_false_sum_is_left_out_and_never_heard_again(settled, forger):
    for child in (A, B, C, D):
        signature = settled.add(E if child == forger else child).signature
        settled.hear_child(child, Aggregate(EAST.digest, mask(child), signature))
    honest = settled.add(*{ME, A, B, C, D} - {forger})
    assert settled.listen(2) == [(1.25, ROOT, tally(1, ROOT, honest, asks=True))]
    settled.hear(forger, Quorum(ATTEST, settled.add(*SEVEN)))
    assert (settled.listen(3), settled.ballot.best) == ([], None)


def test_a_forged_value_without_any_true_vote_is_left_out(settled):
    settled.hear_child(A, settled.add(A)._replace(digest=WEST.digest))
    assert settled.listen(9) == []


def test_the_agent_that_sums_a_quorum_sends_it_along_the_tree_and_commits(settled):
    settled.hear_child(A, settled.add(A, B, C))
    settled.hear_child(D, settled.add(D, E))
    assert [note.aggregates for _, _, note in settled.listen(2)] == [(settled.add(*ORDER[4:]),)]
    settled.hear_child(D, settled.add(D, E, FOURTH))
    lock = Quorum(ATTEST, settled.add(*ORDER[3:]))
    commit = tally(1, ROOT, settled.add(ME, form=COMMIT), asks=True, form=COMMIT)
    spread = [(2.25, to, lock) for to in sorted([ROOT, A, D])]
    assert settled.listen(5) == [*spread, (2.5, ROOT, commit), (4.5, ROOT, commit)]
    assert (settled.ballot.best.topic, settled.ballot.best.signers) == (ATTESTS, mask(*ORDER[3:]))


def test_a_quorum_goes_once_to_all_relatives_but_its_source(settled):
    settled.hear_child(A)
    settled.listen(2)
    for form, source, to in ((ATTEST, ROOT, A), (COMMIT, A, ROOT)):
        quorum = Quorum(form, settled.add(*SEVEN, form=form))
        settled.hear(source, quorum, quorum)
        assert settled.listen(2) == [(2, to, quorum)]
    assert (settled.ballot.best.topic, settled.keys.checks) == (COMMITS, 2)


def test_a_lock_from_the_relay_enters_the_tree(settled):
    settled.ballot.adopt(settled.swarm.sign_certificate(SEVEN, ATTESTS, EAST))
    settled.react()
    assert settled.listen(1) == [(1, ROOT, Quorum(ATTEST, settled.add(*SEVEN)))]


def test_a_relative_that_still_sums_attestations_gets_the_lock(settled):
    lock = Quorum(ATTEST, settled.add(*SEVEN))
    settled.hear(ROOT, lock)
    settled.hear(ROOT, tally(0, None))
    settled.hear_child(A)
    settled.hear(B, tally(2, C))
    settled.hear_child(C, form=COMMIT)
    assert settled.listen(1) == [(1, ROOT, lock), (1, A, lock)]


@pytest.mark.parametrize("signers", [SEVEN[1:], SEVEN], ids=["too few", "false"])
def test_the_sender_of_a_bad_quorum_is_no_parent_any_more(settled, signers):
    bad = settled.add(*SEVEN[1:])._replace(signers=mask(*signers))
    with pytest.raises(InvalidInput, match="no quorum signed"):
        settled.hear(ROOT, Quorum(ATTEST, bad))
    assert settled.listen(2) == [(1.25, ALL, tally(None, None))]


def test_a_sum_with_a_stranger_is_refused(settled):
    strange = settled.add(*SEVEN)._replace(signers=mask(10, *SEVEN))
    for note in (Quorum(ATTEST, strange), tally(2, ME, settled.add(A), strange)):
        with pytest.raises(InvalidInput, match="none of the slot's deciders"):
            settled.hear(A, note)


@pytest.mark.parametrize(("number", "me"), [(1, SECOND), (2, THIRD), (3, FOURTH)])
def test_each_tree_has_the_previous_proposer_as_its_root(number, me):
    bench = Summing(me)
    bench.attest()
    rooted = [entry for entry in bench.listen(999) if entry[2].depth == 0]
    assert rooted == [(number * TREE / 4 + 0.25, ALL, tally(0, None, bench.add(me), tree=number))]


def test_an_agent_returns_once_to_a_tree_that_it_skipped():
    bench = Summing()
    bench.attest()
    bench.listen(TREE / 4 + 1)
    bench.hear(A, tally(1, ROOT))
    assert bench.listen(TREE / 4 + 2) == [
        (TREE / 4 + 1.25, ALL, tally(2, A, bench.add(ME), asks=True))
    ]
    for time in range(TREE // 4 + 3, 5 * TREE):  # a liar keeps offering routes in all trees
        for number in range(4):
            bench.hear(B, tally(0, None, tree=number))
        bench.listen(time)
    assert not bench.aggregator.is_running


def test_a_dropper_is_no_parent_even_as_the_root():
    bench = Summing()
    bench.droppers = (ROOT, A)
    for source, route in ((ROOT, tally(0, None)), (A, tally(1, ROOT)), (B, tally(5, C))):
        bench.hear(source, route)
    assert bench.listen(1) == [(0.25, ALL, tally(6, B))]


def test_a_tally_of_the_next_tree_counts_once_that_tree_begins(settled):
    settled.hear(SECOND, tally(0, None, tree=1))
    settled.hear(A, tally(2, ME, tree=1, asks=True))
    moved = tally(1, SECOND, settled.add(ME), tree=1, asks=True)
    assert settled.listen(TREE + 2) == [(TREE + 0.25, ALL, moved)]


def test_a_new_tree_without_a_route_starts_quietly(settled):
    question = tally(None, None, tree=1, asks=True)
    assert settled.listen(TREE + 6) == [(TREE + 5.25, ALL, question)]


def test_votes_are_flooded_after_four_trees(settled):
    settled.scope.has_signed = False
    end = 2.5 * TREE  # it skips the second and third, which give it no route
    settled.listen(end - 0.1)
    assert settled.scope.pool.listed == {}
    settled.listen(end)
    assert settled.scope.pool.listed == {ATTESTS: mask(ME)}
    assert (settled.scope.has_signed, settled.scope.timers) == (True, {})


def test_in_epoch_two_no_note_is_sent_or_read(settled):
    settled.hear(ROOT, tally(None, None))
    settled.listen(1.5)
    settled.hear_child(A)
    settled.ballot.end_epoch(1)
    settled.react()
    settled.hear(B, Quorum(ATTEST, settled.add(*SEVEN)))
    assert (settled.listen(999), settled.ballot.best) == ([], None)
    assert ATTESTS in settled.scope.pool.listed


def test_a_child_that_asks_shares_the_wait_of_the_first_timer_of_all():
    bench = Summing(ROOT)
    for child in (A, B):
        bench.hear(child, tally(1, ROOT))
    assert len(bench.scope.timers) == 1


def test_other_tallies_do_not_put_the_agents_tries_back():
    bench = Summing()
    bench.hear(ROOT, tally(0, None))
    bench.attest()
    for time in range(1, 6):
        bench.listen(time)
        bench.hear(ROOT, tally(0, None))
    assert bench.listen(7) == [(6.25, ALL, tally(None, None, asks=True))]


def test_a_parent_that_has_only_attestations_gets_no_farewell_after_the_lock(settled):
    settled.hear(A, Quorum(ATTEST, settled.add(*SEVEN)))
    settled.hear(ROOT, tally(None, None, form=COMMIT))
    assert [time for time, _, _ in settled.listen(5)] == [1, 1.25]
