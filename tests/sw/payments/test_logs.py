"""A member gets all blocks and receipts from one honest neighbour, whatever the others say."""

import cbor2
import pytest

from tmesh.payments import SignedTransfer, logs
from tmesh.payments.logs import LedgerMessage, encode_message
from tmesh.payments.notices import ReceiptArrived, TeamCaptured
from tmesh.payments.store import LogId
from tmesh.support.errors import InvalidInput

from .bench import ALICE, BOB, GENESIS, KEYS, TEAM_GENESIS, VOID, Bench, certify, credit

LIAR, HONEST = 1, 2
PAYEE = KEYS[4]
A_TO_B = LogId("a", "b")


@pytest.fixture(autouse=True)
def _short_answers(monkeypatch):
    monkeypatch.setattr(logs, "MAX_BATCH", 2)


def run_period(member, neighbours):
    """Let a member hear the heartbeats of `neighbours` by station, and their answers.

    A silent neighbour is a heartbeat's bytes. Returns the number of requests.
    """
    requests = member.keeper.logs.repeat_requests()
    for station, neighbour in neighbours.items():
        is_silent = isinstance(neighbour, bytes)
        heartbeat = neighbour if is_silent else neighbour.keeper.logs.build_heartbeat()
        requests += member.hear(heartbeat, station)
    for request in requests:
        assert len(requests) < 100
        if isinstance(neighbour := neighbours.get(request.to), Bench):
            (answer,) = neighbour.hear(request.message, 0)
            requests += member.hear(answer.message, request.to)
    return len(requests)


def pay_team_b(count):
    payer = Bench(TEAM_GENESIS)
    return payer, [payer.issue(credit(amount + 1, PAYEE, "b")) for amount in range(count)]


def make_relay(receipts):
    """Return a member whose log has these receipts, in this order."""
    relay = Bench(TEAM_GENESIS, me=KEYS[5])
    for receipt in receipts:
        relay.keeper.logs.append(A_TO_B, receipt.id, receipt.encoded)
    return relay


def make_answer(items, first=0, length=99, log=(0, 1)):
    return encode_message(LedgerMessage.ITEMS, *log, length, bytes(8), first, items)


def list_amounts(member):
    return sorted(coin.output.amount for coin in member.store.list_coins(PAYEE))


def test_a_lagging_member_applies_all_blocks_in_order_and_then_asks_no_more():
    ahead, member = Bench(), Bench(me=BOB)
    ahead.apply(VOID)
    coins = [*ahead.issue_coins(credit(1)), *ahead.issue_coins(credit(2))]
    assert run_period(member, {HONEST: ahead}) == 3
    assert member.state.tip == ahead.state.tip
    assert member.store.list_coins(ALICE) == sorted(coins)
    assert run_period(member, {HONEST: ahead}) == 0


@pytest.mark.parametrize("order", [[0, 2, 3, 4], [4, 3, 2, 1], [4], [1, 0, 2, 3, 4]])
def test_an_honest_neighbour_fills_the_gaps_that_a_liar_has_left(order):
    payer, receipts = pay_team_b(5)
    member = Bench(TEAM_GENESIS, me=PAYEE, follows_all=False)
    run_period(member, {LIAR: make_relay(receipts[place] for place in order)})
    run_period(member, {HONEST: payer})
    assert list_amounts(member) == [1, 2, 3, 4, 5]
    assert sum(isinstance(notice, ReceiptArrived) for notice in member.notices) == 5
    assert run_period(member, {HONEST: payer}) == 0


def test_a_receipt_with_a_false_number_hides_no_other():
    payer, receipts = pay_team_b(3)
    member = Bench(TEAM_GENESIS, me=PAYEE, follows_all=False)
    member.hear(make_answer([receipts[2].encoded], first=98), LIAR)
    run_period(member, {HONEST: payer})
    assert list_amounts(member) == [1, 2, 3]


def test_a_silent_liar_costs_its_own_periods_and_slows_no_other_neighbour():
    payer, _ = pay_team_b(7)
    member = Bench(TEAM_GENESIS, me=PAYEE, follows_all=False)
    boast = encode_message(LedgerMessage.HEADS, [0, 1, 1000, bytes(8)])
    counts = []
    for _ in range(3):
        run_period(member, {LIAR: boast, HONEST: payer})
        counts.append(len(list_amounts(member)))
    assert counts == [0, 0, 7]


def test_an_answer_to_a_request_from_before_a_crash_hides_no_receipt():
    """The member had asked for the receipts after two that were not yet on its disk."""
    payer, receipts = pay_team_b(3)
    (request,) = make_relay(receipts[:2]).hear(payer.keeper.logs.build_heartbeat(), HONEST)[-1:]
    (answer,) = payer.hear(request.message, 0)
    member = Bench(TEAM_GENESIS, me=PAYEE, follows_all=False)
    member.hear(answer.message, HONEST)
    assert list_amounts(member) == [3]
    run_period(member, {HONEST: payer})
    assert list_amounts(member) == [1, 2, 3]


