"""The filter's state during one tick: a checkpoint, unpacked for the nodes of its reports."""

import dataclasses
import functools

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph, build_factor_graph
from tmesh_robots.poses.trails.graph.known import Known, find_anchors
from tmesh_robots.poses.trails.graph.poses import RADIAN, XYZ, move_in_place, round_poses, to_signs
from tmesh_robots.poses.trails.graph.residuals import pair_nodes
from tmesh_robots.poses.trails.graph.tables import join_tables
from tmesh_robots.poses.trails.graph.window import NEVER, Window
from tmesh_robots.poses.trails.integrity.estimate import SwarmEstimate
from tmesh_robots.poses.trails.integrity.gps_errors import NO_DISPLACEMENT
from tmesh_robots.poses.trails.messages.checkpoint import (
    EDGE,
    FULL_POSE,
    LOST,
    POSITION_ONLY,
    SCALE,
    STATE_SIZE,
    Checkpoint,
)
from tmesh_robots.poses.trails.messages.encoded_map import REASONS
from tmesh_robots.poses.trails.messages.report import MILLI
from tmesh_robots.poses.trails.tracking.layers import ENSEMBLE, IS_SAMPLED, TWINS, seed_bank
from tmesh_robots.poses.trails.tracking.packing import (
    pack_nodes,
    renumber_edges,
    round_halves,
    sort_edges,
    unpack_checkpoint,
)
from tmesh_robots.poses.trails.tracking.parameters import TrackingParams
from tmesh_robots.relax.commands import BIAS, HEADING, Table, Z

#: A count has 32 bits.
_MAX_COUNT = (1 << 32) - 1

#: `Ensemble.draw_signs` gives independent draws for these purposes.
DRIFT_BEFORE, DRIFT_AFTER, START = range(3)


