"""Acquisition: finds poses from a window of keyframes alone. docs/method.md explains the method."""

import dataclasses

import numpy as np

from tmesh.core.isa.relax import HYPOTHESES
from tmesh.fusion.core import CountingCore
from tmesh.fusion.trails.acquisition import snapshots
from tmesh.fusion.trails.acquisition.refinement import refine_hypotheses
from tmesh.fusion.trails.acquisition.search import search_hypotheses
from tmesh.fusion.trails.graph.factor_graph import TrailSurvey
from tmesh.fusion.trails.integrity import anchoring, spread
from tmesh.fusion.trails.integrity.backing import back_grants
from tmesh.fusion.trails.integrity.checks import grant_poses
from tmesh.fusion.trails.integrity.estimate import Grants, Solution
from tmesh.fusion.trails.integrity.outliers import SheafCheck, check_sheaf, judge_edges
from tmesh.fusion.trails.integrity.widening import widen_hypotheses
from tmesh.fusion.trails.messages.encoded_map import Reason
from tmesh.fusion.trails.messages.report import MILLI
from tmesh.fusion.trails.recipe import TrailRecipe
from tmesh.fusion.trails.solver.bodies import Bodies


def acquire_poses(
    survey: TrailSurvey, core: CountingCore, recipe: TrailRecipe, *, traced: bool = False
) -> Solution:
    """Search from random starts for the nodes of `survey` that are not known."""
    if not len(survey.ends):
        return _grant_nothing(survey, judge_edges(survey, np.zeros(0), recipe))
    rigid = Bodies(survey, np.ones_like(survey.votes), 1, recipe)
    candidates = search_hypotheses(survey, rigid, core, recipe)
    check = check_sheaf(survey, candidates, recipe)
    if not check.kept.any():
        return _grant_nothing(survey, check)

    refined = refine_hypotheses(survey, candidates.poses, check, core, recipe)
    poses, anchored, backed = refined.poses, False, False
    is_joining = survey.known.nodes[: survey.paths.robots].any()  # the track has chosen the frame
    if not is_joining:
        anchored = anchoring.is_anchored(survey, check, poses, recipe)
        poses = anchoring.change_frame(survey, check.members, poses, anchored)
    if not (is_joining or (anchored and (survey.known.anchors & check.group).any())):
        least = survey.deviation if recipe.weigh_members else 1e9
        poses = spread.remove_gauge(poses, check.members, least, core)
        # A node without any inlier may lie anywhere in a rival, and must not seem to move the rest.
        astray = np.column_stack([survey.count_links(holds) == 0 for holds in candidates.holds.T])
        rivals = spread.remove_gauge(candidates.poses, check.members, least, core, astray)
        candidates = dataclasses.replace(candidates, poses=rivals)
    if recipe.widening:
        poses = widen_hypotheses(survey, check.kept, poses, recipe)
    refined = dataclasses.replace(refined, poses=poses)
    grants = grant_poses(survey, rigid, candidates, check, refined, core, recipe)
    if not is_joining:
        grants, backed = back_grants(survey, check, grants)

    stages = []
    if traced:
        model, origin = core.open_model(), survey.origin * anchored / MILLI
        replayed = snapshots.replay_search(survey, rigid, model, recipe)
        for name, shown in [*replayed, ("relaxed", candidates.poses), ("collapsed", poses)]:
            places = snapshots.show_hypotheses(survey, shown, poses, check.members, model)
            stages.append((name, origin + places))
    reasons = _list_reasons(survey, check, grants)
    return Solution(survey, check, poses, grants, reasons, anchored, backed, stages=tuple(stages))


def _grant_nothing(survey: TrailSurvey, check: SheafCheck) -> Solution:
    nobody = np.zeros(survey.paths.nodes, np.bool_)
    covariances, samples = (np.zeros((len(nobody), 4, size)) for size in (4, HYPOTHESES - 1))
    grants = Grants(nobody, nobody, covariances, samples, {}, 0.0)
    return Solution(survey, check, survey.known.poses, grants, _list_reasons(survey, check, grants))


def _list_reasons(survey: TrailSurvey, check: SheafCheck, grants: Grants) -> dict[int, Reason]:
    """Add to the reasons of `grants` those of the robots outside the group."""
    reasons = {}
    for robot in np.flatnonzero(~grants.placed[: survey.paths.robots]).tolist():
        outside = Reason.APART if survey.linked[robot] else Reason.NO_LINK
        reasons[robot] = Reason.CONTRADICTED if check.contradicted[robot] else outside
    return reasons | grants.reasons
