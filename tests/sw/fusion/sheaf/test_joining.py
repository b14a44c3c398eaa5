"""One attempt at poses, against the truth and against a plain version of its rule."""

import networkx as nx
import numpy as np
import pytest

from tests.sw.fusion.builders import make_links, scatter, shift, to_transforms, turn
from tmesh.fusion.sheaf.joining import join_groups


def join_pair(errors, trust=1.0, **noise):
    """Join two agents by one link for each error. Return the motion's error."""
    truth = scatter(2)
    links = make_links([(0, 1)] * len(errors), truth, dict(enumerate(errors)), **noise)
    first, second = to_transforms(join_groups(links, np.zeros(len(errors)) + trust))
    return truth[0] * first.inv() * second * truth[1].inv()


def test_true_links_give_the_true_poses():
    truth, pairs = scatter(12), nx.circular_ladder_graph(6).edges
    links = make_links(pairs, truth, anchors=scatter(18).translation)
    poses = to_transforms(join_groups(links, np.arange(1.0, 19)))
    assert np.allclose((poses[0].inv() * poses).as_matrix(), (truth[0].inv() * truth).as_matrix())


def test_links_that_agree_give_their_mean_motion_by_precision():
    errors = [shift(0.3) * turn(0.04), shift(0, 0.6) * turn(0.01, "x")]
    error = join_pair(errors, turning=[1e-4, 3e-4], shifting=[0.02, 0.01])
    anchors = [each.inv().translation for each in errors]
    assert error.inv().translation == pytest.approx(np.average(anchors, 0, [1, 2]), abs=1e-6)
    assert error.rotation.as_rotvec() == pytest.approx([0.0025, 0, 0.03], abs=1e-5)


@pytest.mark.parametrize("share", [0.999, 1.001])
def test_two_links_agree_within_18_times_the_sum_of_their_variances(share):
    noise = {"turning": [1e-4, 3e-4], "shifting": [0.01, 0.03]}
    error = join_pair([turn(0), turn(share * np.sqrt(18 * 4e-4))], [2, 1], **noise)
    assert (error.rotation.magnitude() > 1e-6) == (share < 1)
    # Anchors 20 m apart add the turn of the newer link, which is heard first.
    gap = share * np.sqrt(18 * (0.04 + 3e-4 * 20**2))
    anchors = [(1, 0, 0), (1 + gap, 20, 0)]
    error = join_pair([shift(0), shift(gap)], [9, 1], anchors=anchors, **noise)
    assert (error.translation[0] > 1e-6) == (share < 1)


def test_only_the_newest_64_links_of_a_bundle_are_heard():
    error = join_pair([shift(k / 1000) for k in range(70)])
    assert error.translation[0] == pytest.approx(np.mean(range(6, 70)) / 1000)


def join_plainly(ends, offsets, trust):
    """Follow the rule of the module's docstring, for agents on a line and exact agreement."""
    groups, places = np.arange(ends.max() + 1), np.zeros(ends.max() + 1)
    while len(set(groups)) > 1:
        first, second = groups[ends]
        moves = (offsets - np.diff(places[ends], axis=0)[0]) * np.sign(second - first)
        low, high, leads = np.minimum(first, second), np.maximum(first, second), {}
        for link in np.flatnonzero(low != high):
            bundle = (low == low[link]) & (high == high[link])
            votes = trust * np.where(moves == moves[link], 1, -0.5)
            leads[link] = votes[bundle].sum() / np.sqrt(bundle.sum())
        link = max(leads, key=leads.get)
        places[groups == high[link]] += moves[link]
        groups[groups == high[link]] = low[link]
    return places - places[0]


@pytest.mark.parametrize("seed", range(8))
def test_the_link_with_the_greatest_lead_always_joins_its_groups(seed):
    rng, pairs = np.random.default_rng(seed), nx.random_regular_graph(5, 12, seed).edges
    offsets, trust = rng.choice([0, 0, 10, -10], 30), rng.uniform(1, 10, 30)
    links = make_links(pairs, errors=dict(enumerate(map(shift, offsets))))
    places = join_groups(links, trust).positions[0]
    assert places - places[0] == pytest.approx(join_plainly(links.ends, offsets, trust), abs=1e-6)