class Ensemble:
    """All hypotheses of the nodes of `window`, followed by those of the absent robots.

    Positions count from a point near the swarm, which is the `origin` in the map's frame. A step of
    the tick changes only its `copy`. It may write to `nodes` and `states`, and replaces all else.
    """

    def __init__(
        self, window: Window, checkpoint: Checkpoint | None, params: TrackingParams
    ) -> None:
        self.window, self.params = window, params
        self.keys, nodes, states, self.peaks, self.edges = unpack_checkpoint(
            checkpoint, (*window.keys,)
        )
        self.nodes, self.states = join_tables(nodes), states
        self.stored = states  #: those of the checkpoint
        self.anchors = np.zeros(window.nodes, np.bool_)
        self.count, self.misfit, self.anchored, self.backed = 0, 1.0, False, False
        self.displacement = NO_DISPLACEMENT  #: by the lasting errors of GPS
        self.presumed = window.presumed  #: as in the window, but with the absent agents
        if checkpoint:
            self.presumed |= checkpoint.presumed and checkpoint.presumed - {*window.agents}
            self.count = min(checkpoint.count + 1, _MAX_COUNT)
            self.misfit = checkpoint.misfit / MILLI
            self.anchored, self.backed = checkpoint.anchored, checkpoint.backed
            self.displacement = checkpoint.displacement.astype(np.float64)

    @property
    def present(self) -> Table:
        """A view of the records of the nodes of `window`."""
        return self.nodes[: self.window.nodes]

    @property
    def status(self) -> Table:
        """A view of their status."""
        return self.nodes["status"][: self.window.nodes]

    @property
    def layers(self) -> FloatArray:
        """A view of their states."""
        return self.states[:, : self.window.nodes]

    @property
    def poses(self) -> FloatArray:
        """A copy of their poses in the ensemble."""
        return round_poses(self.layers[ENSEMBLE])

    @property
    def origin(self) -> IntArray:
        """The point of the map's frame from which positions count, in millimetres."""
        return np.array(self.nodes["point"][self.window.frame])

    @property
    def clear_window(self) -> Window:
        """The window without the ranges that a wall lengthens."""
        ends = self.edges["ends"][self.edges["excess"] > 0].astype(np.int64)
        return self.window.drop_ranges(ends) if len(ends) else self.window

    def copy(self) -> "Ensemble":
        """Return an ensemble that can change without this one."""
        other = object.__new__(Ensemble)
        vars(other).update(vars(self), nodes=join_tables(self.nodes), states=self.states.copy())
        return other

    def to_known(self, nodes: BoolArray, usable: BoolArray, *, frozen: bool) -> Known:
        """Describe the marked `nodes` for a factor graph of the `usable` ones."""
        floor, since = self.window.floor, np.where(usable, self.present["since"], NEVER)
        level = int(self.nodes["point"][floor, Z]) if nodes[floor] else None
        poses = self.layers[ENSEMBLE, :, :SCALE]
        return Known(nodes, self.anchors & nodes, poses, since, self.origin, level, frozen)

    def build_whole_graph(self) -> FactorGraph:
        """Build the graph of the tracked nodes from all keyframes, with only the anchors fixed."""
        known = self.to_known(self.anchors, self.status > LOST, frozen=True)
        known = dataclasses.replace(known, level=int(self.nodes["point"][self.window.floor, Z]))
        return build_factor_graph(self.window, known, self.params)

    def draw_signs(self, purpose: int) -> FloatArray:
        """Draw ±1 for each entry of a layer of `window`, but 0 for hypothesis 0. Do not write.

        The seed counts the checkpoints, so no author can choose it.
        """
        return _draw_signs(self.count, purpose, self.window.nodes)

    def find_edges(self, ends: IntArray) -> Table:
        """Return the record of each edge between `ends` (m, 2). A new edge has the typical loss."""
        edges = np.zeros(len(ends), EDGE)
        edges["ends"], edges["time"] = ends, self.nodes["time"][ends].max(axis=1)
        edges["loss"], edges["age"] = MILLI, self.params.max_edge_age
        edges = sort_edges(join_tables(self.edges, edges))
        pairs = pair_nodes(*edges["ends"].T.astype(np.int64))
        return edges.take(pairs.searchsorted(pair_nodes(*ends.T)))

    def store_edges(self, edges: Table) -> None:
        """Add `edges`, in place of those with the same ends."""
        self.edges = sort_edges(join_tables(edges, self.edges))

    def drop_tracks(self, lost: BoolArray) -> None:
        """Forget the marked nodes of `window`, with their edges."""
        if np.count_nonzero(lost):
            self.status[lost] = LOST
            self.drop_edges(lost)

    def drop_edges(self, nodes: BoolArray) -> None:
        """Forget the edges of the marked `nodes`, and the walls on them."""
        self.edges = self.edges[~np.isin(self.edges["ends"], np.flatnonzero(nodes)).any(axis=1)]

    def reset_scales(self, marked: BoolArray) -> None:
        """Forget what the filter has learned about the scales of the `marked` robots."""
        robots = np.flatnonzero(marked[: self.window.robots])
        signs = self.draw_signs(START)[robots, SCALE] * IS_SAMPLED
        self.states[:, robots, SCALE] = signs * self.window.noise["scale"][robots, None]

    def adopt_nodes(self, estimate: SwarmEstimate, chosen: BoolArray) -> None:
        """Track the `chosen` nodes from their poses in `estimate`, which has the same frame."""
        window, graph, nodes = self.window, estimate.graph, np.flatnonzero(chosen)
        self.reset_scales(chosen & (self.status == LOST))
        self.states[:, nodes, :SCALE] = seed_bank(estimate.poses[nodes])
        self.add_unseen_yaw(estimate.unseen_yaw * chosen, ENSEMBLE)
        walled = self.edges[self.edges["excess"] > 0]  # `estimate` has left their ranges out
        self.drop_tracks(chosen)
        self.nodes["suspect"][nodes] = False
        self.status[nodes] = np.where(estimate.grants.has_pose[nodes], FULL_POSE, POSITION_ONLY)
        if chosen[window.floor]:
            self.nodes["point"][window.floor, Z] = graph.level
        edges = np.zeros(len(graph.ends), EDGE)
        edges["ends"], edges["time"] = graph.ends, find_newest(graph)
        edges["loss"] = np.rint(estimate.fit.losses * MILLI)
        is_tracked = (self.status[graph.ends] > LOST).all(axis=1)
        self.store_edges(edges[is_tracked & chosen[graph.ends].any(axis=1)])
        self.store_edges(walled)

    def add_unseen_yaw(self, variances: FloatArray, layer: int) -> None:
        """Add each heading's drift that no sample shows. The twins' longer bodies have more."""
        length = self.params.pieces / self.params.bank_pieces if layer == TWINS else 1
        sigmas = np.sqrt(length * variances) * RADIAN
        self.layers[layer, :, HEADING] += self.draw_signs(START)[:, HEADING] * sigmas[:, None]

    def note_reasons(self, estimate: SwarmEstimate, searched: BoolArray) -> None:
        """Remember why `estimate` gave no pose to some of the `searched` robots."""
        suspects = estimate.fit.suspects
        if estimate.graph.is_join:  # it takes the known poses as exact, but liars may drag them
            suspects = suspects & estimate.fit.contradicted[: len(suspects)]
        for robot, reason in estimate.grants.reasons.items():
            if searched[robot]:
                self.nodes["reason"][robot] = REASONS.index(reason)
                self.nodes["suspect"][robot] |= suspects[robot]

    def move_into_frame(self, *, each: bool) -> None:
        """Express all poses in the frame's node, as the estimate or `each` hypothesis has it."""
        frames = self.states[:, self.window.frame]
        origins = frames.copy() if each else [frames[ENSEMBLE, :, :1].copy()] * 3
        for states, frame in zip(self.states, origins, strict=True):
            move_in_place(states, frame)

    def place_anchors(self) -> None:
        """Fix the surveyed anchors in all hypotheses, if more than f robots measure any."""
        window, (anchors, points) = self.window, find_anchors(self.window)
        names = {window.keys[node] for node in np.flatnonzero(anchors)}
        if sum(not names.isdisjoint(report.targets) for report in window.reports) > window.faults:
            self.move_into_frame(each=True)
            anchors[window.floor :], points[window.floor :] = True, self.origin
            self.nodes["point"][window.floor, Z] = self.origin[Z]
            nodes = np.flatnonzero(anchors)
            new = nodes[self.status[nodes] == LOST]
            signs = self.draw_signs(START)[new, BIAS] * IS_SAMPLED
            self.states[:, new, BIAS] = signs * window.noise["bias"].min()
            self.states[:, nodes, XYZ] = (points[nodes] - self.origin)[..., None] / MILLI
            self.anchors, self.status[nodes] = anchors, POSITION_ONLY

    def to_checkpoint(self, track: str) -> Checkpoint:
        """Round the state, as that of the robots' newest odometry."""
        window, nodes, edges = self.window, join_tables(self.nodes), join_tables(self.edges)
        robots, absent, latest = nodes[: window.robots], nodes[window.nodes :], window.latest
        robots["time"], robots["point"] = latest["time"], latest["odometry"]
        robots["odometer"], robots["age"] = latest["odometer"], 0
        absent["age"] = np.minimum(absent["age"], 254) + 1
        nodes["status"][nodes["age"] > self.params.max_absence] = LOST
        records = pack_nodes(nodes, self.states, self.peaks * self.params.peak_decay)

        agents = [*range(window.robots), *range(window.nodes, len(nodes))]
        landmarks = window.robots + self.status[window.robots : window.floor].nonzero()[0]
        order = [*sorted(agents, key=self.keys.__getitem__), *landmarks, window.floor, window.frame]
        index = np.full(len(nodes), -1)
        index[order] = np.arange(len(order))
        edges["age"] += 1
        edges = renumber_edges(edges.compress(edges["age"] <= self.params.max_edge_age), index)
        flags, keys = (window.flat, self.anchored, self.backed), [self.keys[node] for node in order]
        tables = records.take(order), edges, round_halves(self.displacement)
        presumed = frozenset(i for i in self.presumed if nodes["status"][self.keys.index(i)] > LOST)
        misfit = round(self.misfit * MILLI)
        return Checkpoint(self.count, misfit, *flags, keys, *tables, track, presumed=presumed)


def find_newest(graph: FactorGraph) -> IntArray:
    """Return the time of each edge's newest measurement."""
    times = np.full(len(graph.ends), -NEVER)
    np.maximum.at(times, graph.edge_of_residual, graph.residuals.times)
    return times


@functools.lru_cache(maxsize=6)  # several ticks start from one checkpoint
def _draw_signs(count: int, purpose: int, nodes: int) -> FloatArray:
    signs = to_signs(np.random.PCG64([count, purpose]).random_raw((nodes, STATE_SIZE, 1)))
    signs[..., 0] = 0
    return signs
