"""The tables lies and hard, which judge single acquisitions.

In a row's name, f is the argument `faults`. It is the default ⌊(n − 1)/3⌋, or under lies the number
of colluders. Where the default is large beside a drone's links, a second row has a smaller f.
"""

import itertools
import math
from collections.abc import Iterator

from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.trails.cases import (
    CLIMBING,
    CaseRuns,
    Plan,
    SwarmSetup,
    compute_median,
    format_figure,
    format_share,
)


def name_swarms(
    name: str, sizes: list[tuple[int, int]], liars: int = 0, lie: str = "", **options: object
) -> dict[str, SwarmSetup]:
    """Return a swarm for each pair of drones and f, by the name of its row."""
    swarms = (SwarmSetup(drones, faults, options, liars, lie) for drones, faults in sizes)
    return {f"{name}, {swarm}": swarm for swarm in swarms}


USUAL_SIZES = [(7, 2), (16, 5)]


#: Colluders and drones.
COLLUSIONS = (2, 7), (3, 16), (9, 64), (5, 16)
LIES = "shift", "scatter", "bend", "fold", "shrink", "mirror", "invented", "upside-down"

HARD = {
    **name_swarms("blocked links", [(7, 2), (16, 5), (16, 3)], blocked=0.2),
    **name_swarms("four neighbours", [(16, 5), (16, 1)], neighbours=4),
    **name_swarms("four neighbours, blocked", [(16, 1)], neighbours=4, blocked=0.2),
    **name_swarms("30 m apart", [(7, 2), (7, 0), (16, 3)], spacing=30),
    **name_swarms("50 m apart", [(7, 2), (16, 5), (16, 3)], spacing=50),
    **name_swarms("biased ranges", USUAL_SIZES, bias=0.5),
    **name_swarms("five minutes of hovering", USUAL_SIZES, hover_seconds=300),
    **name_swarms("level, one upside down", [(7, 2)], 1, CLIMBING, motion="level"),
}

SPOOFED = name_swarms("GPS on 80 %, two spoofed", [*USUAL_SIZES, (16, 2)], 2, "spoof", gps=0.8)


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


def _rms(errors: list[float]) -> float:
    return math.hypot(*errors) / math.sqrt(len(errors)) if errors else math.nan
