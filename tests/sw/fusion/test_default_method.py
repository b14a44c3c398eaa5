"""The default method finds true frames among false links."""

import networkx as nx
import numpy as np
import pytest
from scipy.spatial import KDTree
from scipy.spatial.transform import Rotation

import tmesh

AGENTS = 16


def draw_mesh(rng):
    """Link each agent to its five nearest, so that no single agent splits the mesh."""
    while True:
        places = rng.random((AGENTS, 2))
        _, nearest = KDTree(places).query(places, 6)
        mesh = nx.Graph((i, j) for i, row in enumerate(nearest.tolist()) for j in row[1:])
        if nx.is_biconnected(mesh):
            return np.array(mesh.edges)


def measure_links(pairs, truth, rng):
    """Return links with 2° of noise, of which a fifth are 25° to 180° off."""
    errors = rng.normal(0, 2 / np.sqrt(3), (len(pairs), 3))
    false = rng.choice(len(pairs), len(pairs) // 5, replace=False)
    axes = Rotation.random(len(false), rng=rng).apply([1, 0, 0])
    errors[false] = axes * rng.uniform(25, 180, (len(false), 1))
    return (
        Rotation.from_rotvec(errors, degrees=True) * truth[pairs[:, 0]] * truth[pairs[:, 1]].inv()
    )


@pytest.mark.slow
def test_the_default_backs_no_wrong_frame_although_a_fifth_of_the_links_are_false():
    backed = 0
    for seed in range(100):
        rng = np.random.default_rng(seed)
        pairs = draw_mesh(rng)
        truth = Rotation.random(AGENTS, rng=rng)
        links = [{} for _ in range(AGENTS)]
        for (i, j), link in zip(pairs.tolist(), measure_links(pairs, truth, rng), strict=True):
            links[i][j] = link
            links[j][i] = link.inv()
        fused = tmesh.fuse([tmesh.Frames(own) for own in links])
        if fused.backed and fused.value:
            gauges = Rotation.concatenate([*fused.value.values()]).inv() * truth[[*fused.value]]
            assert np.degrees((gauges * gauges.mean().inv()).magnitude()).max() < 20, seed
            backed += len(fused.value)
    assert backed > 0.9 * 100 * AGENTS
