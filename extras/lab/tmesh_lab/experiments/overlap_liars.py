"""Corridors of teams, and liars who are the majority of one overlap.

They fool no honest sensor. They omit their links to honest agents, and invent links among
themselves, differently for each team. Only one of them, the *root*, hangs on honest agents in the
teams on one side, so the others' frames are turned there. On the other side, only the root's is.
"""

import itertools
import math
from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

import networkx as nx
import numpy as np
from scipy.spatial import KDTree
from scipy.spatial.transform import Rotation

from tmesh.consensus.genesis import Team
from tmesh.fusion import Frames
from tmesh.simulation.adversaries.false_links import TURN_DEGREES
from tmesh_lab.experiments.meshes import NOISE_DEGREES
from tmesh_lab.experiments.wide_meshes import DEGREE, WideMesh

#: A corridor's width lies between so many radio ranges.
_WIDTHS = 0.5, 2.5

#: So many honest members stay in the overlap, at least.
_HONEST = 2


def draw_corridor(agents: int, seed: int) -> WideMesh:
    """Space honest radios evenly along a corridor, at random distances from its walls."""
    rng = np.random.default_rng(seed)
    width = rng.uniform(*_WIDTHS)
    reach = 2 * min(1, math.pi / 2 / (width + 0.8))  # the mean length that a radio's range covers
    places = np.c_[np.arange(agents) * reach / DEGREE, width * rng.random(agents)]
    pairs = KDTree(places).query_pairs(1, output_type="ndarray")
    truth = Rotation.random(agents, rng=rng)
    noise = rng.normal(0, NOISE_DEGREES / math.sqrt(3), (len(pairs), 3))
    errors = Rotation.from_rotvec(noise, degrees=True)
    rotations = truth[pairs[:, 0]] * errors * truth[pairs[:, 1]].inv()
    everyone = np.ones(agents, np.bool_)
    return WideMesh(pairs, rotations, truth, everyone, np.ones(len(pairs), np.bool_), places)


class OverlapLie(NamedTuple):
    """The liars in the overlap of two teams. The first liar is the root."""

    middle: float  #: the mean of both teams' agent numbers, which ascend along the corridor
    liars: Sequence[int]

    def falsify_report(self, agent: int, team: Team, report: Frames, truth: Rotation) -> Frames:
        """Return the report that an agent gives to a team in place of its true one."""
        if agent not in self.liars:
            return report
        is_left = np.mean(team.agents) < self.middle
        sign = 1 if is_left else -1
        turn = Rotation.from_euler("z", sign * TURN_DEGREES, degrees=True)
        truthful = self.liars[:1] if is_left else self.liars[1:]
        claims = {a: truth[a] if a in truthful else truth[a] * turn for a in self.liars}
        links = dict(report.links) if agent in truthful else {}
        fellows = (a for a in self.liars if a != agent and a in team.agents)
        links |= {a: claims[agent] * claims[a].inv() for a in fellows}
        return Frames(links)


def choose_liars(mesh: WideMesh, teams: Sequence[Team], seed: int) -> OverlapLie | None:
    """Draw a majority of one overlap that each team tolerates, or return None if there is none.

    The liars are those of its agents that are in most teams, so they may hold thinner overlaps too.
    The honest members of each team stay connected, so the liars hold no narrow place.
    """
    rng = np.random.default_rng(seed)
    graph = nx.Graph(mesh.pairs.tolist())
    memberships = Counter(agent for team in teams for agent in team.agents)
    pairs = list(itertools.combinations(teams, 2))
    for first, second in (pairs[place] for place in rng.permutation(len(pairs))):
        shared = sorted(set(first.agents) & set(second.agents))
        ranked = sorted(rng.permutation(shared).tolist(), key=memberships.__getitem__)
        liars = ranked[(len(shared) - 1) // 2 :]
        if len(shared) - len(liars) < _HONEST:
            continue
        if any(len(set(liars) & set(team.agents)) > team.deciders.faults for team in teams):
            continue
        honest = (graph.subgraph(set(team.agents) - set(liars)) for team in teams)
        if all(map(nx.is_connected, honest)):
            middle = (np.mean(first.agents) + np.mean(second.agents)) / 2
            return OverlapLie(float(middle), liars)
    return None
