"""Acquires a swarm in stages, so that doubtful or idle measurements cost no robot its pose."""

import dataclasses

import numpy as np

from tmesh.core.numeric import BoolArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.trails.acquisition.acquire import acquire_poses
from tmesh.fusion.trails.graph.factor_graph import TrailSurvey, survey_trails
from tmesh.fusion.trails.graph.known import Known, fix_anchors
from tmesh.fusion.trails.graph.measurements import Rows
from tmesh.fusion.trails.graph.poses import HypothesisPoses
from tmesh.fusion.trails.graph.window import NEVER, Paths
from tmesh.fusion.trails.integrity.backing import back_grants
from tmesh.fusion.trails.integrity.estimate import Solution
from tmesh.fusion.trails.integrity.outliers import judge_edges
from tmesh.fusion.trails.messages.encoded_map import Reason
from tmesh.fusion.trails.recipe import TrailRecipe
from tmesh.fusion.trails.solver.bodies import Bodies


def acquire_swarm(
    paths: Paths, faults: int, core: CountingCore, recipe: TrailRecipe, *, traced: bool = False
) -> Solution:
    """Acquire the robots, and then the landmarks that only one of them measures.

    A gap in a robot's odometry may hide a restart. So its earlier measurements count only if the
    later ones give it no pose, and confirm the result.
    """
    known = fix_anchors(paths, faults)
    recent = survey_team(paths, faults, recipe, dataclasses.replace(known, since=paths.resumed))
    solution = acquire_poses(recent, core, recipe, traced=traced)
    if ((paths.resumed > -NEVER) & ~solution.grants.placed).any():
        whole = acquire_poses(
            survey_team(paths, faults, recipe, known), core, recipe, traced=traced
        )
        whole = _withhold(whole, _mark_unconfirmed(whole, core, recipe))
        solution = max(solution, whole, key=lambda each: np.count_nonzero(each.grants.placed))
    private = solution.survey.known.since == NEVER
    if private.any() and solution.grants.placed.any():
        return _add_landmarks(solution, private, core, recipe)
    return solution


def survey_team(paths: Paths, faults: int, recipe: TrailRecipe, known: Known) -> TrailSurvey:
    """Build the factor graph without the landmarks of a single free robot, unless it is alone.

    Such a landmark says nothing about the robot's pose, but its mass slows the search.
    """
    observers = np.zeros(paths.nodes, np.int64)
    for robot, report in enumerate(paths.reports):
        landmarks = [paths.index[key] for key in report.targets if isinstance(key, str)]
        observers[landmarks] += 1 + known.nodes[robot]
    if (private := (observers == 1) & ~known.nodes).any():
        shared = dataclasses.replace(known, since=np.where(private, NEVER, known.since))
        survey = survey_trails(paths, faults, recipe, shared)
        if np.count_nonzero(survey.group[: paths.robots]) > 1:
            return survey
    return survey_trails(paths, faults, recipe, known)


def _mark_unconfirmed(solution: Solution, core: CountingCore, recipe: TrailRecipe) -> BoolArray:
    """Mark the robots whose residuals since a gap are large, or too close to show the heading."""
    survey, paths = solution.survey, solution.survey.paths
    rows, edges = survey.rows, survey.link_of_row
    later = (rows.times >= np.maximum(*paths.resumed[rows.ends])) & solution.check.kept[edges]
    later &= survey.votes[edges] & (rows.ends[0] != paths.floor)
    confirmed = paths.resumed == -NEVER
    if later.any():
        measured = np.bincount(edges, later) > 0
        recent = dataclasses.replace(survey, rows=rows.select(later), link_of_row=edges[later])
        bodies = Bodies(recent, measured, 1, recipe)
        losses = bodies.measure_losses(solution.poses, 1, recipe.settle, core)
        sums = np.bincount(survey.ends.ravel(), losses.repeat(2), paths.nodes)
        fits = recipe.majority * sums < recipe.max_loss * survey.count_links(measured)
        confirmed[bodies.node_of_body] |= fits[bodies.node_of_body] & (
            bodies.levers >= recipe.gap_lever
        )
    return np.asarray(~confirmed)


def _withhold(solution: Solution, robots: BoolArray) -> Solution:
    """Take the positions and poses of the marked `robots`."""
    grants = solution.grants
    revoked = np.flatnonzero(robots & grants.placed).tolist()
    reasons = solution.reasons | dict.fromkeys(revoked, Reason.TOO_LITTLE_MOTION)
    located, placed = grants.located & ~robots, grants.placed & ~robots
    grants = dataclasses.replace(grants, located=located, placed=placed, reasons=reasons)
    grants, backed = back_grants(solution.survey, solution.check, grants)
    return dataclasses.replace(solution, grants=grants, reasons=grants.reasons, backed=backed)


def _add_landmarks(
    team: Solution, private: BoolArray, core: CountingCore, recipe: TrailRecipe
) -> Solution:
    """Search for the `private` landmarks against the frozen poses of the `team`."""
    first, paths, placed = team.survey, team.survey.paths, team.grants.placed
    since = np.where(placed | private, paths.resumed, NEVER)
    # A frozen trail cannot bend, so only a landmark's last block of sightings counts.
    for report in paths.reports:
        for target, keyframe in dict(report.sightings[:, :2].tolist()).items():
            if isinstance(key := report.targets[target], str) and private[paths.index[key]]:
                since[paths.index[key]] = report.times[keyframe] - recipe.block * paths.step
    known = Known(placed, np.zeros_like(placed), team.poses, since)
    second = survey_trails(paths, first.faults, recipe, known)
    landmarks = acquire_poses(second, core, recipe)
    survey = dataclasses.replace(
        first,
        rows=Rows.join(first.rows, second.rows),
        link_of_row=np.append(first.link_of_row, second.link_of_row + len(first.ends)),
        ends=np.vstack([first.ends, second.ends]),
        shares=np.append(first.shares, second.shares),
        firm=np.append(first.firm, second.firm),
    )
    check = judge_edges(survey, np.append(team.check.losses, landmarks.check.losses), recipe)
    states = np.where(private[:, None, None], landmarks.poses.to_states(), team.poses.to_states())
    located = np.where(private, landmarks.grants.located, team.grants.located)
    return dataclasses.replace(
        team,
        survey=survey,
        check=dataclasses.replace(check, group=team.check.group),
        poses=HypothesisPoses.from_states(states),
        grants=dataclasses.replace(team.grants, located=located),
    )
