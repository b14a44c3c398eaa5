"""The table of speed: `model` beside C and GTSAM in one run, and the cost of large swarms."""

import functools
import tracemalloc
from collections.abc import Callable, Iterator

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.fusion import encode_evidence, fuse
from tmesh.simulation.swarm.scores import OFF_METRES, score_places
from tmesh.support.errors import SimulationError
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.trails.cases import Case, Plan, SwarmSetup, format_share, to_graph
from tmesh_lab.experiments.trails.peers import FactorGraph, FloatRelaxation, scatter_odometry
from tmesh_lab.experiments.trails.stopwatch import time_call, time_commands
from tmesh_lab.experiments.trails.tracking_speed import list_tracking_rows

#: Honest swarms by their size.
SWARMS = {
    7: SwarmSetup(7, 2),
    16: SwarmSetup(16, 5),
    64: SwarmSetup(64, 9),
    160: SwarmSetup(160, 9),
}

#: Turns of a kernel and its peer, of which the fastest counts.
TURNS = 7


def measure_speed(plan: Plan) -> Iterator[Row]:
    """Time a step, and whole fusions. Each time is a median over the seeds, unless it says more."""
    works: list[tuple[str, Callable[[SwarmSetup, range], Row], tuple[int, ...]]] = [
        ("a step, {} drones", _time_step, (7, 16, 64)),
        ("{} drones, a random start", functools.partial(_race, at_truth=False), (7, 16)),
        ("{} drones, started at the truth", functools.partial(_race, at_truth=True), (7, 16, 64)),
        ("cost of {} drones", _measure_cost, (7, 16, 64, 160)),
    ]
    rows = {
        name.format(drones): functools.partial(measure_row, SWARMS[drones], plan.seeds)
        for name, measure_row, sizes in works
        for drones in sizes
    } | list_tracking_rows(plan.seeds[0])
    names = plan.select(rows)
    SWARMS[7].run(range(1))  # compiles
    for name in names:
        yield {"work": name, **rows[name]()}


def _time_step(swarm: SwarmSetup, seeds: range) -> Row:
    """Time a fusion's commands RELAX, beside the C on the same flight.

    The first command has only range rows between rigid trails, as the C has.
    """
    flight, case = next(swarm.draw_flights(seeds))
    peer = FloatRelaxation(to_graph(flight), np.random.default_rng(seeds[0]))
    if _is_off(peer.run(), case):
        raise SimulationError("the C peer of RELAX misplaces a drone")
    turns = []
    for _ in range(TURNS):
        with time_commands() as (device, calls):
            fuse(case.trails, case.faults, device)
        seconds, steps = np.array([call for call in calls if call[1]]).T
        peer_seconds, _ = time_call(peer.run)
        turns.append([peer_seconds / peer.steps, seconds[0] / steps[0], sum(seconds) / sum(steps)])
    in_c, first, all_commands = 1e9 * np.min(turns, axis=0)
    return {
        "C, ns": f"{in_c:.2f}",
        "`model`, ns": f"{first:.2f}",
        "speed, C = 1": f"{in_c / first:.2f}",
        "`model` in all phases, ns": f"{all_commands:.2f}",
    }


def _race(swarm: SwarmSetup, seeds: range, *, at_truth: bool) -> Row:
    """Time the whole of `fuse`, beside GTSAM's optimiser on a finished graph."""
    runs, rng = [], np.random.default_rng(seeds[0])
    for flight, case in swarm.draw_flights(seeds):
        graph = to_graph(flight)
        start = flight.truth if at_truth else scatter_odometry(graph, rng)
        ours, _ = time_call(functools.partial(_fuse, case))
        peer, places = time_call(FactorGraph.from_graph(graph, start).solve)
        runs.append([ours, peer, _is_off(places, case)])
    ours, peer, _ = np.median(runs, axis=0)
    return {
        "runs": len(runs),
        "T-MESH, ms": round(1e3 * ours),
        "GTSAM, ms": round(1e3 * peer),
        "speed, GTSAM = 1": f"{peer / ours:.1f}",
        "GTSAM: runs off": sum(bool(is_off) for *_, is_off in runs),
    }


def _measure_cost(swarm: SwarmSetup, seeds: range) -> Row:
    times, inside, sizes = [], 0.0, list[int]()
    for case in swarm.draw_cases(seeds):
        with time_commands() as (device, calls):
            times.append(time_call(functools.partial(fuse, case.trails, case.faults, device))[0])
        inside += sum(seconds for seconds, _ in calls)
        sizes += (len(encode_evidence(trail, author)) for author, trail in enumerate(case.trails))
    tracemalloc.start()
    fused = fuse(case.trails, case.faults)
    _, peak_bytes = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    return {
        "time, ms": round(1e3 * np.median(times)),
        "longest, ms": round(1e3 * max(times)),
        "in the core's commands, %": format_share(inside / sum(times)),
        "peak allocation, MB": f"{peak_bytes / 1e6:.1f}",
        "report, bytes": round(np.median(sizes)),
        "value, bytes": len(fused.verdict.encoded),
    }


def _fuse(case: Case) -> object:
    return fuse(case.trails, case.faults).value


def _is_off(places: FloatArray, case: Case) -> bool:
    return not score_places(dict(enumerate(places)), case.truth)[1] <= OFF_METRES
