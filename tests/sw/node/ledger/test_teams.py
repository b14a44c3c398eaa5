"""Each team keeps its own ledger, and coins cross between them."""

import asyncio
import contextlib

import pytest

from tests.sw.node.handover.test_handover import change_members
from tests.sw.node.ledger.books import count_credit, make_swarm, read_state, running
from tests.sw.node.swarms import Air, read_cards, simulated, split
from tmesh import InvalidInput, merge
from tmesh.consensus.genesis import SectionRules, Team
from tmesh.node.home import SETTINGS, SWARM, Home
from tmesh.node.members import Swarm
from tmesh.node.storage.ledger_file import LedgerFile
from tmesh.payments import Coin, MayStillCommit, Output, Refused, Transfer

FOLLOWING = ["all", "own"]


def list_teams(**agents):
    return [Team(prefix=f"{name}/", agents=list(members)) for name, members in agents.items()]


def make_teams(place, follow, *, count=None, ledger=True, **agents):
    count = count or 1 + max(map(max, agents.values()))
    folders = make_swarm(place, count, ledger=ledger, teams=list_teams(**agents))
    for folder in folders:
        with (folder / SETTINGS).open("a") as settings:
            settings.write(f'follow = "{follow}"\n')
    return folders


@pytest.mark.parametrize("follow", FOLLOWING)
@simulated
async def test_both_sides_of_a_split_pay_and_then_merge(tmp_path, follow):
    folders = make_teams(tmp_path, follow, a=range(4), b=range(4, 8))
    async with running(folders[:1]) as (payer,), running(folders[1:]) as others:
        nodes = [payer, *others]
        await nodes[0].ledger.issue(100, "credit")
        await nodes[0].ledger.pay(40, "credit", 4)
        await asyncio.sleep(0.5)
        split(0, 1, 2, 3)
        for _ in range(5):
            await asyncio.gather(
                *(nodes[a].ledger.pay(2, "credit", 5 - a, issuer=0) for a in (0, 4))
            )
        assert await count_credit(nodes) == [50, 0, 0, 0, 30, 0, 0, 0]
    split()
    async with running(folders[1:]) as nodes:  # the first payer stays dead
        await asyncio.sleep(2)
        assert await count_credit(nodes) == [10, 0, 0, 30, 10, 0, 0]
        crossed = (await nodes[4].ledger.coins())[0]
        await nodes[4].ledger.pay(10, "credit", 6, issuer=0)
        again = Transfer([crossed.id], [crossed.output], team="b/")
        with pytest.raises(Refused, match="spent-input"):
            await nodes[4].ledger.submit(again)
        await asyncio.sleep(2)
        followed = nodes[0].status()["ledger"]["followed"]
        assert followed == ({"b/": read_state(nodes[4], "b/")["slots"]} if follow == "all" else {})
    views = [[folder] for folder in folders[1:]]
    if follow == "own":
        views = [[folders[1], folders[4]], [folders[7], folders[3]]]
        assert merge([folders[4]]).unfounded
    histories = list(map(merge, views))
    assert len({history.digest for history in histories}) == 1
    assert (len(histories[0].sound), histories[0].unfounded) == (13, set())


@pytest.mark.parametrize("follow", FOLLOWING)
@simulated
async def test_a_receipt_travels_through_the_teams_between(tmp_path, follow):
    Air.links = lambda source, target: abs(source - target) == 1
    folders = make_teams(tmp_path, follow, a=(0, 1), b=(1, 2, 3), c=(3, 4), d=(4, 5))
    async with running(folders) as nodes:
        incoming = asyncio.ensure_future(anext(nodes[5].ledger.watch()))
        await nodes[0].ledger.issue(100, "credit")
        receipt = await nodes[0].ledger.pay(30, "credit", 5)
        assert (await incoming).receipt.id == receipt.id
        await nodes[5].ledger.pay(10, "credit", 0, issuer=0)
        await asyncio.sleep(2)
        assert await count_credit(nodes) == [80, 0, 0, 0, 0, 20]


def make_disjoint_teams(place, links, **agents):
    """Make a swarm of version 2 that lists `links`, and whose nodes follow their own teams."""
    folders = make_teams(place, "own", **agents)
    rules = SectionRules(ledger=2, teams=list_teams(**agents))
    swarm = Swarm.in_order(read_cards(folders), rules=rules, links=links)
    for folder in folders:
        swarm.save(folder / SWARM)
    return folders


@simulated
async def test_a_coin_follows_the_listed_links_to_a_distant_disjoint_team(tmp_path):
    Air.links = lambda source, target: abs(source - target) == 1
    chain = [(agent, agent + 1) for agent in range(7)]
    folders = make_disjoint_teams(tmp_path, chain, a=(0, 1), b=(2, 3), c=(4, 5), d=(6, 7))
    async with running(folders) as nodes:
        await nodes[0].ledger.issue(100, "credit")
        await nodes[0].ledger.pay(30, "credit", 7)
        await asyncio.sleep(2)
        spent = await nodes[7].ledger.pay(10, "credit", 6, issuer=0)
        assert spent.transfer.team == "d/"
        await asyncio.sleep(1)
        assert await count_credit(nodes) == [70, 0, 0, 0, 0, 0, 10, 20]


