"""The tables of accuracy. Each `measure_*` function yields rows, as dicts from title to value.

In a row's name, f is the argument `faults`. It is the default ⌊(n − 1)/3⌋, or under lies the number
of colluders. Where the default is large beside a drone's links, a second row has a smaller f.
"""

import itertools
import math
from collections import Counter
from collections.abc import Iterator

import numpy as np

from tmesh.fusion.trails.messages.encoded_map import Reason
from tmesh.fusion.trails.messages.report import MAX_TARGETS
from tmesh.simulation.swarm.scores import score_places
from tmesh.support.errors import InvalidInput
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.trails.cases import (
    CLIMBING,
    Case,
    CaseRuns,
    Plan,
    SwarmSetup,
    compute_median,
    format_figure,
    format_share,
    to_graph,
)
from tmesh_lab.experiments.trails.reasons import derive_reasons
from tmesh_lab.experiments.trails.smoother import smooth


def _name_swarms(
    name: str, sizes: list[tuple[int, int]], liars: int = 0, lie: str = "", **options: object
) -> dict[str, SwarmSetup]:
    """Return a swarm for each pair of drones and f, by the name of its row."""
    swarms = (SwarmSetup(drones, faults, options, liars, lie) for drones, faults in sizes)
    return {f"{name}, {swarm}": swarm for swarm in swarms}


_DEFAULTS = [(7, 2), (16, 5)]

HONEST = {
    str(swarm): swarm
    for swarm in itertools.starmap(SwarmSetup, [(7, 2), (16, 5), (16, 3), (64, 21), (64, 9)])
}

#: Colluders and drones.
COLLUSIONS = (2, 7), (3, 16), (9, 64), (5, 16)
LIES = "shift", "scatter", "bend", "fold", "shrink", "mirror", "invented", "upside-down"

HARD = {
    **_name_swarms("blocked links", [(7, 2), (16, 5), (16, 3)], blocked=0.2),
    **_name_swarms("four neighbours", [(16, 5), (16, 1)], neighbours=4),
    **_name_swarms("four neighbours, blocked", [(16, 1)], neighbours=4, blocked=0.2),
    **_name_swarms("30 m apart", [(7, 2), (7, 0), (16, 3)], spacing=30),
    **_name_swarms("50 m apart", [(7, 2), (16, 5), (16, 3)], spacing=50),
    **_name_swarms("biased ranges", _DEFAULTS, bias=0.5),
    **_name_swarms("five minutes of hovering", _DEFAULTS, hover_seconds=300),
    **_name_swarms("level, one upside down", [(7, 2)], 1, CLIMBING, motion="level"),
}

SPOOFED = _name_swarms("GPS on 80 %, two spoofed", [*_DEFAULTS, (16, 2)], 2, "spoof", gps=0.8)

MOTIONS = {
    **_name_swarms("parked", _DEFAULTS, motion="parked"),
    **_name_swarms("take-off", _DEFAULTS, motion="take-off"),
    **_name_swarms("formation", _DEFAULTS, motion="formation"),
    **_name_swarms("straight lines", _DEFAULTS, motion="lines"),
    **_name_swarms("level flight", _DEFAULTS, motion="level"),
    **_name_swarms("level flight with heights", _DEFAULTS, motion="level", heights=True),
    **_name_swarms("two groups", _DEFAULTS, motion="two-groups"),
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


def measure_lies(plan: Plan) -> Iterator[Row]:
    """Let colluders tell each lie, with `faults` at their number."""
    swarms = {
        f"{liars} of {drones}, {lie}": SwarmSetup(drones, liars, {}, liars, lie)
        for (liars, drones), lie in itertools.product(COLLUSIONS, LIES)
    }
    for size, names in itertools.groupby(plan.select(swarms), lambda name: name.partition(",")[0]):
        rows = list[CaseRuns]()
        for name in names:
            rows.append(swarms[name].run(plan.seeds))
            yield {"colluders, lie": name, **_summarise(rows[-1])}
        if len(rows) == len(LIES):
            yield {
                "colluders, lie": f"{size}, all lies",
                **_summarise(CaseRuns(itertools.chain(*rows))),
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


def measure_hard(plan: Plan) -> Iterator[Row]:
    """Measure swarms with bad radios, few links, long rests, and spoofed positions."""
    for name in plan.select(HARD | SPOOFED):
        if name in HARD:
            yield {"swarm": name, **_summarise(HARD[name].run(plan.seeds))}
            continue
        runs = SPOOFED[name].run(plan.seeds)
        anchored = [run for run in runs if run.value and run.value.anchored]
        errors = (
            [math.dist(run.value.positions[i], run.case.truth[i, :3]) for i in run.score.located]
            for run in anchored
        )
        yield {
            "swarm": name,
            "runs": len(runs),
            "anchored": len(anchored),
            "both found": sum({*run.case.colluders} <= {*run.spoofed} for run in runs),
            "honest drones accused": sum(len({*run.spoofed} & {*run.case.honest}) for run in runs),
            "placed, %": format_share(runs.placed),
            "error in the shared frame, m": format_figure(compute_median(map(_rms, errors))),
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


def _summarise(runs: CaseRuns) -> Row:
    placed = sum(len(run.score.placed) for run in runs)
    return {
        "runs": len(runs),
        "runs with a pose off": runs.off,
        "with any position off": runs.located_off,
        "honest drones placed, %": format_share(runs.placed),
        "of those off, %": format_share(runs.robots_off / placed if placed else math.nan),
        "error, m": format_figure(runs.error),
    }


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


def _rms(errors: list[float]) -> float:
    return math.hypot(*errors) / math.sqrt(len(errors)) if errors else math.nan
