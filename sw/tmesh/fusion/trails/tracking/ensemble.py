"""The filter's state during one tick: a checkpoint, unpacked for the nodes of its reports."""

import numpy as np

from tmesh.core.isa.relax import HEADING, HYPOTHESES, Table, Z
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.maps.sightings import Key
from tmesh.fusion.trails.graph.factor_graph import TrailSurvey
from tmesh.fusion.trails.graph.known import Known
from tmesh.fusion.trails.graph.measurements import pair_nodes
from tmesh.fusion.trails.graph.poses import (
    FULL_TURN,
    RADIAN,
    HypothesisPoses,
    round_angles,
    subtract_states,
    turn_points,
)
from tmesh.fusion.trails.graph.window import NEVER, Paths, find_median
from tmesh.fusion.trails.integrity.estimate import Solution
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
from tmesh.fusion.trails.messages.encoded_map import Reason
from tmesh.fusion.trails.messages.report import MILLI
from tmesh.fusion.trails.recipe import TrailRecipe

#: A checkpoint's integers for one unit of each coordinate.
_RESOLUTION = np.array([MILLI, MILLI, MILLI, 1, 10 * MILLI, 10 * MILLI])[:, None]

_MAX_ESTIMATE, _MAX_STEP, _MAX_OFFSET = (1 << 31) - 1, (1 << 16) - 1, 127

#: `Ensemble.draw_signs` gives independent draws for these purposes.
DRIFT_BEFORE, DRIFT_AFTER, START = range(3)