def test_two_sides_of_a_fork_with_equal_lengths_learn_of_each_other():
    first, second = Bench(), Bench(me=BOB)
    for bench, body in (first, b"east"), (second, b"west"):
        bench.decide()
        bench.decide([SignedTransfer(body, b"")])
    tip = first.state.tip
    for _ in range(2):
        run_period(first, {HONEST: second})
        run_period(second, {HONEST: first})
    for bench in first, second:
        assert bench.keeper.count_forks("") == 1
        assert isinstance(bench.notices[-1], TeamCaptured)
    assert first.state.tip == tip
    assert run_period(first, {HONEST: second}) == 0


def test_a_false_item_is_refused_and_leaves_no_trace():
    payer, (receipt,) = pay_team_b(1)
    block = payer.state.load_certificate(0)
    weak = certify(TEAM_GENESIS, block.slot, block.verdict, [0, 1])
    foreign = certify(GENESIS, block.slot, block.verdict)
    answers = [
        make_answer([receipt.encoded], log=(0, 2)),
        make_answer([receipt.encoded], log=(2, 1)),
        make_answer([receipt.encoded[:-1] + bytes([receipt.encoded[-1] ^ 1])]),
        make_answer([block.encoded]),
        make_answer([block.encoded], log=(1, 1)),
        make_answer([weak.encoded], log=(0, 0)),
        make_answer([foreign.encoded], log=(0, 0)),
    ]
    member = Bench(TEAM_GENESIS, me=PAYEE)
    for answer in answers:
        with pytest.raises(InvalidInput):
            member.hear(answer, LIAR)
    assert not member.store.lengths


def test_a_replayed_receipt_returns_no_spent_coin_to_the_wallet():
    _, (receipt,) = pay_team_b(1)
    member = Bench(TEAM_GENESIS, me=PAYEE)
    coins = receipt.transfer.list_coins()
    member.commit(member.sign(coins, [credit(1, BOB, "b")], [PAYEE], [receipt]))
    for _ in range(2):
        member.hear(make_answer([receipt.encoded]), LIAR)
        assert list_amounts(member) == []


@pytest.mark.parametrize(
    ("agent", "follows_all", "kept"),
    [(4, False, ["ab", "ac"]), (7, False, ["ac"]), (10, False, []), (10, True, ["aa", "ab", "ac"])],
)
def test_a_member_that_follows_its_own_teams_keeps_the_receipts_on_its_routes(
    agent, follows_all, kept
):
    payer = Bench(TEAM_GENESIS)
    payer.issue(credit(1, team="b"), credit(1, team="c"))
    member = Bench(TEAM_GENESIS, me=KEYS[agent], follows_all=follows_all)
    run_period(member, {HONEST: payer})
    assert sorted(map("".join, member.store.lengths)) == kept


def test_logs_take_turns_in_a_full_heartbeat(monkeypatch):
    monkeypatch.setattr(logs, "MAX_HEADS", 2)
    payer = Bench(TEAM_GENESIS)
    payer.issue(*(credit(1, team=team) for team in "bcd"))
    heartbeats = [cbor2.loads(payer.keeper.logs.build_heartbeat()) for _ in range(2)]
    assert sorted(head[1] for heartbeat in heartbeats for head in heartbeat[1:]) == [0, 1, 2, 3]


def test_an_announcement_names_only_the_logs_that_have_grown():
    payer, _ = pay_team_b(1)
    payer.keeper.start_period()
    assert payer.keeper.announce() == []
    payer.decide()
    (news,) = payer.keeper.announce()
    assert [head[:3] for head in cbor2.loads(news.frame)[1:]] == [[0, 0, 3]]


def test_a_probe_brings_the_lengths_of_a_teams_logs_and_no_items():
    payer, _ = pay_team_b(3)
    probe = Bench(TEAM_GENESIS, me=PAYEE).keeper.logs.build_probe(LogId("b", "b"))
    heads, answer = (cbor2.loads(reply.message) for reply in payer.hear(probe, HONEST))
    assert [head[:3] for head in heads[1:]] == [[0, 1, 3]]
    assert (answer[:4], answer[-1]) == ([LedgerMessage.ITEMS, 1, 1, 0], [])


def test_a_member_fetches_again_the_items_that_a_rebuild_has_lost():
    payer, _ = pay_team_b(3)
    member = Bench(TEAM_GENESIS, me=PAYEE, follows_all=False)
    run_period(member, {HONEST: payer})
    member.keeper.start_rebuild("a test")
    member.store.drop_spare(member.store.find_spare(0)[0])
    member.advance()
    assert list_amounts(member) == [2, 3]
    run_period(member, {HONEST: payer})
    assert list_amounts(member) == [1, 2, 3]
