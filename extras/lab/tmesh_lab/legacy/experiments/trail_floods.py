"""The table of floods: how much colluders can slow the collapse of trails."""

import time
from collections.abc import Iterator, Sequence

import numpy as np

from tmesh.fusion import fuse
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.trails.cases import Case, Plan, SwarmSetup
from tmesh_robots.poses.trails.messages.report import TrailReport
from tmesh_robots.simulation.false_reports import FLOODS, flood_reports

#: Colluders and drones.
COLLUSIONS = (2, 7), (5, 16), (9, 64), (21, 64)

#: Turns of each fusion, of which the fastest counts.
TURNS = 2


def measure_floods(plan: Plan) -> Iterator[Row]:
    """Compare each flood with the same flight without liars. The colluders also tell a lie."""
    sizes = {f"{liars} of {drones}": (liars, drones) for liars, drones in COLLUSIONS}
    for name in plan.select(sizes):
        liars, drones = sizes[name]
        honest = SwarmSetup(drones, liars).draw_cases(plan.seeds)
        lying = SwarmSetup(drones, liars, {}, liars, "scatter").draw_cases(plan.seeds)
        ratios = []
        for seed, usual, case in zip(plan.seeds, honest, lying, strict=False):
            costs = _measure_costs(_list_reports(usual), liars)
            for flood in FLOODS:
                reports = flood_reports(_list_reports(case), case.colluders, flood, seed)
                ratios.append(np.divide(_measure_costs(reports, liars), costs))
        times, steps = np.transpose(ratios)
        yield {
            "colluders": name,
            "runs": len(ratios),
            "median time, honest = 1": f"{np.median(times):.1f}",
            "longest time, honest = 1": f"{times.max():.1f}",
            "most steps, honest = 1": f"{steps.max():.1f}",
        }


def _list_reports(case: Case) -> list[TrailReport]:
    return [trail.to_report() for trail in case.trails]


def _measure_costs(reports: Sequence[TrailReport], faults: int) -> tuple[float, int]:
    """Return the processor's seconds for one fusion, and its steps of RELAX."""
    seconds = []
    for _ in range(TURNS):
        start = time.process_time()
        fused = fuse(reports, faults)
        seconds.append(time.process_time() - start)
    return min(seconds), fused.operations["mac"]
