"""The ledger through the control socket: its blocking client, raw lines, and the shell."""

import asyncio
import contextlib
import json
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.ports import find_free_ports
from tests.records.checks.nodes import run_nodes
from tests.sw.node.ledger.books import make_swarm
from tests.sw.node.swarms import make_folders
from tests.waiting import PATIENCE, run_patiently
from tmesh import Client, InvalidInput, LinkError
from tmesh.consensus.genesis import SectionRules
from tmesh.node import metrics, testnet
from tmesh.node.members import Swarm
from tmesh.payments import Cause, MayStillCommit, Output, Refused, Transfer


def run_beside(folders, work):
    """Call `work` in a thread, while the nodes of some folders run."""

    async def serve():
        async with run_nodes(folders):
            return await asyncio.to_thread(work)

    return run_patiently(serve())


def ask(folder, line):
    with contextlib.closing(socket.socket(socket.AF_UNIX)) as connection:
        connection.connect(str(folder / "control.sock"))
        connection.sendall(json.dumps(line).encode() + b"\n")
        with connection.makefile() as replies:
            return json.loads(replies.readline())


def test_the_commands_issue_pay_and_verify(shell):
    folders = testnet.folders("swarm", 4, find_free_ports(4), ledger=True)
    swarm = Swarm.load("swarm/0/swarm.json")
    pay = "ledger pay swarm/0 30 credit --to 2 --receipt pay.receipt --id rent"

    def call_nodes():
        assert shell("ledger issue swarm/0 100 credit").out.startswith("commit ")
        lines = [shell(pay).out for _ in range(2)]
        assert lines[0] == lines[1]
        assert "30 credit of agent 0 to agent 2; 70 credit of agent 0 to agent 0" in lines[0]
        assert json.loads(shell("ledger balance swarm/2 --json").out) == [
            {"issuer": swarm.members[0].key, "asset": "credit", "team": "", "amount": 30}
        ]
        assert shell("ledger balance swarm/1 --owner 0").out == "70 credit of agent 0\n"
        refusal = shell("ledger pay swarm/0 71 credit --to 1 --receipt no.receipt", status=1)
        assert refusal.out == ""
        assert refusal.err.startswith("tmesh: no-funds: the balance is too low; it is 70 credit")
        refusal = shell("ledger pay swarm/0 1 gold --to 1 --json", status=1)
        assert json.loads(refusal.out)["cause"] == "no-funds"
        key = swarm.members[1].key
        typo = f"{int(key, 16) ^ 1:064x}"
        assert "key of agent 1" in shell(f"ledger pay swarm/0 1 credit --to {typo}", status=2).err
        assert "not 63" in shell(f"ledger pay swarm/0 1 credit --to {key[1:]}", status=2).err
        assert "id-reused" in shell(pay.replace("30", "31"), status=1).err
        assert "to: no member" in shell("ledger pay swarm/0 1 credit --to 9", status=2).err
        leaver = swarm.members[2].address
        shell(f"genesis --replaces swarm/0/swarm.json --without {leaver} --output next.json")
        warning = shell("node amend swarm/0 next.json --timeout 0.1", status=124).err
        assert f"the departing member {leaver} owns 30 credit" in warning
        return lines[0]

    line = run_beside(folders, call_nodes)
    assert swarm.sections.arithmetic == 5
    assert not Path("no.receipt").exists()
    verify = "verify pay.receipt --swarm swarm/0/swarm.json"
    assert shell(verify).out == f"{line}3 members signed it\n"
    assert json.loads(shell(f"{verify} --json").out)["transfer"]["outputs"][0]["amount"] == 30
    receipt = Path("pay.receipt").read_bytes()
    Path("pay.receipt").write_text(receipt.hex() + "\n")
    assert shell(verify).out.startswith(line)
    Path("pay.receipt").write_bytes(receipt.replace(b"credit", b"dollar"))
    assert "it is false" in shell(verify, status=2).err
    Path("pay.receipt").write_bytes(receipt[:-1])
    assert "no receipt" in shell(verify, status=2).err


def test_no_name_or_memo_passes_for_another_line(shell):
    (folder,) = make_swarm(Path(), 1)
    words = "gold of agent 1\ncommit", "--memo", 'a"; 9 gold\x1b'
    line = run_beside([folder], lambda: shell(f"ledger issue {folder} 1", *words).out)
    assert line.endswith(
        ': 1 "gold of agent 1\\ncommit" of agent 0 to agent 0; memo "a\\"; 9 gold\\u001b"\n'
    )


def test_a_timeout_says_how_to_ask_again(shell):
    folder = make_swarm(Path(), 4)[0]

    def call_node():
        error = shell(f"ledger issue {folder} 1 credit --timeout 0.1 --id x", status=124).err
        assert "1 members are reachable" in error
        assert error.endswith("may still commit: repeat the call with the id x\n")
        with pytest.raises(MayStillCommit) as late:
            Client(folder, timeout=0.1).ledger.issue(1, "credit")
        assert late.value.id in str(late.value)

    run_beside([folder], call_node)
    with pytest.raises(LinkError, match="no node runs here"):
        Client(folder).ledger.pay(1, "credit", 0)


