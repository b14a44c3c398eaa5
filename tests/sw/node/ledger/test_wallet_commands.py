"""The wallet in the shell, on the socket and in the blocking client."""

import asyncio
import json
from pathlib import Path

import pytest

from tests.sw.node.ledger.books import make_swarm
from tests.sw.node.ledger.test_commands import ask, run_beside
from tests.sw.node.swarms import read_cards
from tests.waiting import PATIENCE, run_patiently, wait_until
from tmesh import Client, Node
from tmesh.cli.ledger_lines import KeyLabels
from tmesh.consensus.genesis import SectionRules
from tmesh.node.home import SWARM, Home
from tmesh.node.members import Swarm
from tmesh.node.service import _run_node
from tmesh.payments import Refused


def test_the_shell_lists_and_finds_past_payments(shell):
    payer, payee = folders = make_swarm(Path(), 2, ledger=2)

    def call_nodes():
        shell(f"ledger issue {payer} 100 credit")
        for amount in ("30.0", "2"):
            paid = shell(f"ledger pay {payer} {amount} credit --to 1 --id {amount} --memo", "a\nb")
        short_id = paid.out.split()[1]
        first, second = shell(f"ledger history {payee}").out.splitlines()
        cursor, line = second.split(" ", 1)
        assert line == rf'in 2 credit of agent 0 from agent 0; {short_id} at height 3; memo "a\nb"'
        assert shell(f"ledger history {payee} --limit 1").out == f"{first}\n"
        assert not shell(f"ledger history {payee} --after {cursor}").out
        row = json.loads(shell(f"ledger history {payee} --json --after {first.split()[0]}").out)
        assert (row["direction"], row["memo"], row["cursor"]) == ("in", "a\nb", cursor)
        assert "out 30 credit of agent 0 to agent 1" in shell(f"ledger history {payer}").out
        assert "does not fit" in shell(f"ledger history {payer} --after {cursor}", status=2).err

        assert shell(f"ledger lookup {payer} 2").out == paid.out
        assert "no call" in shell(f"ledger lookup {payer} 3", status=1).err
        assert shell(f"ledger receipt {payee} {short_id} --receipt r").out == paid.out
        demand = "--to 1 --amount 2 --asset credit --issuer 0 --memo"
        shell(f"verify r --swarm {payee / SWARM} {demand}", "a\nb")
        shell(f"ledger deposit {payee} r")
        shell(f"ledger receipt {payee} {'0' * 16}", status=1)
        assert "ledger lookup" in shell(f"ledger receipt {payee} rent", status=2).err
        assert "error" in ask(payer, {"ledger": {"watch": {"after": cursor, "ready": True}}})

        coins = json.loads(shell(f"ledger coins {payee} --json").out)
        assert sorted(coin["amount"] for coin in coins) == [2, 30]
        assert shell(f"ledger coins {payee}").out.startswith(coins[0]["id"])
        lines = shell(f"ledger balance {payee} --heights").out
        assert lines == "32 credit of agent 0\nat height 3\n"
        assert "thousands" in shell(f"ledger pay {payee} 1.000 credit --to 0", status=2).err
        path = Home(payer).ledger
        assert "file of a node" in shell(f"ledger lookup {payer} 2 --receipt {path}", status=2).err

    run_beside(folders, call_nodes)


def test_an_id_in_doubt_has_the_status_124_in_each_command(shell):
    folders = make_swarm(Path(), 4)[:2]
    issue = f"ledger issue {folders[0]} 1 credit --id x"

    def call_nodes():
        while not Client(folders[0]).status()["open"]:  # it signs once it has heard a neighbour
            shell(f"{issue} --timeout 0.5", status=124)
        reused = shell(f"{issue} --memo other --json", status=124)
        assert json.loads(reused.out).items() >= {"cause": "id-reused", "id": "x"}.items()
        assert "the id x" in shell(f"ledger lookup {folders[0]} x", status=124).err
        stale = shell(f"ledger balance {folders[0]} --json")
        assert (json.loads(stale.out), "may be stale" in stale.err) == ([], True)
        with pytest.raises(Refused) as refusal:
            Client(folders[0]).ledger.issue(2, "credit", id="x")
        assert (refusal.value.may_commit, refusal.value.id) == (True, "x")

    run_beside(folders, call_nodes)


