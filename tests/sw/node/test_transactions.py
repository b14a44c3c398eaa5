"""Transactions on real nodes."""

import asyncio
import json
import shlex
from pathlib import Path

import pytest

from tests.records.checks.nodes import run_nodes
from tests.sw.node.swarms import decide_all, make_swarm, running, simulated, split
from tests.waiting import run_patiently
from tmesh import Client, InvalidInput, Transaction
from tmesh.cli import main
from tmesh.cli.node_text import parse_words
from tmesh.fusion import Ruling

ALICE = Transaction("pay Alice", 0.7)
BOB = Transaction("pay Bob", 0.9)
PAID = Ruling("pay Alice", "commit")
LOSS = "the transaction 'pay Bob' lost this slot to 'pay Alice'"


@pytest.mark.parametrize("rules", [{}, {"f": 12, "arithmetic": 2}])
@simulated
async def test_a_rival_is_told_that_it_lost_across_a_partition_and_a_restart(tmp_path, rules):
    folders = make_swarm(tmp_path, **rules)
    async with running(folders) as nodes:
        split(3)
        rival = asyncio.create_task(nodes[3].decide("coin", BOB))
        for certificate in await decide_all(nodes[:3], "coin", ALICE):
            assert (certificate.value, certificate.warnings) == (PAID, ())
        assert not rival.done()
        split()
        losers = [await rival]
    async with running(folders) as nodes:
        losers += await decide_all(nodes, "coin", BOB)
    for certificate in losers:
        assert certificate.value == PAID
        assert LOSS in certificate.warnings[0]


@simulated
async def test_many_calls_end_beside_a_dead_node_which_later_catches_up(tmp_path):
    folders = make_swarm(tmp_path)
    coins = [f"coin {number}" for number in range(20)]
    async with running(folders[:3]) as nodes:
        await asyncio.gather(*(decide_all(nodes, coin, ALICE) for coin in coins))
    async with running(folders[2:]) as (_, returned):
        assert {(await returned.final(coin)).value for coin in coins} == {PAID}


@simulated
async def test_an_inquiry_names_the_transaction(tmp_path):
    async with running(make_swarm(tmp_path)) as (caller, *others):
        others.pop().believe("coin", ALICE)
        call = asyncio.create_task(caller.decide("coin", ALICE))
        for node in others:
            inquiry = await anext(node.questions())
            assert (inquiry.kind, inquiry.labels) == ("transaction", ("pay Alice",))
            assert node.answer(inquiry.resource, ALICE)
        assert (await call).value == PAID


@simulated
async def test_no_member_can_commit_a_stored_belief_again(tmp_path):
    async with running(make_swarm(tmp_path)) as (caller, *others):
        for node in others:
            node.believe("coin", ALICE)
        assert (await caller.decide("coin", ALICE)).value == PAID
        with pytest.raises(TimeoutError):  # the caller stays the only witness
            await asyncio.wait_for(caller.decide("coin", ALICE, 1), 60)


@simulated
async def test_automatic_numbers_and_streams_are_refused(tmp_path):
    async with running(make_swarm(tmp_path, 1)) as (node,):
        with pytest.raises(InvalidInput, match="number: a transaction needs a fixed one"):
            await node.decide("coin", ALICE, "next")
        with node.stream("coin", 1) as stream, pytest.raises(InvalidInput, match="in each tick"):
            stream.update(ALICE)
        assert node.status()["certificates"] == 0


def test_the_commands_and_the_client_decide_and_verify(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    (folder,) = make_swarm(Path(), 1)
    decide = f"node decide {folder} coin --kind transaction"

    def run_command(words, status=0):
        assert main(shlex.split(words)) == status
        return capsys.readouterr()

    def call_node():
        assert run_command(f"{decide} 'pay Alice=50%'", 1).out == "undecided pay Alice\n"
        assert Client(folder).decide("coin", ALICE, 1).value == PAID
        lost = run_command(f"{decide} 'pay Bob=1' --number 1 --certificate coin.cert", 1)
        assert lost.out == "commit pay Alice\n"
        assert LOSS in lost.err

    async def serve():
        async with run_nodes([folder]):
            await asyncio.to_thread(call_node)

    run_patiently(serve())
    verify = f"verify coin.cert --swarm {folder}/swarm.json --number 1"
    assert "commit pay Alice" in run_command(verify).out
    assert "all lower numbers" in run_command(verify).err
    assert json.loads(run_command(f"{verify} --json").out)["value"] == vars(PAID)


@pytest.mark.parametrize("words", ["pay", "0.7", "=0.7", "pay=0,7", "pay=70", "a=1 b=1", "a=nan"])
def test_bad_words_get_one_line(words):
    with pytest.raises(InvalidInput, match=r"(?i)^.*belief.*\Z"):
        parse_words(words.split(), "transaction", 8, None, False, False)
