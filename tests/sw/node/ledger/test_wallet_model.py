"""Wallets agree with a model of balances through all trouble, and the model finds planted bugs."""

import pytest

from tests.sw.node.ledger.wallet_model import LAYOUTS, RARE_ENDS, run_seed
from tests.sw.node.ledger.wallet_oracle import (
    MISSES_NOTHING,
    PAYS_ONCE,
    SAME_PAYMENT,
    SPENDABLE,
    THREE_ENDS,
)
from tmesh.node.ledger.call_ids import CallRecords
from tmesh.node.ledger.reader import LedgerReader
from tmesh.node.ledger.settler import Settler
from tmesh.node.storage.ledger_file import LedgerFile
from tmesh.payments import Refused
from tmesh.payments.account import Cursor
from tmesh.payments.wallet import Wallet

pytestmark = pytest.mark.slow

SEEDS = range(5 * len(LAYOUTS))


@pytest.mark.long_cases(seed=SEEDS[len(LAYOUTS) :])
@pytest.mark.parametrize("seed", SEEDS)
def test_wallets_keep_their_rules_through_kills_splits_and_changes(tmp_path, seed):
    run = run_seed(tmp_path, seed)
    assert run.oracle.breaches == []
    assert len(run.oracle.payments) > 20
    assert any(payment.order.others for payment in run.oracle.payments)
    assert all(run.events[end] for end in RARE_ENDS)


@pytest.mark.long
def test_a_seed_repeats_its_run(tmp_path):
    first, second = (run_seed(tmp_path / name, seed=5).oracle for name in ("first", "second"))
    assert first.payments == second.payments


def refuse_before_the_expiry(monkeypatch):
    """The wallet calls a disbelieved transfer refused, while anybody can still list it again."""

    async def refuse(settler, entry, transfer, cause):
        raise Refused(cause)

    monkeypatch.setattr(Settler, "_cancel", refuse)


def forget_calls_in_doubt(monkeypatch):
    """A repetition signs a second transfer, unless the node knows that the first has committed."""
    monkeypatch.setattr(LedgerFile, "find_call", lambda file, call_id: None)


def take_any_arguments_for_the_same(monkeypatch):
    """A repetition with other arguments gets the first call's receipt."""
    monkeypatch.setattr(CallRecords, "_means_same", lambda *_: True)


def watch_only_new_rows(monkeypatch):
    """`watch` ignores its cursor, so a follower misses the rows that came while it was away."""
    follow_history = LedgerReader.follow_history

    def follow_from_the_end(reader, after):
        missed = reader._read_rows(after, limit=1000)
        return follow_history(reader, Cursor.parse(missed[-1].cursor) if missed else after)

    monkeypatch.setattr(LedgerReader, "follow_history", follow_from_the_end)


def leave_coins_in_other_teams(monkeypatch):
    """The wallet does not fetch its coins from a team that a new cover has taken it out of."""
    build_merges = Wallet._build_merges

    def merge_in_own_teams(wallet, coins, order):
        is_own = coins and coins[0].output.team in wallet._keeper.teams
        return build_merges(wallet, coins if is_own else [], order)

    monkeypatch.setattr(Wallet, "_build_merges", merge_in_own_teams)


@pytest.mark.long
@pytest.mark.parametrize(
    ("rule", "plant", "first_seed"),
    [
        (THREE_ENDS, refuse_before_the_expiry, 7),
        (PAYS_ONCE, forget_calls_in_doubt, 7),
        (SAME_PAYMENT, take_any_arguments_for_the_same, 1),
        (MISSES_NOTHING, watch_only_new_rows, 1),
        (SPENDABLE, leave_coins_in_other_teams, 5),
    ],
)
def test_the_model_finds_a_planted_bug(tmp_path, monkeypatch, rule, plant, first_seed):
    """Any change of the nodes changes a seed's run, so further seeds of its layout may step in."""
    plant(monkeypatch)
    seeds = range(first_seed, 10 * len(LAYOUTS), len(LAYOUTS))
    runs = (run_seed(tmp_path / str(seed), seed) for seed in seeds)
    assert any(breach.rule == rule for run in runs for breach in run.oracle.breaches)
