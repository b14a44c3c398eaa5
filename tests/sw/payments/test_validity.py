"""The rule "Validity": which entries may commit, and the cause of each refusal."""

import dataclasses

import pytest

from tmesh.payments import Cause, Coin, Output, SignedTransfer, Transfer
from tmesh.payments.transfers import MAX_AMOUNT, Proofs
from tmesh.support.errors import InvalidInput

from .bench import ALICE, BOB, ISSUER, KEYS, SECRETS, TEAM_GENESIS, Bench, credit


class Scene:
    """The team "b", where Alice has a `coin`, a `spent` one, and one that team "a" has `sent`."""

    def __init__(self):
        self.payer = Bench(TEAM_GENESIS)
        self.receipt = self.payer.issue(credit(5, team="b"), credit(5, team="c"))
        self.sent, self.sent_elsewhere = self.receipt.transfer.list_coins()
        self.bench = Bench(TEAM_GENESIS, me=KEYS[4])
        self.issue = self.bench.sign([], 2 * [credit(5, team="b")], [ISSUER])
        self.coin, self.spent = self.bench.commit(self.issue).transfer.list_coins()
        self.payment = self.pay(self.spent)
        self.bench.commit(self.payment)

    def pay(self, *coins, amount=5, to="b", **options):
        return self.bench.sign(coins, [credit(amount, BOB, to)], **options)

    def pay_in_another_swarm(self):
        return Transfer.decode(self.pay(self.coin).body).sign(bytes(32), [SECRETS[ALICE]])

    def pay_with_false_receipt(self):
        false = dataclasses.replace(self.receipt, signatures=self.receipt.signatures[::-1])
        return self.pay(self.sent, receipts=[false])

    def pay_with_bobs_signature(self):
        entry = self.pay(self.coin, keys=[BOB])
        signature = Proofs.decode(entry.proofs).signatures[BOB]
        return entry._replace(proofs=Proofs({ALICE: signature}).encode())

    def import_again(self):
        self.bench.commit(self.pay(self.sent, receipts=[self.receipt]))
        return self.pay(self.sent, receipts=[self.receipt])

    def import_own_receipt(self):
        """Spend an output of a block that this team has signed, but that is not in its history."""
        receipt = Bench(TEAM_GENESIS, me=KEYS[4]).issue(credit(5, ALICE, "b"))
        return self.pay(*receipt.transfer.list_coins(), receipts=[receipt])


def move(coin, place):
    return Coin(coin.id[:-1] + bytes([place]), coin.output)


#: For each cause, the invalid entries by name.
INVALID = {
    Cause.MALFORMED: {
        "junk": lambda s: SignedTransfer(b"junk", b""),
        "no proofs": lambda s: s.pay(s.coin)._replace(proofs=b""),
    },
    Cause.WRONG_TEAM: {
        "another team's transfer": lambda s: s.pay(s.coin, team="a"),
        "another team's import": lambda s: s.pay(s.sent_elsewhere, receipts=[s.receipt]),
    },
    Cause.UNKNOWN_TEAM: {
        "an unknown prefix": lambda s: s.pay(s.coin, to="z"),
        "no prefix": lambda s: s.pay(s.coin, to=""),
    },
    Cause.ALREADY_COMMITTED: {
        "an issue again": lambda s: s.issue,
        "a payment again": lambda s: s.payment,
    },
    Cause.EXPIRED: {"one block late": lambda s: s.pay(s.coin, expiry=s.bench.state.tip.height + 1)},
    Cause.REPEATED_INPUT: {"one coin as two": lambda s: s.pay(s.coin, s.coin, amount=10)},
    Cause.UNKNOWN_INPUT: {
        "an import without a receipt": lambda s: s.pay(s.sent),
        "a place beyond the outputs": lambda s: s.pay(move(s.sent, 2), receipts=[s.receipt]),
        "the team's own receipt": Scene.import_own_receipt,
    },
    Cause.SPENT_INPUT: {
        "a spent coin": lambda s: s.pay(s.spent),
        "a spent coin beside a good one": lambda s: s.pay(s.coin, s.spent, amount=10),
        "a replayed receipt": Scene.import_again,
    },
    Cause.FALSE_RECEIPT: {"false votes": Scene.pay_with_false_receipt},
    Cause.UNSIGNED: {
        "a theft by the payee": lambda s: s.pay(s.coin, keys=[BOB]),
        "a theft by the issuer": lambda s: s.pay(s.coin, keys=[ISSUER]),
        "a theft of an import": lambda s: s.pay(s.sent, keys=[BOB], receipts=[s.receipt]),
    },
    Cause.UNBALANCED: {
        "a gain": lambda s: s.pay(s.coin, amount=6),
        "a loss": lambda s: s.pay(s.coin, amount=4),
        "another's issue": lambda s: s.pay(),
        "another asset": lambda s: s.bench.sign([s.coin], [s.coin.output._replace(asset="gold")]),
        "a sum of 2⁶⁴ more": lambda s: s.bench.sign(
            [s.coin], [credit(amount, team="b") for amount in (MAX_AMOUNT, MAX_AMOUNT, 7)]
        ),
    },
    Cause.FALSE_SIGNATURE: {
        "another swarm's": Scene.pay_in_another_swarm,
        "another key's": Scene.pay_with_bobs_signature,
    },
}

