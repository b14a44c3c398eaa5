"""A campaign that fails names the true cause: the user's code, a worker or the scheduler."""

import importlib
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path

import pytest

from tests.waiting import PATIENCE
from tmesh.simulation.campaigns import Campaign, Store, cluster
from tmesh.simulation.campaigns.processes import open_processes
from tmesh.simulation.studies.study import Runs, Study
from tmesh.support.errors import LinkError, SimulationError

USERS_MODULE = """
import sys, threading

class TwoArguments(Exception):
    def __init__(self, sensor, value):
        super().__init__(f"{sensor} reads {value}")
        self.sensor = sensor

class Reworded(Exception):
    def __init__(self, value):
        super().__init__(f"bad {value}")

def fail(cell, seed):
    if seed:
        exec(cell["code"])
    return 1
"""

PLUGIN = """
from tmesh.simulation.network import GilbertElliott

class Slow(GilbertElliott):
    def delays(self, rng, count):
        return [{seconds}] * count
"""


def test_any_exception_of_a_run_arrives_from_its_process(tmp_path, monkeypatch):
    (tmp_path / "failing.py").write_text(USERS_MODULE)
    monkeypatch.syspath_prepend(tmp_path)
    users = importlib.import_module("failing")
    cases = {
        "raise TwoArguments('lidar', 7)": (users.TwoArguments, "^lidar reads 7"),
        "raise Reworded(7)": (users.Reworded, "^bad 7"),
        "raise ValueError(threading.Lock())": (SimulationError, "a run raised ValueError: <unl"),
        "sys.exit(0)": (SimulationError, r"a run raised SystemExit\(0\)"),
    }
    with open_processes(1) as pool:
        for statement, (kind, message) in cases.items():
            campaign = Campaign(users.fail, [{"code": statement}], [0, 1])
            with pytest.raises(kind, match=message) as caught:
                campaign.measure(executor=pool, workers=1)
            assert caught.value.__notes__[-1].endswith("with seed 1")
            assert campaign.missing == [campaign.failed] == campaign.runs[1:]


def test_a_scheduler_that_never_answers_is_named(monkeypatch):
    monkeypatch.setattr(cluster, "CONNECT_SECONDS", 0.2)
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        address = f"tcp://127.0.0.1:{reserved.getsockname()[1]}"
        with pytest.raises(LinkError, match=address), cluster.open_cluster(address, print):
            pass


@pytest.fixture
def dask(tmp_path):
    """Start a scheduler and a worker on loopback, in another folder than the campaign's."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        port = reserved.getsockname()[1]
    address, folder = f"tcp://127.0.0.1:{port}", tmp_path / "elsewhere"
    folder.mkdir()
    local = "--host 127.0.0.1 --no-dashboard --dashboard-address 127.0.0.1:0"
    commands = (f"scheduler --port {port}", f"worker {address} --nthreads 1 --no-nanny")
    scheduler, worker = (
        subprocess.Popen([sys.executable, "-m", "dask", *f"{command} {local}".split()], cwd=folder)
        for command in commands
    )
    try:
        with pytest.importorskip("distributed").Client(address, timeout=PATIENCE) as client:
            client.wait_for_workers(1, timeout=PATIENCE)
        yield address, scheduler, worker
    finally:
        for process in (worker, scheduler):
            process.kill()
            process.wait()


@pytest.mark.slow
def test_a_cluster_runs_the_edited_plugin_and_names_its_losses(dask, tmp_path, monkeypatch):
    address, scheduler, worker = dask
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(cluster, "CHECK_SECONDS", 0.1)
    Path("base.toml").write_text("agents = 4\ntopology.kind = 'ring'\nchannel.model = 'slow:Slow'")

    def plan(seconds, seeds, store):
        Path("slow.py").write_text(PLUGIN.format(seconds=seconds))
        Path("study.toml").write_text(f"scenario='base.toml'\nseeds={seeds}\nvary.majority=[1]")
        return Runs(Study.load(Path("study.toml")), store)

    with Store("runs.jsonl") as store:
        for seconds in (0.001, 0.009):
            runs = plan(seconds, 1, store)
            runs.measure(lambda _: None, address)
            [row] = runs.rows()
            assert 3 * seconds < row["seconds"] < 20 * seconds
        with pytest.raises(SimulationError, match=r"slow\.py: line 6: the plug-in raised ZeroDiv"):
            plan("1 / 0", 1, store).measure(lambda _: None, address)

        lacking = pytest.raises(SimulationError, match=r"need the same T-MESH .* No module named")
        with lacking, cluster.open_cluster(address, print) as (executor, _):
            executor.submit(importlib.import_module, "not_installed_there").result()

        warnings, runs = [], plan(0.001, 1000, store)

        def lose_scheduler(warning):
            warnings.append(warning)
            scheduler.kill()

        def lose_worker(_):
            threading.Thread(target=lambda: (time.sleep(0.3), worker.kill())).start()

        with pytest.raises(LinkError, match="the scheduler was lost"):
            runs.measure(lose_worker, address, lose_scheduler)
        assert warnings == [f"{address}: all workers have left; waiting for new ones"]
        assert 0 < runs.missing < 999
