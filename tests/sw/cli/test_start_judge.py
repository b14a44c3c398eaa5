"""`tmesh node start --judge` loads a judge, which lasts through a change of members."""

import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.ports import find_free_ports
from tests.waiting import PATIENCE, wait_until
from tmesh import Client
from tmesh.cli import main
from tmesh.node import testnet
from tmesh.node.members import Swarm
from tmesh.payments import Cause, Refused

RULES = """
LIMIT = 10

def judge(transfer, spent):
    return transfer.outputs[0].amount <= LIMIT

def lacks_spent(transfer):
    return 1
"""


@pytest.fixture(autouse=True)
def write_plugins(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("house_rules.py").write_text(RULES)
    Path("quitter.py").write_text("raise SystemExit('no licence')")


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ("--judge house_rules", "write module:function"),
        ("--judge=", "write module:function"),
        ("--judge missing:judge", "No module named 'missing'"),
        ("--judge missing.py:judge", "No such file"),
        ("--judge house_rules:jugde", "has no function jugde"),
        ("--judge house_rules.py:LIMIT", "is no function"),
        ("--judge house_rules:lacks_spent", "must take (transfer, spent)"),
        ("--judge quitter:judge", "no licence"),
        ("--vouch", "--vouch needs --judge"),
    ],
)
def test_a_bad_judge_gets_one_line_before_the_node_starts(options, reason, capsys):
    assert main(["node", "start", "nowhere", *options.split()]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert reason in line


def test_a_judge_decides_before_and_after_a_change_of_members():
    folders = testnet.folders("swarm", 2, find_free_ports(2), ledger=True)
    clients = [Client(folder, PATIENCE) for folder in folders]
    swarm = Swarm.load("swarm/0/swarm.json")

    def add_judge(node, command):
        # Unlike `python -m`, the installed script does not search the working directory.
        script = str(Path(sys.executable).with_name("tmesh"))
        judge = ("house_rules:judge", "house_rules.py:judge")[node]
        return [script, *command[3:], "--judge", judge, "--vouch"]

    def check_limit():
        clients[0].ledger.issue(10, "credit")
        with pytest.raises(Refused) as refusal:
            clients[0].ledger.issue(11, "credit")
        assert refusal.value.cause == Cause.DISBELIEVED

    with testnet.running(folders, add_judge), ThreadPoolExecutor(2) as callers:
        check_limit()
        proposal = swarm.successor(swarm.members).model_dump_json()
        list(callers.map(lambda client: client.amend(proposal), clients))
        wait_until(lambda: all(Swarm.load(folder / "swarm.json").generation for folder in folders))
        check_limit()
