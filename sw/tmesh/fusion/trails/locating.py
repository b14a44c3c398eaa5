"""The collapse of the kind *trail*, step by step. docs/trails.md explains the method.

The core does all that is iterated. The host uses only integers and the float64 operations that
IEEE 754 rounds exactly, in a fixed order, so every machine gets the same bits.
"""

import dataclasses

import numpy as np

from tmesh.core.golden.logarithms import ANGLE_BITS
from tmesh.core.isa.relax import HYPOTHESES
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.kind import Diagnostics, Testimony
from tmesh.fusion.maps.atlas import MAX_LANDMARKS
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails import mixture
from tmesh.fusion.trails.bodies import Bodies, Poses, to_headings, turn_points
from tmesh.fusion.trails.chart import MAX_COORDINATE, TURN, Chart, Fix, Reason
from tmesh.fusion.trails.paths import DEGREE, Paths
from tmesh.fusion.trails.recipe import RECIPE, Recipe
from tmesh.fusion.trails.report import MILLI, TrailReport
from tmesh.fusion.trails.rivals import find_doubted
from tmesh.fusion.trails.search import Candidates, scatter_nodes, search_hypotheses
from tmesh.fusion.trails.survey import Survey, mark_largest_group, survey_trails

#: A traced collapse shows the first search at so many moments.
MOMENTS = 10


@dataclasses.dataclass(frozen=True)
class Check:
    """What the links say in the best hypothesis."""

    holds: BoolArray  #: by link
    fails: BoolArray  #: by link; only one with a vote can fail
    group: BoolArray  #: by node: whether it is in the largest group that holding links connect
    trusted: BoolArray  #: by node: whether its holding links outnumber its failed ones enough
    suspects: BoolArray  #: by robot


def locate_trails(
    testimony: Testimony[TrailReport], core: CountingCore, recipe: Recipe = RECIPE
) -> tuple[Chart, Diagnostics]:
    """Fuse the witnesses' trails into a chart."""
    paths = Paths(testimony.readings, recipe)
    survey = survey_trails(paths, testimony.faults, recipe)
    reasons = np.where(survey.linked, Reason.APART, Reason.NO_LINK).astype(object)
    if not len(survey.ends):
        return Chart(reasons=_name_reasons(paths, reasons)), Diagnostics()

    rigid = Bodies(survey, np.ones_like(survey.votes), 1, recipe)
    start = scatter_nodes(survey, recipe)
    candidates = search_hypotheses(survey, rigid, start, core, recipe)
    check = _check_links(survey, candidates, recipe)
    reasons[survey.count_links(~check.holds) > survey.count_links(check.holds)] = (
        Reason.CONTRADICTED
    )
    chart = Chart(
        suspects=tuple(int(paths.keys[robot]) for robot in np.flatnonzero(check.suspects)),
        contested=bool(check.fails.any()),
    )
    diagnostics = Diagnostics(
        pruned=_name_links(survey, check.fails), links=_name_links(survey, check.holds)
    )
    if not check.group.any():
        return dataclasses.replace(chart, reasons=_name_reasons(paths, reasons)), diagnostics

    metres = max(recipe.limit_metres, recipe.limit_share * survey.length)
    radians = recipe.limit_degrees * DEGREE
    excess = (candidates.costs - candidates.costs[:, :1]) * check.group[survey.ends[:, :1]]
    close = np.flatnonzero(sum_all(excess.T) <= recipe.margin)
    poses = _refine(survey, candidates.poses, close, check, core, recipe)
    anchored = _is_anchored(survey, poses, check, radians)
    poses = _choose_frame(paths, poses, check.group, anchored)

    members = np.flatnonzero(check.group)
    spread = mixture.align_hypotheses(poses, check.group, survey.deviation, recipe.alignments, core)
    spread = spread.select(members, slice(1, None))
    sharp, steady, entropy = mixture.mark_certain(spread, metres, radians, core)
    rivals = mixture.align_hypotheses(
        candidates.poses, check.group, survey.deviation, recipe.alignments, core
    )
    far_metres, far_radians = recipe.rival_limits * metres, recipe.rival_limits * radians
    shifted = (rivals.squares > far_metres * far_metres) & check.group[:, None]
    turned = (2 - 2 * rivals.cos > far_radians * far_radians) & check.group[:, None]
    turned[paths.robots :] = False
    faults = survey.faults * recipe.doubt_robots
    moved, swung = (
        find_doubted(excess, survey.ends, marks, check.suspects, faults, recipe.margin)
        for marks in (shifted, turned)
    )

    located, placed = np.zeros((2, paths.nodes), np.bool_)
    located[members] = sharp
    located &= check.trusted & ~moved
    placed[members] = steady
    placed &= located & ~swung
    # Later reasons replace earlier ones.
    two = (shifted | turned)[:, close].any(axis=1)
    reasons[members] = Reason.TOO_FEW_LINKS
    reasons[members[~(sharp & steady)]] = Reason.TOO_LITTLE_MOTION
    reasons[two] = Reason.TOO_LITTLE_MOTION
    reasons[two & _has_two_headings(rivals, close, far_radians)] = Reason.TWO_PLACES_FIT
    reasons[check.group & ~check.trusted] = Reason.CONTRADICTED
    reasons[placed] = None

    covariances = np.zeros((paths.nodes, 4, 4))
    covariances[members] = mixture.estimate_covariances(spread)
    covariances += _estimate_last_drift(survey, recipe)
    chart = _draw_chart(chart, survey, poses, check, located, placed, covariances, anchored)
    chart = dataclasses.replace(
        chart,
        reasons=_name_reasons(paths, reasons),
        ambiguous=Reason.TWO_PLACES_FIT in reasons[: paths.robots],
    )
    fixed = np.zeros(paths.nodes, np.bool_)
    fixed[survey.ends[check.holds & (survey.ends[:, 1] == paths.frame), 0]] = True
    spoofed = [
        int(paths.keys[robot])
        for robot, report in enumerate(paths.reports)
        if anchored and len(report.positions) and check.group[robot] and not fixed[robot]
    ]
    diagnostics = dataclasses.replace(diagnostics, entropy=entropy, spoofed=tuple(spoofed))
    if testimony.traced:
        model = core.open_model()
        shares = np.arange(1, MOMENTS + 1) / MOMENTS
        stages = [
            ("scattered", start),
            *[("relaxing", rigid.relax(start, recipe.search, model, share=s)[0]) for s in shares],
            ("relaxed", candidates.poses),
            ("collapsed", poses),
        ]
        origin = survey.origin * anchored / MILLI
        hypotheses = tuple(
            (name, origin + _show_hypotheses(survey, shown, poses, check.group, model))
            for name, shown in stages
        )
        diagnostics = dataclasses.replace(diagnostics, hypotheses=hypotheses)
    return chart, diagnostics


