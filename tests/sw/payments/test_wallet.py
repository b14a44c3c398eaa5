"""The wallet plans valid transfers, so that its owner need not think of outputs."""

import contextlib
import itertools

import pytest

from tests.sw.consensus.sections.harness import STAND_IN
from tmesh.payments import Cause, Refused, Transfer
from tmesh.payments.logs import LedgerMessage, encode_message
from tmesh.payments.refusals import MayStillCommit
from tmesh.payments.sweep import sign_sweep
from tmesh.payments.transfers import MAX_AMOUNT, Proofs
from tmesh.payments.wallet import PaymentOrder, Wallet, list_paid_outputs

from .bench import ALICE, BOB, ISSUER, KEYS, SECRETS, TEAM_GENESIS, Bench, credit, make_genesis


def open_wallet(bench):
    return Wallet(bench.keeper, SECRETS[bench.keeper.key], itertools.count().__next__)


def order(amount, payee=BOB, **fields):
    return PaymentOrder(ISSUER, "credit", {payee: amount}, **fields)


def pay(bench, payment):
    """Commit all steps of a payment in one team, and return the number of rounds of merges."""
    wallet = open_wallet(bench)
    for rounds in range(5):
        plan = wallet.plan_payment(payment)
        if plan.payment:
            bench.commit(plan.payment)
            return rounds
        assert all(result.receipt for result in bench.judge(*plan.merges))
    pytest.fail("the merges do not end")


def deliver(bench, receipt, target):
    log = [bench.roster.prefixes.index(team) for team in (receipt.transfer.team, target)]
    bench.hear(encode_message(LedgerMessage.ITEMS, *log, 1, bytes(8), 0, [receipt.encoded]), 1)


def list_amounts(bench, owner):
    return sorted(coin.output.amount for coin in bench.store.list_coins(owner))


@pytest.mark.parametrize(
    ("coins", "amount", "left"),
    [
        ([100], 30, [70]),
        ([100], 100, []),
        ([1, 5, 9], 12, [1, 2]),
        ([MAX_AMOUNT - 1, MAX_AMOUNT - 1], MAX_AMOUNT, [MAX_AMOUNT - 2]),
    ],
)
def test_a_payment_takes_the_largest_coins_and_returns_the_change(coins, amount, left):
    bench = Bench(me=ALICE)
    bench.issue(*map(credit, coins))
    assert pay(bench, order(amount)) == 0
    assert (list_amounts(bench, BOB), list_amounts(bench, ALICE)) == ([amount], left)


def test_a_member_trusts_only_the_very_signature_that_it_has_made():
    bench = Bench(me=ALICE)
    bench.issue(credit(9))
    wallet = open_wallet(bench)
    entry = wallet.plan_payment(order(4)).payment
    forged = entry._replace(proofs=Proofs({ALICE: bytes(64)}).encode())
    assert bench.state.check_entry(forged) == Cause.FALSE_SIGNATURE
    assert bench.state.check_entry(wallet.plan_issue(order(4))) == Cause.UNBALANCED
    assert bench.state.check_entry(entry) == bench.state.check_entry(entry)
    assert bench.commit(entry).id == entry.id


def test_two_equal_issues_both_commit():
    bench = Bench()
    wallet = open_wallet(bench)
    bench.judge(*(wallet.plan_issue(order(7)) for _ in range(2)))
    assert list_amounts(bench, BOB) == [7, 7]


def test_a_hundred_small_coins_pay_after_one_round_of_merges():
    bench = Bench(me=ALICE)
    bench.judge(*(bench.sign([], 10 * [credit(1)], [ISSUER]) for _ in range(10)))
    assert pay(bench, order(99)) == 1
    assert (list_amounts(bench, BOB), list_amounts(bench, ALICE)) == ([99], [1])


def test_a_payment_waits_for_reserved_coins_but_fails_without_funds():
    bench = Bench(me=ALICE)
    large, _ = bench.issue_coins(credit(10), credit(5))
    wallet = open_wallet(bench)
    wallet.reserved.add(large.id)
    assert large.id not in Transfer.decode(wallet.plan_payment(order(5)).payment.body).inputs
    assert wallet.plan_payment(order(15)) == (None, ())
    with pytest.raises(Refused, match=Cause.NO_FUNDS):
        wallet.plan_payment(order(16))


