"""An entry reaches a team that its sender is not in, and a flood of them displaces nothing."""

import pytest

from tmesh.fusion.blocks.agenda import MAX_AGENDA_BYTES, MAX_ENTRY_BYTES
from tmesh.payments import Cause, Refused
from tmesh.payments.forwarding import MAX_FORWARDED
from tmesh.payments.logs import LedgerMessage, encode_message

from .attacks import pad_proofs
from .bench import ISSUER, KEYS, TEAM_GENESIS, Bench, credit


def make_member(agent, follows_all=False):
    return Bench(TEAM_GENESIS, me=KEYS[agent], follows_all=follows_all)


def make_issue(sender, team="c", keys=(ISSUER,)):
    return sender.sign([], [credit(1, team="a")], keys, team=team)


def wrap(entry, origin=0):
    return encode_message(LedgerMessage.ENTRY, origin, *entry)


def test_an_entry_travels_along_the_teams_between_its_sender_and_its_ledger():
    sender, relay, target = make_member(0), make_member(4), make_member(7)
    entry = make_issue(sender)
    (sent,) = sender.keeper.submit(entry, "c")
    (relayed,) = relay.hear(sent.frame, 0)
    target.hear(relayed.frame, 4)
    assert list(target.replica.queue) == [entry]
    assert not relay.replica.queue
    assert not sender.hear(relayed.frame, 4)
    assert not make_member(10).hear(sent.frame, 0)
    assert make_member(10, follows_all=True).hear(sent.frame, 0)


def test_a_sender_repeats_its_entry_in_each_period_until_it_withdraws_it():
    sender, relay = make_member(0), make_member(4)
    entry = make_issue(sender)
    (sent,) = sender.keeper.submit(entry, "c")
    for _ in range(2):
        assert sender.keeper.start_period() == [sent]
        relay.keeper.start_period()
        assert [len(relay.hear(sent.frame, source)) for source in (0, 1)] == [1, 0]
    sender.keeper.withdraw(entry, "c")
    assert sender.keeper.start_period() == []


def test_a_sender_has_few_entries_on_their_way():
    sender = make_member(0)
    for _ in range(MAX_FORWARDED):
        sender.keeper.submit(make_issue(sender), "c")
    with pytest.raises(Refused, match=Cause.QUEUE_FULL):
        sender.keeper.submit(make_issue(sender), "c")


def test_a_neighbour_that_floods_uses_up_only_its_own_share():
    relay = make_member(4)
    flood = [relay.hear(wrap(make_issue(relay)), 5) for _ in range(2 * MAX_FORWARDED)]
    assert sum(map(len, flood)) == MAX_FORWARDED
    assert relay.hear(wrap(make_issue(relay)), 3)


def test_a_copy_with_a_false_origin_does_not_stop_an_entry():
    relay = make_member(4)
    entry = make_issue(relay)
    assert not relay.hear(wrap(entry, origin=2), 5)
    assert relay.hear(wrap(entry, origin=0), 3)


def test_a_member_lists_no_invalid_entry_for_a_guest():
    target = make_member(7)
    target.hear(wrap(make_issue(target, keys=[])), 6)
    target.hear(wrap(make_issue(target, team="z")), 6)
    assert not target.replica.queue


def test_long_entries_of_guests_leave_room_for_the_members_own():
    target = make_member(7)
    for _ in range(10):
        target.keeper.start_period()
        for _ in range(MAX_FORWARDED):
            entry = make_issue(target)
            target.hear(wrap(pad_proofs(entry, MAX_ENTRY_BYTES - entry.size - 2)), 6)
    target.keeper.submit(make_issue(target), "c")
    assert sum(entry.size for entry in target.replica.queue) <= MAX_AGENDA_BYTES
