"""Members lease pads, and believe only the transfers that keep the rules of leases."""

import asyncio
import contextlib
import json
import sqlite3
from pathlib import Path

import pytest

from tests.sw.node.ledger.books import count_coins, make_swarm, running
from tests.sw.node.ledger.test_calls import expect_refusal
from tests.sw.node.ledger.test_commands import ask, run_beside
from tests.sw.node.ledger.test_successors import replace
from tests.sw.node.ledger.test_teams import make_teams
from tests.sw.node.swarms import now, simulated, split
from tmesh import Client, InvalidInput, Node
from tmesh.consensus.wire import Signer
from tmesh.node.home import Home
from tmesh.node.ledger.service import LedgerService
from tmesh.node.storage.ledger_schema import IS_PAD
from tmesh.payments import Cause, MayStillCommit, Output, Refused, Transfer


@pytest.fixture
def loop_clock(monkeypatch):
    monkeypatch.setattr(LedgerService, "read_clock", lambda service: now())


in_simulated_time = pytest.mark.usefixtures("loop_clock")


async def believe_all(transfer, spent):
    return 1


async def list_holders(node):
    return {pad.name: pad.holder for pad in await node.ledger.pads()}


async def seize(ledger, pad, memo=None, **changes):
    """Sign for a pad as a liar would, without asking whether it is free."""
    output = Output(pad.issuer, f"lease:{pad.name}", pad.term, team=pad.team)._replace(**changes)
    token = Output(ledger.key, "token", 1, ledger.key, pad.team)
    memo = ledger.key.hex() if memo is None else memo
    return await ledger.submit(Transfer([pad.id], [output, token], memo, team=pad.team))


@in_simulated_time
@pytest.mark.parametrize("version", [True, 2])
@simulated
async def test_a_pad_is_taken_renewed_released_and_removed(tmp_path, version):
    async with running(make_swarm(tmp_path, ledger=version)) as nodes:
        port, one, two = (node.ledger for node in nodes[:3])
        await port.make_pad("dock", 30)
        asked = now()
        first = await one.lease("dock", issuer=0)
        assert asked + 30 <= first.ends < now() + 30
        await expect_refusal(two.lease("dock", issuer=0), Cause.HELD)
        await expect_refusal(port.remove_pad("dock"), Cause.HELD)
        assert await two.release("dock", issuer=0) is None
        assert "give its --issuer" in str(await expect_refusal(two.release("dock"), Cause.NO_PAD))
        await asyncio.sleep(20)
        second = await one.lease("dock", issuer=0)
        await asyncio.sleep(20)
        assert (first.remaining, round(second.remaining)) == (0, 10)
        assert await list_holders(nodes[3]) == {"dock": one.key}
        release = asyncio.create_task(one.release("dock", issuer=0))
        await asyncio.sleep(0)
        assert second.remaining == 0
        await release
        assert await count_coins(nodes[1]) == {}
        await two.lease("dock", issuer=0)
        await two.release("dock", issuer=0)
        await port.remove_pad("dock")
        await expect_refusal(one.lease("dock", issuer=0), Cause.NO_PAD)
        await port.make_pad("dock", 30)
        assert await list_holders(nodes[3]) == {"dock": None}


@in_simulated_time
@simulated
async def test_racers_get_a_whole_corridor_or_none_of_it(tmp_path):
    async with running(make_swarm(tmp_path, ledger=2)) as nodes:
        names = [f"cell {number}" for number in range(15)]
        await asyncio.gather(*(nodes[0].ledger.make_pad(n, 20 + len(n)) for n in names * 2))
        wishes = names, names[::-1], names[7:8], names[7:]
        calls = (n.ledger.lease(wish, issuer=0) for n, wish in zip(nodes, wishes, strict=True))
        results = await asyncio.gather(*calls, return_exceptions=True)
        (winner,) = [agent for agent in range(4) if not isinstance(results[agent], Refused)]
        assert 25 < results[winner].remaining < 26
        key = nodes[winner].ledger.key
        assert await list_holders(nodes[0]) == dict.fromkeys(names) | dict.fromkeys(
            wishes[winner], key
        )


