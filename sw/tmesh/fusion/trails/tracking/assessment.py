"""Collapse of a tracked ensemble: grants the sharp poses, and gives them their covariances."""

import dataclasses

import numpy as np

from tmesh.core.isa.relax import HEADING, Z
from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.graph.factor_graph import TrailSurvey
from tmesh.fusion.trails.graph.poses import HypothesisPoses
from tmesh.fusion.trails.graph.window import find_median
from tmesh.fusion.trails.integrity import spread
from tmesh.fusion.trails.integrity.backing import back_grants
from tmesh.fusion.trails.integrity.checks import estimate_rounding, judge_spread
from tmesh.fusion.trails.integrity.estimate import Grants, Solution
from tmesh.fusion.trails.integrity.outliers import SheafCheck, judge_edges
from tmesh.fusion.trails.integrity.widening import widen_heights
from tmesh.fusion.trails.messages.checkpoint import SCALE, Track
from tmesh.fusion.trails.messages.encoded_map import Reason
from tmesh.fusion.trails.messages.report import MILLI
from tmesh.fusion.trails.recipe import TrailRecipe
from tmesh.fusion.trails.tracking.ensemble import Ensemble


def collapse_ensemble(ensemble: Ensemble, survey: TrailSurvey, core: CountingCore) -> Solution:
    """Judge the edges by their smoothed losses, align the hypotheses, and grant the sharp poses."""
    paths, recipe, status = ensemble.paths, ensemble.recipe, ensemble.status
    losses = ensemble.find_edges(survey.ends)["loss"] / MILLI
    check = judge_edges(survey, losses, recipe)
    # A lost robot has no edges any more, but stays a suspect until it joins again.
    remembered = (ensemble.nodes["suspect"][: paths.robots] > 0) & (
        status[: paths.robots] == Track.LOST
    )
    check = dataclasses.replace(check, suspects=check.suspects | remembered)
    if (counted := check.kept & survey.firm).any():
        ensemble.misfit = float(np.clip(find_median(losses[counted]), *recipe.misfits))

    tracked = (status > Track.LOST) & (np.arange(paths.nodes) < paths.floor)
    trusted = tracked & ~check.contradicted & (status != Track.UNCONFIRMED)
    _fix_gauge(ensemble, survey, trusted & check.members, core)
    poses = ensemble.poses
    sharp, steady, entropy = judge_spread(
        survey, spread.compare_hypotheses(poses), tracked, recipe.track_spread, core, recipe
    )
    if ensemble.anchored:  # the covariances then include the error of the anchoring
        poses = poses.move_into(poses.places[paths.frame], poses.angles[paths.frame])
    # A heading's error comes from the drift, so precise measurements do not narrow it.
    misfits = np.maximum(ensemble.misfit, [[0], [0], [0], [1]])
    samples = spread.compare_hypotheses(poses).to_samples() * np.sqrt(misfits)

    located = sharp & trusted
    located &= ensemble.anchored or np.count_nonzero(located) > 1  # a lone position says nothing
    placed = located & steady & (status == Track.POSE)
    if not ensemble.anchored and _is_single_file(poses.places[placed, :Z, 0], recipe):
        # Odometry then fixes only the square of the file's rotation, which halves the spread.
        samples[:, HEADING] += find_median(samples[placed, HEADING])
    if recipe.widen_heights:
        samples[:, Z] = widen_heights(survey, located, samples)
    reasons = _explain_robots(ensemble, survey, check, placed)
    covariances = spread.estimate_covariances(samples) + estimate_rounding(survey)
    grants = Grants(located, placed, covariances, samples, reasons, entropy)
    grants, backed = back_grants(survey, check, grants)
    # Odometry carries a backed map across a lack of edges, as long as none of them is an outlier.
    is_carried = not check.fails.any() and np.count_nonzero(placed) > 2 * survey.faults
    ensemble.backed = backed or (ensemble.backed and bool(is_carried))
    flags = ensemble.anchored, ensemble.backed
    return Solution(survey, check, poses, grants, grants.reasons, *flags, tracked=True)


def _fix_gauge(
    ensemble: Ensemble, survey: TrailSurvey, members: BoolArray, core: CountingCore
) -> None:
    """Remove each hypothesis' common shift and rotation, unless anchors hold the swarm."""
    if ensemble.anchors.any() or np.count_nonzero(members) < 2:
        return
    poses = HypothesisPoses.from_states(ensemble.states)
    # ALIGN has 16 bits, so liars that fly far away must not set its scale.
    places = poses.places[np.flatnonzero(members)]
    extents = np.abs(places - find_median(places)).max(axis=(1, 2))
    typical = max(np.sort(extents)[len(extents) // 2], survey.length)
    members[members] = extents <= ensemble.recipe.reach_ratio * typical
    aligned = spread.remove_gauge(poses, members, survey.deviation, core)
    ensemble.states[:, :SCALE] = aligned.to_states()


def _is_single_file(points: FloatArray, recipe: TrailRecipe) -> bool:
    """Tell whether three or more `points` (m, 2) lie nearly on one line."""
    if len(points) < 3:
        return False
    x, y = points.T - sum_all(points.T)[:, None] / len(points)
    xx, yy, xy = sum_all(np.array([x * x, y * y, x * y]))
    return bool(xx * yy - xy * xy < np.square(recipe.file_width * (xx + yy)))


def _explain_robots(
    ensemble: Ensemble, survey: TrailSurvey, check: SheafCheck, placed: BoolArray
) -> dict[int, Reason]:
    """Give each robot without a pose its reason. That of an untracked one is its last search's."""
    reasons = {}
    for robot in np.flatnonzero(~placed[: ensemble.paths.robots]).tolist():
        is_unconfirmed = ensemble.status[robot] == Track.UNCONFIRMED and survey.linked[robot]
        if check.contradicted[robot] or is_unconfirmed:
            reasons[robot] = Reason.CONTRADICTED
        elif ensemble.status[robot] <= Track.POSITION:
            reasons[robot] = list(Reason)[ensemble.nodes["reason"][robot]]
        else:
            reasons[robot] = Reason.TOO_LITTLE_MOTION if survey.linked[robot] else Reason.NO_LINK
    return reasons