@pytest.mark.parametrize(("waiting", "pieces"), [([10, 20], 2), (40 * [1], 15), ([40, 1, 1], 2)])
def test_the_change_is_split_for_the_waiting_payments(waiting, pieces):
    bench = Bench(me=ALICE)
    bench.issue(credit(100))
    bench.commit(open_wallet(bench).plan_payment(order(3), waiting).payment)
    change = list_amounts(bench, ALICE)
    assert (len(change), sum(change)) == (pieces, 97)
    assert min(change) >= max(waiting)


def test_a_payment_that_nobody_lists_expires():
    bench = Bench(me=ALICE)
    bench.issue(credit(1))
    transfer = Transfer.decode(open_wallet(bench).plan_payment(order(1)).payment.body)
    for _ in range(10):
        bench.decide()
    assert bench.state.has_failed(transfer)


@pytest.mark.parametrize(("payee", "team"), [(3, "a"), (6, "b"), (7, "c"), (99, "a")])
def test_a_payment_goes_to_the_nearest_team_of_its_payee(payee, team):
    bench = Bench(TEAM_GENESIS, me=ALICE)
    bench.issue(credit(2, team="a"))
    receipt = bench.commit(open_wallet(bench).plan_payment(order(1, KEYS[payee])).payment)
    assert receipt.transfer.outputs == (credit(1, KEYS[payee], team), credit(1, ALICE, "a"))
    with pytest.raises(Refused, match=Cause.UNKNOWN_TEAM):
        open_wallet(bench).plan_payment(order(1, team="z"))


def test_imports_whose_receipts_overfill_an_entry_are_merged_first():
    payer, bench = Bench(TEAM_GENESIS), Bench(TEAM_GENESIS, me=KEYS[4])
    issues = [payer.sign([], [credit(1, KEYS[4], "b")], [ISSUER]) for _ in range(16)]
    for result in payer.judge(*issues):
        deliver(bench, result.receipt, "b")
    assert pay(bench, order(16, KEYS[5])) == 1
    assert list_amounts(bench, KEYS[5]) == [16]


def hold_coins_at_home_and_abroad(foreign_issues):
    """Return a member of team b with a coin of 5 there, and 16 coins of 9 in c for each issue."""
    payer, bench = Bench(TEAM_GENESIS), Bench(TEAM_GENESIS, me=KEYS[4])
    outputs = 16 * [credit(9, KEYS[4], "c")]
    for result in payer.judge(*(payer.sign([], outputs, [ISSUER]) for _ in range(foreign_issues))):
        deliver(bench, result.receipt, "c")
    bench.issue(credit(5, KEYS[4], "b"))
    return bench


@pytest.mark.parametrize("foreign_issues", [1, 17])
def test_larger_coins_in_a_foreign_team_do_not_crowd_out_an_own_one(foreign_issues):
    bench = hold_coins_at_home_and_abroad(foreign_issues)
    assert len(list_amounts(bench, KEYS[4])) == 1 + 16 * foreign_issues
    assert pay(bench, order(4, KEYS[5])) == 0


def test_coins_in_a_halted_ledger_pay_nothing_and_block_nothing():
    bench = hold_coins_at_home_and_abroad(1)
    bench.keeper.replicas["c"].halted = "its team has too many liars"
    for amount, cause in (6, Cause.HALTED), (150, Cause.NO_FUNDS):
        with pytest.raises(Refused) as refusal:
            open_wallet(bench).plan_payment(order(amount, KEYS[5]))
        assert (refusal.value.cause, refusal.value.may_commit) == (cause, False)
    assert pay(bench, order(5, KEYS[5])) == 0


def test_a_member_of_two_teams_avoids_the_halted_one():
    bench = Bench(TEAM_GENESIS, me=KEYS[3])
    bench.issue(credit(5, KEYS[3], "a"), credit(9, KEYS[3], "b"))
    bench.keeper.replicas["b"].halted = "its team has too many liars"
    wallet = open_wallet(bench)
    payment = order(4, KEYS[6])
    for entry in wallet.plan_payment(payment).payment, wallet.plan_issue(payment):
        transfer = Transfer.decode(entry.body)
        assert (transfer.team, transfer.outputs[0].team) == ("a", "c")


def test_each_payment_of_a_burst_takes_the_largest_coin_that_is_free():
    bench = Bench(me=ALICE)
    coins = bench.issue_coins(*(credit(amount) for amount in range(16, 0, -1)))
    wallet = open_wallet(bench)

    def reserve():
        inputs = Transfer.decode(wallet.plan_payment(order(1)).payment.body).inputs
        wallet.reserved.update(inputs)
        return inputs

    assert [reserve() for _ in range(12)] == [(coin.id,) for coin in coins[:12]]
    wallet.reserved.remove(coins[3].id)
    assert reserve() == (coins[3].id,)
    (new,) = bench.issue_coins(credit(99))
    assert (reserve(), reserve()) == ((new.id,), (coins[12].id,))