@in_simulated_time
@pytest.mark.parametrize("judge", [None, believe_all])
@simulated
async def test_no_judge_lets_a_transfer_break_a_rule_of_leases(tmp_path, judge):
    folders, outsider = make_swarm(tmp_path, ledger=2), Signer.generate(0)
    async with running(folders, judge) as nodes:
        port, holder, liar = (node.ledger for node in nodes[:3])
        for name in "free", "held", "twin":
            await port.make_pad(name, 100)
        await port.submit(Transfer([], [Output(port.key, "lease:twin", 1)]))
        await holder.lease("held", issuer=0)
        free, held, twin, _ = await liar.pads()
        same = Output(port.key, "lease:free", 100)
        spare = Transfer([free.id], [same], liar.key.hex())
        token = Output(outsider.public, "token", 1, outsider.public)
        foreign = Transfer([free.id], [same, token], outsider.public.hex())
        for attempt in [
            seize(liar, held),
            seize(liar, held, memo=""),
            port.submit(Transfer([held.id])),
            seize(liar, free, memo=holder.key.hex()),
            seize(liar, free, memo="drone 2"),
            seize(liar, free, owner=liar.key),
            seize(port, free, amount=1),
            liar.submit(Transfer([free.id], [same._replace(amount=50)] * 2)),
            liar.submit(spare),
            liar.submit(foreign.sign(liar.swarm_id, [outsider.secret])),
            seize(liar, twin),
        ]:
            await expect_refusal(attempt, Cause.DISBELIEVED)
        await expect_refusal(liar.lease("twin", issuer=0), Cause.NO_PAD)
        await seize(liar, free)
        await port.remove_pad("twin")
        assert await list_holders(nodes[3]) == {"free": liar.key, "held": holder.key}


@in_simulated_time
@simulated
async def test_members_wait_for_103_percent_of_a_term_and_again_after_a_restart(tmp_path):
    folders = make_swarm(tmp_path, ledger=2)
    async with running(folders) as nodes:
        await nodes[0].ledger.make_pad("dock", 100)
        await nodes[1].ledger.lease("dock", issuer=0)
        await asyncio.sleep(102.5)
        await expect_refusal(
            seize(nodes[2].ledger, *await nodes[2].ledger.pads()),
            Cause.DISBELIEVED,
        )
        await asyncio.sleep(0.5)
        lease = await nodes[2].ledger.lease("dock", issuer=0)
        await asyncio.sleep(50)
    await asyncio.sleep(0)
    assert lease.remaining == 0
    async with running(folders[:2] + folders[3:]) as nodes:
        await asyncio.sleep(101)
        await expect_refusal(nodes[1].ledger.lease("dock", issuer=0), Cause.HELD)
        await asyncio.sleep(2)
        await nodes[1].ledger.lease("dock", issuer=0)


@in_simulated_time
@simulated
async def test_a_late_receipt_or_a_release_meanwhile_gives_no_lease(tmp_path):
    async with running(make_swarm(tmp_path, ledger=2)) as nodes:
        ledger = nodes[0].ledger
        await ledger.make_pad("dock", 5)
        split(0)
        late = asyncio.create_task(ledger.lease("dock"))
        await asyncio.sleep(6)
        split()
        await expect_refusal(late, Cause.LAPSED)
        await asyncio.sleep(3)
        overtaken, _ = await asyncio.gather(
            ledger.lease("dock"), ledger.release("dock"), return_exceptions=True
        )
        assert (overtaken.cause, overtaken.committed) == (Cause.LAPSED, True)
        await ledger.lease("dock")
        _, lease = await asyncio.gather(ledger.release("dock"), ledger.lease("dock"))
        assert lease.remaining > 4
        assert await list_holders(nodes[1]) == {"dock": ledger.key}
        split(0)
        with pytest.raises(MayStillCommit):
            await ledger.lease("dock", timeout=1)
        assert 3 < lease.remaining < 4


