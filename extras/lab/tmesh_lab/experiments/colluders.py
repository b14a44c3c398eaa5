"""Radio meshes in which a few colluders try to turn one half against the other.

- ``wormhole``: two distant clusters of liars claim to be neighbours.
- ``wall``: the agents with most links across the middle falsify those, and fool the other ends.
- ``cliques``: scattered liars invent cliques of ten.
"""

import itertools
import math
from typing import NamedTuple

import numpy as np
from scipy.spatial import KDTree
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.simulation.adversaries.false_links import TURN_DEGREES
from tmesh.support import checks
from tmesh_lab.experiments.meshes import NOISE_DEGREES
from tmesh_lab.experiments.wide_meshes import DEGREE, WideMesh

#: The width of each field, as a share of the side of a square with its area.
WIDTHS = {"square": 1.0, "strip": 0.3}

_CLIQUE_SIZE = 10


class ColluderMesh(NamedTuple):
    """A lie, and the mesh in which it is told."""

    field: str  #: a key of `WIDTHS`
    lie: str
    liars: int
    agents: int = 1000
    degrees: float = TURN_DEGREES  #: the angle by which the liars turn one half

    def draw_mesh(self, seed: int) -> WideMesh:
        """Scatter the radios, and let the liars falsify or invent links across the middle."""
        rng = np.random.default_rng(seed)
        side = math.sqrt(self.agents * math.pi / DEGREE)
        width = WIDTHS[self.field]
        places = rng.random((self.agents, 2)) * [side / width, side * width]
        halves = (places[:, 0] > np.median(places[:, 0])).astype(np.int64)
        truth = Rotation.random(self.agents, rng=rng)
        pairs = KDTree(places).query_pairs(1, output_type="ndarray")

        crossing = pairs[halves[pairs[:, 0]] != halves[pairs[:, 1]]]
        cliques = self._choose_cliques(places, crossing, rng)
        is_liar = np.isin(np.arange(self.agents), np.concatenate(cliques))
        invented = [pair for clique in cliques for pair in itertools.combinations(clique, 2)]
        pairs = np.unique(np.sort(np.vstack([pairs, *invented])), axis=0)

        first, second = pairs.T
        is_falsified = is_liar[pairs].sum(axis=1) >= (1 if self.lie == "wall" else 2)
        angles = self.degrees * is_falsified * (halves[first] - halves[second])
        lies = Rotation.from_rotvec(np.outer(angles, [0, 0, 1]), degrees=True)
        noise = rng.normal(0, NOISE_DEGREES / math.sqrt(3), (len(pairs), 3))
        errors = Rotation.from_rotvec(noise, degrees=True) * lies
        rotations = truth[first] * errors * truth[second].inv()
        return WideMesh(pairs, rotations, truth, ~is_liar, angles == 0, places)

    def _choose_cliques(
        self, places: FloatArray, crossing: IntArray, rng: np.random.Generator
    ) -> list[IntArray]:
        """Return the liars, in groups that invent all links among their members."""
        checks.choice("lie", self.lie, ["wormhole", "wall", "cliques"])
        if self.lie == "wormhole":
            centres = places.max(axis=0) * [[0.25, 0.5], [0.75, 0.5]]
            return [np.unique(KDTree(places).query(centres, self.liars // 2)[1])]
        if self.lie == "wall":
            counts = np.bincount(crossing.ravel(), minlength=self.agents)
            return list(np.argsort(-counts, kind="stable")[: self.liars, None])
        liars = rng.choice(self.agents, self.liars, replace=False)
        return np.split(liars, range(_CLIQUE_SIZE, self.liars, _CLIQUE_SIZE))


#: The rows of the tables.
COLLUSIONS = (
    ColluderMesh("square", "wormhole", 8),
    ColluderMesh("square", "wormhole", 16),
    ColluderMesh("square", "wall", 10),
    ColluderMesh("square", "wall", 20),
    ColluderMesh("square", "cliques", 80),
    ColluderMesh("strip", "wall", 4),
    ColluderMesh("strip", "wormhole", 4),
    ColluderMesh("strip", "wormhole", 8),
    ColluderMesh("strip", "cliques", 30),
)
