"""An entry reaches a team that its sender is not in, and a flood of them displaces nothing."""

import contextlib

import cbor2
import pytest

from tmesh.fusion.blocks.agenda import MAX_AGENDA_BYTES, MAX_ENTRY_BYTES
from tmesh.node.storage.ledger_file import LedgerFile
from tmesh.payments import Cause, Refused
from tmesh.payments.forwarding import MAX_FORWARDED, SUBSCRIPTION_PERIODS
from tmesh.payments.keeper import Keeper
from tmesh.payments.logs import LedgerMessage, encode_message
from tmesh.support.errors import InvalidInput

from .attacks import pad_proofs
from .bench import (
    ISSUER,
    KEYS,
    SECOND_TEAM_GENESIS,
    TEAM_GENESIS,
    TEAMS,
    Bench,
    credit,
    make_genesis,
)


def make_member(agent, follows_all=False, genesis=TEAM_GENESIS):
    return Bench(genesis, me=KEYS[agent], follows_all=follows_all)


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
    for _ in range(2):  # a second withdrawal does no harm
        sender.keeper.withdraw(entry, "c")
        assert sender.keeper.start_period() == []


def test_the_entry_of_a_member_without_a_team_passes_any_relay():
    genesis = make_genesis(KEYS[:14], TEAMS)
    relay, target = (make_member(agent, genesis=genesis) for agent in (10, 7))
    entry = make_issue(relay)
    with contextlib.closing(LedgerFile(None, KEYS[13])) as store:
        (sent,) = Keeper(relay.roster, KEYS[13], store).submit(entry, "c")
    (relayed,) = relay.hear(sent.frame, 13)
    target.hear(relayed.frame, 10)
    assert list(target.replica.queue) == [entry]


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


# The rule "Own entries first"


def test_a_member_lists_its_own_entries_before_earlier_ones_of_guests():
    target = make_member(7)
    first, second, own = (make_issue(target) for _ in range(3))
    for entry in first, second:
        target.hear(wrap(entry), 6)
    target.keeper.submit(own, "c")
    assert target.replica.build_evidence([]).entries == (own, first, second)
    target.keeper.submit(second, "c")
    assert target.replica.build_evidence([]).entries == (own, second, first)


# The rule "Signed forwarding"


def make_signing_members(*agents):
    return [make_member(agent, genesis=SECOND_TEAM_GENESIS) for agent in agents]


def test_a_signed_entry_reaches_its_team_and_a_relay_drops_repeats_and_older_periods():
    sender, relay, target = make_signing_members(0, 4, 7)
    entry = make_issue(sender)
    (first,) = sender.keeper.submit(entry, "c")
    (second,), (third,) = sender.keeper.start_period(), sender.keeper.start_period()
    heard = [len(relay.hear(sent.frame, 3)) for sent in (second, second, first, third)]
    assert heard == [1, 0, 0, 1]
    assert not make_signing_members(10)[0].hear(third.frame, 2)  # it lies on no route to the team
    target.hear(third.frame, 6)
    assert list(target.replica.queue) == [entry]


def test_the_number_of_a_period_grows_across_a_restart():
    sender, relay = make_signing_members(0, 4)
    entry = make_issue(sender)
    sender.keeper.submit(entry, "c")
    for _ in range(5):
        (sent,) = sender.keeper.start_period()
    assert relay.hear(sent.frame, 3)
    sender.restart()
    (sent,) = sender.keeper.submit(entry, "c")
    assert relay.hear(sent.frame, 3)


def test_a_restored_sender_learns_its_count_of_starts_although_a_liar_asks_first():
    sender, relay = make_signing_members(0, 4)
    entry = make_issue(sender)
    for _ in range(3):
        sender.restart()
        (sent,) = sender.keeper.submit(entry, "c")
    assert relay.hear(sent.frame, 3)
    (restored,) = make_signing_members(0)
    (stale,) = restored.keeper.submit(entry, "c")
    (_,), (echo,) = (relay.hear(stale.frame, source) for source in (5, 0))
    assert echo.to == 0
    assert not restored.hear(echo.message, 4)
    (sent,) = restored.keeper.start_period()
    assert relay.hear(sent.frame, 0) == [sent]


def test_a_liars_junk_uses_up_only_its_own_share_behind_an_honest_neighbour():
    liar, owner, relay = make_signing_members(0, 1, 4)
    relayed = 0
    for _ in range(20):
        for _ in range(MAX_FORWARDED):
            junk = make_issue(liar, keys=[])
            relayed += len(relay.hear(liar.keeper.submit(junk, "c")[0].frame, 3))
            liar.keeper.withdraw(junk, "c")
        liar.keeper.start_period()
    assert MAX_FORWARDED <= relayed <= 3 * MAX_FORWARDED
    (sent,) = owner.keeper.submit(make_issue(owner), "c")
    assert relay.hear(sent.frame, 3)