@in_simulated_time
@simulated
async def test_a_node_that_is_cut_off_does_not_deny_a_pad_that_it_has_missed(tmp_path):
    async with running(make_swarm(tmp_path, ledger=2)) as nodes:
        split(3)
        await asyncio.sleep(10)
        await nodes[0].ledger.make_pad("dock", 30)
        with pytest.raises(MayStillCommit):
            await nodes[3].ledger.lease("dock", issuer=0, timeout=5)
        split()
        await nodes[3].ledger.lease("dock", issuer=0)


@in_simulated_time
@simulated
async def test_a_fee_is_paid_once_and_only_with_its_lease(tmp_path):
    async def shun_west(transfer, spent):
        return 0 if spent and spent[0].asset == "lease:west" else None

    async with running(make_swarm(tmp_path, ledger=2), shun_west) as nodes:
        port, drone = nodes[0].ledger, nodes[1].ledger
        await asyncio.gather(port.make_pad("east", 30), port.make_pad("west", 30))
        (coin,) = (await port.issue(5, "credit", to=1)).transfer.list_coins()
        fee = Transfer([coin.id], [coin.output._replace(owner=port.key)])
        await expect_refusal(drone.lease("west", issuer=0, payment=fee), Cause.DISBELIEVED)
        await drone.lease("east", issuer=0, payment=fee)
        await expect_refusal(drone.lease("east", issuer=0, payment=fee), Cause.SPENT_INPUT)
        assert await count_coins(nodes[0]) == {"credit": 5}


@in_simulated_time
@simulated
async def test_a_departed_holder_cannot_renew(tmp_path):
    folders = make_swarm(tmp_path, ledger=2)
    old = Home(folders[3]).signer
    async with running(folders) as nodes:
        await nodes[0].ledger.make_pad("dock", 20)
        token = (await nodes[3].ledger.lease("dock", issuer=0)).receipt.transfer.list_coins()
    async with running(await replace(folders, 3)) as nodes:
        renewal = Transfer(*zip(*token, strict=True), old.public.hex())
        entry = renewal.sign(nodes[0].ledger.swarm_id, [old.secret])
        await expect_refusal(nodes[0].ledger.submit(entry), Cause.DISBELIEVED)
        await expect_refusal(nodes[3].ledger.lease("dock", issuer=0), Cause.HELD)
        await asyncio.sleep(21)
        await nodes[3].ledger.lease("dock", issuer=0)


@in_simulated_time
@simulated
async def test_a_pad_stays_in_its_team_and_twins_from_another_cannot_both_be_taken(tmp_path):
    async with running(make_teams(tmp_path, "all", a=range(4), b=range(3, 7))) as nodes:
        port, both, guest = nodes[0].ledger, nodes[3].ledger, nodes[4].ledger
        await port.make_pad("dock", 30)
        for ledger in both, guest:
            with pytest.raises(InvalidInput, match="one of this node's teams"):
                await ledger.lease("dock", issuer=0, team=None if ledger is both else "a/")
        await expect_refusal(seize(both, *await both.pads(), team="b/"), Cause.DISBELIEVED)
        await both.lease("dock", issuer=0, team="a/")
        sent = Output(port.key, "lease:gate", 30, team="b/")
        twins = (await port.submit(Transfer([], [sent, sent], team="a/"))).transfer.list_coins()
        await asyncio.sleep(2)

        def take(node, coin):
            key = node.ledger.key
            outputs = [sent, Output(key, "token", 1, key, "b/")]
            return node.ledger.submit(Transfer([coin.id], outputs, key.hex(), team="b/"))

        results = await asyncio.gather(*map(take, nodes[4:], twins), return_exceptions=True)
        assert [result.cause for result in results] == [Cause.DISBELIEVED] * 2
        await guest.submit(Transfer([twins[0].id], [sent], team="b/"))
        await guest.lease("gate", issuer=0)