def test_a_coin_in_a_foreign_team_moves_home_before_it_pays():
    payer, foreign = Bench(TEAM_GENESIS), Bench(TEAM_GENESIS, me=KEYS[7])
    bench = Bench(TEAM_GENESIS, me=KEYS[4])
    deliver(bench, payer.issue(credit(9, KEYS[4], "c")), "c")
    (move,) = open_wallet(bench).plan_payment(order(4, KEYS[5])).merges
    deliver(bench, foreign.commit(move), "b")
    assert pay(bench, order(4, KEYS[5])) == 0
    assert list_amounts(bench, KEYS[4]) == [5]


@pytest.mark.parametrize(("scheme", "is_refused"), [(None, True), (STAND_IN, False)])
def test_a_payment_whose_receipt_could_never_fit_an_entry_is_refused(scheme, is_refused):
    teams = {"a": range(170), "b": range(170, 174)}
    bench = Bench(make_genesis(KEYS[:174], {t: [*a] for t, a in teams.items()}, scheme=scheme))
    wallet = open_wallet(bench)
    wallet.plan_issue(order(1, BOB))
    if is_refused:
        with pytest.raises(Refused, match="could never spend it"):
            wallet.plan_issue(order(1, KEYS[170]))
    else:
        wallet.plan_issue(order(1, KEYS[170]))


@pytest.mark.slow
def test_the_payee_can_spend_a_payment_from_the_largest_team_that_the_wallet_allows():
    for size in range(170, 0, -1):
        teams = {"a": list(range(size)), "b": list(range(170, 174))}
        payer = Bench(genesis := make_genesis(KEYS[:174], teams))
        try:
            entry = open_wallet(payer).plan_issue(order(2, KEYS[170]))
        except Refused:
            continue
        break
    junk = [entry._replace(body=number.to_bytes(2), proofs=b"") for number in range(1023)]
    payee = Bench(genesis, me=KEYS[170])
    deliver(payee, payer.judge(entry, *junk)[0].receipt, "b")
    pay(payee, order(1, KEYS[171]))
    assert list_amounts(payee, KEYS[171]) == [1]


def test_the_longest_prefix_limits_a_payment_whichever_payee_gets_more(monkeypatch):
    teams = {"a": [0, 1, 2, 3], "b": [4, 5, 6, 7], "a-far-longer-prefix": [8, 9, 10, 11]}
    wallet = open_wallet(Bench(make_genesis(KEYS[:12], teams)))

    def find_least_limit(payees):
        for limit in range(500, 2000, 10):
            monkeypatch.setattr("tmesh.payments.wallet.MAX_ENTRY_BYTES", limit)
            with contextlib.suppress(Refused):
                wallet.plan_issue(PaymentOrder(ISSUER, "credit", payees))
                return limit

    limits = [find_least_limit({KEYS[4]: near, KEYS[8]: far}) for near, far in [(1, 2), (2, 1)]]
    assert limits[0] == limits[1] > 500


@pytest.mark.parametrize(
    ("owners", "paid"), [([BOB, ISSUER, ALICE], [BOB, ISSUER]), ([ALICE, ALICE], [ALICE])]
)
def test_only_a_later_output_of_the_payer_is_change(owners, paid):
    transfer = Transfer([], [credit(1, owner) for owner in owners])
    assert [output.owner for output in list_paid_outputs(transfer, ALICE)] == paid


def test_a_sweep_hands_on_coins_of_the_own_team_and_of_another():
    owner = KEYS[4]
    bench = Bench(TEAM_GENESIS, me=owner)
    bench.issue(credit(1, owner, "b"))
    deliver(bench, Bench(TEAM_GENESIS).issue(credit(2, owner, "b")), "b")
    coins, swarm_id = bench.store.list_coins(owner), bench.roster.swarm_id
    bench.judge(*sign_sweep(coins, BOB, swarm_id, SECRETS[owner], bench.store.find_receipt))
    assert (list_amounts(bench, owner), list_amounts(bench, BOB)) == ([], [1, 2])


@pytest.mark.parametrize(
    ("call_id", "remedy"), [(None, "submit it again"), ("rent", "repeat the call with the id rent")]
)
def test_a_call_without_a_verdict_tells_how_to_learn_it(call_id, remedy):
    assert str(MayStillCommit("the time ran out", call_id)).endswith(remedy)
