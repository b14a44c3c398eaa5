"""The rules against liars cost a mesh without liars neither its frames nor its accuracy."""

import networkx as nx
import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.sw.fusion.density.meshes import (
    draw_lies,
    list_pairs,
    measure_links,
)
from tmesh_lab.experiments.wide_meshes import draw_wide_mesh, measure_distances, refine_frames


def check_frames(pairs, lies, noise=2, seed=0, share=1.0, *, flat=True):
    rotations, truth = measure_links(pairs, lies, noise, seed, flat=flat)
    result = tmesh.find_frames(pairs, rotations)
    assert (result.settled, result.ambiguous) == (True, False)
    assert result.backed or nx.has_bridges(nx.Graph(pairs.tolist()))
    assert result.granted.mean() >= share
    least = refine_frames(pairs[lies == 0], rotations[lies == 0], truth)
    errors = (
        measure_distances(frames[result.granted], truth[result.granted])
        for frames in (result.frames, least)
    )
    assert np.median(next(errors)) < 1.35 * np.median(next(errors))


@pytest.mark.parametrize(("anchors", "sightings"), [(4, 3), (6, 4), (30, 4)])
def test_tags_in_a_plane_keep_their_frames_among_false_headings(anchors, sightings):
    rng = np.random.default_rng(0)
    tags = range(anchors, 600)
    pairs = np.array([(tag, to) for tag in tags for to in rng.permutation(anchors)[:sightings]])
    check_frames(pairs, draw_lies(len(pairs), 0.03), share=0.97)


@pytest.mark.parametrize("flat", [False, True])
@pytest.mark.parametrize("joints", [1, 2, 3])
def test_unopposed_links_join_two_groups(joints, flat):
    groups = (nx.circulant_graph(size, range(1, 6)) for size in (100, 80))
    inner = list_pairs(nx.disjoint_union(*groups))
    pairs = np.vstack([inner, [[3, 110], [40, 150], [77, 171]][:joints]])
    check_frames(pairs, np.pad(draw_lies(len(inner), 0.05), (0, joints)), flat=flat)


def test_two_links_that_many_others_oppose_join_no_groups():
    inner = list_pairs(nx.disjoint_union(*(nx.circulant_graph(n, range(1, 4)) for n in (150, 100))))
    pairs = np.vstack([inner, [(9 * k, 150 + 8 * k) for k in range(12)]])
    rotations = Rotation.concatenate(
        [Rotation.identity(len(inner) + 2), Rotation.random(10, rng=0)]
    )
    assert tmesh.find_frames(pairs, rotations).granted.tolist() == [True] * 150 + [False] * 100


@pytest.mark.parametrize("false_share", [0, 0.02])
@pytest.mark.parametrize("seed", range(3))
def test_a_noisy_loop_keeps_its_frames_beside_a_precise_sequence(seed, false_share):
    sequence = list_pairs(nx.power(nx.path_graph(500), 4))
    pairs = np.vstack([sequence, 499 + list_pairs(nx.cycle_graph(200))])
    lies = np.pad(draw_lies(len(sequence), false_share), (0, 200))
    check_frames(pairs, lies, np.repeat([0.05, 2], [len(sequence), 200]), seed)


@pytest.mark.parametrize("seed", range(3))
def test_the_long_tails_of_a_plane_discount_no_agent(seed):
    pairs = draw_wide_mesh("square", 500, "random", 0, seed).pairs
    rotations, truth = measure_links(pairs, 0, 2, seed, flat=True)
    least = refine_frames(pairs, rotations, truth)
    errors = measure_distances(tmesh.find_frames(pairs, rotations).frames, least)
    assert errors.mean() < 0.5 * measure_distances(truth, least).mean()


def test_a_dense_mesh_whose_false_links_touch_everybody_blames_nobody():
    pairs = list_pairs(nx.gnp_random_graph(100, 0.6, seed=0))
    rng = np.random.default_rng(0)
    tags = [(anchor, tag) for tag in range(100, 130) for anchor in rng.permutation(100)[:3]]
    lies = np.pad(draw_lies(len(pairs), 0.4), (0, 90))
    check_frames(np.vstack([pairs, tags]), lies)
