"""One step of the ensemble filter: predict, correct, check and collapse."""

import numpy as np

from tmesh.core.isa.relax import BIAS, HEADING, Z
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.graph.factor_graph import TrailSurvey, survey_trails
from tmesh.fusion.trails.graph.known import find_anchors
from tmesh.fusion.trails.graph.window import NEVER
from tmesh.fusion.trails.integrity.anchoring import is_steerable
from tmesh.fusion.trails.integrity.estimate import Solution
from tmesh.fusion.trails.integrity.outliers import blame_robots, mark_slipped
from tmesh.fusion.trails.messages.checkpoint import SCALE, Track
from tmesh.fusion.trails.messages.report import MILLI
from tmesh.fusion.trails.recipe import TrailRecipe
from tmesh.fusion.trails.tracking.assessment import collapse_ensemble
from tmesh.fusion.trails.tracking.correction import correct_poses
from tmesh.fusion.trails.tracking.ensemble import START, Ensemble, find_newest
from tmesh.fusion.trails.tracking.prediction import predict_poses


def filter_ensemble(ensemble: Ensemble, faults: int, core: CountingCore) -> Solution:
    """Bring `ensemble` from its checkpoint to the newest reports, and decide what to publish."""
    paths, recipe = ensemble.paths, ensemble.recipe
    motion = predict_poses(ensemble)
    paths.apply_scales(ensemble.states[: paths.robots, SCALE, 0])
    ensemble.move_origin()
    if ensemble.anchored:
        _place_anchors(ensemble, faults)
    survey = survey_tracks(ensemble, faults)

    edges, links = ensemble.find_edges(survey.ends), survey.link_of_row
    # A keyframe's measurement is a median, whose time still moves while samples arrive.
    fresh = survey.rows.times > edges["time"][links] + paths.step // 4
    if ensemble.anchored and is_steerable(survey, survey.known.poses, recipe):
        fresh &= survey.rows.ends[0] != paths.frame
    excess = edges["loss"] / (recipe.max_loss * MILLI)
    silenced = mark_silenced(survey, excess < 1, recipe) | (ensemble.status == Track.UNCONFIRMED)
    # An outlier still pulls weakly, so that a robot that liars have dragged can return.
    weights = 1 / np.square(np.maximum(excess * recipe.weaken_outliers, 1))
    losses = correct_poses(ensemble, motion, survey, fresh, weights, silenced, core)

    counts = np.bincount(links[fresh], minlength=len(edges))
    shares = counts / (counts + recipe.loss_memory)
    edges["loss"] = np.rint(edges["loss"] * (1 - shares) + losses * MILLI * shares)
    edges["time"], edges["age"] = find_newest(survey), 0
    ensemble.store_edges(edges[counts > 0])

    _confirm_poses(ensemble, survey, losses, counts * (excess < 1))
    ensemble.move_into_frame(slice(1))
    return collapse_ensemble(ensemble, survey, core)


def mark_silenced(survey: TrailSurvey, inliers: BoolArray, recipe: TrailRecipe) -> BoolArray:
    """Mark the blamed robots. It takes one outlier more than in a search, since silence lasts.

    Two liars and two of their victims would otherwise all fall silent.
    """
    blamed = blame_robots(survey, inliers[:, None], recipe)[:, 0]
    return np.asarray(blamed & (survey.count_links(~inliers) > recipe.blames))


def survey_tracks(ensemble: Ensemble, faults: int) -> TrailSurvey:
    """Build the factor graph among the tracked nodes, from shortly before the checkpoint on."""
    paths, tracked = ensemble.paths, ensemble.status > Track.LOST
    receivers = sum(len(report.positions) > 0 for report in paths.reports)
    tracked[paths.frame] = ensemble.anchored and receivers > faults
    new = paths.count_keyframes(ensemble.nodes["time"][: paths.robots])
    recent = paths.keep_keyframes(np.maximum(new + 2, ensemble.recipe.block))
    known = ensemble.to_known(tracked, tracked, frozen=False)
    return survey_trails(recent, faults, ensemble.recipe, known)


def _confirm_poses(
    ensemble: Ensemble, survey: TrailSurvey, losses: FloatArray, counts: IntArray
) -> None:
    """Judge each robot by its edges' mean `losses` over `counts` new residuals.

    The smoothed losses would take seconds to show broken odometry.
    """
    status, recipe = ensemble.status, ensemble.recipe
    # A mean of fewer residuals than a block scatters more about 1.
    fails = (losses - 1) * np.sqrt(np.minimum(counts / recipe.block, 1)) >= recipe.max_loss - 1
    fits = (counts > 0) & ~fails & (survey.ends[:, 1] != survey.paths.floor)
    fitting, failing = survey.count_links(fits), survey.count_links(fails)
    # A gap may hide a rotation, which shows only once the robot has moved on.
    paths = ensemble.paths
    later = (paths.times > paths.resumed[:, None]) & (paths.times < NEVER)
    is_early = (paths.resumed > -NEVER) & (later.sum(axis=1) < recipe.block)
    is_early &= sum_all(paths.ways * later) < np.sqrt(12) * recipe.gap_lever * survey.deviation
    needed = np.maximum(recipe.majority * failing, min(survey.faults, recipe.blames))
    status[(status == Track.UNCONFIRMED) & (fitting > needed) & ~is_early] = Track.POSE
    slipped = mark_slipped(survey, counts > 0, ensemble.poses, recipe)
    status[(status == Track.POSE) & slipped] = Track.UNCONFIRMED


def _place_anchors(ensemble: Ensemble, faults: int) -> None:
    """Fix the surveyed anchors in all hypotheses, if more than f robots measure any."""
    paths = ensemble.paths
    anchors, points = find_anchors(paths, faults)
    names = {paths.keys[node] for node in np.flatnonzero(anchors)}
    if sum(not names.isdisjoint(report.targets) for report in paths.reports) > faults:
        ensemble.move_into_frame(slice(None))
        anchors[paths.floor :], points[paths.floor :] = True, ensemble.origin
        ensemble.nodes["point"][paths.floor, Z] = ensemble.origin[Z]
        nodes = np.flatnonzero(anchors)
        new = nodes[ensemble.status[nodes] == Track.LOST]
        ensemble.states[new, BIAS] = ensemble.draw_signs(START)[new, BIAS] * paths.noise.bias.min()
        ensemble.states[nodes, :HEADING] = (points[nodes] - ensemble.origin)[..., None] / MILLI
        ensemble.anchors, ensemble.status[nodes] = anchors, Track.POSITION