class Ensemble:
    """All hypotheses of the nodes of `paths`, followed by those of the absent robots.

    Hypothesis 0 is the estimate, and the others sample its error. Positions count from a point near
    the swarm, which is the `origin` in the map's frame.
    """

    def __init__(self, paths: Paths, checkpoint: Checkpoint | None, recipe: TrailRecipe) -> None:
        self.paths, self.recipe = paths, recipe
        stored = checkpoint.keys[:FLOOR] if checkpoint else []
        absent = [key for key in stored if isinstance(key, int) and key not in paths.index]
        self.keys: list[Key] = [*paths.keys, FLOOR, FRAME, *absent]
        self.nodes: Table = np.zeros(len(self.keys), NODE)
        self.nodes["since"] = self.nodes["time"] = -NEVER
        self.edges: Table = np.zeros(0, EDGE)  #: in the order of `pair_nodes`
        self.anchors = np.zeros(paths.nodes, np.bool_)
        self.count, self.misfit, self.anchored, self.backed = 0, 1.0, False, False
        if checkpoint:
            self._load(checkpoint)
        self.status = self.nodes["status"][: paths.nodes]  #: a view, for the nodes of `paths`
        #: (nodes, `STATE_SIZE`, hypotheses), in metres and steps of `FULL_TURN`
        self.states = np.zeros((len(self.keys), STATE_SIZE, HYPOTHESES))
        self.states[..., 1:] = self.nodes["offsets"] * self.nodes["steps"][..., None].astype(float)
        self.states += self.nodes["estimate"][..., None]
        self.states /= _RESOLUTION

    @property
    def poses(self) -> HypothesisPoses:
        """A copy of the poses of the nodes of `paths`."""
        return HypothesisPoses.from_states(self.states[: self.paths.nodes])

    @property
    def origin(self) -> IntArray:
        """The point of the map's frame from which positions count, in millimetres."""
        return np.array(self.nodes["point"][self.paths.frame])

    def to_known(self, nodes: BoolArray, usable: BoolArray, *, frozen: bool) -> Known:
        """Describe the marked `nodes` for a factor graph of the `usable` ones."""
        paths = self.paths
        since = np.where(usable, self.nodes["since"][: paths.nodes], NEVER)
        level = int(self.nodes["point"][paths.floor, Z]) if nodes[paths.floor] else None
        return Known(nodes, self.anchors & nodes, self.poses, since, self.origin, level, frozen)

    def draw_signs(self, purpose: int) -> FloatArray:
        """Draw ±1 for each entry of the states of `paths`, and 0 in hypothesis 0.

        The seed counts the checkpoints, so no author can choose it.
        """
        words = np.random.PCG64([self.count, purpose]).random_raw((self.paths.nodes, STATE_SIZE, 1))
        signs = 1.0 - 2.0 * np.unpackbits(words.astype("<u4").view(np.uint8), axis=2)
        signs[..., 0] = 0
        signs[self.paths.grounded, Z] = 0
        return np.asarray(signs, np.float64)

    def find_edges(self, ends: IntArray) -> Table:
        """Return the record of each edge between `ends` (m, 2). A new edge has the typical loss."""
        edges = np.zeros(len(ends), EDGE)
        edges["ends"], edges["loss"] = ends, MILLI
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
        """Forget the marked nodes of `paths`, with their edges."""
        self.status[lost] = Track.LOST
        self.edges = self.edges[~np.isin(self.edges["ends"], np.flatnonzero(lost)).any(axis=1)]

    def reset_scales(self, marked: BoolArray) -> None:
        """Forget what the filter has learned about the scales of the `marked` robots."""
        robots = np.flatnonzero(marked[: self.paths.robots])
        signs = self.draw_signs(START)[robots, SCALE]
        self.states[robots, SCALE] = signs * self.paths.noise.scale[robots, None]

    def adopt_solution(self, solution: Solution, chosen: BoolArray) -> None:
        """Track the `chosen` nodes from their poses in `solution`, which has the same frame."""
        paths, survey, nodes = self.paths, solution.survey, np.flatnonzero(chosen)
        self.reset_scales(chosen & (self.status == Track.LOST))
        signs = self.draw_signs(START)
        self.states[nodes, :SCALE] = solution.poses.to_states()[nodes]
        # A heading has drifted since the middle of its newest body, which no hypothesis shows yet.
        grants = solution.grants
        unseen = (grants.covariances - estimate_covariances(grants.samples))[
            nodes, HEADING, HEADING
        ]
        self.states[nodes, HEADING] += signs[nodes, HEADING] * np.sqrt(unseen)[:, None] * RADIAN
        self.drop_tracks(chosen)
        self.nodes["suspect"][nodes] = False
        self.status[nodes] = np.where(solution.grants.placed[nodes], Track.POSE, Track.POSITION)
        if chosen[paths.floor]:
            self.nodes["point"][paths.floor, Z] = survey.level
        edges = np.zeros(len(survey.ends), EDGE)
        edges["ends"], edges["time"] = survey.ends, find_newest(survey)
        edges["loss"] = np.rint(solution.check.losses * MILLI)
        is_tracked = (self.status[survey.ends] > Track.LOST).all(axis=1)
        self.store_edges(edges[is_tracked & chosen[survey.ends].any(axis=1)])

    def note_reasons(self, solution: Solution, searched: BoolArray) -> None:
        """Remember why `solution` gave no pose to some of the `searched` robots."""
        for robot, reason in solution.reasons.items():
            if searched[robot]:
                self.nodes["reason"][robot] = list(Reason).index(reason)
                self.nodes["suspect"][robot] |= solution.check.suspects[robot]

    def move_into_frame(self, hypotheses: slice) -> None:
        """Express all poses in the frame's node, as the first of `hypotheses` has it, or each."""
        poses, frame = HypothesisPoses.from_states(self.states), self.paths.frame
        moved = poses.move_into(poses.places[frame, :, hypotheses], poses.angles[frame, hypotheses])
        self.states[:, :SCALE] = moved.to_states()

    def move_origin(self) -> None:
        """Count positions and heights from the robots' median, so that they fit the core's bits."""
        paths, places = self.paths, self.states[:, :HEADING]
        robots = np.flatnonzero(self.nodes["status"] >= Track.UNCONFIRMED)
        if len(robots):
            shift = np.rint(find_median(places[robots, :, 0]) * MILLI).astype(np.int64)
            angles = round_angles(self.states[[paths.frame]])
            places[paths.frame] += turn_points(shift[None, :, None] / MILLI, angles)[0]
            places -= shift[:, None] / MILLI
            self.nodes["point"][paths.frame] += shift
        rise = round(places[paths.floor, Z, 0] * MILLI)
        self.nodes["point"][paths.floor, Z] -= rise
        places[paths.floor, Z] -= rise / MILLI
        places[paths.floor, :Z] = self.states[paths.floor, HEADING] = 0

    def to_checkpoint(self) -> Checkpoint:
        """Round the state, as that of the robots' newest odometry."""
        paths, nodes, edges = self.paths, self.nodes.copy(), self.edges.copy()
        robots = nodes[: paths.robots]
        robots["time"], robots["point"] = paths.newest_times, paths.newest_points
        robots["odometer"], robots["age"] = paths.odometers, 0
        nodes["age"][paths.nodes :] = np.minimum(nodes["age"][paths.nodes :], 254) + 1
        nodes["status"][nodes["age"] > self.recipe.max_absence] = Track.LOST

        states = self.states * _RESOLUTION * (nodes["status"] > Track.LOST)[:, None, None]
        offsets = subtract_states(states[..., 1:], states[..., :1])
        steps = np.ceil(np.abs(offsets).max(axis=2) / _MAX_OFFSET).clip(1, _MAX_STEP)
        nodes["estimate"] = np.rint(states[..., 0]).clip(-_MAX_ESTIMATE, _MAX_ESTIMATE)
        nodes["estimate"][:, HEADING] &= FULL_TURN - 1
        nodes["steps"] = steps
        nodes["offsets"] = np.rint(offsets / steps[..., None]).clip(-_MAX_OFFSET, _MAX_OFFSET)

        agents = [*range(paths.robots), *range(paths.nodes, len(nodes))]
        landmarks = paths.robots + np.flatnonzero(self.status[paths.robots : paths.floor])
        order = [*sorted(agents, key=self.keys.__getitem__), *landmarks, paths.floor, paths.frame]
        index = np.full(len(nodes), -1)
        index[order] = range(len(order))
        edges["age"] += 1
        edges = _renumber_edges(edges[edges["age"] <= self.recipe.max_edge_age], index)
        flags, keys = (paths.flat, self.anchored, self.backed), [self.keys[node] for node in order]
        return Checkpoint(self.count, round(self.misfit * MILLI), *flags, keys, nodes[order], edges)

    def _load(self, checkpoint: Checkpoint) -> None:
        """Take the records of `checkpoint`. A landmark that no report names is forgotten."""
        nodes = {key: node for node, key in enumerate(self.keys)}
        index = np.array([nodes.get(key, -1) for key in checkpoint.keys])
        self.nodes[index[index >= 0]] = checkpoint.nodes[index >= 0]
        self.store_edges(_renumber_edges(checkpoint.edges, index))
        self.count, self.misfit = checkpoint.count + 1, checkpoint.misfit / MILLI
        self.anchored, self.backed = checkpoint.anchored, checkpoint.backed


def find_newest(survey: TrailSurvey) -> IntArray:
    """Return the time of each edge's newest measurement."""
    times = np.full(len(survey.ends), -NEVER)
    np.maximum.at(times, survey.link_of_row, survey.rows.times)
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