VALID = {
    "a payment": lambda s: s.pay(s.coin),
    "an export": lambda s: s.pay(s.coin, to="c"),
    "an import": lambda s: s.pay(s.sent, s.coin, amount=10, receipts=[s.receipt]),
    "the last block before the expiry": lambda s: s.pay(
        s.coin, expiry=s.bench.state.tip.height + 2
    ),
    "a burn with the issuer": lambda s: s.bench.sign([s.coin], [], [ALICE, ISSUER]),
}


@pytest.mark.parametrize(
    ("cause", "name"), [(cause, name) for cause, entries in INVALID.items() for name in entries]
)
def test_an_invalid_entry_aborts_with_its_cause_and_changes_no_coin(cause, name):
    scene = Scene()
    entry = INVALID[cause][name](scene)
    coins = [scene.bench.store.list_coins(owner) for owner in (ALICE, BOB)]
    (result,) = scene.bench.judge(entry)
    assert (result.verdict, result.cause, result.receipt) == ("abort", cause, None)
    assert [scene.bench.store.list_coins(owner) for owner in (ALICE, BOB)] == coins


@pytest.mark.parametrize("name", VALID)
def test_a_valid_entry_commits(name):
    scene = Scene()
    scene.bench.commit(VALID[name](scene)).verify(scene.bench.roster)
    assert scene.coin not in scene.bench.store.list_coins(ALICE)


@pytest.mark.parametrize(
    ("beliefs", "cause", "verdict"),
    [
        ([1, 1], Cause.RIVAL, "abort"),
        ([0, 0], Cause.DISBELIEVED, "abort"),
        ([0, 0.5], Cause.UNDECIDED, "undecided"),
    ],
)
def test_a_valid_entry_without_a_commit_gets_the_cause_of_its_verdict(beliefs, cause, verdict):
    scene = Scene()
    _, second = scene.bench.judge(scene.pay(scene.coin), scene.pay(scene.coin), beliefs=beliefs)
    assert (second.cause, second.verdict) == (cause, verdict)


def test_the_tables_have_every_cause_that_a_block_gives():
    of_blocks = list(Cause)[: list(Cause).index(Cause.TOO_LONG)]
    assert [*INVALID, Cause.RIVAL, Cause.DISBELIEVED, Cause.UNDECIDED] == of_blocks
    assert all(cause.meaning for cause in Cause)


def test_a_refused_transfer_commits_if_it_is_listed_again():
    scene = Scene()
    entry = scene.pay(scene.coin)
    scene.bench.judge(entry, beliefs=[0])
    assert not scene.bench.state.has_failed(Transfer.decode(entry.body))
    scene.bench.commit(entry)
    assert not scene.bench.state.has_failed(Transfer.decode(entry.body))


def test_a_transfer_fails_for_good_once_it_has_lost_an_input_or_expired():
    scene = Scene()
    bench = scene.bench
    assert bench.state.has_failed(Transfer([scene.spent.id], team="b"))
    assert not bench.state.has_failed(Transfer([scene.sent.id], team="b"))
    brief = Transfer([scene.coin.id], expiry=bench.state.tip.height + 1, team="b")
    assert not bench.state.has_failed(brief)
    bench.decide()
    assert bench.state.has_failed(brief)


def test_an_issue_with_two_sets_of_proofs_commits_once():
    bench = Bench()
    entries = [bench.sign([], [credit(1)], keys, nonce=0) for keys in ([ISSUER], [ISSUER, BOB])]
    assert [result.cause for result in bench.judge(*entries)] == [None, Cause.RIVAL]


def test_a_chain_of_shared_inputs_makes_one_group():
    bench = Bench()
    first, second, third = bench.issue_coins(*3 * [credit(1)])
    inputs = [[first], [third], [second], [first, second], [first, first]]
    bench.decide(bench.sign(coins, [credit(len(coins), BOB)]) for coins in inputs)
    assert bench.replica.build_evidence(4 * [1]).claims == [(1,), (2,), (1,), (1,), ()]


def test_a_refused_rival_locks_no_output():
    bench = Bench()
    first, second = bench.issue_coins(credit(1), credit(1))
    both = bench.sign([first, second], [credit(2, BOB)])
    one = bench.sign([first], [credit(1, BOB)])
    results = bench.judge(both, one, beliefs=[0, 1])
    assert [result.cause for result in results] == [Cause.DISBELIEVED, None]
    bench.commit(bench.sign([second], [credit(1, BOB)]))


def test_an_output_without_an_owner_needs_no_signature():
    bench = Bench()
    (lease,) = bench.issue_coins(Output(ISSUER, "pad", 1))
    bench.commit(bench.sign([lease], [lease.output], [], memo="drone 3"))


@pytest.mark.parametrize(
    "transfer",
    [
        Transfer(),
        Transfer(outputs=[credit(0)]),
        Transfer(outputs=[credit(2**63)]),
        Transfer(outputs=[credit(1.0)]),
        Transfer(outputs=17 * [credit(1)]),
        Transfer(inputs=17 * [bytes(33)]),
        Transfer(inputs=[bytes(32)]),
        Transfer(outputs=[credit(1, b"short")]),
        Transfer(outputs=[credit(1)], memo=256 * "x"),
        Transfer(outputs=[credit(1)], memo="\ud800"),
    ],
)
def test_a_transfer_beyond_the_limits_cannot_be_signed(transfer):
    with pytest.raises(InvalidInput):
        transfer.sign(bytes(32))