@simulated
async def test_nodes_use_the_neighbours_that_they_find_although_others_are_listed(tmp_path):
    listed = [(0, 1), (1, 2), (2, 3), (3, 4)]
    Air.links = lambda source, target: {source, target} in ({0, 2}, {0, 3}, {1, 3}, {1, 5}, {4, 5})
    folders = make_disjoint_teams(tmp_path, listed, a=range(4), b=(4, 5))
    async with running(folders) as nodes:
        await nodes[2].ledger.issue(100, "credit")
        await nodes[2].ledger.pay(30, "credit", 4)
        await asyncio.sleep(2)
        await nodes[4].ledger.pay(10, "credit", 5, issuer=2)
        await asyncio.sleep(1)
        assert await count_credit(nodes) == [0, 0, 70, 0, 20, 10]


@simulated
async def test_the_wallet_moves_coins_between_its_teams_only_when_it_must(tmp_path):
    async with running(make_teams(tmp_path, "own", a=(0, 1), b=(1, 2))) as nodes:
        for team in ("a/", "b/"):
            await asyncio.gather(
                *(nodes[0].ledger.issue(3, "credit", to=1, team=team) for _ in range(20))
            )
        await asyncio.sleep(1)
        await nodes[1].ledger.pay(3, "credit", 2, issuer=0)
        assert {holding.team for holding in await nodes[1].ledger.balance()} == {"a/", "b/"}
        await nodes[1].ledger.pay(110, "credit", 0, issuer=0)
        await asyncio.sleep(1)
        assert await count_credit(nodes) == [110, 7, 3]


@pytest.mark.parametrize("follow", FOLLOWING)
@simulated
async def test_after_a_new_cover_an_owner_spends_its_coins_in_its_old_team(tmp_path, follow):
    folders = make_teams(tmp_path, follow, a=(0, 1, 2), b=(2, 3, 4))
    async with running(folders) as nodes:
        await nodes[0].ledger.issue(100, "credit")
        early = await nodes[0].ledger.pay(30, "credit", 4)
        rules = SectionRules(ledger=True, teams=list_teams(a=(1, 2, 4), b=(0, 2, 3)))
        await change_members(nodes, folders, rules)
    Air.links = lambda source, target: {source, target} in ({0, 3}, {3, 2}, {2, 1}, {1, 4})
    async with running(folders) as nodes:
        await nodes[0].ledger.pay(60, "credit", 3)
        await nodes[4].ledger.pay(25, "credit", 1, issuer=0)  # by a receipt of the earlier members
        await asyncio.sleep(2)
        assert await count_credit(nodes) == [10, 25, 0, 60, 5]
    early.verify(Home(folders[0]).swarm)
    history = merge(folders)
    assert (history.pruned, history.unfounded, history.captured) == (set(), set(), {})


@simulated
async def test_a_team_without_a_quorum_freezes_only_its_own_coins(tmp_path):
    folders = make_teams(tmp_path, "all", a=range(4), b=range(4, 8))
    async with running(folders[:6]) as nodes:
        await nodes[0].ledger.issue(100, "credit", to=4)
        with pytest.raises(InvalidInput, match="shares no team"):
            await nodes[0].ledger.balance(4)
        with pytest.raises(MayStillCommit, match="2 members of the team b/ are reachable"):
            await nodes[4].ledger.issue(100, "credit", timeout=10)


@simulated
async def test_all_nodes_notice_a_fork_and_get_both_of_its_branches(tmp_path):
    folders = make_teams(tmp_path, "all", a=(0,), b=(1, 2, 3))
    async with running(folders) as nodes:
        await nodes[0].ledger.issue(100, "credit")
        await asyncio.sleep(1)
    files = [Home(folders[0]).ledger, Home(folders[0]).journal]
    backup = [file.read_bytes() for file in files]
    for payee in (1, 3):  # the team of one forgets its payment, and shows each payee another past
        for file, content in zip(files, backup, strict=True):
            file.write_bytes(content)
        async with running([folders[0], folders[payee]]) as (liar, _):
            await liar.ledger.pay(100, "credit", payee)
            await asyncio.sleep(1)
    async with running(folders[1:]) as nodes:
        await asyncio.sleep(3)
        assert [node.status()["ledger"]["forked"] for node in nodes] == [["a/"]] * 3
        await nodes[0].ledger.pay(1, "credit", 2, issuer=0)  # no team is rolled back
        await asyncio.sleep(1)
    histories = [merge([folder]) for folder in folders[1:]]
    assert len({history.digest for history in histories}) == 1
    assert (len(histories[0].pruned), list(histories[0].captured)) == (3, ["a/"])


@simulated
async def test_calls_that_need_a_frozen_team_hold_up_no_others(tmp_path):
    folders = make_teams(tmp_path, "own", a=(0, 1), b=(1, 2))
    async with running(folders[:2]) as (_, node):
        async with running(folders[2:]):
            for team in ("a/", "b/"):
                await node.ledger.issue(50, "credit", team=team)
            with pytest.raises(Refused, match="keeps no ledger of 'b/'"):
                await node.ledger.pay(1, "credit", 0, team="b/")
        stuck = [asyncio.create_task(node.ledger.pay(80, "credit", 0)) for _ in range(2)]
        await asyncio.sleep(5)
        await node.ledger.pay(5, "credit", 0, timeout=5)
        async with running(folders[2:]):
            outcomes = await asyncio.gather(*stuck, return_exceptions=True)
    assert [outcome.cause for outcome in outcomes if isinstance(outcome, Refused)] == ["no-funds"]


def test_a_team_cannot_take_another_teams_coin_out_of_a_wallet():
    coin = Coin(bytes(33), Output(bytes(32), "credit", 1, bytes(32), "a/"))
    with contextlib.closing(LedgerFile(None, bytes(32))) as file:
        file.add_coins([coin])
        file.drop_coins("b/", [coin.id])
        assert file.list_coins(bytes(32)) == [coin]