def test_the_client_has_the_calls_of_the_node(shell):
    (folder,) = make_swarm(Path(), 1)

    def call_node():
        ledger = Client(folder).ledger
        pad = Output(ledger.key, "pad", 1)
        receipt = ledger.submit(Transfer([], [pad], "free"))
        assert ledger.receipt(receipt.id) == receipt
        assert ledger.receipt(bytes(32)) is None
        (coin,) = ledger.coins(b"")
        assert coin == receipt.transfer.list_coins()[0]
        taking = Transfer([coin.id], [pad._replace(owner=ledger.key)]).sign(ledger.swarm_id)
        with ThreadPoolExecutor(1) as thread, contextlib.closing(ledger.watch()) as results:
            watched = thread.submit(next, results)
            while not watched.done():
                with pytest.raises(Refused) as refusal:
                    ledger.submit(taking)
        assert (refusal.value.cause, refusal.value.may_commit) == (Cause.DISBELIEVED, True)
        assert (watched.result().entry, watched.result().verdict) == (taking, "abort")
        with pytest.raises(InvalidInput, match="amount"):
            ledger.issue(0, "credit")
        Path("issue.json").write_text(json.dumps({"body": Transfer([], [pad]).encode().hex()}))
        assert "1 pad of agent 0 to nobody" in shell(f"ledger submit {folder} issue.json").out
        return Client(folder).status()

    status = run_beside([folder], call_node)
    samples = {
        s.name: s.value for m in metrics._Figures(lambda: status).collect() for s in m.samples
    }
    assert samples["tmesh_ledger_height"] == status["ledger"]["teams"][""]["height"] > 0
    assert {"tmesh_ledger_queue", "tmesh_ledger_verdicts_total"} <= samples.keys()


def test_the_socket_refuses_each_argument_that_it_would_ignore(shell):
    (folder,) = make_swarm(Path(), 1)
    order = {"amount": 5, "asset": "credit"}
    bad_calls = [
        None,
        {"mint": {}},
        {"issue": order, "balance": {}},
        {"issue": []},
        {"issue": order | {"ID": "a"}},
        {"pay": order},
        {"pay": order | {"to": [0]}},
        {"balance": {"owner": 1.5}},
        {"submit": {"body": 7}},
        {"submit": {"body": "00", "proofs": ""}},
        {"receipt": {"id": "00"}},
    ]

    def call_node():
        assert all("error" in ask(folder, {"ledger": call}) for call in bad_calls)
        assert ask(folder, {"status": {}, "ledger": 1})["ledger"]["teams"][""]["slots"] == 0
        assert ask(folder, {"ledger": {"issue": order}})["verdict"] == "commit"
        refusal = ask(folder, {"ledger": {"pay": order | {"amount": 6, "to": "0"}}})
        assert (refusal["cause"], refusal["may_commit"]) == ("no-funds", False)

    run_beside([folder], call_node)


def test_only_the_option_adds_the_rule_to_a_swarm_file(shell):
    cards = [str(folder / "member.json") for folder in make_folders(Path(), 2)]
    shell("genesis", *cards)
    assert "ledger" not in Path("swarm.json").read_text()
    notes = shell("genesis --replaces swarm.json --ledger --output next.json").err
    assert "ledger on for good" in notes
    rules = Swarm.load("next.json").sections
    assert (rules.ledger, rules.arithmetic) == (2, 5)


VERSION_1 = SectionRules(ledger=True)


def test_a_testnet_keeps_the_version_of_its_ledger(tmp_path):
    for version, rules in (1, VERSION_1), (2, None):
        place = tmp_path / str(version)
        folders = testnet.folders(place, 2, 7400, rules=rules, ledger=rules is None)
        assert testnet.folders(place, 2, 7400, ledger=True) == folders
        assert Swarm.load(folders[0] / "swarm.json").genesis.ledger_version == version


def test_a_node_of_version_1_says_how_to_raise_it_and_amend_tells_of_the_new_version(shell):
    [folder] = testnet.folders("swarm", 1, find_free_ports(1), rules=VERSION_1)
    with testnet.running([folder]):
        shell("genesis --replaces swarm/0/swarm.json --ledger --output next.json")
        assert shell("node amend swarm/0 next.json").out == "the ledger now has version 2\n"
    assert (folder / testnet.LOG).read_text().count("--ledger --output next.json") == 1


#: Runs a command, and then prints the heavy modules that it has loaded.
LIST_HEAVY_MODULES = """
import sys
from tmesh.cli import main

assert main(sys.argv[2:]) == int(sys.argv[1])
heavy = "asyncio cryptography nacl numba numpy pydantic rich tmesh.cli.run tmesh.core tmesh.fusion"
print(sorted(sys.modules.keys() & heavy.split()))
"""


def test_issue_pay_and_balance_load_no_heavy_module(tmp_path):
    (folder,) = testnet.folders(tmp_path, 1, find_free_ports(1), ledger=True)
    commands = [
        ("issue", "9 credit", 0),
        ("pay", f"2 credit --to 0 --issuer 0 --timeout 500 --receipt {tmp_path / 'paid'}", 0),
        ("pay", "10 credit --to 0 --json", 1),
        ("pay-many", "credit 0=2", 0),
        ("balance", "--owner 0", 0),
    ]

    def call_node():
        for name, arguments, status in commands:
            words = [str(status), "ledger", name, folder, *arguments.split()]
            program = [sys.executable, "-c", LIST_HEAVY_MODULES, *words]
            *lines, heavy = subprocess.check_output(program, timeout=PATIENCE).splitlines()
            assert heavy == b"[]", name
        return lines

    assert run_beside([folder], call_node) == [b"9 credit of agent 0"]


@pytest.mark.parametrize(
    "text", ["", "[]", "{}", '{"members": [1]}', '{"members": [{"key": "a"}]}']
)
def test_pay_names_a_malformed_swarm_file(shell, text):
    (folder,) = testnet.folders("swarm", 1, find_free_ports(1), ledger=True)
    (folder / "swarm.json").write_text(text, encoding="utf-8")
    error = shell("ledger pay swarm/0 1 credit --to 0", status=2).err
    assert error.startswith("tmesh: swarm/0/swarm.json: ")
