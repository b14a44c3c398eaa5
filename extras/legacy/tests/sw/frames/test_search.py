"""The two greedy searches of arithmetic 1 and 2, on planar links that leave no doubt."""

import networkx as nx
import numpy as np
import pytest

from tests.sw.fusion.builders import make_cocycle, to_degrees
from tmesh_legacy.frames.search import FrameSearch


def grow(yaws, root=0):
    return to_degrees(FrameSearch(make_cocycle(yaws), 800).grow_frames(root))


def join(yaws, order):
    cocycle = make_cocycle(yaws)
    links = map(cocycle.list_links().index, order)
    return to_degrees(FrameSearch(cocycle, 800).join_frames(links))


def test_growing_starts_at_the_root_and_serves_equal_leads_breadth_first():
    yaws = {(0, 1): 10, (1, 2): 10, (2, 3): 10, (3, 4): 10, (0, 4): 100}
    assert grow(yaws, root=2) == [20, 10, 0, -10, -20]


@pytest.mark.parametrize("false", range(3))
def test_an_agent_waits_while_its_neighbours_disagree_and_then_follows_their_majority(false):
    """The agents 1 to 3 propose frames to agent 4. Two of them lie within the tolerance."""
    proposals = np.insert([20, 27.8], false, 90)
    yaws = {(0, i): 0 for i in (1, 2, 3)} | {(i, 4): -yaw for i, yaw in enumerate(proposals, 1)}
    assert grow(yaws) == [0, 0, 0, 0, 23.9]


def test_a_contradicted_agent_lets_a_later_one_go_first():
    """Agent 3 is first in line when agent 2 contradicts agent 1. Agent 4 then breaks the tie."""
    assert grow({(0, 1): 0, (0, 2): 0, (1, 3): 90, (2, 3): 0, (2, 4): 0, (3, 4): 0}) == [0] * 5


def test_of_two_equal_groups_of_proposals_the_earlier_wins():
    yaws = dict.fromkeys(nx.complete_graph(5).edges, 0)
    assert grow(yaws | {(1, 5): 0, (2, 5): 50, (3, 5): 50, (4, 5): 0})[5] == 0


@pytest.mark.parametrize("proposals", [(27, 20, 34), (20, 27, 34), (20, 34, 27)])
def test_the_proposal_that_agrees_with_most_others_is_the_centre_of_the_mean(proposals):
    yaws = dict.fromkeys(nx.complete_graph(4).edges, 0)
    assert grow(yaws | {(i, 4): -yaw for i, yaw in enumerate(proposals, 1)})[4] == 27


def test_an_agent_hears_its_first_32_neighbours():
    yaws = {(0, i): 0 for i in range(1, 41)} | {(i, i + 1): 0 for i in range(1, 40)}
    yaws |= {(i, 41): -9.0 * min(i, 33) for i in range(1, 41)}
    assert grow(yaws)[41] == 9


def test_joining_follows_the_most_trusted_links_and_turns_the_smaller_group():
    yaws = {(0, 1): 10, (0, 2): 90, (1, 2): 20, (2, 3): 30}
    assert join(yaws, [(1, 2), (0, 1), (0, 2), (2, 3)]) == [30, 20, 0, -30]
    assert join(yaws, [(0, 2), (1, 2), (0, 1), (2, 3)]) == [90, 20, 0, -30]


@pytest.mark.parametrize(("yaw", "mean"), [(7.8, 3.9), (8.2, 0), (352.2, -3.9)])
def test_joining_averages_the_links_within_the_tolerance_of_the_trusted_one(yaw, mean):
    assert join({(0, 1): 0, (0, 2): yaw, (1, 2): 0}, [(1, 2), (0, 1)]) == [mean, 0, 0]
