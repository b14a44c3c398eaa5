"""Small meshes with a known truth, for the tests of the solver's stages."""

import networkx as nx
import numpy as np
from scipy.spatial.transform import Rotation

from tests.sw.fusion.builders import to_batch
from tmesh.fusion.sheaf.links import Links

#: The default tolerance of 8°, as a squared chord.
LIMIT = (2 * np.sin(np.radians(4))) ** 2


def list_pairs(graph):
    """Return a graph's edges (m, 2), the lower end first."""
    return np.sort(nx.convert_node_labels_to_integers(graph, ordering="sorted").edges)


def turn_by(degrees):
    return Rotation.from_rotvec(np.outer(degrees, [0, 0, 1]), degrees=True)


def build_links(pairs, rotations):
    return Links.from_rotations(pairs.max() + 1, pairs.T.copy(), to_batch(rotations), LIMIT)


def measure_links(pairs, lies=0, noise=1, seed=0, *, flat=False):
    """Return rotations with that noise and lie about z in degrees, and the true frames."""
    rng = np.random.default_rng(seed)
    agents = pairs.max() + 1
    truth = turn_by(rng.uniform(0, 360, agents)) if flat else Rotation.random(agents, rng=rng)
    ones = np.ones(len(pairs))
    errors = rng.normal(0, np.outer(noise * ones, [0, 0, 1] if flat else [3**-0.5] * 3))
    errors = Rotation.from_rotvec(errors, degrees=True) * turn_by(lies * ones)
    return truth[pairs[:, 0]] * errors * truth[pairs[:, 1]].inv(), truth


def draw_lies(count, share, seed=0):
    """Return a random yaw for about a `share` of the links, and 0 for the others."""
    rng = np.random.default_rng(seed)
    return (rng.random(count) < share) * rng.uniform(20, 340, count)
