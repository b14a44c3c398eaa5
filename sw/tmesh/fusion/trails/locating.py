"""The collapse of the kind *trail*, step by step. docs/trails.md explains the method.

The core does all that is iterated. The host uses only integers and the float64 operations that
IEEE 754 rounds exactly, in a fixed order, so every machine gets the same bits.
"""

import dataclasses
import itertools

import numpy as np

from tmesh.core.golden.logarithms import ANGLE_BITS
from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.kind import Diagnostics, Testimony
from tmesh.fusion.maps.atlas import MAX_LANDMARKS
from tmesh.fusion.maps.sightings import Key
from tmesh.fusion.trails import anchoring, snapshots
from tmesh.fusion.trails.backing import back_grants
from tmesh.fusion.trails.bodies import Bodies, HypothesisPoses
from tmesh.fusion.trails.chart import MAX_COORDINATE, TURN, Chart, Fix, Reason
from tmesh.fusion.trails.granting import Grants, grant_poses
from tmesh.fusion.trails.paths import Paths
from tmesh.fusion.trails.recipe import RECIPE, TrailRecipe
from tmesh.fusion.trails.refinement import refine_hypotheses
from tmesh.fusion.trails.report import MILLI, TrailReport
from tmesh.fusion.trails.search import SheafCheck, check_sheaf, search_hypotheses
from tmesh.fusion.trails.survey import TrailSurvey, survey_trails

#: Only so many witnesses count, the lowest. Their bodies then fit the numbers of RELAX.
MAX_WITNESSES = 2048


def locate_trails(
    testimony: Testimony[TrailReport], core: CountingCore, recipe: TrailRecipe = RECIPE
) -> tuple[Chart, Diagnostics]:
    """Fuse the witnesses' trails into a chart."""
    paths = Paths(dict(itertools.islice(testimony.readings.items(), MAX_WITNESSES)), recipe)
    survey = survey_trails(paths, testimony.faults, recipe)
    reasons = dict.fromkeys(testimony.readings, Reason.NO_LINK)
    reasons |= dict.fromkeys(paths.name_robots(survey.linked), Reason.APART)
    if not len(survey.ends):
        return Chart(reasons=reasons), Diagnostics()

    rigid = Bodies(survey, np.ones_like(survey.votes), 1, recipe)
    candidates = search_hypotheses(survey, rigid, core, recipe)
    check = check_sheaf(survey, candidates, recipe)
    reasons |= dict.fromkeys(paths.name_robots(check.contradicted), Reason.CONTRADICTED)
    suspects = tuple(paths.name_robots(check.suspects))
    chart = Chart(reasons=reasons, suspects=suspects, contested=bool(check.fails.any()))
    pruned = _name_links(survey, check.fails)
    if not check.group.any():
        return chart, Diagnostics(pruned=pruned)

    refined = refine_hypotheses(survey, candidates.poses, check, core, recipe)
    anchored = anchoring.is_anchored(survey, check, refined.poses, recipe)
    poses = anchoring.change_frame(survey, check.members, refined.poses, anchored)
    refined = dataclasses.replace(refined, poses=poses)
    grants = grant_poses(survey, rigid, candidates, check, refined, core, recipe)
    grants, backed = back_grants(survey, check, grants)
    chart = _draw_chart(
        dataclasses.replace(chart, backed=backed), survey, check, poses, grants, anchored
    )

    hypotheses: list[tuple[str, FloatArray]] = []
    if testimony.traced:
        model, origin = core.open_model(), survey.origin * anchored / MILLI
        stages = snapshots.replay_search(survey, rigid, model, recipe)
        for name, shown in [*stages, ("relaxed", candidates.poses), ("collapsed", poses)]:
            places = snapshots.show_hypotheses(survey, shown, poses, check.members, model)
            hypotheses.append((name, origin + places))
    return chart, Diagnostics(
        pruned=pruned,
        links=tuple((i, j) for i, j in _name_links(survey, check.kept) if isinstance(j, int)),
        entropy=grants.entropy,
        spoofed=anchoring.list_spoofed(survey, check) if chart.anchored else (),
        hypotheses=tuple(hypotheses),
    )


def _draw_chart(
    chart: Chart,
    survey: TrailSurvey,
    check: SheafCheck,
    poses: HypothesisPoses,
    grants: Grants,
    anchored: bool,
) -> Chart:
    """Add to `chart` what is granted of the first of `poses`."""
    paths, robots = survey.paths, survey.paths.robots
    reasons = {**chart.reasons, **{paths.agents[n]: why for n, why in grants.reasons.items()}}
    ambiguous = Reason.TWO_PLACES_FIT in grants.reasons.values()
    if not grants.located[:robots].any():
        return dataclasses.replace(chart, reasons=reasons, ambiguous=ambiguous)

    millimetres = np.rint(poses.places[..., 0] * MILLI).astype(np.int64) + survey.origin * anchored
    places = millimetres.clip(-MAX_COORDINATE, MAX_COORDINATE).tolist()
    ends = survey.ends[check.kept]
    support = np.bincount(ends[ends[:, ::-1] < robots], minlength=paths.nodes)
    landmarks = robots + np.flatnonzero(grants.located[robots:])
    landmarks = np.sort(landmarks[np.argsort(-support[landmarks], kind="stable")][:MAX_LANDMARKS])
    nodes = np.append(np.flatnonzero(grants.located[:robots]), landmarks).tolist()

    # Adding zero removes the sign of a zero.
    triangles = grants.covariances[:, *np.triu_indices(4)].astype(np.float32) + 0
    fixes = {
        paths.agents[robot]: Fix(
            int(poses.angles[robot, 0]) * (TURN >> ANGLE_BITS),
            tuple(paths.reports[robot].points[-1].tolist()),
            paths.reports[robot].orientation,
            tuple(triangles[robot].tolist()),
            int(paths.reports[robot].times[-1]),
        )
        for robot in np.flatnonzero(grants.placed).tolist()
    }
    return dataclasses.replace(
        chart,
        places={paths.keys[node]: (tuple(places[node]), int(support[node])) for node in nodes},
        fixes=fixes,
        reasons={agent: reason for agent, reason in reasons.items() if agent not in fixes},
        anchored=anchored,
        ambiguous=ambiguous,
    )


def _name_links(survey: TrailSurvey, chosen: BoolArray) -> tuple[tuple[int, Key], ...]:
    """Name the ends of the `chosen` links, but for those of heights and positions."""
    paths = survey.paths
    pairs = survey.ends[chosen & (survey.ends[:, 1] < paths.floor)].tolist()
    return tuple((paths.agents[robot], paths.keys[other]) for robot, other in pairs)
