"""The tests that withhold a pose, and all reasons, in the order of the robots' method.md's table.

Each test returns its `Grants`. A robot gets its pose if all tests grant it. Otherwise it gets the
first reason that any test names for it. A test may name a reason for a robot that it lets pass.
"""

import collections
import functools
from collections.abc import Iterable

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.integrity.backing import find_backing
from tmesh_robots.poses.trails.integrity.estimate import Grants, SwarmEstimate
from tmesh_robots.poses.trails.integrity.observability import is_rigid, mark_formation, mark_sparse
from tmesh_robots.poses.trails.integrity.one_sided import mark_one_sided
from tmesh_robots.poses.trails.integrity.outliers import GraphFit
from tmesh_robots.poses.trails.integrity.parameters import IntegrityParams
from tmesh_robots.poses.trails.integrity.rivals import Rivals
from tmesh_robots.poses.trails.integrity.spread import Sharpness
from tmesh_robots.poses.trails.messages.checkpoint import (
    FULL_POSE,
    LOST,
    POSITION_ONLY,
    UNCONFIRMED,
)
from tmesh_robots.poses.trails.messages.encoded_map import REASONS, Reason
from tmesh_robots.relax.commands import Table


def check_acquisition(
    graph: FactorGraph,
    fit: GraphFit,
    poses: FloatArray,
    slipped: BoolArray,
    levers: FloatArray,
    rivals: Rivals,
    sharpness: Sharpness,
    params: IntegrityParams,
) -> Grants:
    """Run the tests of an acquisition, up to those that judge the remaining poses as a whole."""
    return combine_grants(
        graph,
        check_outliers(fit.contradicted | slipped),
        check_connection(graph, fit.group),
        check_motion(graph, levers, params),
        check_one_sided(graph, fit, params),
        check_rivals(rivals),
        check_spread(sharpness),
        check_observability(graph, fit, poses, params),
        check_redundancy(rivals),
    )


def check_tick(
    graph: FactorGraph, fit: GraphFit, nodes: Table, sharpness: Sharpness, anchored: bool
) -> Grants:
    """Run the tests of a tick, up to the backbone. `nodes` has the filter's record of each node."""
    unconfirmed = nodes["status"] == UNCONFIRMED  # after a slip or a gap
    tests = (
        check_outliers(fit.contradicted | (unconfirmed & graph.linked)),
        check_track(graph, nodes),
        check_spread(sharpness),
        check_gaps(unconfirmed),
    )
    grants = combine_grants(graph, *tests)
    if anchored or np.count_nonzero(grants.has_position) > 1:
        return grants
    return combine_grants(graph, *tests, check_company(grants, peers=np.zeros_like(unconfirmed)))


def check_outliers(contradicted: BoolArray) -> Grants:
    """Withhold a node with too many outliers, or whose newest measurements contradict its pose."""
    return _withhold(contradicted, Reason.CONTRADICTED)


def check_connection(graph: FactorGraph, group: BoolArray) -> Grants:
    """Withhold the nodes that no inliers join to the largest `group`."""
    reasons = _name(~group, Reason.NO_LINK) | _name(~group & graph.linked, Reason.APART)
    return Grants(group, group, reasons)


def check_track(graph: FactorGraph, nodes: Table) -> Grants:
    """Withhold what the filter does not track. Such a robot keeps the reason of its last search."""
    status, robots = nodes["status"], graph.window.is_robot
    untracked = ((status <= POSITION_ONLY) & robots).nonzero()[0].tolist()
    reasons = _name(~graph.linked & robots, Reason.NO_LINK)
    reasons |= {robot: REASONS[nodes["reason"][robot]] for robot in untracked}
    return Grants((status > LOST) & graph.window.is_physical, status == FULL_POSE, reasons)


def check_motion(graph: FactorGraph, levers: FloatArray, params: IntegrityParams) -> Grants:
    """Withhold the heading of a parked robot, whose drift looks like motion and fits some yaw.

    A rigid formation withholds nothing here, but explains the failure of a later test.
    """
    is_parked = levers < params.min_lever
    reasons = _name(is_parked | mark_formation(graph, params), Reason.TOO_LITTLE_MOTION)
    return Grants(np.ones_like(is_parked), ~is_parked, reasons)


