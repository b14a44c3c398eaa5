"""A successor inherits the paid ids of the member that it replaces, and the need for a judge."""

import asyncio
import hmac
import json
import shutil

import pytest

from tests.sw.node.handover.test_handover import change_members
from tests.sw.node.ledger.books import add_settings, count_credit, make_swarm, running
from tests.sw.node.ledger.test_restore import restore
from tests.sw.node.ledger.test_teams import make_teams
from tests.sw.node.swarms import make_folders, simulated, split
from tmesh import Client, InvalidInput, Node
from tmesh.node.home import SWARM, Home
from tmesh.node.ledger import call_ids
from tmesh.payments import Cause, MayStillCommit, Output, Refused, Transfer


async def believe_all(transfer, spent):
    return 1


async def replace(folders, *agents, judges=None):
    """Replace some members while they are off. Return the folders, with the newcomers last."""
    staying = [folder for agent, folder in enumerate(folders) if agent not in agents]
    members = [*staying, *make_folders(folders[0].parent, len(agents))]
    async with running(staying, judges) as nodes:
        await change_members(nodes, members)
    return members


async def check_inherited(ledger, call_id, receipt):
    with pytest.raises(Refused, match="the member that this node replaces has paid") as refusal:
        await ledger.pay(30, "credit", 1, issuer=0, id=call_id, timeout=30)
    assert (refusal.value.cause, refusal.value.committed) == (Cause.ID_REUSED, True)
    assert not refusal.value.may_commit
    assert (await ledger.lookup(call_id)).id == receipt.id


async def pay_invoice(nodes, agent, call_id):
    await nodes[0].ledger.issue(100, "credit", to=nodes[agent].ledger.key)
    return await nodes[agent].ledger.pay(30, "credit", 1, issuer=0, id=call_id)


@pytest.mark.parametrize("blocks", ["fetched", "restored before the proposal", "lost again"])
@simulated
async def test_each_successor_of_a_chain_refuses_the_ids_of_all_before_it(tmp_path, blocks):
    folders, backup, paid = make_swarm(tmp_path, ledger=2), tmp_path / "backup", {}
    for generation in range(3):
        async with running(folders) as nodes:
            await nodes[0].ledger.issue(1, "tick")  # the newcomer has caught up after this
            for call_id, receipt in paid.items():
                await check_inherited(nodes[3].ledger, call_id, receipt)
                assert await nodes[2].ledger.lookup(call_id) is None
            paid[f"invoice {generation}"] = await pay_invoice(nodes, 3, f"invoice {generation}")
            assert await count_credit(nodes[1:2]) == [30 * len(paid)]
            await nodes[1].ledger.backup(backup)
        shutil.copy(folders[0] / SWARM, before := tmp_path / "before.json")
        folders = await replace(folders, 3)
        if blocks == "restored before the proposal":
            shutil.copy(before, folders[3] / SWARM)
            Client(folders[3]).ledger.restore(backup)
            shutil.copy(folders[0] / SWARM, folders[3])
        elif blocks == "lost again":
            async with running(folders):
                await asyncio.sleep(3)
            restore(folders[3], None)


@simulated
async def test_two_newcomers_of_one_change_both_refuse_the_ids_of_both_leavers(tmp_path):
    folders = make_swarm(tmp_path, 7, ledger=2)
    async with running(folders) as nodes:
        paid = {str(agent): await pay_invoice(nodes, agent, str(agent)) for agent in (5, 6)}
    async with running(await replace(folders, 5, 6)) as nodes:
        for node in nodes[5:]:
            for call_id, receipt in paid.items():
                await check_inherited(node.ledger, call_id, receipt)


@pytest.mark.parametrize(("count", "leavers"), [(8, (3, 7)), (9, (8,))], ids=["swap", "no team"])
@simulated
async def test_a_successor_refuses_the_ids_of_a_team_that_it_only_follows(tmp_path, count, leavers):
    folders = make_teams(tmp_path, "all", count=count, ledger=2, a=range(4), b=range(4, 8))
    async with running(folders) as nodes:
        await nodes[0].ledger.issue(30, "credit", to=leavers[0])
        await asyncio.sleep(1)
        paid = await nodes[leavers[0]].ledger.pay(30, "credit", 1, issuer=0, id="rent")
        await asyncio.sleep(1)
    async with running(await replace(folders, *leavers)) as nodes:
        (successor,) = [node for node in nodes if node.agent == leavers[-1]]
        await check_inherited(successor.ledger, "rent", paid)


@simulated
async def test_a_further_member_inherits_nothing(tmp_path):
    folders = make_swarm(tmp_path, ledger=2)
    async with running(folders) as nodes:
        await pay_invoice(nodes, 3, "rent")
        await change_members(nodes, folders := [*folders, *make_folders(tmp_path, 1)])
    async with running(folders) as nodes:
        await pay_invoice(nodes, 4, "rent")
        assert await count_credit(nodes[1:2]) == [60]


