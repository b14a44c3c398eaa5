"""A run depends only on what its key names, in whichever process it runs."""

import importlib
import os
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tmesh.simulation.campaigns import Campaign, Store, code
from tmesh.support.errors import InvalidInput, SimulationError

MODULE = (
    "import math\n\nfrom tmesh.simulation.campaigns import Campaign\n\n\n"
    'def measure(cell, seed):\n    return math.prod([cell["slope"], seed])\n'
)

#: The store that the first release wrote for such a module.
RELEASED_STORE = (
    '{"tmesh run": "e21404d2390da6544ead90ee1306d2ea", '
    '"about": {"cell": {"slope": 2}, "seed": 3}, "result": 6}\n'
)


@pytest.fixture(autouse=True)
def users_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    yield
    forget_modules()


def forget_modules():
    for name in ("line", "lab", "lab.units", "lab.scale"):
        sys.modules.pop(name, None)
    importlib.invalidate_caches()


def plan(store=None):
    return Campaign(importlib.import_module("line").measure, [{"slope": 2}], [3], store)


def measure(campaign):
    with ThreadPoolExecutor(1) as thread:
        campaign.measure(executor=thread)
    return [campaign.result(run) for run in campaign.runs]


def write_modules(factor):
    """The function imports, when it runs, a module that imports the factor from another."""
    Path("lab").mkdir(exist_ok=True)
    Path("lab/units.py").write_text(f"FACTOR = {factor}\n")
    Path("lab/scale.py").write_text("from .units import FACTOR\n")
    Path("line.py").write_text(
        "def measure(cell, seed):\n    from lab import scale\n    return scale.FACTOR * seed\n"
    )


def test_only_a_change_of_an_imported_module_measures_again():
    with Store("runs.jsonl") as store:
        for factor, missing in ((10, 1), (10, 0), (20, 1)):
            write_modules(factor)
            Path("lab/plots.py").write_text(f"# {missing}")
            forget_modules()
            campaign = plan(store)
            assert len(campaign.missing) == missing
            assert measure(campaign) == [3 * factor]


@pytest.mark.parametrize("file", ["line.py", "lab/units.py"])
def test_a_worker_with_a_stale_module_stores_nothing_until_it_reloads(file):
    write_modules(10)
    assert measure(plan()) == [30]
    Path(file).write_text(Path(file).read_text().replace("10", "20").replace("seed\n", "6\n"))
    stale = plan()
    with pytest.raises(SimulationError, match=f"{file}: a worker has loaded another version"):
        measure(stale)
    assert len(stale.missing) == 1
    for name in ("lab.units", "lab.scale", "line"):
        importlib.reload(sys.modules[name])
    assert measure(plan()) == [60]


@pytest.mark.parametrize(
    ("package", "function", "other"),
    [("T-MESH", "sources_digest", lambda: b"x"), ("networkx", "_find_library_version", str)],
)
def test_a_worker_with_another_package_is_refused(package, function, other, monkeypatch):
    Path("line.py").write_text(f"import tmesh.simulation.swarm\n{MODULE}")
    campaign = plan()
    monkeypatch.setattr(code, function, other)
    with pytest.raises(SimulationError, match=f"a worker has {package} "):
        measure(campaign)
    assert plan().runs[0].key != campaign.runs[0].key


def test_a_store_of_the_first_release_opens_and_keeps_its_runs():
    Path("line.py").write_text(MODULE)
    Path("runs.jsonl").write_text(RELEASED_STORE)
    with Store("runs.jsonl") as store:
        assert store["e21404d2390da6544ead90ee1306d2ea"] == 6
        measure(plan(store))
        assert store.count_results() == 2
    assert Path("runs.jsonl").read_text().startswith(RELEASED_STORE)


@pytest.mark.parametrize(("module", "counts"), [("numpy", True), ("tmesh", False), ("rich", False)])
def test_runs_outlive_an_update_unless_their_code_may_reach_tmesh(module, counts, monkeypatch):
    Path("line.py").write_text(f"import {module}\n{MODULE}")
    before = plan().runs
    monkeypatch.setattr(code, "sources_digest", lambda: b"updated")
    assert (plan().runs == before) == counts


def pop_value(cell, seed):
    return cell["values"].pop()


def test_neither_a_run_nor_the_caller_can_change_a_cell():
    def reuse_one_dict():
        cell = {}
        for cell["values"] in ([1, 2], [3, 4]):
            yield cell

    assert measure(Campaign(pop_value, reuse_one_dict(), range(2))) == [2, 2, 4, 4]
    cell = {"values": [5]}
    campaign = Campaign(pop_value, [cell], [0])
    cell["values"][0] = 6
    assert measure(campaign) == [5]


def test_too_many_runs_are_refused_before_they_are_listed():
    with pytest.raises(InvalidInput, match="100,000,000 runs, over the limit of 2,000,000"):
        Campaign(pop_value, [{"a": number} for number in range(10_000)], range(10_000))
    with pytest.raises(InvalidInput, match=r"seeds: .* the limit of 2,000,000"):
        Campaign(pop_value, [{}], range(10**30))


def test_a_campaign_uses_the_cores_that_its_process_may_use(monkeypatch):
    monkeypatch.setattr(os, "process_cpu_count", lambda: 3)
    with ThreadPoolExecutor(1) as thread:
        assert (
            Campaign(pop_value, [{"values": [1]}], range(9)).measure(executor=thread).workers == 3
        )
