"""The tables of whole missions: accuracy beside an EKF, lies, events, covariances and levels."""

import math
from collections import defaultdict
from collections.abc import Iterator, Sequence

import numpy as np

from tmesh.support.errors import InvalidInput
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.trails.calibrated import CALIBRATED, measure_calibrated
from tmesh_lab.experiments.trails.cases import Plan, compute_median, format_figure, format_share
from tmesh_lab.experiments.trails.missions import MissionScore, compute_excess, judge_levels
from tmesh_lab.experiments.trails.recorded_missions import list_recordings, to_mission
from tmesh_lab.experiments.trails.simulated_missions import (
    EARLY,
    EVENTS,
    FILES,
    FOUR_LIES,
    LYING,
    SETUPS,
    THREATS,
)
from tmesh_lab.experiments.trails.stanford import draw_stanford
from tmesh_robots.simulation.scores import OFF_METRES
from tmesh_robots.simulation.tracks import compute_rms


def measure_tracking(plan: Plan) -> Iterator[Row]:
    """Track each simulated mission, and then judge the covariances and the protection levels."""
    covariances, pools = list[Row](), defaultdict[str, list[MissionScore]](list)
    judged, early = dict[str, MissionScore](), defaultdict[str, list[MissionScore]](list)
    for name in plan.select(SETUPS):
        setup = SETUPS[name]
        seeds, has_row = setup.select_seeds(plan.seeds), name not in THREATS | EARLY
        scores = [setup.draw(seed, filtered=has_row).run() for seed in seeds]
        judged[name] = score = MissionScore.join(scores)
        if name in EARLY:
            early[name.replace(f", {setup.lie}", ", all lies")].append(score)
        if has_row:
            yield summarise(name, seeds, scores)
        if setup.lie in FOUR_LIES and name in LYING:
            pools[pool := name.replace(setup.lie, "all four lies")].append(score)
            if len(pools[pool]) == len(FOUR_LIES):
                yield _summarise_lie(pool, MissionScore.join(pools[pool]))
        if not setup.lie:
            covariances.append(judge_covariances(name, score))
    yield from covariances
    yield from (judge_levels(name, score) for name, score in judged.items())
    yield from (judge_levels(name, *scores) for name, scores in early.items() if len(scores) > 1)
    yield judge_levels("all missions of the command", *judged.values())
    if plan.picture:
        covered = [score for name, score in judged.items() if SETUPS[name].is_covered]
        draw_stanford(plan.picture, [(score.bounded, score.levels) for score in covered])


def measure_recorded(plan: Plan) -> Iterator[Row]:
    """Track each public recording, beside acquisition alone at the same ticks."""
    if not (readers := list_recordings(plan)):
        raise InvalidInput("the table recorded needs the folder --data, or --mrclam, or both")
    covariances, levels = list[Row](), list[Row]()
    names = plan.select([*readers, *(CALIBRATED if plan.data else ())])
    for name in filter(readers.__contains__, names):
        mission = to_mission(readers[name]())
        yield summarise_recording(name, score := mission.run())
        yield summarise_recording(f"{name}, acquisition alone", mission.run(tracking=False))
        covariances.append(judge_covariances(name, score))
        levels.append(judge_levels(name, score))
    yield from covariances + levels
    if plan.data:
        yield from measure_calibrated(plan.data, filter(CALIBRATED.__contains__, names))


def summarise_recording(name: str, score: MissionScore) -> Row:
    """Return the row of a recording. The errors of an anchored one are not aligned."""
    return {
        "recording": name,
        "published, %": format_share(score.share),
        "of all ticks, %": format_share(score.overall_share),
        "median error, m": format_figure(compute_median(score.errors.flat)),
        "EKF's error, m": format_figure(compute_median(score.ekf_errors.flat)),
        "relative error, m": format_figure(compute_median(score.relative_errors.flat)),
        "EKF's, m": format_figure(compute_median(score.ekf_relative_errors.flat)),
    }


def summarise(name: str, seeds: Sequence[int], scores: Sequence[MissionScore]) -> Row:
    """Return the row of the simulated mission `name`, from the score of each seed."""
    if name in EVENTS:
        return _summarise_event(name, seeds, scores)
    build = _summarise_lie if name in LYING else _summarise_file if name in FILES else _compare
    return build(name, MissionScore.join(scores))


def judge_covariances(name: str, score: MissionScore) -> Row:
    """Return how well the stated σ fit. Each figure is the lowest among x, y, z and yaw."""
    row: Row = {"covariances": f"covariances: {name}"}  # a label that no other table has
    for prefix, sigmas in ("", score.sigmas), ("relative: ", score.relative_sigmas):
        beyond = max(compute_excess(axis, 3) for axis in sigmas.T)
        median = min(compute_median(axis.flat) for axis in sigmas.T)
        row[f"{prefix}within 3σ, %"] = format_share(1 - beyond)
        row[f"{prefix}median, σ"] = format_figure(median, 2)
    return row


def _compare(name: str, score: MissionScore) -> Row:
    own, best = compute_rms(score.errors), compute_rms(score.ekf_errors)
    return {
        "mission": name,
        "published, %": format_share(score.share),
        "RMSE, m": format_figure(own),
        "EKF's RMSE, m": format_figure(best),
        "ratio": format_figure(own / best, 2),
        "relative error, m": format_figure(compute_median(score.relative_errors.flat)),
        "EKF's, m": format_figure(compute_median(score.ekf_relative_errors.flat)),
    }


def _summarise_lie(name: str, score: MissionScore) -> Row:
    return {
        "colluders": name,
        "published, %": format_share(score.share),
        "over 1 m off, %": format_share(compute_excess(score.errors, OFF_METRES)),
        "beyond 4σ, %": format_share(compute_excess(score.sigmas.max(axis=2), 4)),
        "RMSE, m": format_figure(compute_rms(score.errors)),
        "EKF's RMSE, m": format_figure(compute_rms(score.ekf_errors)),
        "relative error, m": format_figure(compute_median(score.relative_errors.flat)),
    }


def _summarise_event(name: str, seeds: Sequence[int], scores: Sequence[MissionScore]) -> Row:
    setup, pooled = EVENTS[name], MissionScore.join(scores)
    assert setup.event
    drones = range(setup.drones if setup.event.hits_all else 1)
    delays = [
        score.measure_recovery(drones, setup.find_onset(seed) + setup.event.seconds)
        for seed, score in zip(seeds, scores, strict=True)
    ]
    return {
        "event": name,
        "right again, median s": format_figure(float(np.median(delays)), 0),
        "at worst, s": format_figure(max(delays), 0),
        "runs without recovery": delays.count(math.inf),
        "published, %": format_share(pooled.share),
        "over 1 m off, %": format_share(compute_excess(pooled.errors, OFF_METRES)),
    }


def _summarise_file(name: str, score: MissionScore) -> Row:
    return {
        "mission": name,
        "published of all ticks, %": format_share(score.overall_share),
        "beyond 4σ, %": format_share(compute_excess(score.sigmas.max(axis=2), 4)),
        "RMSE, m": format_figure(compute_rms(score.errors)),
        "EKF's RMSE, m": format_figure(compute_rms(score.ekf_errors)),
    }
