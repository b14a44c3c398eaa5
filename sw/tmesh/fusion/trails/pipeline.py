"""The collapse of the kind *trail*: acquire once, then track. docs/method.md explains the method.

A tick is a pure function of the reports and one checkpoint. The core does all that is iterated.
The host uses only integers and the float64 operations that IEEE 754 rounds exactly, in a fixed
order, so every machine gets the same bits.
"""

import dataclasses
import itertools

import numpy as np

from tmesh.core.numeric import BoolArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.kind import Diagnostics, Testimony
from tmesh.fusion.trails.acquisition.acquire import acquire_poses
from tmesh.fusion.trails.acquisition.stages import acquire_swarm, survey_team
from tmesh.fusion.trails.graph.window import NEVER, Paths, drop_stale
from tmesh.fusion.trails.integrity.estimate import Solution
from tmesh.fusion.trails.messages.checkpoint import SCALE, Track, decode_checkpoint
from tmesh.fusion.trails.messages.encoded_map import Chart
from tmesh.fusion.trails.messages.report import TrailReport
from tmesh.fusion.trails.recipe import RECIPE, TrailRecipe
from tmesh.fusion.trails.results import draw_chart, explain_chart
from tmesh.fusion.trails.tracking import audit
from tmesh.fusion.trails.tracking.assessment import collapse_ensemble
from tmesh.fusion.trails.tracking.ensemble import Ensemble
from tmesh.fusion.trails.tracking.tick import filter_ensemble, mark_silenced, survey_tracks

#: Only so many witnesses count, the lowest. Their bodies then fit the numbers of RELAX.
MAX_WITNESSES = 2048


def locate_trails(
    testimony: Testimony[TrailReport], core: CountingCore, recipe: TrailRecipe = RECIPE
) -> tuple[Chart, Diagnostics]:
    """Fuse the witnesses' trails into a chart, from the testimony's checkpoint if it has one."""
    readings = dict(itertools.islice(testimony.readings.items(), MAX_WITNESSES))
    readings = drop_stale(readings, testimony.faults, recipe)
    if testimony.checkpoint:
        checkpoint = decode_checkpoint(testimony.checkpoint)
        paths = Paths(readings, testimony.faults, recipe, checkpoint.flat)
        solution, state = _track_swarm(Ensemble(paths, checkpoint, recipe), testimony, core)
    else:
        paths = Paths(readings, testimony.faults, recipe)
        solution = acquire_swarm(paths, testimony.faults, core, recipe, traced=testimony.traced)
        state = _start_track(solution, None, recipe) if _can_track(solution) else None
    advanced = state.to_checkpoint().encode() if state else b""
    chart = draw_chart(solution, testimony.readings)
    if testimony.checkpoint is not None:  # a slot's value stands alone
        chart = dataclasses.replace(chart, checkpoint=advanced)
    return chart, explain_chart(solution, advanced)


def _track_swarm(
    ensemble: Ensemble, testimony: Testimony[TrailReport], core: CountingCore
) -> tuple[Solution, Ensemble | None]:
    """Run one tick. Return its solution, and the new state if the tick advances the checkpoint."""
    paths, recipe, faults = ensemble.paths, ensemble.recipe, testimony.faults
    track = filter_ensemble(ensemble, faults, core)
    times = ensemble.nodes["time"][: paths.robots]
    is_ready = (paths.count_keyframes(times) >= recipe.block) | (paths.newest_times < times)
    is_urgent = bool(testimony.audit) or (times == -NEVER).any()  # a newcomer is tried at once
    advances = np.count_nonzero(is_ready | is_urgent) > faults

    # Absent robots count, so that a proposer cannot end the track by leaving reports out.
    absent = int(np.count_nonzero(ensemble.nodes["status"][paths.nodes :] == Track.POSE))
    is_weak = 2 * np.count_nonzero(track.grants.located[: paths.robots]) + absent <= paths.robots
    is_gone = not _can_track(track) and absent < paths.robots
    is_due = recipe.is_audit_due(ensemble.count - 1) if testimony.audit is None else testimony.audit
    if is_gone or (advances and (is_weak or is_due)):
        acquired = acquire_swarm(paths, faults, core, recipe)
        if _can_track(acquired) and audit.is_better(acquired, track, absent, core, recipe):
            return acquired, _start_track(acquired, ensemble, recipe)
    if not advances:
        return track, None
    if _can_track(track):  # otherwise the old track stays until an acquisition succeeds
        lost = track.check.contradicted & ~ensemble.anchors & (not is_weak)
        lost[paths.frame] = False
        ensemble.nodes["since"][: paths.nodes][lost] = ensemble.nodes["time"][: paths.nodes][lost]
        ensemble.note_reasons(track, lost)
        ensemble.drop_tracks(lost)
        track = _join_nodes(ensemble, track, core)
    elif recipe.is_audit_due(ensemble.count):  # wrong scales would fail each acquisition too
        ensemble.reset_scales(ensemble.status > Track.LOST)
    return track, ensemble


