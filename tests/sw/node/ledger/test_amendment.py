"""A change of members warns before it waits, in few lines."""

import asyncio
import contextlib
import os
import shutil
from unittest import mock

import pytest

from tests.sw.node import swarms
from tests.sw.node.ledger.books import make_swarm, running
from tests.sw.node.ledger.test_commands import ask, run_beside
from tests.sw.node.swarms import make_folders, read_cards, simulated
from tmesh import Client
from tmesh.cli import main
from tmesh.consensus.genesis import SectionRules, Team
from tmesh.node.amendment import warn_of_votes
from tmesh.node.home import Home
from tmesh.node.ledger.offline import sweep_coins
from tmesh.node.storage import coin_search
from tmesh.node.storage.ledger_file import LedgerFile
from tmesh.payments import Output, Transfer
from tmesh.payments.store import BlockChanges
from tmesh.payments.transfers import Coin


def propose(folders, members, **options):
    return Home(folders[0]).swarm.successor(read_cards(members), **options)


@simulated
async def test_a_newcomer_is_named_only_if_the_quorum_needs_it(tmp_path, caplog):
    old = make_swarm(tmp_path)
    proposal = propose(old, old + make_folders(tmp_path, 1))
    async with running(old[:3]) as nodes:
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(nodes[0].amend(proposal), 1)
        assert "the swarm will need a quorum of 4, but this node hears only 3" in caplog.text
        async with running(old[3:]):
            await asyncio.sleep(3)
            assert await nodes[0].review(proposal) == []


def test_a_member_that_is_new_to_a_team_does_not_count_there(tmp_path):
    def seat(*agents):
        return SectionRules(ledger=2, teams=(Team(prefix="a/", agents=agents),))

    folders = swarms.make_swarm(tmp_path, 7, seat(0, 1, 2, 3))
    proposal = propose(folders, folders, rules=seat(0, 1, 2, 4))
    assert warn_of_votes(proposal, range(7)) == []
    (warning,) = warn_of_votes(proposal, range(1, 7))
    assert warning.startswith("the team a/ will need a quorum of 3, but this node hears only 2")


@pytest.mark.parametrize(("members", "warnings"), [(4, 1), (5, 0), (3, 0)])
def test_a_proposal_warns_if_f_falls_to_0(tmp_path, capsys, members, warnings):
    folders = swarms.make_swarm(tmp_path, members)
    options = ["--replaces", folders[0] / "swarm.json", "--output", tmp_path / "next.json"]
    assert main(["genesis", "--without", read_cards(folders)[0].address, *map(str, options)]) == 0
    assert capsys.readouterr().err.count("only 0 may be Byzantine instead of 1") == warnings
    assert len(warn_of_votes(propose(folders, folders[1:]), range(members))) == warnings


@simulated
async def test_a_leavers_coins_and_assets_are_named_and_escaped(tmp_path, monkeypatch):
    monkeypatch.setattr(coin_search, "_STEP_ROWS", 2)
    folders = make_swarm(tmp_path, 2)
    async with running(folders) as (stayer, leaver):
        for amount in (1, 20, 300):
            await stayer.ledger.issue(amount, "credit", to=1)
            await stayer.ledger.issue(amount, "credit")
        await leaver.ledger.submit(
            Transfer([], [Output(leaver.ledger.key, "gold\n\x1b", 5, stayer.ledger.key)])
        )
        for node in (stayer, leaver):
            coins, assets = await node.review(propose(folders, folders[:1]))
            assert f"owns 321 credit of {stayer.ledger.key.hex()}, which" in coins
            assert r"has issued 'gold\n\x1b'; without its key" in assets


@simulated
async def test_invented_assets_add_no_warning(tmp_path):
    folders = make_swarm(tmp_path, 2)
    async with running(folders) as (stayer, liar):
        key = liar.ledger.key
        await liar.ledger.submit(Transfer([], [Output(key, f"{n}", 1, key) for n in range(16)]))
        coins, assets = await stayer.review(propose(folders, folders[:1]))
    assert "owns over 5 assets" in coins
    assert assets.count("'") == 2 * 5
    assert "and further assets" in assets


@pytest.mark.parametrize(("key", "steps"), [(b"liar" * 8, 0), (b"none" * 8, 11)])
def test_a_search_reads_few_rows_beside_many_assets(key, steps):
    liar = b"liar" * 8
    coins = [Coin(os.urandom(33), Output(liar, f"{n}", 1, liar)) for n in range(10 * 1024)]
    with contextlib.closing(LedgerFile(None)) as file:
        file.open_team("").write_slot(
            0, BlockChanges(commits=[], imported=[], spent=[], made=coins)
        )
        search = coin_search.CoinSearch(file, key, limit=6)
        with mock.patch.object(file, "_check_row", wraps=file._check_row) as check:
            assert sum(iter(search.take_step, False)) == steps
    assert check.call_count <= 1024 + 6
    assert len(search.owned) == len(search.issued) == (6 if key == liar else 0)


def test_a_client_is_warned_before_the_wait_and_its_approval_stays(tmp_path, caplog):
    folders = make_swarm(tmp_path, 2)
    proposal = propose(folders, folders[:1]).model_dump_json()

    def call_nodes():
        Client(folders[1]).ledger.issue(1, "credit", to=0)
        warnings = []
        with pytest.raises(TimeoutError):
            Client(folders[0], 0.001).amend(proposal, warn=warnings.append)
        assert ["has issued 'credit'" in warning for warning in warnings] == [True]
        reply = ask(folders[1], {"amend": {"swarm": proposal}})  # its first line is the result
        assert (reply["final"], reply["warnings"]) == (True, warnings)

    run_beside(folders, call_nodes)


@simulated
async def test_a_key_and_its_swarm_file_suffice_to_sweep_and_to_issue(tmp_path):
    folders, copy, backup = make_swarm(tmp_path), tmp_path / "copy", tmp_path / "other.backup"
    copy.mkdir()
    for name in ("secret.key", "swarm.json"):
        shutil.copy(folders[3] / name, copy)
    async with running(folders) as nodes:
        await nodes[3].ledger.issue(7, "credit")
        bank = nodes[3].ledger.key
    async with running(folders[:3]) as (node, *_):
        await node.ledger.balance()
        await node.ledger.backup(backup)
        for entry in sweep_coins(copy, 0, backup):
            await node.ledger.submit(entry)
        issue = Transfer([], [Output(bank, "credit", 10, node.ledger.key)])
        await node.ledger.submit(issue.sign(node.ledger.swarm_id, [Home(copy).secret]))
        assert [holding.amount for holding in await node.ledger.balance()] == [17]
