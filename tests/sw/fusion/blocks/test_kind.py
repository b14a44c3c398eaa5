"""How the fusion judges one agenda, and fills the next."""

import itertools

import numpy as np
import pytest

from tmesh import InvalidInput, Transaction, open_core
from tmesh.fusion import Value, check_report, collapse, encode_evidence
from tmesh.fusion.blocks.agenda import (
    Agenda,
    SignedTransfer,
    fill_agenda,
    follow_path,
    hash_bytes,
    hash_leaf,
)
from tmesh.fusion.blocks.header import Tip
from tmesh.fusion.blocks.report import BlockEvidence
from tmesh.fusion.outsiders import mark_team
from tmesh.fusion.transactions.stages import ABORT, COMMIT, UNDECIDED, VERDICTS

DEVICE = open_core("model", "ecpix5-tensor")


def state(groups=(), beliefs=(), entries=(), height=0):
    claims = [(group,) if group else () for group in groups]
    return BlockEvidence(Tip(height, size=len(groups)), claims, beliefs, tuple(entries))


def fuse(evidence, faults=1, team=None):
    """Fuse the evidence by author, in a swarm of 64 with a `team`, or else of 3f + 1."""
    reports = {author: encode_evidence(own, author) for author, own in dict(evidence).items()}
    if team is None:
        return collapse(reports, 3 * faults + 1, faults, DEVICE).verdict
    members = sum(1 << agent for agent in team)
    return collapse(mark_team(reports, members, 64), 64, faults, DEVICE).verdict


def make_entry(label, size=16):
    return SignedTransfer(str(label).encode().ljust(size - 4), b"")


def list_labels(agenda):
    return [entry.body.decode().strip() for entry in agenda.entries]


@pytest.mark.parametrize(
    ("groups", "beliefs", "verdicts"),
    [
        ([1, 1, 1], [1, 1, 0.5], [COMMIT, ABORT, ABORT]),
        ([1, 1, 1, 1], [0, 0.5, 1, 1], [ABORT, UNDECIDED, COMMIT, ABORT]),
        ([1, 2, 1, 2], [1, 0, 1, 1], [COMMIT, ABORT, ABORT, COMMIT]),
        ([0, 0, 3], [1, 0.5, 1], [ABORT, ABORT, COMMIT]),
    ],
    ids=["first commit", "refused rivals", "two groups", "invalid entries"],
)
def test_the_first_commit_in_a_group_aborts_the_rest(groups, beliefs, verdicts):
    value = fuse(enumerate(4 * [state(groups, beliefs)]))
    assert list(value.answer.header.verdicts) == verdicts


@pytest.mark.parametrize(("witnesses", "faults"), [(3, 1), (4, 1), (6, 2), (13, 4)])
def test_each_verdict_is_that_of_a_single_transaction_with_the_same_beliefs(witnesses, faults):
    rng = np.random.default_rng(witnesses)
    beliefs = 0.5 + rng.uniform(-0.5, 0.5, (40, witnesses)) * rng.choice([1, 0.1], (40, 1))
    beliefs[-5:] = beliefs[:5]  # equal rows share one run
    groups = range(1, len(beliefs) + 1)
    block = fuse(enumerate(state(groups, column) for column in beliefs.T), faults)
    singles = [fuse(enumerate(Transaction("t", p) for p in row), faults) for row in beliefs]
    verdicts = [VERDICTS[verdict] for verdict in block.answer.header.verdicts]
    assert verdicts == [single.result.verdict for single in singles]
    assert set(verdicts) == set(VERDICTS)


@pytest.mark.parametrize("faults", [1, 2])
def test_even_twice_the_tolerated_liars_commit_no_invalid_entry_and_no_two_rivals(faults):
    honest = state([0, 2, 2], [0, 1, 1])
    lies = [state(groups, [1, 1, 1]) for groups in ([0, 2, 2], [1, 2, 2], [0, 2, 3])]
    backed = 0
    for liars in itertools.combinations_with_replacement(lies, 2 * faults):
        for heard in range(faults + 2):
            value = fuse(enumerate([*liars, *heard * [honest]]), faults)
            assert value.answer.header.verdicts == ((ABORT, COMMIT, ABORT) if value.backed else ())
            backed += value.backed
    assert backed


@pytest.mark.parametrize(
    ("heights", "faults", "is_backed"),
    [([1, 1, 1, 2], 1, True), ([1, 1], 1, False), ([1, 1, 2, 3], 1, False), ([1, 2], 0, False)],
)
def test_a_block_is_void_without_enough_witnesses_of_one_question(heights, faults, is_backed):
    evidence = (state(entries=[make_entry(height)], height=height) for height in heights)
    value = fuse(enumerate(evidence), faults, team=range(4))
    assert value.backed == is_backed
    assert list_labels(value.answer.agenda) == ["1"] * is_backed


