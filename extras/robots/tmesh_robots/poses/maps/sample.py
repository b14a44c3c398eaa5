"""A small swarm for a map, with which a node compiles and checks its kernels."""

from typing import Any

import numpy as np
from scipy.spatial.transform import RigidTransform, Rotation

from tmesh.fusion.graphs.walks import Adjacency
from tmesh.fusion.samples import SampleSwarm
from tmesh_robots.poses.maps.sightings import Sightings


def sight_sample(*, anchored: bool) -> list[Sightings]:
    """Return five views with small errors, in which agent 3 lies about half of what it sees."""
    places = np.array(
        [[0, 0, 0], [9, 1, 2], [2, 8, 1], [10, 9, 3], [5, 4, 6], [5, 3, 0], [14, 2, 1]]
    )
    turns = [Rotation.from_quat([i, 2 - i, i * i, 3]) for i in range(5)]
    views = []
    for i, turn in enumerate(turns):
        seen: dict[Any, Any] = {}
        for j, key in enumerate([*range(5), "pad", "mast"]):
            error = np.array([i - j, j % 3, 1]) / 100 + (4 * j if i == 3 and j % 2 == 0 else 0)
            seen[key] = turn.inv().apply(places[j] - places[i]) + error
        del seen[i]
        if anchored and i:
            seen[i - 1] = RigidTransform.from_components(seen[i - 1], turn.inv() * turns[i - 1])
        # Two parts of one `up` are equal. Unrounded, the processor's last bit would break that tie.
        up = turn.inv().apply([0, 0, 1]).round(9)
        position = 10 * (i == 1) + places[i] + [4e5, 5e6, i / 4]
        views.append(
            Sightings(seen, None, up, position, {"pad": 0.1}) if anchored else Sightings(seen)
        )
    return views


def compile_bridge_check() -> None:
    """Compile the kernel that only a mesh with a bridge needs."""
    link = Adjacency.from_ends(2, np.array([[0], [1]]))
    link.span_forest(np.ones(1, np.bool_)).sum_subtrees(np.ones(2, np.int64))


SAMPLES = {
    "map": SampleSwarm(lambda: sight_sample(anchored=False), "d00b03aa41873e59"),
    "anchored map": SampleSwarm(lambda: sight_sample(anchored=True), "4eed4bf42c98a495"),
}
