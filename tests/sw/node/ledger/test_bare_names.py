"""An asset's name without an issuer means the node's own asset, whatever others have sent it."""

import json
import re
from pathlib import Path

import pytest

from tests.sw.node.ledger.books import make_swarm, running, store_name
from tests.sw.node.ledger.test_calls import BOB, expect_refusal
from tests.sw.node.ledger.test_commands import run_beside
from tests.sw.node.ledger.test_damage import open_file
from tests.sw.node.ledger.test_restore import restore
from tests.sw.node.swarms import simulated
from tmesh import Client
from tmesh.consensus.wire import Signer
from tmesh.payments import Cause, Output, Transfer


async def receive_gift(ledger, stranger):
    issue = Transfer([], [Output(stranger.public, "credit", 1000, ledger.key)])
    await ledger.submit(issue.sign(ledger.swarm_id, [stranger.secret]))


async def list_offered_issuers(ledger):
    refusal = await expect_refusal(ledger.pay(30, "credit", BOB.public), Cause.AMBIGUOUS_ASSET)
    assert not refusal.may_commit
    return re.findall(r"--issuer (\w+)", str(refusal))


def read_issuer(receipt):
    return receipt.transfer.outputs[0].issuer


@simulated
async def test_a_bare_name_never_spends_a_strangers_gift(tmp_path):
    async with running(make_swarm(tmp_path, ledger=2)) as (bank, payer, stranger, _):
        ledger = payer.ledger
        await expect_refusal(ledger.pay(30, "credit", 3), Cause.NO_FUNDS)
        await stranger.ledger.issue(1000, "credit", to=1)
        assert await list_offered_issuers(ledger) == ["2"]
        await bank.ledger.issue(60, "credit", to=1)
        await ledger.balance()
        assert await list_offered_issuers(ledger) == ["0", "2"]
        assert read_issuer(await ledger.pay(30, "credit", 3, issuer=0)) == bank.ledger.key
        assert await list_offered_issuers(ledger) == ["0", "2"]
        holdings = {each.issuer: each.amount for each in await ledger.balance()}
        assert holdings == {bank.ledger.key: 30, stranger.ledger.key: 1000}


@simulated
async def test_a_node_pays_its_own_asset_beside_a_gift_of_that_name(tmp_path):
    async with running(make_swarm(tmp_path, 1, ledger=2)) as (node,):
        ledger = node.ledger
        await receive_gift(ledger, BOB)
        await ledger.issue(50, "credit")
        await expect_refusal(ledger.pay(51, "credit", BOB.public), Cause.NO_FUNDS)
        assert read_issuer(await ledger.pay(50, "credit", BOB.public)) == ledger.key
        assert await list_offered_issuers(ledger) == [BOB.public.hex()]


@simulated
async def test_many_strangers_crowd_no_member_out_of_the_refusal(tmp_path):
    async with running(make_swarm(tmp_path, 2, ledger=2)) as nodes:
        payer, bank = sorted(nodes, key=lambda node: node.ledger.key)
        signers = (Signer.simulated(number, 5) for number in range(200))
        strangers = sorted(signers, key=lambda signer: signer.public)[:10]
        await bank.ledger.issue(60, "credit", to=payer.agent)
        for stranger in strangers:
            await receive_gift(payer.ledger, stranger)
        offered = await list_offered_issuers(payer.ledger)
        assert offered == [str(bank.agent), *(each.public.hex() for each in strangers[:7])]
        call = payer.ledger.pay(1, "credit", 0)
        assert "or another" in str(await expect_refusal(call, Cause.AMBIGUOUS_ASSET))


def test_the_shell_lists_the_option_for_each_issuer(shell):
    bank, payer = folders = make_swarm(Path(), 2, ledger=2)
    pay = f"ledger pay {payer} 30 credit --to 0"

    def call_nodes():
        Client(bank).ledger.issue(60, "credit", to=1)
        ledger = Client(payer).ledger
        gift = Transfer([], [Output(BOB.public, "credit", 1000, ledger.key)])
        ledger.submit(gift.sign(ledger.swarm_id, [BOB.secret]))
        options = re.findall(r"--issuer \w+", shell(pay, status=1).err)
        assert options == ["--issuer 0", f"--issuer {BOB.public.hex()}"]
        assert json.loads(shell(f"{pay} --json", status=1).out)["cause"] == "ambiguous-asset"
        for option in options:
            shell(f"{pay} {option}")
        assert sorted(each.amount for each in ledger.balance()) == [30, 970]

    run_beside(folders, call_nodes)


@simulated
async def test_a_repeated_id_is_answered_before_its_name_is_resolved(tmp_path):
    async with running(make_swarm(tmp_path, 1, ledger=2)) as (node,):
        ledger = node.ledger
        await ledger.issue(30, "credit")
        own = await ledger.pay(30, "credit", BOB.public, id="own")
        await receive_gift(ledger, BOB)
        named = await ledger.pay(30, "credit", BOB.public, issuer=BOB.public, id="named")
        assert await ledger.pay(30, "credit", BOB.public, id="own") == own
        assert await ledger.pay(30, "credit", BOB.public, id="named") == named


@simulated
async def test_no_payment_stores_a_name(tmp_path):
    folders = make_swarm(tmp_path, 1, ledger=2)
    async with running(folders) as (node,):
        await node.ledger.issue(30, "credit")
        await receive_gift(node.ledger, BOB)
        for issuer in None, BOB.public:
            await node.ledger.pay(1, "credit", BOB.public, issuer=issuer)
    with open_file(folders[0]) as file:
        assert file.execute("SELECT * FROM names").fetchall() == []


@pytest.mark.parametrize("mishap", ["a restart", "a restore", "a copied backup"])
@simulated
async def test_a_name_of_an_earlier_release_keeps_its_issuer(tmp_path, mishap):
    folders, backup = make_swarm(tmp_path, 2, ledger=2), tmp_path / "backup"
    async with running(folders) as (bank, payer):
        await bank.ledger.issue(60, "credit", to=1)
        store_name(payer, "credit", bank.ledger.key)
        first = await payer.ledger.pay(30, "credit", 0, id="rent 1")
        await payer.ledger.issue(100, "credit")
        await payer.ledger.backup(backup)
    if mishap == "a restore":
        restore(folders[1], None)
        Client(folders[1]).ledger.restore(backup)
    elif mishap == "a copied backup":
        restore(folders[1], backup)
    async with running(folders) as (bank, payer):
        ledger = payer.ledger
        await receive_gift(ledger, BOB)
        assert read_issuer(await ledger.pay(30, "credit", 0)) == bank.ledger.key
        await expect_refusal(ledger.pay(30, "credit", 0, id="rent 2"), Cause.NO_FUNDS)
        assert await ledger.pay(30, "credit", 0, id="rent 1") == first
        assert read_issuer(await ledger.pay(30, "credit", 0, issuer=1, id="rent 2")) == ledger.key
        await expect_refusal(ledger.pay(30, "credit", 0, id="rent 2"), Cause.ID_REUSED)