@pytest.mark.parametrize(
    ("team", "authors", "height", "order"),
    [
        (None, [0, 1, 2, 3], 0, [0, 1, 2, 3]),
        (None, [0, 1, 2, 3], 6, [2, 3, 0, 1]),
        (None, [0, 1, 2], 3, [0, 1, 2]),
        (None, [0, 1, 2], 5, [1, 2, 0]),
        (None, [0, 2, 3], 2, [2, 3, 0]),
        ([5, 9, 20, 63], [5, 9, 20, 63], 7, [63, 5, 9, 20]),
        ([5, 9, 20, 63], [5, 20, 63], 1, [20, 63, 5]),
        ([5, 9, 20, 63], [5, 20, 63], 2, [20, 63, 5]),
    ],
)
def test_the_turns_start_at_the_place_of_the_height_modulo_n(team, authors, height, order):
    evidence = {author: state(entries=[make_entry(author)], height=height) for author in authors}
    assert list_labels(fuse(evidence, team=team).answer.agenda) == list(map(str, order))


def test_authors_take_turns_and_a_repeated_entry_is_listed_once():
    lists = [list(map(make_entry, labels)) for labels in ("abcd", "", "ea", "fg")]
    assert list_labels(fill_agenda(lists)) == list("aefbgcd")


def test_each_member_leads_one_block_in_n_beside_liars_that_fill_the_agenda():
    def list_junk(liar):
        return [make_entry(f"junk {liar} {number}", 7500) for number in range(7)]

    lists = [[make_entry("mine", 8192)], *map(list_junk, range(24))]
    listed = []
    for height in range(25):
        value = fuse(enumerate(state(entries=own, height=height) for own in lists), faults=8)
        listed.append("mine" in list_labels(value.answer.agenda))
    assert listed[0]
    assert not listed[1]


@pytest.mark.parametrize(("size", "count"), [(16, 1024), (60, 1000), (61, 983), (8192, 7)])
def test_an_agenda_ends_at_its_limits(size, count):
    own = min(1024, 59_000 // size)
    lists = [[make_entry(f"{author} {i}", size) for i in range(own)] for author in range(4)]
    value = fuse(enumerate(state(entries=entries) for entries in lists))
    assert len(value.answer.agenda.entries) == count
    assert Value.decode(value.encoded).answer == value.answer


def test_a_short_entry_takes_the_room_that_a_long_one_cannot():
    long = [make_entry(number, 8192) for number in range(8)]
    assert list_labels(fill_agenda([[*long, make_entry("short")]]))[-2:] == ["6", "short"]


@pytest.mark.parametrize(
    "evidence",
    [
        state(entries=[make_entry(0, 8193)]),
        state(entries=[make_entry(number) for number in range(1025)]),
        state(entries=[make_entry(number, 7500) for number in range(8)]),
        state(1024 * [1], 1024 * [1], [make_entry(number, 8000) for number in range(7)]),
        state(1025 * [1], 1025 * [1]),
        state([1], [1.01]),
    ],
    ids=["entry", "count", "bytes", "bytes beside beliefs", "question", "belief"],
)
def test_a_report_beyond_the_limits_is_refused(evidence):
    with pytest.raises(InvalidInput):
        check_report(encode_evidence(evidence, 0), 0, 4)


def test_each_changed_byte_of_a_value_changes_its_digest_or_is_refused():
    entries = [SignedTransfer(b"body", b"proofs"), *map(make_entry, "ab")]
    value = fuse(enumerate(4 * [state([1, 0, 3], [1, 1, 0.5], entries)]))
    for position, mask in itertools.product(range(len(value.encoded)), (1, 2, 128)):
        changed = bytearray(value.encoded)
        changed[position] ^= mask
        try:
            other = Value.decode(bytes(changed))
        except InvalidInput:
            continue
        assert other.digest != value.digest


@pytest.mark.parametrize("count", [1, 2, 3, 5, 8, 13])
def test_a_path_leads_to_the_root_only_from_its_own_place(count):
    agenda = Agenda(tuple(map(make_entry, range(count))))
    for own, entry in enumerate(agenda.entries):
        leaf = hash_leaf(entry.id, hash_bytes(entry.proofs))
        roots = [follow_path(leaf, place, count, agenda.build_path(own)) for place in range(count)]
        assert [place for place, root in enumerate(roots) if root == agenda.root] == [own]
        with pytest.raises(InvalidInput):
            follow_path(leaf, count, count, agenda.build_path(own))
