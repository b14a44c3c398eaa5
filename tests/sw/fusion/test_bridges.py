"""Frames that no cycle checks are not backed. NetworkX finds the bridges for comparison."""

import itertools

import networkx as nx
import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tmesh.fusion.bridges import is_unchecked


def test_random_meshes_have_the_groups_that_networkx_finds():
    rng, verdicts = np.random.default_rng(0), []
    for seed in range(300):
        agents = int(rng.integers(3, 16))
        graph = nx.gnm_random_graph(agents, int(rng.integers(agents - 1, 2 * agents)), seed)
        pairs = list(graph.edges)
        framed, trusted = rng.random(agents) < 0.9, rng.random(len(pairs)) < 0.2
        kept = nx.Graph(graph.subgraph(np.flatnonzero(framed).tolist()))
        is_linked = kept.number_of_edges() > 0
        safe = {frozenset(pair) for pair in itertools.compress(pairs, trusted)}
        kept.remove_edges_from([pair for pair in nx.bridges(kept) if frozenset(pair) not in safe])
        outside = len(kept) - max(map(len, nx.connected_components(kept)), default=0)
        verdicts.append(not is_linked or outside > len(kept) / 3)
        assert is_unchecked(framed, np.transpose(pairs), trusted) == verdicts[-1]
    assert 60 < sum(verdicts) < 240


@pytest.mark.parametrize(("sizes", "is_backed"), [((5, 5), False), ((7, 4), False), ((8, 4), True)])
def test_one_link_may_hold_a_third_of_the_frames(sizes, is_backed):
    groups = range(sizes[0]), range(sizes[0], sum(sizes))
    pairs = [pair for group in groups for pair in itertools.combinations(group, 2)]
    pairs.append((0, sizes[0]))
    rotations = Rotation.identity(len(pairs))
    found = tmesh.find_frames(pairs, rotations)
    assert found.granted.all()
    assert found.backed == is_backed
    assert tmesh.find_frames(pairs, rotations, trusted=[p == pairs[-1] for p in pairs]).backed

    links = [{j: Rotation.identity() for i, j in pairs if i == me} for me in range(sum(sizes))]
    fused = tmesh.fuse([tmesh.Frames(own, one_sided=True) for own in links])
    assert len(fused.value) == sum(sizes)
    assert (fused.backed, fused.verdict.backed) == (is_backed, is_backed)


def test_a_result_without_any_frame_is_not_backed():
    fused = tmesh.fuse([tmesh.Frames({(i + 1) % 4: Rotation.identity()}) for i in range(4)])
    assert not fused.value
    assert not fused.backed