def check_one_sided(graph: FactorGraph, fit: GraphFit, params: IntegrityParams) -> Grants:
    """Withhold a heading or a position that rests on the sightings of f other robots."""
    positions, headings = mark_one_sided(graph, fit.kept, graph.window.faults, params)
    reasons = _name(headings, Reason.TOO_FEW_LINKS)
    if headings.any():  # some may lack a lever even if all robots are honest
        reasons |= _name(mark_one_sided(graph, fit.kept, 0, params)[1], Reason.TOO_LITTLE_MOTION)
    return Grants(~positions, ~headings, reasons)


def check_rivals(rivals: Rivals) -> Grants:
    """Withhold a node that a rival puts elsewhere, if some such hypothesis fits all edges."""
    moved, rotated = rivals.moved & rivals.ambiguous, rivals.rotated & rivals.ambiguous
    return Grants(~moved, ~rotated, _name(rivals.ambiguous, Reason.TWO_PLACES_FIT))


def check_spread(sharpness: Sharpness) -> Grants:
    """Withhold a position or a heading about which the hypotheses disagree."""
    positions, headings, _ = sharpness
    return Grants(positions, headings, _name(~(positions & headings), Reason.TOO_LITTLE_MOTION))


def check_observability(
    graph: FactorGraph, fit: GraphFit, poses: FloatArray, params: IntegrityParams
) -> Grants:
    """Withhold a robot with too few residuals, and all nodes of a swarm that is too rigid."""
    unobserved = mark_sparse(graph, fit.kept, params) | is_rigid(graph, fit.kept, poses, params)
    return _withhold(unobserved, Reason.TOO_LITTLE_MOTION)


def check_redundancy(rivals: Rivals) -> Grants:
    """Withhold a node that a rival puts elsewhere, if only the edges of f robots refute it."""
    reasons = _name(rivals.moved | rivals.rotated, Reason.TOO_FEW_LINKS)
    return Grants(~rivals.moved, ~rivals.rotated, reasons)


def check_gaps(unconfirmed: BoolArray) -> Grants:
    """Withhold a robot whose odometry had a gap, until later measurements confirm its pose."""
    return _withhold(unconfirmed, Reason.TOO_LITTLE_MOTION)


def check_company(grants: Grants, peers: BoolArray) -> Grants:
    """Withhold the only position in `grants`, which says nothing. It shares its `peers`' reason."""
    reasons = collections.Counter(why for robot, why in grants.reasons.items() if peers[robot])
    is_alone = np.count_nonzero(grants.has_position) == 1
    reason = max(reasons, key=reasons.__getitem__, default=Reason.TOO_LITTLE_MOTION)
    return _withhold(grants.has_position & is_alone, reason)


def check_backbone(graph: FactorGraph, fit: GraphFit, grants: Grants) -> tuple[Grants, bool]:
    """Also withhold the disputed robots that f others could cut off. Tell if the map is backed."""
    cut_off, backed = find_backing(graph, fit, grants)
    return combine_grants(graph, grants, _withhold(cut_off, Reason.TOO_FEW_LINKS)), backed


def combine_grants(graph: FactorGraph, *tests: Grants) -> Grants:
    """Grant what all `tests` grant, and give each other robot the first reason that names it."""
    positions, poses, named = zip(*tests, strict=True)
    has_position, is_robot = functools.reduce(np.logical_and, positions), graph.window.is_robot
    has_pose = functools.reduce(np.logical_and, poses, has_position & is_robot)
    withheld = (is_robot ^ has_pose).nonzero()[0].tolist()
    first = {robot: next(own[robot] for own in named if robot in own) for robot in withheld}
    return Grants(has_position, has_pose, first)


def name_reasons(estimate: SwarmEstimate, agents: Iterable[int]) -> dict[int, Reason]:
    """Give each of the `agents` without a pose its reason. A stale report has no node."""
    index, reasons = estimate.graph.window.index, estimate.grants.reasons
    return {
        agent: reasons[index[agent]] if agent in index else Reason.NO_LINK
        for agent in agents
        if agent not in index or index[agent] in reasons
    }


def _withhold(marked: BoolArray, reason: Reason) -> Grants:
    return Grants(granted := ~marked, granted, _name(marked, reason))


def _name(marked: BoolArray, reason: Reason) -> dict[int, Reason]:
    return dict.fromkeys(marked.nonzero()[0].tolist(), reason)
