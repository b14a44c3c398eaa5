"""What a node of *rounds* tells its user, in simulated time."""

import asyncio

import pytest

import tmesh
from tests.sw.node.swarms import (
    EAST,
    decide_all,
    make_swarm,
    running,
    simulated,
)
from tmesh.support.errors import InvalidInput, NotSupported
from tmesh_legacy.rounds.rules import RULES


@simulated
async def test_a_node_of_rounds_warns_of_a_belief_in_another_case(tmp_path, caplog):
    async with running(make_swarm(tmp_path, rules=RULES)) as nodes:
        nodes[1].believe("pad", {"East": 0.2, "West": 0.8})
        await nodes[0].decide("pad", EAST)
    assert "'East' and 'east' differ in case alone" in caplog.text


@simulated
async def test_rounds_keeps_a_final_slot_and_names_the_way_to_other_kinds(tmp_path):
    async with running(make_swarm(tmp_path, rules=RULES)) as nodes:
        await decide_all(nodes, "pad", EAST)
        assert (await nodes[1].decide("pad", {"north": 0.9, "west": 0.1})).label == "east"
        rogue = nodes[3]._host
        rogue.act(rogue.agent.open(nodes[3].decision("pad", ["north", "west"]), [1.0, 0.0]))
        await asyncio.sleep(3)
        assert (nodes[0].status()["open"], nodes[0].status()["certificates"]) == ([], 1)
        with pytest.raises(InvalidInput, match="--protocol sections"):
            await nodes[0].decide("meet", tmesh.Point([1]))
        with pytest.raises(NotSupported, match="--protocol sections"):
            nodes[0].questions()
