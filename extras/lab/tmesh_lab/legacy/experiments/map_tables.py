"""The tables probing, steps, cost, speed and graphs of `tmesh measure map`."""

import functools
import itertools
import os
import subprocess
import sys
import tempfile
import time
import tracemalloc
from collections.abc import Callable, Iterator
from pathlib import Path

import numpy as np
from scipy.spatial.transform import RigidTransform

from tmesh.core.devices import open_device
from tmesh.formats import read_evidence
from tmesh.fusion import Sightings, fuse
from tmesh.fusion.averaging import average_rotations
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.sheaf.links import Poses
from tmesh_lab.experiments.fusion import Row, compute_rms
from tmesh_lab.experiments.poses.map_peers import Problem
from tmesh_lab.experiments.poses.maps import OFF_METRES, draw_attack
from tmesh_lab.experiments.poses.public_maps import LEAST_COSTS, compute_cost
from tmesh_lab.experiments.poses.worlds import LIES, World, draw_world
from tmesh_robots.poses.maps.gluing import Layout
from tmesh_robots.poses.maps.kind import MapKind
from tmesh_robots.poses.maps.mapping import search_layout
from tmesh_robots.poses.maps.survey import MapSurvey
from tmesh_robots.poses.maps.view import round_sightings


def measure_probing(seeds: range) -> Iterator[Row]:
    """Let the last of nine colluders fuse 12 variants of its report, and sign the most harmful."""
    for lie in LIES[3:]:
        worst = []
        for seed in seeds:
            world = draw_attack(64, seed, lie)
            last, evidence = world.colluders[-1], list(world.evidence)
            outcomes = []
            for variant in world.draw_variants(last):
                evidence[last] = variant
                fused = fuse(evidence)
                outcomes.append((world.measure_errors(fused.value).max(), fused.contested))
            worst.append([outcomes[0][0], *max(outcomes)])
        first, chosen, contested = np.array(worst).T
        yield {
            "lie": lie,
            "runs off with one variant": int(np.sum(first > OFF_METRES)),
            "with the worst of 12": int(np.sum(chosen > OFF_METRES)),
            "of those, uncontested": int(np.sum((chosen > OFF_METRES) & (contested == 0))),
        }


def measure_steps(seeds: range, sizes: tuple[int, ...] = (64, 1000)) -> Iterator[Row]:
    """Measure the error after each step of the collapse, and that of a collapse without gossip."""
    titles = "search, m", "positions, m", "gossip and positions, m", "final, m", "without gossip, m"
    for agents, sensor in itertools.product(sizes, ("camera", "radio")):
        errors = np.median(
            [_score_steps(draw_world(agents, seed, sensor)) for seed in seeds], axis=0
        )
        yield {
            "robots, sensor": f"{agents:,} {sensor}",
            **dict(zip(titles, errors.tolist(), strict=True)),
        }


def measure_cost(seeds: range, sizes: tuple[int, ...] = (7, 64, 640)) -> Iterator[Row]:
    """Measure the time and memory of a map under the turn, and a machine's first map."""
    fuse(draw_attack(64, 0, "turn").evidence)  # compiles
    for agents in sizes:
        worlds = [draw_attack(agents, seed, "turn") for seed in seeds]
        times = [time_call(functools.partial(fuse, world.evidence)) for world in worlds]
        tracemalloc.start()
        fused = fuse(worlds[0].evidence)
        _, peak_bytes = tracemalloc.get_traced_memory()
        tracemalloc.stop()
        yield {
            "robots": f"{agents:,} robots",
            "median time, s": float(np.median(times)),
            "longest, s": max(times),
            "peak allocation, MB": f"{peak_bytes / 1e6:.1f}",
            "value, bytes": len(fused.verdict.encoded),
        }
    seen = {"a": (1, 0, 0), "b": (0, 1, 0), "c": (0, 0, 1)}
    program = f"import tmesh; tmesh.fuse([tmesh.Sightings({seen})] * 2).value"
    with tempfile.TemporaryDirectory() as cache:
        run = functools.partial(
            subprocess.run, check=True, env=os.environ | {"NUMBA_CACHE_DIR": cache}
        )
        for name in ("the machine's first", "a later one"):
            seconds = time_call(functools.partial(run, [sys.executable, "-c", program]))
            yield {"process": name, "time to its first map, s": f"{seconds:.1f}"}


def _score_steps(world: World) -> list[float]:
    """Return the errors of `measure_steps` for the robots that links connect."""
    core = CountingCore(open_device("model", MapKind.config))
    faults = (len(world.evidence) - 1) // 3
    survey = MapSurvey.from_views(dict(enumerate(map(round_sightings, world.evidence))), faults)
    searched, links, finding = search_layout(survey, faults, core)
    links, placed = links.select(finding.kept), np.flatnonzero(searched.placed).tolist()

    def score(poses: Poses) -> float:
        return compute_rms(
            world.survey.site.measure_errors({i: poses.positions[:, i] for i in placed})
        )

    solved, final = [], []
    for rotations in (
        finding.poses.rotations,
        average_rotations(links, finding.poses.rotations, core, None),
    ):
        layout = Layout(survey, searched.placed[: survey.authors])
        layout.solve_positions(links, Poses(rotations, finding.poses.positions))
        solved.append(score(layout.poses))
        layout.settle(soft=True)
        layout.settle(soft=False)
        final.append(score(layout.poses))
    return [score(finding.poses), *solved, *reversed(final)]


def measure_speed(seeds: range) -> Iterator[Row]:
    """Time the whole of `fuse` under the turn, beside GTSAM's optimisers on a finished graph."""
    fuse(draw_attack(64, 0, "turn").evidence)  # compiles
    for agents, robust in ((64, True), (250, True), (64, False), (250, False), (1000, False)):
        runs = []
        for seed in seeds if agents == 64 else seeds[::6]:
            world = draw_attack(agents, seed, "turn")
            problem = Problem.from_world(world)
            ours = time_call(lambda: fuse(world.evidence).value)  # noqa: B023
            runs.append([ours, time_call(functools.partial(problem.solve, robust=robust))])
        ours, peer = np.median(runs, axis=0).tolist()
        yield {
            "robots, peer": f"{agents:,}, {'GNC' if robust else 'Levenberg–Marquardt'}",
            "runs": len(runs),
            "T-MESH, s": ours,
            "GTSAM, s": peer,
            "speed, GTSAM = 1": f"{peer / ours:.1f}",
        }


def time_call(call: Callable[[], object]) -> float:
    start = time.perf_counter()
    call()
    return time.perf_counter() - start


def measure_graphs(folder: Path) -> Iterator[Row]:
    """Measure SE-Sync's cost and the time of maps from the pose graphs by Hähnel and by Kaess."""
    for name, least in LEAST_COSTS.items():
        path = folder / f"{name}.g2o.gz"
        question = read_evidence(path, "map")
        fuse([Sightings({1: RigidTransform.identity()}), Sightings({})])  # compiles
        start = time.perf_counter()
        poses = fuse(question.evidence).value.poses
        seconds = time.perf_counter() - start
        cost = compute_cost(
            path, {int(question.names[agent]): pose for agent, pose in poses.items()}
        )
        yield {
            "graph": name,
            "poses placed": len(poses),
            "cost": f"{cost:,.1f}",
            "least cost": f"{least:,.1f}",
            "time, s": f"{seconds:.1f}",
        }
