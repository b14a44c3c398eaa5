"""Doubt about more than f agents makes a value ambiguous. Fewer agents only lose their pose."""

import itertools

import numpy as np
import pytest

from tests.sw.fusion.builders import list_marked, make_links, shift, stand_at, to_poses
from tmesh.fusion.sheaf.doubt import weigh_doubt


def weigh(kept, pruned, faults, rivals=()):
    """Each pruned link wants its second end 9 m off. A rival moves agents by the given metres."""
    errors = {len(kept) + k: shift(9) for k in range(len(pruned))}
    links = make_links([*kept, *pruned], errors=errors)
    places = ([(rival.get(i, 0), 0, 0) for i in range(links.agents)] for rival in rivals)
    poses = [to_poses(stand_at(*rival)) for rival in places]
    ambiguous, doubtful = weigh_doubt(links, np.arange(len(links)) < len(kept), poses, faults)
    return ambiguous, list_marked(doubtful)


def connect(*agents):
    return list(itertools.combinations(agents, 2))


def test_without_a_pruned_link_there_is_no_doubt():
    assert weigh([(0, 1), (1, 2), (2, 3)], [], 0, [{3: 9}]) == (False, [])


@pytest.mark.parametrize("bridge", [(0, 7), (2, 5), (5, 2)])
@pytest.mark.parametrize("split", [3, 5])
@pytest.mark.parametrize(("faults", "ambiguous"), [(2, True), (3, False)])
def test_one_link_against_a_pruned_one_must_not_hold_over_f_agents(
    bridge, split, faults, ambiguous
):
    kept = [*connect(*range(split)), *connect(*range(split, 8)), bridge]
    assert weigh(kept, [(1, 6), (8, 9)], faults) == (ambiguous, [])


@pytest.mark.parametrize(
    ("kept", "pruned"),
    [
        ([(2, 3), (1, 4)], [(0, 5)]),
        ([(2, 3)], [(0, 1), (4, 5)]),
        ([(2, 3), (6, 7)], [(5, 6), (7, 4)]),
        ([(2, 3), (6, 7), (7, 8), (8, 9)], [(6, 9)]),
    ],
    ids=["two links hold", "within each side", "to another part", "in another part"],
)
def test_other_pruned_links_dispute_no_bridge(kept, pruned):
    assert weigh([*connect(0, 1, 2), *connect(3, 4, 5), *kept], pruned, 1) == (False, [])


#: Two links hold the agents 5 and 6, and two hold agent 7.
MESH = [*connect(0, 1, 2, 3, 4), (5, 6), (0, 5), (1, 6), (2, 7), (3, 7)]


@pytest.mark.parametrize(("faults", "expected"), [(1, (True, [])), (2, (False, [5, 6]))])
def test_a_rival_that_explains_a_pruned_link_doubts_the_agents_that_this_moves(faults, expected):
    """The rival also moves agent 7, for no gain. The agents 8 and 9 have no kept link."""
    rival = {5: 9, 6: 9, 7: 4, 8: 9}
    assert weigh(MESH, [(4, 6), (4, 8), (4, 9)], faults, [rival]) == expected


def test_a_rival_that_explains_no_pruned_link_raises_no_doubt():
    assert weigh(MESH, [(4, 6)], 0, [{5: 4, 6: 4}]) == (False, [])


def test_a_rival_keeps_links_within_the_noise_of_their_cycles():
    """The rival explains the pruned link, and with it closes a cycle round agent 5."""
    kept = [*connect(0, 1, 2, 3), (3, 4), (4, 5), (0, 5)]
    links = make_links([*kept, (1, 5)], errors={9: shift(0.65)})
    rival = to_poses(stand_at(*[(0, 0, 0)] * 5, (0.65, 0, 0)))
    assert not weigh_doubt(links, np.arange(10) < 9, [rival], 1)[1].any()


@pytest.mark.parametrize("tail", [[(5, 7), (6, 7)], [(7, 5), (7, 6)]])
@pytest.mark.parametrize(("faults", "expected"), [(2, (True, [])), (3, (False, [5, 6]))])
def test_agents_that_a_doubt_cuts_off_count_towards_f(tail, faults, expected):
    kept = [*connect(0, 1, 2, 3, 4), (5, 6), (0, 5), (6, 1), *tail]
    assert weigh(kept, [(4, 6)], faults, [{5: 9, 6: 9}]) == expected


def test_small_doubts_that_add_up_make_a_ring_ambiguous_and_unplace_nobody():
    """Each rival moves three agents of twelve, which alone f = 3 would allow."""
    ring, chords = [(i, (i + 1) % 12) for i in range(12)], [(0, 3), (6, 9)]
    rivals = [dict.fromkeys(moved, 9) for moved in ([2, 3, 4], [8, 9, 10])]
    assert weigh(ring, chords, 3, rivals[:1]) == (False, [2, 3, 4])
    assert weigh(ring, chords, 3, rivals) == (True, [])
