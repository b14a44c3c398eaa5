"""What the users and operators of real nodes see of version 2."""

import asyncio
import logging

import pytest
from prometheus_client import CollectorRegistry

from tests.sw.node.ledger.books import count_credit, make_swarm, read_state, running
from tests.sw.node.swarms import simulated
from tmesh import InvalidInput, Node
from tmesh.node import metrics
from tmesh.payments import Output, Refused, SignedTransfer, Transfer

NEUTRAL_POINT = (1).to_bytes(32, "little")
TEAMS = [{"prefix": "west", "agents": [0, 1, 2, 3]}, {"prefix": "east", "agents": [3, 4, 5, 6]}]


@pytest.mark.parametrize(
    ("belief", "vouch", "height"),
    [(None, False, 1), (1, False, 2), (1, True, 1), (0.9, True, 2)],
    ids=["no judge", "a judge", "a judge that opts in", "a judge with doubts"],
)
@simulated
async def test_a_member_with_a_judge_vouches_only_if_it_opts_in(tmp_path, belief, vouch, height):
    asked = []

    async def judge(transfer, spent):
        asked.append(transfer.id)
        return belief

    async with running(make_swarm(tmp_path, ledger=2), belief and judge, vouch=vouch) as nodes:
        receipt = await nodes[0].ledger.issue(100, "credit", to=1)
        assert receipt.height == height
        assert await count_credit(nodes) == [0, 100, 0, 0]
    assert asked == [receipt.id] * {None: 0, 1: 4, 0.9: 8}[belief]


def test_the_option_vouch_must_be_a_flag(tmp_path):
    with pytest.raises(InvalidInput, match="vouch must be True or False, not str"):
        Node(tmp_path, vouch="no")


@pytest.mark.parametrize("ledger", [True, 2])
@simulated
async def test_a_transfer_to_a_weak_key_is_refused_and_version_1_warns(tmp_path, caplog, ledger):
    async with running(make_swarm(tmp_path, 1, ledger)) as (node,):
        transfer = Transfer([], [Output(node.ledger.key, "credit", 1, NEUTRAL_POINT)])
        with pytest.raises(InvalidInput, match="no safe Ed25519 key"):
            await node.ledger.issue(1, "credit", to=NEUTRAL_POINT)
        if ledger == 2:
            with pytest.raises(InvalidInput, match="weak key"):
                await node.ledger.submit(transfer)
        else:
            with caplog.at_level(logging.WARNING):
                await node.ledger.submit(transfer)
            assert "weak key" in caplog.text


@pytest.mark.parametrize("ledger", [True, 2])
@simulated
async def test_status_and_metrics_name_the_member_that_fills_the_ledger(tmp_path, ledger):
    async with running(make_swarm(tmp_path, ledger=ledger)) as nodes:
        for number in range(5):
            nodes[2]._host.ledger.keeper.submit(SignedTransfer(number.to_bytes(996), b""), "")
        issue = Transfer([], [Output(nodes[1].ledger.key, "credit", 1)])
        await nodes[1].ledger.submit(issue)
        await asyncio.sleep(2)
        figures, status = read_state(nodes[0])["members"], nodes[0].status()
    signed_size = 4 + len(issue.encode()) + 1 + 32 + 64 + 1
    assert figures == {
        "0": {"listed_bytes": 0, "invalid_entries": 0},
        "1": {"listed_bytes": signed_size, "invalid_entries": 0},
        "2": {"listed_bytes": 5000, "invalid_entries": 5},
        "3": {"listed_bytes": 0, "invalid_entries": 0},
    }
    registry, labels = CollectorRegistry(), {"team": "", "agent": "2"}
    registry.register(metrics._Figures(lambda: status))
    assert registry.get_sample_value("tmesh_ledger_listed_bytes_total", labels) == 5000
    assert registry.get_sample_value("tmesh_ledger_invalid_entries_total", labels) == 5


@simulated
async def test_a_forwarded_entry_counts_for_its_signer(tmp_path):
    async with running(make_swarm(tmp_path, 7, ledger=2, teams=TEAMS)) as nodes:
        key = nodes[6].ledger.key
        await nodes[6].ledger.submit(Transfer([], [Output(key, "x", 1, key, "east")], team="west"))
        figures = read_state(nodes[0], "west")["members"]
    assert [agent for agent, own in figures.items() if own["listed_bytes"]] == ["6"]


@simulated
async def test_of_two_rivals_through_two_nodes_exactly_one_commits(tmp_path):
    async with running(make_swarm(tmp_path, ledger=2)) as nodes:
        (coin,) = (await nodes[0].ledger.issue(100, "credit")).transfer.list_coins()
        swarm_id, secret = nodes[0].ledger.swarm_id, nodes[0]._home.secret
        calls = []
        for node in nodes[1:3]:
            rival = Transfer([coin.id], [coin.output._replace(owner=node.ledger.key)])
            calls.append(node.ledger.submit(rival.sign(swarm_id, [secret])))
        outcomes = await asyncio.gather(*calls, return_exceptions=True)
        assert sorted(isinstance(outcome, Refused) for outcome in outcomes) == [False, True]
        assert sorted(await count_credit(nodes)) == [0, 0, 0, 100]
