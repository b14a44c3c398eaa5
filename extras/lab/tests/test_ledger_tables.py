"""The histories that `tmesh measure ledger` writes are valid, and its cases run."""

from pathlib import Path

import pytest

from tmesh.support.errors import InvalidInput
from tmesh_lab.experiments.ledger_bench import open_bench
from tmesh_lab.experiments.ledger_cases import select_names
from tmesh_lab.experiments.ledger_ratios import compare_releases
from tmesh_lab.experiments.ledger_swarm import LedgerCase, run_swarm
from tmesh_lab.experiments.merge_speed import measure_merges


def test_the_merge_accepts_each_transfer_of_the_measured_history():
    """The measurement itself asserts that. The longer history crosses between the teams."""
    short, long = measure_merges([400, 1600])
    assert short["memory, MB"] < long["memory, MB"]


def test_a_text_selects_its_own_row_or_else_all_that_contain_it():
    names = ["full blocks", "full blocks, aged", "a lone payment"]
    assert select_names(names, []) == set(names)
    assert select_names(names, ["full blocks"]) == {"full blocks"}
    assert select_names(names, ["full"]) == set(names[:2])
    with pytest.raises(InvalidInput, match="no row contains 'empty'"):
        select_names(names, ["empty"])


@pytest.mark.slow
def test_each_payee_counts_as_a_result(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with open_bench() as bench, run_swarm(bench, blocks=3) as swarm:
        for work in ("payment", "wallet"):
            row = swarm.measure(work, LedgerCase(work, 1, 1, 1, payees=15))
            assert 1 < row["a second"] * row["median, ms"] / 1e3 <= 15


@pytest.mark.slow
def test_a_newcomer_catches_up_and_a_restored_one_ends_the_pause(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    rows = compare_releases(Path(__file__).parents[3], 20, ["blocks, CPU, s", "pause, s"])
    catch_up, pause = rows
    assert min(catch_up["baseline"], catch_up["this release"], pause["this release"]) > 0
    assert pause["baseline"] == "–"