@simulated
async def test_a_successor_that_has_heard_nobody_signs_no_payment(tmp_path):
    folders = make_swarm(tmp_path, ledger=2)
    async with running(folders) as nodes:
        await nodes[3].ledger.issue(5, "credit", to=1, id="gift")
    folders = await replace(folders, 3)
    split(4)
    async with running(folders) as nodes:
        call = asyncio.create_task(nodes[3].ledger.issue(5, "credit", to=1, id="gift"))
        await asyncio.sleep(10)
        with pytest.raises(MayStillCommit):
            await nodes[3].ledger.lookup("other")
        split()
        with pytest.raises(Refused, match="replaces has paid"):
            await call
        await asyncio.sleep(2)
        assert await count_credit(nodes[1:2]) == [5]


@simulated
async def test_a_successor_does_not_pay_in_one_team_while_it_is_cut_off_from_the_other(tmp_path):
    folders = make_teams(tmp_path, "own", a=(0, 1, 2, 6), b=(3, 4, 5, 6))
    async with running(folders) as nodes:
        await nodes[0].ledger.issue(30, "credit", to=6)
        paid = await nodes[6].ledger.pay(30, "credit", 1, issuer=0, id="rent")
        assert paid.transfer.team == "a/"
    folders = await replace(folders, 6)
    async with running(folders[3:]) as (bank, *_, successor):
        await bank.ledger.issue(30, "credit", to=6, timeout=60)
        with pytest.raises(MayStillCommit):
            await successor.ledger.pay(30, "credit", 4, issuer=3, id="rent", timeout=20)
        async with running(folders[:3]):
            await check_inherited(successor.ledger, "rent", paid)


@simulated
async def test_only_the_forerunners_signature_uses_up_an_id(tmp_path):
    """Anybody can compute the nonces of an id, for the old key and for the new one."""
    folders = make_swarm(tmp_path, ledger=2)
    keys = [Home(folders[3]).signer.public]
    async with running(folders := await replace(folders, 3)) as nodes:
        liar = nodes[2].ledger
        for key in *keys, nodes[3].ledger.key:
            nonce = call_ids.derive_call_nonce(key, "rent")
            await liar.submit(Transfer([], [Output(liar.key, "dust", 1, key)], nonce=nonce))
        assert await nodes[3].ledger.lookup("rent") is None
        await pay_invoice(nodes, 3, "rent")


@simulated
async def test_a_departed_key_cannot_replace_the_receipt_of_its_successor(tmp_path):
    folders = make_swarm(tmp_path, ledger=2)
    old = Home(folders[3]).signer
    async with running(await replace(folders, 3)) as nodes:
        ledger, nonce = nodes[3].ledger, call_ids.derive_call_nonce(old.public, "rent")
        paid = await pay_invoice(nodes, 3, "rent")
        forged = Transfer([], [Output(old.public, "dust", 1, old.public)], nonce=nonce)
        await ledger.submit(forged.sign(ledger.swarm_id, [old.secret]))
        assert (await ledger.lookup("rent")).id == paid.id
        assert (await ledger.pay(30, "credit", 1, issuer=0, id="rent")).id == paid.id


@pytest.mark.usefixtures("short_journals")
@simulated
async def test_an_id_of_an_earlier_release_pays_once_after_its_file_is_lost(tmp_path, monkeypatch):
    folders = make_swarm(tmp_path, ledger=2)
    home = Home(folders[3])
    digest = hmac.digest(home.secret, b"tmesh call 1" + home.swarm.genesis.id + b"rent", "sha256")
    with monkeypatch.context() as patch:
        patch.setattr(call_ids, "derive_call_nonce", lambda *_: int.from_bytes(digest[:8]))
        async with running(folders) as nodes:
            paid = await pay_invoice(nodes, 3, "rent")
    restore(folders[3], None)
    async with running(folders) as nodes:
        assert (await nodes[3].ledger.pay(30, "credit", 1, issuer=0, id="rent")).id == paid.id


@pytest.mark.parametrize("choice", ["judge", "none"])
@simulated
async def test_a_successor_starts_only_once_its_owner_has_chosen_a_judge(tmp_path, choice):
    new = (await replace(make_swarm(tmp_path, ledger=2), 3, judges=believe_all))[3]
    for _ in range(2):
        with pytest.raises(InvalidInput, match=r"wrote swarm\.json has run with a judge"):
            await Node(new).__aenter__()
    settings = (new / "node.toml").read_text()
    if choice == "none":
        add_settings(new, "judge = false")
    async with Node(new, judge=believe_all if choice == "judge" else None):
        (new / "node.toml").write_text(settings)
    if choice == "none":
        async with Node(new):
            pass


@pytest.mark.parametrize("has_judge", [False, True])
@simulated
async def test_no_peer_sets_or_clears_the_mark_of_a_judge(tmp_path, has_judge):
    folders, judge = make_swarm(tmp_path, ledger=2), believe_all if has_judge else None
    async with running(folders[:3]) as nodes:
        await change_members(nodes, folders)
    sent = json.loads((folders[0] / SWARM).read_text()) | {"judged": not has_judge}
    async with Node(folders[3], judge=judge) as node:
        node._host.succession._follow_swarm(json.dumps(sent).encode())
    swarm = Home(folders[3]).swarm
    assert (swarm.generation, swarm.judged) == (1, has_judge)
    assert "judged" not in swarm.model_dump_json()
