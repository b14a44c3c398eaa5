"""A node tells whether its evidence counted, also if it and its only neighbour miss the vote."""

from unittest import mock

from tmesh.fusion import Point
from tmesh.node.collapser import Collapser

from .swarms import Air, make_swarm, running, simulated


async def decide_behind_a_slow_neighbour(place):
    """Return the result of agent 6, which hears only agent 5. Neither fuses in time to vote."""
    Air.links = lambda *ends: 6 not in ends or 5 in ends
    async with running(make_swarm(place, 7)) as nodes:
        for node in nodes[:6]:
            node.believe("pad", Point([node.agent]))
        for node in nodes[5:]:
            node._host.voter.collapser.submit = mock.Mock()
        return await nodes[6].decide("pad", Point([6]), "next")


@simulated
async def test_a_slow_node_checks_the_value_afterwards(tmp_path):
    result = await decide_behind_a_slow_neighbour(tmp_path)
    assert (result.slot.number, result.value[0], result.late) == (0, 3, False)


@simulated
async def test_the_next_number_gives_up_if_the_node_can_never_tell(tmp_path):
    with mock.patch.object(Collapser, "fuse_aside"):  # as if a liar withheld its opening
        result = await decide_behind_a_slow_neighbour(tmp_path)
    assert (result.slot.number, result.late) == (2, True)
