"""GTSAM as a peer for maps: plain Levenberg–Marquardt, and graduated non-convexity (GNC)."""

import dataclasses
import math
from collections.abc import Mapping, Sequence
from typing import Any, Self

import networkx as nx
import numpy as np
from scipy.spatial.transform import RigidTransform

from tmesh_lab.experiments.poses.worlds import World
from tmesh_lab.experiments.solvers import import_gtsam
from tmesh_robots.simulation.site import compute_noise

#: The noise of a prior that only keeps the normal equations regular.
_LOOSE = 1e3


@dataclasses.dataclass(frozen=True)
class Problem:
    """A factor graph, the poses from which to start, and the agents among its keys."""

    factors: Any
    start: Any
    agents: Sequence[int]

    @classmethod
    def from_world(cls, world: World) -> Self:
        """State each sighting as bearing and range with its true noise, and start at the truth."""
        gtsam, site = import_gtsam(), world.survey.site
        factors, start, agents = gtsam.NonlinearFactorGraph(), gtsam.Values(), len(world.evidence)
        for node, pose in enumerate(site.targets.as_matrix()):
            is_agent = node < agents
            guess = gtsam.Pose3(pose) if is_agent else pose[:3, 3]
            prior = gtsam.PriorFactorPose3 if is_agent else gtsam.PriorFactorPoint3
            start.insert(node, guess)
            factors.add(
                prior(node, guess, gtsam.noiseModel.Isotropic.Sigma(3 + 3 * is_agent, _LOOSE))
            )
        nodes, places = {key: node for node, key in enumerate(site.keys)}, site.targets.translation
        for author, report in enumerate(world.evidence):
            for key, point in report.seen.items():
                # A false sighting may name a target that is out of range.
                distance = min(
                    math.dist(places[author], places[nodes[key]]),
                    report.sensor.max_range or math.inf,
                )
                along, across = compute_noise(report.sensor, distance)
                noise = gtsam.noiseModel.Diagonal.Sigmas([across / distance] * 2 + [along])
                sight = (
                    gtsam.BearingRangeFactor3D
                    if isinstance(key, str)
                    else gtsam.BearingRangeFactorPose3
                )
                factors.add(
                    sight(author, nodes[key], gtsam.Unit3(point), np.linalg.norm(point), noise)
                )
        return cls(factors, start, range(agents))

    @classmethod
    def from_links(
        cls, links: Mapping[tuple[int, int], RigidTransform], metres: float, radians: float
    ) -> Self:
        """State relative poses, and start at a breadth-first tree of the largest connected part."""
        gtsam, graph = import_gtsam(), nx.Graph(list(links))
        root = min(sorted(nx.connected_components(graph), key=len)[-1])
        poses = {root: RigidTransform.identity()}
        for i, j in nx.bfs_edges(graph, root):
            poses[j] = poses[i] * (links[i, j] if (i, j) in links else links[j, i].inv())
        factors, start = gtsam.NonlinearFactorGraph(), gtsam.Values()
        for agent, pose in poses.items():
            start.insert(agent, gtsam.Pose3(pose.as_matrix()))
        noise = gtsam.noiseModel.Diagonal.Sigmas([radians] * 3 + [metres] * 3)
        factors.add(gtsam.PriorFactorPose3(root, gtsam.Pose3(), noise))
        for (i, j), pose in links.items():
            if i in poses:
                factors.add(gtsam.BetweenFactorPose3(i, j, gtsam.Pose3(pose.as_matrix()), noise))
        return cls(factors, start, list(poses))

    def solve(self, *, robust: bool) -> Any:
        """Optimise with GTSAM's defaults: by GNC if `robust`, and else trusting every factor."""
        gtsam = import_gtsam()
        if robust:
            return gtsam.GncLMOptimizer(self.factors, self.start, gtsam.GncLMParams()).optimize()
        return gtsam.LevenbergMarquardtOptimizer(self.factors, self.start).optimize()

    def read_poses(self, solution: Any) -> dict[int, RigidTransform]:
        """Return the agents' poses in a result of `solve`."""
        matrices = [solution.atPose3(agent).matrix() for agent in self.agents]
        return dict(zip(self.agents, RigidTransform.from_matrix(matrices), strict=True))