def _can_track(solution: Solution) -> bool:
    """Tell whether over f robots have poses. In a team, a single pose needs an anchored frame."""
    needs_partner = solution.survey.paths.robots > 1 and not solution.anchored
    return bool(
        np.count_nonzero(solution.grants.placed) > max(solution.survey.faults, needs_partner)
    )


def _start_track(solution: Solution, old: Ensemble | None, recipe: TrailRecipe) -> Ensemble:
    """Make the hypotheses of an acquisition the filter's ensemble, in place of an `old` one."""
    paths, solved = solution.survey.paths, _mark_solved(solution)
    ensemble = Ensemble(paths, None, recipe)
    ensemble.anchored, ensemble.backed = solution.anchored, solution.backed
    ensemble.nodes["point"][paths.frame] = solution.survey.origin * solution.anchored
    ensemble.nodes["since"] = paths.resumed
    solved[paths.frame] = solution.anchored
    ensemble.adopt_solution(solution, solved)
    ensemble.note_reasons(solution, np.ones_like(solved))
    # Only a map from short trails needs the early audits.
    ensemble.count = int(np.sort(paths.lengths[: paths.robots])[paths.robots // 2]) // recipe.block
    if old:  # the odometry's scales stay valid
        robots = np.flatnonzero(old.status[: paths.robots])
        ensemble.count, ensemble.states[robots, SCALE] = old.count, old.states[robots, SCALE]
    return ensemble


def _join_nodes(ensemble: Ensemble, track: Solution, core: CountingCore) -> Solution:
    """Search for the nodes that are not published, against those that are. Return the new track."""
    paths, recipe, grants = ensemble.paths, ensemble.recipe, track.grants
    published = np.where(np.arange(paths.nodes) < paths.robots, grants.placed, grants.located)
    published[paths.floor :] = track.survey.known.nodes[paths.floor :]
    published = (published & (ensemble.status > Track.LOST)) | ensemble.anchors
    wanted = ~published
    wanted[paths.floor :] &= [any(len(report.heights) for report in paths.reports), False]
    if not wanted.any():
        return track
    frozen = published & ~mark_silenced(track.survey, track.check.holds, recipe)
    # A landmark that f robots could have placed is no reference.
    landmarks = slice(paths.robots, paths.floor)
    witnesses = track.survey.count_links(track.check.kept)
    frozen[landmarks] &= ((witnesses > track.survey.faults) | ensemble.anchors)[landmarks]
    if not frozen[: paths.robots].any():
        return track
    known = ensemble.to_known(frozen, frozen | wanted, frozen=True)
    solution = acquire_poses(survey_team(paths, track.survey.faults, recipe, known), core, recipe)
    ensemble.note_reasons(solution, wanted)
    # A position alone replaces neither a tracked pose nor a published position.
    is_vacant = (ensemble.status <= Track.POSITION) & ~grants.located
    solved = wanted & _mark_solved(solution) & (solution.grants.placed | is_vacant)
    ensemble.adopt_solution(solution, solved)
    if solved.any():
        track = collapse_ensemble(ensemble, survey_tracks(ensemble, track.survey.faults), core)
    grants = dataclasses.replace(track.grants, rivals=solution.grants.rivals)
    return dataclasses.replace(track, grants=grants)


def _mark_solved(solution: Solution) -> BoolArray:
    """Mark the located nodes, and the floor if the heights of more than f of them agree."""
    survey, solved = solution.survey, solution.grants.located.copy()
    edges = solution.check.kept & solved[survey.ends[:, 0]]
    solved[survey.paths.floor] = survey.count_links(edges)[survey.paths.floor] > survey.faults
    return solved
