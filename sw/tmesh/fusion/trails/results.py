"""Rounds a solution to the chart that agents vote on, and lists its diagnostics."""

import dataclasses
from collections.abc import Iterable

import numpy as np

from tmesh.core.numeric import BoolArray
from tmesh.fusion.kind import Diagnostics
from tmesh.fusion.maps.atlas import MAX_LANDMARKS
from tmesh.fusion.maps.sightings import Key
from tmesh.fusion.trails.graph.factor_graph import TrailSurvey
from tmesh.fusion.trails.graph.poses import FULL_TURN
from tmesh.fusion.trails.graph.window import find_median
from tmesh.fusion.trails.integrity import anchoring
from tmesh.fusion.trails.integrity.estimate import Solution
from tmesh.fusion.trails.messages.encoded_map import (
    MAX_COORDINATE,
    SAMPLE_STEPS,
    TURN,
    Chart,
    Fix,
    Reason,
)
from tmesh.fusion.trails.messages.report import MILLI

_UPPER = np.triu_indices(4)


def draw_chart(solution: Solution, witnesses: Iterable[int]) -> Chart:
    """Return what is granted of the first hypothesis, and a reason for each other witness."""
    survey, check, grants = solution.survey, solution.check, solution.grants
    paths, robots, fixes = survey.paths, survey.paths.robots, _draw_fixes(solution)
    reasons = {paths.agents[robot]: reason for robot, reason in solution.reasons.items()}
    chart = Chart(
        reasons={i: reasons.get(i, Reason.NO_LINK) for i in witnesses if i not in fixes},
        suspects=tuple(paths.name_robots(check.suspects)),
        contested=bool(check.fails.any() or check.suspects.any()),
        ambiguous=Reason.TWO_PLACES_FIT in reasons.values(),
        backed=solution.backed,
        tracked=solution.tracked,
    )
    if not grants.located[:robots].any():
        return chart

    origin = survey.origin * (solution.anchored or solution.tracked)
    millimetres = np.rint(solution.poses.places[..., 0] * MILLI) + origin
    places = millimetres.clip(-MAX_COORDINATE, MAX_COORDINATE).astype(np.int64).tolist()
    ends = survey.ends[check.kept]
    support = np.bincount(ends[ends[:, ::-1] < robots], minlength=paths.nodes)
    landmarks = robots + np.flatnonzero(grants.located[robots:])
    landmarks = np.sort(landmarks[np.argsort(-support[landmarks], kind="stable")][:MAX_LANDMARKS])
    nodes = np.append(np.flatnonzero(grants.located[:robots]), landmarks).tolist()
    return dataclasses.replace(
        chart,
        places={paths.keys[node]: (tuple(places[node]), int(support[node])) for node in nodes},
        fixes=fixes,
        anchored=solution.anchored,
    )


def explain_chart(solution: Solution, checkpoint: bytes) -> Diagnostics:
    """Return the details that agents do not vote on, with the new `checkpoint`."""
    survey, check = solution.survey, solution.check
    located = solution.grants.located
    is_anchored = solution.anchored and located[: survey.paths.robots].any()
    return Diagnostics(
        pruned=_name_edges(survey, check.fails),
        links=tuple((i, j) for i, j in _name_edges(survey, check.kept) if isinstance(j, int)),
        entropy=solution.grants.entropy,
        spoofed=anchoring.list_spoofed(survey, check, solution.poses, located)
        if is_anchored
        else (),
        hypotheses=solution.stages,
        checkpoint=checkpoint,
        misfit=float(find_median(check.losses)) if len(check.losses) else 0.0,
        rivals=solution.grants.rivals,
    )


def _draw_fixes(solution: Solution) -> dict[int, Fix]:
    paths, grants = solution.survey.paths, solution.grants
    robots = np.flatnonzero(grants.placed)
    covariances = grants.covariances[robots]
    # Adding zero removes the sign of a zero.
    triangles = (covariances[:, *_UPPER].astype(np.float32) + 0).tolist()
    deviations = np.sqrt(np.diagonal(covariances, axis1=1, axis2=2))[..., None]
    samples = np.rint(grants.samples[robots] * SAMPLE_STEPS / np.maximum(deviations, 1e-30))
    samples, fixes = samples.astype(np.int8), {}
    headings = (solution.poses.angles[robots, 0] * (TURN // FULL_TURN)).tolist()
    points, times = paths.newest_points.tolist(), paths.newest_times.tolist()
    for k, robot in enumerate(robots.tolist()):
        report = paths.reports[robot]
        (x, y, z), (dx, dy, dz, turn) = points[robot], report.jump
        fixes[paths.agents[robot]] = Fix(
            (headings[k] + turn) % TURN,
            (x + dx, y + dy, z + dz),
            report.orientation,
            tuple(triangles[k]),
            times[robot],
            samples[k].tobytes(),
        )
    return fixes


def _name_edges(survey: TrailSurvey, chosen: BoolArray) -> tuple[tuple[int, Key], ...]:
    """Name the ends of the `chosen` edges, but for those of heights and positions."""
    paths = survey.paths
    pairs = survey.ends[chosen & (survey.ends[:, 1] < paths.floor)].tolist()
    return tuple([(paths.agents[robot], paths.keys[other]) for robot, other in pairs])
