"""Random meshes with known true rotations, for measuring the fusion of frames."""

import dataclasses
import math

import networkx as nx
import numpy as np
from scipy.spatial import KDTree
from scipy.spatial.transform import Rotation

from tmesh.fusion import Frames
from tmesh.simulation.adversaries.false_links import LINK_LIES, Links
from tmesh.simulation.swarm.sensors import measure_links

#: The root mean square error of a link.
NOISE_DEGREES = 2.0

#: The range of 64 agents in the unit square. Other swarms keep the same density of neighbours.
RANGE_OF_64 = 0.3

#: Colluders that state no link.
MUTE = "mute"


@dataclasses.dataclass(frozen=True)
class FramesCase:
    """A test case for frames: the reported links, the true rotations, and the honest agents."""

    links: Links
    truth: Rotation
    honest: list[int]

    def to_evidence(self) -> list[Frames | None]:
        """Return each agent's reported links as evidence for `tmesh.fuse`; None for no links."""
        return [Frames(stated) if stated else None for stated in self.links]


def draw_mesh(agents: int, seed: int, liars: int = 0, lie: str = MUTE) -> FramesCase:
    """Generate a test case for fusing frames: a random geometric mesh with `liars` colluders.

    The honest agents are always connected. `lie` names the colluders' attack. It is `MUTE` if they
    report no links, or else a key of `tmesh.simulation.adversaries.false_links.LINK_LIES`.
    """
    rng = np.random.default_rng(seed)
    shuffled = rng.permutation(agents).tolist()
    colluders, honest = sorted(shuffled[:liars]), sorted(shuffled[liars:])
    while True:
        positions = rng.random((agents, 2))
        graph = nx.empty_graph(agents)
        graph.add_edges_from(KDTree(positions).query_pairs(RANGE_OF_64 * math.sqrt(64 / agents)))
        if nx.is_connected(graph.subgraph(honest)):
            break
    mesh = measure_graph(graph, rng)
    if lie == MUTE:
        for colluder in colluders:
            mesh.links[colluder].clear()
    else:
        LINK_LIES[lie](mesh.links, mesh.truth, positions, colluders, rng)
    return dataclasses.replace(mesh, honest=honest)


def measure_graph(graph: nx.Graph, rng: np.random.Generator) -> FramesCase:
    """Build an honest test case for frames on a graph with the nodes 0 to n − 1.

    Each agent gets a random true attitude, and each edge a noisy measurement of the relative
    rotation.
    """
    agents = list(range(len(graph)))
    truth = Rotation.random(len(agents), rng=rng)
    links = measure_links(truth, [np.sort(list(graph[i])) for i in agents], NOISE_DEGREES, rng)
    # Both ends share one error. That is the harder case: their mean does not lower the noise.
    for author in agents:
        for neighbour in links[author]:
            if neighbour < author:
                links[author][neighbour] = links[neighbour][author].inv()
    return FramesCase(links, truth, agents)
