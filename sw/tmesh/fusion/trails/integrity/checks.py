"""Decides which nodes get a position, which robots a pose, and why the others do not."""

from collections import Counter

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.graph.factor_graph import TrailSurvey
from tmesh.fusion.trails.graph.poses import RADIAN, HypothesisPoses, turn_points
from tmesh.fusion.trails.graph.residuals import compute_residuals
from tmesh.fusion.trails.graph.window import DEGREE
from tmesh.fusion.trails.integrity import spread
from tmesh.fusion.trails.integrity.anchoring import is_anchored
from tmesh.fusion.trails.integrity.estimate import Grants, Refined
from tmesh.fusion.trails.integrity.one_sided import mark_hearsay
from tmesh.fusion.trails.integrity.outliers import Candidates, SheafCheck
from tmesh.fusion.trails.integrity.rivals import find_doubted
from tmesh.fusion.trails.messages.encoded_map import Reason
from tmesh.fusion.trails.recipe import TrailRecipe
from tmesh.fusion.trails.solver.bodies import Bodies, add_drift


def grant_poses(
    survey: TrailSurvey,
    rigid: Bodies,
    candidates: Candidates,
    check: SheafCheck,
    refined: Refined,
    core: CountingCore,
    recipe: TrailRecipe,
) -> Grants:
    """Grant what the `refined` hypotheses agree on, and what no rival among `candidates` doubts.

    The hypotheses of each must lie in one frame.
    """
    paths, group = survey.paths, check.group
    metres, radians = _get_limits(survey, recipe)
    shaken, rivals = map(spread.compare_hypotheses, (refined.poses, candidates.poses))
    sharp, steady, entropy = judge_spread(survey, shaken, group, recipe.max_spread, core, recipe)
    samples = shaken.to_samples() * np.sqrt(refined.misfit)
    covariances = spread.estimate_covariances(samples)
    covariances += refined.misfit * _estimate_unseen(survey, recipe)

    robots = group & (np.arange(paths.nodes) < paths.robots)
    shifted = (rivals.squares > np.square(recipe.rival_limits * metres)) & group[:, None]
    # A landmark stays behind while its witnesses are muted.
    shifted &= check.members[:, None] | ~candidates.muted.any(axis=0)
    turned = (2 - 2 * rivals.cos > np.square(recipe.rival_limits * radians)) & robots[:, None]
    faults = survey.faults * recipe.doubt_robots
    moved, swung = (
        find_doubted(check.excess, survey.ends, marks, check.suspects, faults, recipe.margin)
        for marks in (shifted, turned)
    )
    told_place, told_heading = mark_hearsay(survey, check.kept, survey.faults, recipe)
    moved, swung = moved | told_place, swung | told_heading
    contradicted = check.contradicted | refined.slipped
    unfounded = _mark_sparse(survey, check.kept, recipe)
    unfounded |= _is_rigid(survey, check, refined.poses, recipe)
    located = sharp & ~moved & ~contradicted & ~unfounded
    # The drift of a robot that stays in one place looks like motion, and fits some heading best.
    still = np.ones(paths.nodes, np.bool_)
    still[rigid.node_of_body] = rigid.levers < recipe.min_lever
    placed = located & steady & ~swung & ~still & robots

    reasons: dict[int, Reason] = {}
    both = {}
    if withheld := np.flatnonzero(robots & ~placed).tolist():
        fitting = candidates.holds[check.kept].all(axis=0) & ~candidates.muted.any(axis=0)
        plausible = np.union1d(check.close, np.flatnonzero(fitting))
        if told_heading.any():  # a landmark that no other robot sees is no lever
            still |= mark_hearsay(survey, check.kept, 0, recipe)[1]
        # The first cause that applies is the reason.
        causes = [
            (contradicted, Reason.CONTRADICTED),
            (still | _mark_formation(survey, recipe), Reason.TOO_LITTLE_MOTION),
            (told_heading, Reason.TOO_FEW_LINKS),
            ((shifted | turned)[:, plausible].any(axis=1), Reason.TWO_PLACES_FIT),
            (~(sharp & steady) | unfounded, Reason.TOO_LITTLE_MOTION),
            (moved | swung, Reason.TOO_FEW_LINKS),
        ]
        reasons = {
            robot: next(reason for marks, reason in causes if marks[robot]) for robot in withheld
        }
        if torn := [robot for robot in withheld if reasons[robot] == Reason.TWO_PLACES_FIT]:
            gaps = rivals.squares / metres**2 + (2 - 2 * rivals.cos) / radians**2
            rival = plausible[gaps[torn][:, plausible].sum(axis=0).argmax()]
            both = _place_trails(survey, candidates.poses.select(np.array([0, rival])), group)
    if np.count_nonzero(located) == 1:  # a lone place says nothing, and shares the others' fate
        common = Counter(reasons.values()).most_common(1) or [(Reason.TOO_LITTLE_MOTION, 0)]
        reasons = dict.fromkeys(np.flatnonzero(placed).tolist(), common[0][0]) | reasons
        located[:] = placed[:] = False
    return Grants(located, placed, covariances, samples, reasons, entropy, both)