def test_the_shell_backs_up_a_running_node_and_submits_a_sweep(shell):
    leaver, heir = folders = make_swarm(Path(), 2, ledger=2)

    def call_nodes():
        for amount in range(1, 21):
            Client(heir).ledger.issue(amount, "credit", to=0)
        shell(f"ledger backup {heir} heir.backup")
        assert "20 sound" in shell(f"ledger merge heir.backup --swarm {heir / SWARM}").out
        signed = shell(f"ledger sweep {leaver} --to 1 --output sweep.json --ledger heir.backup").out
        assert signed.startswith("210 credit of agent 1 to ")
        Client(leaver).ledger.pay(20, "credit", 1, issuer=1)
        for _ in range(2):
            submitted = shell(f"ledger submit {heir} sweep.json", status=1)
            assert (submitted.out.count("commit "), submitted.err.count("spent-input")) == (19, 1)
        assert shell(f"ledger balance {heir}").out == "210 credit of agent 1\n"
        shell(f"ledger submit {heir} sweep.json --receipt r", status=2)
        assert "absolute" in ask(heir, {"ledger": {"backup": {"file": "b"}}})["error"]
        assert ask(heir, {"ledger": {"backup": {"file": str(Path("b").absolute())}}}) == {}

    run_beside(folders, call_nodes)
    assert Path("b").exists()


def test_the_client_and_the_shell_restore_a_backup(shell):
    (folder,) = make_swarm(Path(), 1, ledger=2)
    ledger = Client(folder, PATIENCE).ledger
    receipt = run_beside([folder], lambda: ledger.issue(5, "credit"))
    ledger.backup("robot.backup")
    assert ledger.restore("robot.backup") == {"": receipt.height}
    shell(f"ledger restore {folder} robot.backup")
    assert [holding.amount for holding in run_beside([folder], ledger.balance)] == [5]


def test_a_clients_watch_starts_when_it_is_called(tmp_path):
    folders = make_swarm(tmp_path, 1)
    ledger = Client(folders[0], PATIENCE).ledger
    ledger.watch()  # without a node, only the first read would fail

    def call_node():
        verdicts = ledger.watch()
        receipt = ledger.issue(1, "credit")
        assert next(verdicts).receipt == receipt
        verdicts.close()

    run_beside(folders, call_node)


def test_a_clients_rows_go_on_across_a_change_of_members(tmp_path):
    (folder,) = make_swarm(tmp_path, 1)
    client = Client(folder, PATIENCE)

    def call_node():
        wait_until(lambda: (folder / "control.sock").exists())
        rows = client.ledger.watch("0")
        client.ledger.issue(1, "credit")
        assert next(rows).amount == 1
        proposal = Home(folder).swarm.successor(read_cards([folder]), rules=SectionRules(ledger=2))
        client.amend(proposal.model_dump_json())
        client.ledger.issue(2, "credit")
        assert next(rows).amount == 2
        rows.close()

    async def serve():
        node = asyncio.create_task(_run_node(folder))
        try:
            await asyncio.to_thread(call_node)
        finally:
            node.cancel()
            await asyncio.gather(node, return_exceptions=True)

    run_patiently(serve())


def test_names_follow_a_change_of_members(tmp_path):
    first, second = make_swarm(tmp_path, 2)
    key = read_cards([second])[0].key
    assert KeyLabels.of_folder(first).name_key(key) == "agent 1"
    Swarm.in_order(read_cards([second, first])).save(first / SWARM)
    assert KeyLabels.of_folder(first).name_key(key) == "agent 0"


def test_a_judge_reads_the_ledger_from_its_own_thread(tmp_path):
    (folder,) = make_swarm(tmp_path, 1, delta=PATIENCE / 8)
    seen = []

    def judge(transfer, spent):
        if spent:
            maker = node.ledger.receipt(transfer.inputs[0][:32])
            seen.append((maker.transfer.memo, Client(folder).ledger.balance()[0].amount))
        return 1.0

    async def pay():
        async with node:
            await node.ledger.issue(5, "credit", memo="minted")
            await node.ledger.pay(5, "credit", 0)
            return node.status()["ledger"]["judge_failures"]

    node = Node(folder, judge=judge)
    assert (run_patiently(pay()), seen) == (0, [("minted", 5)])
