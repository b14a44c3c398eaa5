"""The outsiders that liars name cost the members of a team of seven nothing."""

import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.sw.consensus.teams.sections import LIE, measure_error
from tmesh.fusion import collapse, encode_evidence
from tmesh.fusion.outsiders import mark_team

AGENTS = 60
TRUTH = Rotation.random(AGENTS, rng=1)
FALSE = Rotation.random(AGENTS, rng=2)


def measure(agent, others, frames=TRUTH):
    return {other: frames[agent] * frames[other].inv() for other in others if other != agent}


def fuse(links, *, is_team=True):
    reports = {a: encode_evidence(tmesh.Frames(own, one_sided=True), a) for a, own in links.items()}
    reports = mark_team(reports, 0b1111111, AGENTS) if is_team else reports
    device = tmesh.open_core("model", "ecpix5-tensor")
    return collapse(reports, AGENTS, 2, device)


@pytest.mark.parametrize("lie", ["contradicted", "pruned", "shared"])
def test_the_members_and_an_outsider_that_one_of_them_sees_keep_true_frames(lie):
    links = {agent: measure(agent, range(7 if lie == "contradicted" else 5)) for agent in range(5)}
    links[0] |= measure(0, [59])
    for liar in (5, 6):
        links[liar] = measure(liar, range(30), FALSE)
    if lie == "shared":  # each liar hangs on its own members, and the outsiders turn the two
        links[5] = measure(5, [0, 1, *range(7, 30)])
        links[6] = measure(6, [3, 4]) | {o: TRUTH[6] * LIE * TRUTH[o].inv() for o in range(7, 30)}
    fused = fuse(links)
    assert fused.backed
    assert measure_error(fused.value, TRUTH, [*range(5), 59]) < 0.5


def test_members_that_see_only_common_outsiders_outvote_a_liar_with_more_of_them():
    links = {agent: measure(agent, [7, 8]) for agent in range(6)}
    links[6] = measure(6, range(10, 40), FALSE)
    assert measure_error(fuse(links).value, TRUTH, [*range(6), 7, 8]) < 0.5


@pytest.mark.parametrize("members", [range(7), []])
def test_true_links_to_outsiders_keep_the_bits_of_a_host_that_knows_no_team(members):
    links = {agent: measure(agent, [*members, 7 + agent, 8 + agent]) for agent in range(7)}
    fused = fuse(links)
    assert fused.verdict == fuse(links, is_team=False).verdict
    assert measure_error(fused.value, TRUTH, range(15)) < 0.5


def test_three_members_that_measure_the_others_suffice_against_two_liars():
    links = {agent: measure(agent, range(5) if agent < 3 else []) for agent in range(5)}
    links |= {liar: measure(liar, range(10, 40), FALSE) for liar in (5, 6)}
    assert measure_error(fuse(links).value, TRUTH, range(5)) < 0.5
