"""The tables real, honest, backed, motions and covariances of `tmesh measure trail`."""

import itertools
from collections import Counter
from collections.abc import Iterator

import numpy as np

from tmesh.support.errors import InvalidInput
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.trails.accuracy import COLLUSIONS, HARD, LIES, USUAL_SIZES, name_swarms
from tmesh_lab.experiments.trails.cases import (
    Case,
    CaseRuns,
    Plan,
    SwarmSetup,
    compute_median,
    format_figure,
    format_share,
    to_graph,
)
from tmesh_lab.experiments.trails.smoother import smooth
from tmesh_lab.legacy.experiments.trail_reasons import derive_reasons
from tmesh_robots.poses.trails.messages.encoded_map import Reason
from tmesh_robots.poses.trails.messages.report import MAX_TARGETS
from tmesh_robots.simulation.scores import score_places

HONEST = {
    str(swarm): swarm
    for swarm in itertools.starmap(SwarmSetup, [(7, 2), (16, 5), (16, 3), (64, 21), (64, 9)])
}

MOTIONS = {
    **name_swarms("parked", USUAL_SIZES, motion="parked"),
    **name_swarms("take-off", USUAL_SIZES, motion="take-off"),
    **name_swarms("formation", USUAL_SIZES, motion="formation"),
    **name_swarms("straight lines", USUAL_SIZES, motion="lines"),
    **name_swarms("level flight", USUAL_SIZES, motion="level"),
    **name_swarms("level flight with heights", USUAL_SIZES, motion="level", heights=True),
    **name_swarms("two groups", USUAL_SIZES, motion="two-groups"),
}


def measure_real(plan: Plan) -> Iterator[Row]:
    """Fuse each window of the public recordings, and then judge the covariances."""
    if not (recordings := plan.list_recordings()):
        raise InvalidInput("the table real needs the folder --data, or --mrclam, or both")
    covariances = list[Row]()
    for name in plan.select(recordings):
        runs = CaseRuns(map(Case.run, recordings[name]()))
        yield {
            "recording": name,
            "windows": len(runs),
            "placed, %": format_share(runs.placed),
            "located, %": format_share(runs.located),
            "error of poses, m": format_figure(runs.error),
            "of all positions, m": format_figure(runs.located_error),
            "windows off": runs.located_off,
        }
        covariances += _judge_covariances(name, runs, flat=True)
    yield from covariances


def measure_honest(plan: Plan) -> Iterator[Row]:
    """Compare swarms without liars with the smoother, on the drones that get a pose."""
    for name in plan.select(HONEST):
        runs, errors = CaseRuns(), []
        for flight, case in HONEST[name].draw_flights(plan.seeds):
            runs.append(case.run())
            places = smooth(to_graph(flight), flight.truth)[:, -1, :3]
            placed = {drone: places[drone] for drone in runs[-1].score.placed}
            if len(placed) > 1:
                errors.append(score_places(placed, case.truth)[0])
        best = compute_median(errors)
        yield {
            "swarm": name,
            "runs": len(runs),
            "runs off": runs.located_off,
            "placed, %": format_share(runs.placed),
            "error, m": format_figure(runs.error),
            "best, m": format_figure(best),
            "ratio": format_figure(runs.error / best, 2),
        }


def measure_backed(plan: Plan) -> Iterator[Row]:
    """Count the backed runs of honest swarms, and of all lies together."""
    swarms = {name: [swarm] for name, swarm in HONEST.items() if swarm.faults < MAX_TARGETS}
    swarms["64 drones, f = 3"] = [SwarmSetup(64, 3)]
    for liars, drones in COLLUSIONS:
        lying = [SwarmSetup(drones, liars, {}, liars, lie) for lie in LIES]
        swarms[f"{liars} of {drones}, all lies"] = lying
    for name in plan.select(swarms):
        runs = CaseRuns(run for swarm in swarms[name] for run in swarm.run(plan.seeds))
        backed = CaseRuns(run for run in runs if run.backed)
        yield {
            "swarm": name,
            "runs": len(runs),
            "backed": len(backed),
            "runs off": runs.located_off,
            "backed and off": backed.located_off,
        }


def measure_motions(plan: Plan) -> Iterator[Row]:
    """Measure motions that fix few poses or none, and then count the reasons that are not true."""
    untrue = list[Row]()
    for name in plan.select(MOTIONS):
        runs, withheld, wrong = CaseRuns(), 0, Counter[str]()
        for flight, case in MOTIONS[name].draw_flights(plan.seeds):
            runs.append(case.run())
            paths, given = flight.truth[..., :3], runs[-1].reasons
            heights = bool(np.isfinite(flight.heights).all())
            true = derive_reasons(paths, flight.links, flight.sensor.metres, case.faults, heights)
            withheld += len(given)
            wrong.update(reason for drone, reason in given.items() if reason not in true[drone])
        yield {
            "motion": name,
            "runs with a pose off": runs.off,
            "with any position off": runs.located_off,
            "placed, %": format_share(runs.placed),
            "located, %": format_share(runs.located),
            "drones withheld": withheld,
            "with a true reason": withheld - wrong.total(),
        }
        if wrong:
            untrue.append({"untrue reasons": name, **{str(why): wrong[why] for why in Reason}})
    yield from untrue


def measure_covariances(plan: Plan) -> Iterator[Row]:
    """Compare the errors of simulated drones with their stated deviations."""
    names = "blocked links, 16 drones, f = 3", "biased ranges, 7 drones, f = 2"
    swarms = {
        str(swarm): swarm for swarm in (SwarmSetup(7, 2), SwarmSetup(16, 5), SwarmSetup(64, 9))
    }
    swarms |= {name: HARD[name] for name in names}
    for name in plan.select(swarms):
        yield from _judge_covariances(name, swarms[name].run(plan.seeds), flat=False)


def _judge_covariances(name: str, runs: CaseRuns, *, flat: bool) -> Iterator[Row]:
    """Yield a row for each coordinate. Gaussian errors would give 99.7 % and a median of 0.67."""
    for coordinate, ratios in zip(("x", "y", "z", "heading"), runs.compute_ratios().T, strict=True):
        if len(ratios) and not (flat and coordinate == "z"):
            yield {
                "robots, coordinate": f"{name}, {coordinate}",
                "errors": len(ratios),
                "within three deviations, %": format_share(np.mean(ratios <= 3)),
                "median, deviations": format_figure(np.median(ratios), 2),
                "greatest, deviations": format_figure(ratios.max(), 1),
            }