@simulated
async def test_an_older_file_gets_the_index_by_which_pads_are_found(tmp_path):
    (folder,) = make_swarm(tmp_path, 1, ledger=2)
    async with Node(folder) as node:
        await node.ledger.make_pad("dock", 30)
    with contextlib.closing(sqlite3.connect(Home(folder).ledger)) as file:
        file.execute("DROP INDEX pads")
    async with Node(folder) as node:
        await node.ledger.lease("dock")
    with contextlib.closing(sqlite3.connect(Home(folder).ledger)) as file:
        query = f"SELECT * FROM outputs WHERE {IS_PAD} ORDER BY issuer, asset, team"
        assert "USING INDEX pads" in str(file.execute(f"EXPLAIN QUERY PLAN {query}").fetchall())


def test_the_client_the_socket_and_the_shell_lease_alike(shell):
    port, drone = folders = make_swarm(Path(), 2, ledger=2)

    def call_nodes():
        client = Client(drone)
        assert shell(f"ledger pads {port}").out == "no pads\n"
        shell(f"ledger make-pad {port} dock 600")
        assert "exists with 600 s" in shell(f"ledger make-pad {port} dock 5", status=2).err
        lease = client.ledger.lease(["dock"], issuer=0)
        assert 0 < lease.remaining < 600
        assert [pad.holder for pad in client.ledger.pads()] == [client.ledger.key]
        listed = shell(f"ledger pads {port}").out
        assert listed.startswith("dock of agent 0, term 600 s: held by agent 1, free in ")
        assert "held: " in shell(f"ledger lease {port} dock", status=1).err
        assert ask(port, {"ledger": {"lease": {"pads": "dock"}}})["cause"] == "held"
        assert "; the term ends in " in shell(f"ledger lease {drone} dock --issuer 0").out
        renewed = json.loads(shell(f"ledger lease {drone} dock --issuer 0 --json").out)
        assert renewed["ends"] > lease.ends
        assert client.ledger.release("dock", issuer=0).transfer.memo == ""
        assert lease.remaining == 0
        assert "none of these" in shell(f"ledger release {drone} dock --issuer 0").out
        for pads in [], ["a", "a"], [1], None, "", "x" * 59, list("abcdefghijklmnop"):
            assert "cause" not in ask(port, {"ledger": {"lease": {"pads": pads}}})
            with pytest.raises(InvalidInput, match="pad"):
                client.ledger.lease(pads)
        shell(f"ledger remove-pad {port} dock")
        assert Client(port).ledger.pads() == []

    run_beside(folders, call_nodes)


def test_verify_demands_a_lease_of_one_pad_by_one_holder(shell):
    port, drone = folders = make_swarm(Path(), 2, ledger=2)

    def make_receipts():
        ledger = Client(drone).ledger
        Client(port).ledger.make_pad("dock", 600)
        ledger.make_pad("dock", 600)
        Path("lease").write_bytes(ledger.lease("dock", issuer=0).receipt.encoded)
        Path("release").write_bytes(ledger.release("dock", issuer=0).encoded)
        Path("own").write_bytes(ledger.lease("dock").receipt.encoded)
        Path("rival").write_bytes(Client(port).ledger.lease("dock").receipt.encoded)
        return ledger.key.hex()

    holder = run_beside(folders, make_receipts)
    demand = f"--swarm {port}/swarm.json --to nobody --amount 600 --asset lease:dock --issuer 0"
    for name in "lease", "release", "own", "rival":
        shell(f"verify {name} {demand} --memo {holder}", status=int(name != "lease"))
    assert "memo" in shell(f"verify release {demand}", status=2).err
    assert "needs its holder's key" in shell(f"verify release {demand} --memo", "", status=2).err
