"""The filter's state during one tick: a checkpoint, unpacked for the nodes of its reports."""

import copy

import numpy as np

from tmesh.core.isa.relax import BIAS, HEADING, Table, Z
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.maps.sightings import Key
from tmesh.fusion.trails.graph.factor_graph import FactorGraph
from tmesh.fusion.trails.graph.known import Known, find_anchors
from tmesh.fusion.trails.graph.poses import (
    RADIAN,
    XYZ,
    move_into,
    rotate_points,
    round_angles,
    round_poses,
    to_signs,
)
from tmesh.fusion.trails.graph.ranks import find_median
from tmesh.fusion.trails.graph.residuals import pair_nodes
from tmesh.fusion.trails.graph.window import NEVER, Window
from tmesh.fusion.trails.integrity.estimate import SwarmEstimate
from tmesh.fusion.trails.integrity.gps_errors import NO_DISPLACEMENT, displace_points
from tmesh.fusion.trails.integrity.spread import estimate_covariances
from tmesh.fusion.trails.messages.checkpoint import (
    EDGE,
    FLOOR,
    FRAME,
    NODE,
    SCALE,
    STATE_SIZE,
    Checkpoint,
    Track,
)
from tmesh.fusion.trails.messages.encoded_map import REASONS
from tmesh.fusion.trails.messages.report import MILLI
from tmesh.fusion.trails.tracking.layers import (
    ENSEMBLE,
    pack_states,
    round_halves,
    seed_bank,
    unpack_states,
)
from tmesh.fusion.trails.tracking.parameters import TrackingParams

#: A count has 32 bits, and no sum of points overflows.
_MAX_COUNT, _MAX_POINT = (1 << 32) - 1, 1 << 40

#: `Ensemble.draw_signs` gives independent draws for these purposes.
DRIFT_BEFORE, DRIFT_AFTER, START = range(3)