def judge_spread(
    survey: TrailSurvey,
    deviations: spread.Deviations,
    chosen: BoolArray,
    slack: float,
    core: CountingCore,
    recipe: TrailRecipe,
) -> tuple[BoolArray, BoolArray, float]:
    """Mark the `chosen` nodes whose position has a low entropy, and those whose heading has.

    `slack` scales the recipe's limits. Also returns the positions' mean entropy, in nat.
    """
    sharp, steady = np.zeros((2, survey.paths.nodes), np.bool_)
    metres, radians = (slack * limit for limit in _get_limits(survey, recipe))
    sampled = deviations.select(chosen, slice(1, None))
    sharp[chosen], steady[chosen], entropy = spread.mark_certain(sampled, metres, radians, core)
    return sharp, steady, entropy


def estimate_rounding(survey: TrailSurvey) -> FloatArray:
    """Return the covariance (4, 4) that the core's resolution adds to each pose."""
    return np.diag(
        np.square([survey.unit, survey.unit, survey.unit * (not survey.paths.flat), 1 / RADIAN])
    )


def _place_trails(
    survey: TrailSurvey, poses: HypothesisPoses, chosen: BoolArray
) -> dict[int | str, FloatArray]:
    """Return the keyframes (h, k, 3) of the `chosen` robots and landmarks, by their keys."""
    paths, trails = survey.paths, {}
    for node in np.flatnonzero(chosen[: paths.floor]).tolist():
        points = paths.points[None, :, node, : paths.lengths[node]]
        turned = turn_points(points, poses.angles[node, :, None]).swapaxes(1, 2)
        trails[paths.keys[node]] = turned + poses.places[node].T[:, None]
    return trails


def _get_limits(survey: TrailSurvey, recipe: TrailRecipe) -> tuple[float, float]:
    """Return the greatest spread of a position in metres, and that of a heading in radians."""
    metres = max(recipe.limit_metres, recipe.limit_share * survey.length)
    return metres, recipe.limit_degrees * DEGREE


def _estimate_unseen(survey: TrailSurvey, recipe: TrailRecipe) -> FloatArray:
    """Return the covariances (nodes, 4, 4) that no hypothesis shows.

    A place is rounded to the unit. A heading is the mean of its newest body, and has drifted since.
    """
    paths, nodes = survey.paths, np.arange(survey.paths.nodes)
    last, covariances = paths.lengths - 1, np.zeros((paths.nodes, 4, 4))
    middle = last - paths.lengths // (2 * recipe.pieces)
    covariances[:] = estimate_rounding(survey)
    covariances[:, 3, 3] += paths.swerve[nodes, last] - paths.swerve[nodes, middle]
    return covariances


def _mark_sparse(survey: TrailSurvey, kept: BoolArray, recipe: TrailRecipe) -> BoolArray:
    """Mark the robots with so few residuals that a wrong pose could fit them all."""
    paths = survey.paths
    counted = (kept & (survey.ends[:, 1] != paths.floor))[survey.link_of_row]
    residuals = np.bincount(survey.rows.ends[:, counted].ravel(), minlength=paths.nodes)
    return (residuals < recipe.min_residuals) & (np.arange(paths.nodes) < paths.robots)


def _is_rigid(
    survey: TrailSurvey, check: SheafCheck, poses: HypothesisPoses, recipe: TrailRecipe
) -> bool:
    """Tell whether only ranges orient the swarm, and change no more than its odometry drifts.

    The search then mistakes the drift for relative motion, and rotates the formation to fit it.
    """
    paths, rows, links = survey.paths, survey.rows, survey.link_of_row
    counted = (check.kept & (survey.ends[:, 1] < paths.floor))[links]
    has_bearings = len(np.unique(rows.ends[0, counted & rows.planar])) > survey.faults
    if has_bearings or survey.known.nodes[: paths.robots].any():
        return False
    variances = add_drift(paths, rows, paths.lengths[rows.ends] - 1).variances
    # One long range would pass for motion.
    counted &= np.square(compute_residuals(rows, poses)) < recipe.refine.full_loss * variances
    counted &= ~rows.planar
    edges = np.unique(links[counted], return_inverse=True)[1]
    changes = np.bincount(edges, _square_changes(rows.lengths[counted], edges))
    excess = changes / np.bincount(edges, variances[counted]) - recipe.min_excitation
    is_steady = bool(counted.any() and sum_all(excess) < 0)
    return is_steady and not is_anchored(survey, check, poses, recipe)


def _square_changes(lengths: FloatArray, edges: IntArray) -> FloatArray:
    """Return the squared difference between each of `lengths` and the mean of its edge."""
    return np.square(lengths - (np.bincount(edges, lengths) / np.bincount(edges))[edges])


def _mark_formation(survey: TrailSurvey, recipe: TrailRecipe) -> BoolArray:
    """Mark the nodes most of whose links to others are ranges that hardly change."""
    rows, links = survey.rows, survey.link_of_row
    changed = rows.planar | (
        _square_changes(rows.lengths, links) > np.square(recipe.min_change) * rows.variances
    )
    fixed = 2 * np.bincount(links, changed) < np.bincount(links)
    to_others = survey.ends[:, 1] < survey.paths.floor
    return np.asarray(2 * survey.count_links(fixed) > survey.count_links(to_others))
