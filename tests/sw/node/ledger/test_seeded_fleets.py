"""No two terms of a pad overlap, and no successor pays again. The runs find planted bugs."""

import pytest

from tests.sw.node.ledger import lease_runs, successor_runs
from tmesh.node.ledger.call_ids import CallRecords
from tmesh.payments import leases

pytestmark = pytest.mark.slow

SEEDS = range(200)


@pytest.mark.long_cases(seed=SEEDS[2:])
@pytest.mark.parametrize("seed", SEEDS)
def test_no_two_terms_overlap_and_a_dead_holders_pad_is_free_in_time(tmp_path, seed):
    assert lease_runs.run_seed(tmp_path, seed)["lease"] >= 2


@pytest.mark.long_cases(seed=SEEDS[2:])
@pytest.mark.parametrize("seed", SEEDS)
def test_each_invoice_is_paid_once_through_a_chain_of_dead_disks(tmp_path, seed):
    assert successor_runs.run_seed(tmp_path, seed)["inherited"] >= 2


def free_pads_early(monkeypatch):
    monkeypatch.setattr(leases, "WAITED_TERMS", 0.9)


def inherit_nothing(monkeypatch):
    monkeypatch.setattr(CallRecords, "_find_inherited", lambda *_: None)


def pay_before_the_sweep(monkeypatch):
    """The successor pays with new coins, while the old key's payments can still commit."""

    async def refill(run, dead, successor):
        bank = await run.swarm.members[0].await_ledger()
        await bank.issue(200, "credit", to=successor.key)

    monkeypatch.setattr(successor_runs.SuccessorRun, "sweep", refill)


@pytest.mark.long
@pytest.mark.parametrize(
    ("runs", "plant", "breach"),
    [
        (lease_runs, free_pads_early, "overlap"),
        (successor_runs, inherit_nothing, "paid twice"),
        (successor_runs, pay_before_the_sweep, "paid twice"),
    ],
)
def test_the_runs_find_a_planted_bug(tmp_path, monkeypatch, runs, plant, breach):
    plant(monkeypatch)

    def run_all():
        for seed in range(40):
            runs.run_seed(tmp_path / str(seed), seed)

    with pytest.raises(ExceptionGroup) as failures:
        run_all()
    assert failures.group_contains(AssertionError, match=breach)