class Ensemble:
    """All hypotheses of the nodes of `window`, followed by those of the absent robots.

    Positions count from a point near the swarm, which is the `origin` in the map's frame. A step of
    the tick changes only its `copy`.
    """

    def __init__(
        self, window: Window, checkpoint: Checkpoint | None, params: TrackingParams
    ) -> None:
        self.window, self.params = window, params
        stored = checkpoint.keys[:FLOOR] if checkpoint else []
        absent = [key for key in stored if isinstance(key, int) and key not in window.index]
        self.keys: list[Key] = [*window.keys, FLOOR, FRAME, *absent]
        self.nodes: Table = np.zeros(len(self.keys), NODE)
        self.nodes["since"] = self.nodes["time"] = -NEVER
        self.edges: Table = np.zeros(0, EDGE)  #: in the order of `pair_nodes`
        self.anchors = np.zeros(window.nodes, np.bool_)
        self.count, self.misfit, self.anchored, self.backed = 0, 1.0, False, False
        self.displacement = NO_DISPLACEMENT  #: by the lasting errors of GPS
        if checkpoint:
            self._load(checkpoint)
        self.states = unpack_states(self.nodes)  #: in metres and steps of `FULL_TURN`
        if checkpoint and not checkpoint.has_bank:
            self.states = seed_bank(self.states)

    @property
    def present(self) -> Table:
        """A view of the records of the nodes of `window`."""
        return self.nodes[: self.window.nodes]

    @property
    def status(self) -> Table:
        """A view of their `Track`."""
        return self.nodes["status"][: self.window.nodes]

    @property
    def poses(self) -> FloatArray:
        """A copy of their poses in the ensemble."""
        return round_poses(self.states[: self.window.nodes, :, ENSEMBLE])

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
        other = copy.copy(self)  # the other arrays are only ever replaced
        other.nodes, other.states = self.nodes.copy(), self.states.copy()
        return other

    def to_known(self, nodes: BoolArray, usable: BoolArray, *, frozen: bool) -> Known:
        """Describe the marked `nodes` for a factor graph of the `usable` ones."""
        floor, since = self.window.floor, np.where(usable, self.present["since"], NEVER)
        level = int(self.nodes["point"][floor, Z]) if nodes[floor] else None
        return Known(nodes, self.anchors & nodes, self.poses, since, self.origin, level, frozen)

    def draw_signs(self, purpose: int) -> FloatArray:
        """Draw ±1 for each entry of the states of `window`, but 0 for each estimate.

        The seed counts the checkpoints, so no author can choose it.
        """
        generator = np.random.PCG64([self.count, purpose])
        signs = to_signs(generator.random_raw((self.window.nodes, STATE_SIZE, 1)))
        signs[..., 0] = 0
        signs[self.window.grounded, Z] = 0
        return np.dstack([signs, 0 * signs, signs])

    def find_edges(self, ends: IntArray) -> Table:
        """Return the record of each edge between `ends` (m, 2). A new edge has the typical loss."""
        edges = np.zeros(len(ends), EDGE)
        edges["ends"], edges["loss"], edges["age"] = ends, MILLI, self.params.max_edge_age
        edges["time"] = self.nodes["time"][ends].max(axis=1)
        if len(self.edges):
            wanted, stored = pair_nodes(*ends.T), _to_pairs(self.edges)
            index = np.minimum(np.searchsorted(stored, wanted), len(stored) - 1)
            is_stored = stored[index] == wanted
            edges[is_stored] = self.edges[index[is_stored]]
        return edges

    def store_edges(self, edges: Table) -> None:
        """Add `edges`, in place of those with the same ends."""
        both = np.concatenate([edges, self.edges])
        self.edges = both[np.unique(_to_pairs(both), return_index=True)[1]]

    def drop_tracks(self, lost: BoolArray) -> None:
        """Forget the marked nodes of `window`, with their edges."""
        if lost.any():
            self.status[lost] = Track.LOST
            self.edges = self.edges[~np.isin(self.edges["ends"], np.flatnonzero(lost)).any(axis=1)]

    def reset_scales(self, marked: BoolArray) -> None:
        """Forget what the filter has learned about the scales of the `marked` robots."""
        robots = np.flatnonzero(marked[: self.window.robots])
        signs = self.draw_signs(START)[robots, SCALE]
        self.states[robots, SCALE] = signs * self.window.noise.scale[robots, None]

    def adopt_nodes(self, estimate: SwarmEstimate, chosen: BoolArray) -> None:
        """Track the `chosen` nodes from their poses in `estimate`, which has the same frame."""
        window, graph, nodes = self.window, estimate.graph, np.flatnonzero(chosen)
        self.reset_scales(chosen & (self.status == Track.LOST))
        self.states[nodes, :SCALE] = seed_bank(estimate.poses[nodes])
        self.add_unseen_yaw(estimate, chosen, ENSEMBLE)
        self.drop_tracks(chosen)
        self.nodes["suspect"][nodes] = False
        self.status[nodes] = np.where(estimate.grants.has_pose[nodes], Track.POSE, Track.POSITION)
        if chosen[window.floor]:
            self.nodes["point"][window.floor, Z] = graph.level
        edges = np.zeros(len(graph.ends), EDGE)
        edges["ends"], edges["time"] = graph.ends, find_newest(graph)
        edges["loss"] = np.rint(estimate.fit.losses * MILLI)
        is_tracked = (self.status[graph.ends] > Track.LOST).all(axis=1)
        self.store_edges(edges[is_tracked & chosen[graph.ends].any(axis=1)])

    def add_unseen_yaw(self, estimate: SwarmEstimate, chosen: BoolArray, among: slice) -> None:
        """Add each heading's drift since the middle of its newest body, which no sample shows."""
        nodes, signs = np.flatnonzero(chosen), self.draw_signs(START)[:, HEADING, among]
        unseen = estimate.covariances - estimate_covariances(estimate.samples)
        sigmas = np.sqrt(unseen[nodes, HEADING, HEADING])
        self.states[nodes, HEADING, among] += signs[nodes] * sigmas[:, None] * RADIAN

    def note_reasons(self, estimate: SwarmEstimate, searched: BoolArray) -> None:
        """Remember why `estimate` gave no pose to some of the `searched` robots."""
        for robot, reason in estimate.grants.reasons.items():
            if searched[robot]:
                self.nodes["reason"][robot] = REASONS.index(reason)
                self.nodes["suspect"][robot] |= estimate.fit.suspects[robot]

    def move_into_frame(self, hypotheses: slice) -> None:
        """Express all poses in the frame's node, as hypothesis 0 has it, or as each has it."""
        frame = self.states[self.window.frame, :, hypotheses]
        self.states[:, :SCALE] = move_into(self.states, frame)

    def place_anchors(self) -> None:
        """Fix the surveyed anchors in all hypotheses, if more than f robots measure any."""
        window, (anchors, points) = self.window, find_anchors(self.window)
        names = {window.keys[node] for node in np.flatnonzero(anchors)}
        if sum(not names.isdisjoint(report.targets) for report in window.reports) > window.faults:
            self.move_into_frame(slice(None))
            anchors[window.floor :], points[window.floor :] = True, self.origin
            self.nodes["point"][window.floor, Z] = self.origin[Z]
            nodes = np.flatnonzero(anchors)
            new = nodes[self.status[nodes] == Track.LOST]
            self.states[new, BIAS] = self.draw_signs(START)[new, BIAS] * window.noise.bias.min()
            self.states[nodes, XYZ] = (points[nodes] - self.origin)[..., None] / MILLI
            self.anchors, self.status[nodes] = anchors, Track.POSITION

    def move_origin(self) -> None:
        """Count positions and heights from the robots' median, so that they fit the core's bits."""
        window, positions = self.window, self.states[:, XYZ]
        robots = np.flatnonzero(self.nodes["status"] >= Track.UNCONFIRMED)
        if len(robots):
            shift = np.rint(find_median(positions[robots, :, 0]) * MILLI).astype(np.int64)
            angles = round_angles(self.states[[window.frame]])
            positions[window.frame] += rotate_points(shift[None, :, None] / MILLI, angles)[0]
            positions -= shift[:, None] / MILLI
            self.nodes["point"][window.frame] += shift
            [self.displacement] = displace_points(self.displacement, shift[None] / MILLI)
        rise = round(positions[window.floor, Z, 0] * MILLI)
        self.nodes["point"][window.floor, Z] -= rise
        positions[window.floor, Z] -= rise / MILLI
        positions[window.floor, :Z] = self.states[window.floor, HEADING] = 0

    def to_checkpoint(self) -> Checkpoint:
        """Round the state, as that of the robots' newest odometry."""
        window, nodes, edges = self.window, self.nodes.copy(), self.edges.copy()
        robots = nodes[: window.robots]
        robots["time"], robots["point"] = window.newest_times, window.newest_points
        robots["odometer"], robots["age"] = window.odometers, 0
        nodes["age"][window.nodes :] = np.minimum(nodes["age"][window.nodes :], 254) + 1
        nodes["status"][nodes["age"] > self.params.max_absence] = Track.LOST
        nodes["peaks"] = round_halves(nodes["peaks"].astype(np.float64) * self.params.peak_decay)
        pack_states(self.states * (nodes["status"] > Track.LOST)[:, None, None], nodes)

        agents = [*range(window.robots), *range(window.nodes, len(nodes))]
        landmarks = window.robots + np.flatnonzero(self.status[window.robots : window.floor])
        order = [*sorted(agents, key=self.keys.__getitem__), *landmarks, window.floor, window.frame]
        index = np.full(len(nodes), -1)
        index[order] = range(len(order))
        edges["age"] += 1
        edges = _renumber_edges(edges[edges["age"] <= self.params.max_edge_age], index)
        flags, keys = (window.flat, self.anchored, self.backed), [self.keys[node] for node in order]
        tables = nodes[order], edges, round_halves(self.displacement)
        return Checkpoint(self.count, round(self.misfit * MILLI), *flags, keys, *tables)

    def _load(self, checkpoint: Checkpoint) -> None:
        """Take the records of `checkpoint`. A landmark that no report names is forgotten."""
        nodes = {key: node for node, key in enumerate(self.keys)}
        index = np.array([nodes.get(key, -1) for key in checkpoint.keys])
        edges = np.zeros(len(checkpoint.edges), EDGE)  # an old version has fewer fields
        edges[list(checkpoint.edges.dtype.names or ())] = checkpoint.edges
        records = self.nodes[list(checkpoint.nodes.dtype.names or ())]
        records[index[index >= 0]] = checkpoint.nodes[index >= 0]
        self.store_edges(_renumber_edges(edges, index))
        self.nodes["point"] = self.nodes["point"].clip(-_MAX_POINT, _MAX_POINT)
        self.count, self.misfit = min(checkpoint.count + 1, _MAX_COUNT), checkpoint.misfit / MILLI
        self.anchored, self.backed = checkpoint.anchored, checkpoint.backed
        self.displacement = checkpoint.displacement.astype(np.float64)


def find_newest(graph: FactorGraph) -> IntArray:
    """Return the time of each edge's newest measurement."""
    times = np.full(len(graph.ends), -NEVER)
    np.maximum.at(times, graph.edge_of_residual, graph.residuals.times)
    return times


def _to_pairs(edges: Table) -> IntArray:
    return pair_nodes(*edges["ends"].T.astype(np.int64))


def _renumber_edges(edges: Table, index: IntArray) -> Table:
    """Give each end its new `index`, and drop the edges of nodes that have −1."""
    ends = index[edges["ends"]]
    is_kept = np.minimum(*ends.T) >= 0
    kept = edges[is_kept]
    kept["ends"] = ends[is_kept]
    return kept
