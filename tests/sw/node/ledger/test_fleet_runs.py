"""No commit is lost with the power, and no restore pays twice. The runs find planted bugs."""

import pytest

from tests.sw.node.ledger.fleet_runs import lose_power, restore_nodes, run_seed
from tmesh.node.ledger.batches import Batches
from tmesh.node.storage.ledger_file import LedgerFile

pytestmark = pytest.mark.slow

SEEDS = range(200)


@pytest.mark.long_cases(seed=SEEDS[6:])
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("trouble", [lose_power, restore_nodes])
def test_each_call_pays_once_and_stays_paid(tmp_path, trouble, seed):
    run_seed(tmp_path, trouble, seed)


def ignore_the_journals_counts(monkeypatch):
    monkeypatch.setattr(Batches, "raise_counts", lambda batches: None)


def drop_slots_before_the_commit(monkeypatch):
    monkeypatch.setattr(LedgerFile, "is_synced", True)


@pytest.mark.long
@pytest.mark.parametrize(
    ("trouble", "plant"),
    [(restore_nodes, ignore_the_journals_counts), (lose_power, drop_slots_before_the_commit)],
)
def test_the_runs_find_a_planted_bug(tmp_path, monkeypatch, trouble, plant):
    plant(monkeypatch)

    def run_all():
        for seed in range(40):
            run_seed(tmp_path / str(seed), trouble, seed)

    with pytest.raises(ExceptionGroup) as failures:
        run_all()
    assert failures.group_contains(AssertionError)