def test_a_liars_long_entries_keep_no_other_signer_out_of_the_queue_and_stay_its_own():
    liar, owner, target = make_signing_members(0, 1, 7)
    junk = []
    for _ in range(8):
        entry = make_issue(liar)
        junk.append(pad_proofs(entry, MAX_ENTRY_BYTES - entry.size - 2))
        target.hear(liar.keeper.submit(junk[-1], "c")[0].frame, 6)
    entry = make_issue(owner)
    target.hear(owner.keeper.submit(entry, "c")[0].frame, 6)
    assert list(target.replica.queue) == [*junk[:4], entry]
    target.hear(liar.keeper.start_period()[0].frame, 6)
    assert [target.keeper.forwarder.find_signer(each) for each in (*junk, entry)] == [*8 * [0], 1]


def test_a_forged_period_is_refused_and_does_not_silence_its_victim():
    sender, relay = make_signing_members(0, 4)
    (sent,) = sender.keeper.submit(make_issue(sender), "c")
    kind, author, _, *rest = cbor2.loads(sent.frame)
    with pytest.raises(InvalidInput, match="agent 0 has not signed"):
        relay.hear(cbor2.dumps([kind, author, 2**63, *rest]), 3)
    assert relay.hear(sent.frame, 3)


def test_a_removed_member_gets_an_entry_listed_only_through_a_present_one():
    members = [KEYS[13], *KEYS[1:13]]
    geneses = (
        SECOND_TEAM_GENESIS,
        make_genesis(members, TEAMS, previous=SECOND_TEAM_GENESIS.id, ledger=2),
    )
    (earlier,) = make_signing_members(0)
    entry = make_issue(earlier)
    target, friend = (Bench(*geneses, me=KEYS[agent]) for agent in (7, 1))
    for message in wrap(entry), earlier.keeper.submit(entry, "c")[0].frame:
        with pytest.raises(InvalidInput):
            target.hear(message, 6)
    assert not target.replica.queue
    with pytest.raises(Refused, match="let a member submit it"):
        Keeper(target.roster, KEYS[0], earlier.store).submit(entry, "c")
    target.hear(friend.keeper.submit(entry, "c")[0].frame, 6)
    assert list(target.replica.queue) == [entry]


def test_a_member_cannot_forward_entries_into_its_own_team():
    liar, target = make_signing_members(8, 7)
    (sent,) = liar.keeper.forwarder.add(make_issue(liar), "c")
    assert not target.hear(sent.frame, 8)
    assert not target.replica.queue


# The rule "Two routes", for the blocks of a former team


@pytest.mark.parametrize("ledger", [True, 2])
def test_a_route_carries_a_former_teams_blocks_while_their_owner_has_coins_there(ledger):
    first = make_genesis(KEYS[:13], TEAMS, ledger=ledger)
    moved = TEAMS | {"a": [1, 2, 3, 12], "c": [0, 6, 7, 8, 9]}
    geneses = first, make_genesis(KEYS[:13], moved, previous=first.id, ledger=ledger)
    keeper, owner, relay = (
        Bench(*geneses, me=KEYS[agent], follows_all=False) for agent in (1, 0, 4)
    )

    def is_fetching(member):
        return bool(member.hear(keeper.keeper.logs.build_heartbeat(), 3))

    def list_subscriptions():
        sent = (message for message in owner.keeper.start_period() if hasattr(message, "frame"))
        return [each.frame for each in sent if each.frame[1] == LedgerMessage.SUBSCRIPTION]

    keeper.issue(credit(1, KEYS[0], "a"))
    assert not is_fetching(relay)
    assert not list_subscriptions()
    for number in range(2):
        owner.keeper.add_certificate(keeper.state.load_certificate(number))
    owner.advance()
    (subscription,) = list_subscriptions()
    assert relay.hear(subscription, 6)
    assert is_fetching(relay)
    for _ in range(SUBSCRIPTION_PERIODS):
        relay.keeper.start_period()
    assert not is_fetching(relay)


@pytest.mark.parametrize("is_behind", [True, False])
def test_a_member_subscribes_to_a_former_team_until_it_has_caught_up(is_behind):
    moved = TEAMS | {"a": [1, 2, 3, 12], "c": [0, 6, 7, 8, 9]}
    geneses = TEAM_GENESIS, make_genesis(KEYS[:13], moved, previous=TEAM_GENESIS.id)
    neighbour, member = (Bench(*geneses, me=KEYS[agent], follows_all=False) for agent in (1, 0))
    member.keeper.unchecked_teams.add("a")

    def is_subscribing():
        frames = (getattr(sent, "frame", bytes(2)) for sent in member.keeper.start_period())
        return any(frame[1] == LedgerMessage.SUBSCRIPTION for frame in frames)

    assert all(is_subscribing() for _ in range(SUBSCRIPTION_PERIODS))
    neighbour.decide()
    if not is_behind:
        member.keeper.add_certificate(neighbour.state.load_certificate(0))
    member.hear(neighbour.keeper.logs.build_heartbeat(), 3)
    assert is_subscribing() == is_behind
