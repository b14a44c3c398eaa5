"""One step of the ensemble filter: predict, correct, check and collapse."""

import numpy as np

from tmesh.core.isa.relax import BIAS, HEADING, Z
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails import mixture
from tmesh.fusion.trails.backing import back_grants
from tmesh.fusion.trails.chart import Reason
from tmesh.fusion.trails.checkpoint import SCALE, Track
from tmesh.fusion.trails.correction import correct_poses
from tmesh.fusion.trails.ensemble import START, Ensemble, find_newest
from tmesh.fusion.trails.granting import Grants, estimate_rounding, judge_spread
from tmesh.fusion.trails.known import find_anchors
from tmesh.fusion.trails.locating import Solution
from tmesh.fusion.trails.paths import NEVER, find_median
from tmesh.fusion.trails.poses import HypothesisPoses
from tmesh.fusion.trails.prediction import predict_poses
from tmesh.fusion.trails.recipe import TrailRecipe
from tmesh.fusion.trails.report import MILLI
from tmesh.fusion.trails.search import SheafCheck, blame_robots, judge_edges
from tmesh.fusion.trails.survey import TrailSurvey, survey_trails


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
    excess = edges["loss"] / (recipe.max_loss * MILLI)
    silenced = mark_silenced(survey, excess < 1, recipe) | (ensemble.status == Track.UNCONFIRMED)
    # An outlier still pulls weakly, so that a robot that liars have dragged can return.
    weights = 1 / np.square(np.maximum(excess * recipe.weaken_outliers, 1))
    losses = correct_poses(ensemble, motion, survey, fresh, weights, silenced, core)
    ensemble.move_into_frame(slice(1))

    counts = np.bincount(links[fresh], minlength=len(edges))
    shares = counts / (counts + recipe.loss_memory)
    edges["loss"] = np.rint(edges["loss"] * (1 - shares) + losses * MILLI * shares)
    edges["time"], edges["age"] = find_newest(survey), 0
    ensemble.store_edges(edges[counts > 0])

    _confirm_poses(ensemble, survey, losses, counts * (excess < 1))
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


def collapse_ensemble(ensemble: Ensemble, survey: TrailSurvey, core: CountingCore) -> Solution:
    """Judge the edges by their smoothed losses, align the hypotheses, and grant the sharp poses."""
    paths, recipe, status = ensemble.paths, ensemble.recipe, ensemble.status
    losses = ensemble.find_edges(survey.ends)["loss"] / MILLI
    check = judge_edges(survey, losses, recipe)
    if (counted := check.kept & survey.firm).any():
        ensemble.misfit = float(np.clip(find_median(losses[counted]), *recipe.misfits))

    tracked = (status > Track.LOST) & (np.arange(paths.nodes) < paths.floor)
    trusted = tracked & ~check.contradicted & (status != Track.UNCONFIRMED)
    _fix_gauge(ensemble, survey, trusted & check.members, core)
    poses = ensemble.poses
    sharp, steady, entropy = judge_spread(
        survey, mixture.compare_hypotheses(poses), tracked, recipe.track_spread, core, recipe
    )
    if ensemble.anchored:  # the covariances then include the error of the anchoring
        poses = poses.move_into(poses.places[paths.frame], poses.angles[paths.frame])
    # A heading's error comes from the drift, so precise measurements do not narrow it.
    misfits = np.maximum(ensemble.misfit, [[0], [0], [0], [1]])
    samples = mixture.compare_hypotheses(poses).to_samples() * np.sqrt(misfits)

    located = sharp & trusted
    located &= ensemble.anchored or np.count_nonzero(located) > 1  # a lone position says nothing
    placed = located & steady & (status == Track.POSE)
    reasons = _explain_robots(ensemble, survey, check, placed)
    covariances = mixture.estimate_covariances(samples) + estimate_rounding(survey)
    grants = Grants(located, placed, covariances, samples, reasons, entropy)
    grants, backed = back_grants(survey, check, grants)
    # Odometry carries a backed map across a lack of edges, as long as none of them is an outlier.
    is_carried = not check.fails.any() and np.count_nonzero(placed) > 2 * survey.faults
    ensemble.backed = backed or (ensemble.backed and bool(is_carried))
    flags = ensemble.anchored, ensemble.backed
    return Solution(survey, check, poses, grants, grants.reasons, *flags, tracked=True)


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
    is_confirmed = (fitting > recipe.majority * failing) & ~is_early
    status[(status == Track.UNCONFIRMED) & is_confirmed] = Track.POSE
    if (is_broken := (status == Track.POSE) & (failing > np.maximum(fitting, 1))).any():
        check = judge_edges(survey, fails * losses, recipe)  # it excuses the word of f others
        status[is_broken & check.contradicted] = Track.UNCONFIRMED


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
    aligned = mixture.remove_gauge(poses, members, survey.deviation, core)
    ensemble.states[:, :SCALE] = aligned.to_states()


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