def _check_links(survey: Survey, candidates: Candidates, recipe: Recipe) -> Check:
    paths, holds = survey.paths, candidates.holds[:, 0]
    fails = ~holds & survey.votes
    group = mark_largest_group(paths, survey.ends[holds], survey.faults)
    failures = survey.count_links(fails)
    trusted = survey.count_links(holds) >= recipe.majority * failures
    return Check(holds, fails, group, trusted, failures[: paths.robots] > survey.faults)


def _refine(
    survey: Survey, poses: Poses, close: IntArray, check: Check, core: CountingCore, recipe: Recipe
) -> Poses:
    """Bend the trails of the best hypothesis, and shake copies of it and of its `close` rivals."""
    copies = np.zeros(HYPOTHESES, np.int64)
    copies[1::2] = np.resize(close[::-1], HYPOTHESES // 2)
    bodies = Bodies(survey, check.holds & check.group[survey.ends[:, 0]], recipe.pieces, recipe)
    return bodies.relax(poses.select(copies), recipe.refine, core, noisy=True)[0]


def _is_anchored(survey: Survey, poses: Poses, check: Check, radians: float) -> bool:
    """Tell whether the positions that hold would fix the map's heading without any f of them."""
    paths, rows = survey.paths, survey.rows
    holding = (check.holds & check.group[survey.ends[:, 0]])[survey.link_of_row]
    rows = rows.select(holding & (rows.ends[:, 0] == paths.frame) & (rows.normals[:, 0] != 0))
    robots = rows.ends[:, 1]
    # A receiver's errors last, so all its positions together count as four.
    weights = 4 / (rows.variances * np.bincount(robots)[robots])
    points = turn_points(rows.points[:, 1, :, None], poses.angles[robots, :1])[..., 0]
    x, y, _ = (points + poses.places[robots, :, 0]).T
    moments = np.zeros(1)
    for _ in range(survey.faults + 1):
        if not weights.any():
            return False
        dx, dy = (axis - sum_all(weights * axis) / sum_all(weights) for axis in (x, y))
        moments = np.bincount(robots, weights * (dx * dx + dy * dy))
        weights = weights * (robots != np.argmax(moments))
    return bool(sum_all(moments) * radians * radians >= 1)


def _choose_frame(paths: Paths, poses: Poses, group: BoolArray, anchored: bool) -> Poses:
    """Express all hypotheses in the first one's shared frame, or else about its group's median."""
    origin = np.sort(poses.places[group, :, 0], axis=0)[np.count_nonzero(group) // 2]
    angle = 0
    if anchored:
        origin, angle = poses.places[paths.frame, :, 0], poses.angles[paths.frame, 0]
    places = turn_points(poses.places - origin[:, None], np.full_like(poses.angles, -angle))
    return Poses(places, (poses.angles - angle) % (1 << ANGLE_BITS), poses.biases)


def _has_two_headings(rivals: mixture.Deviations, close: IntArray, radians: float) -> BoolArray:
    """Tell for each node whether each close rival has the best's heading, or one other."""
    cos, sin = rivals.cos[:, close], rivals.sin[:, close]
    farthest = np.argmin(cos, axis=1)[:, None]
    other = cos * np.take_along_axis(cos, farthest, 1) + sin * np.take_along_axis(sin, farthest, 1)
    return np.asarray(np.all(2 - 2 * np.maximum(cos, other) <= radians * radians, axis=1))


def _estimate_last_drift(survey: Survey, recipe: Recipe) -> FloatArray:
    """Return the covariances (nodes, 4, 4) that the hypotheses lack: within each newest body."""
    paths = survey.paths
    nodes, last = np.arange(paths.nodes), paths.lengths - 1
    middle = last - paths.lengths // (2 * recipe.pieces)
    slip, swerve = (
        total[nodes, last] - total[nodes, middle] for total in (paths.slip, paths.swerve)
    )
    slip += survey.unit * survey.unit
    variances = np.stack([slip, slip, slip * (not paths.flat), swerve], axis=1)
    return np.asarray(variances[:, :, None] * np.eye(4))


def _draw_chart(
    chart: Chart,
    survey: Survey,
    poses: Poses,
    check: Check,
    located: BoolArray,
    placed: BoolArray,
    covariances: FloatArray,
    anchored: bool,
) -> Chart:
    """Add the places and fixes of the first of `poses` to `chart`."""
    paths = survey.paths
    if not located[: paths.robots].any():
        return chart
    millimetres = np.rint(poses.places[..., 0] * MILLI).astype(np.int64) + survey.origin * anchored
    places = millimetres.clip(-MAX_COORDINATE, MAX_COORDINATE).tolist()
    by_robots = survey.ends[check.holds][survey.ends[check.holds, ::-1] < paths.robots]
    support = np.bincount(by_robots, minlength=paths.nodes)
    landmarks = paths.robots + np.flatnonzero(located[paths.robots :])
    landmarks = np.sort(landmarks[np.argsort(-support[landmarks], kind="stable")][:MAX_LANDMARKS])
    nodes = np.append(np.flatnonzero(located[: paths.robots]), landmarks).tolist()
    triangles = covariances[:, *np.triu_indices(4)].astype(np.float32) + np.float32(0)
    headings = (poses.angles[:, 0] * (TURN >> ANGLE_BITS)).tolist()
    fixes = {
        int(paths.keys[robot]): Fix(
            headings[robot],
            tuple(report.points[-1].tolist()),
            report.orientation,
            tuple(triangles[robot].tolist()),
        )
        for robot, report in enumerate(paths.reports)
        if placed[robot]
    }
    backers = np.count_nonzero(placed[: paths.robots] & ~check.suspects)
    return dataclasses.replace(
        chart,
        places={paths.keys[node]: (tuple(places[node]), int(support[node])) for node in nodes},
        fixes=fixes,
        anchored=anchored,
        backed=bool(backers > 2 * survey.faults),
    )


def _show_hypotheses(
    survey: Survey, shown: Poses, result: Poses, group: BoolArray, core: CountingCore
) -> FloatArray:
    """Return the robots' places (h, agents, 3) in `shown`, each aligned with the `result`."""
    paths = survey.paths
    both = zip(vars(result).values(), vars(shown).values(), strict=True)
    poses = Poses(*(np.concatenate([first[..., :1], rest], axis=-1) for first, rest in both))
    shifts = mixture.align_hypotheses(poses, group, survey.deviation, 1, core).shifts
    robots = np.flatnonzero(survey.count_links(survey.votes | True)[: paths.robots])
    agents = np.array(paths.keys[: paths.robots])
    places = np.full((HYPOTHESES, agents[-1] + 1, 3), np.nan)
    places[:, agents[robots]] = (result.places[..., :1] + shifts[..., 1:])[robots].transpose(
        2, 0, 1
    )
    return places


def _name_reasons(paths: Paths, reasons: np.ndarray) -> dict[int, Reason]:
    witnesses = zip(paths.keys[: paths.robots], reasons.tolist(), strict=False)
    return {int(agent): Reason(reason) for agent, reason in witnesses if reason}


def _name_links(survey: Survey, chosen: BoolArray) -> tuple[tuple[int, int | str], ...]:
    keys = survey.paths.keys
    pairs = survey.ends[chosen & (survey.ends[:, 1] < len(keys))].tolist()
    return tuple((keys[robot], keys[other]) for robot, other in pairs)
