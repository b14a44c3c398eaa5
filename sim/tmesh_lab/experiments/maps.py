"""`tmesh measure map`: accuracy and cost of maps in random worlds, beside GTSAM.

Each `measure_*` function yields rows of tables, as dicts from column title to value.
"""

import functools
import itertools
import os
import subprocess
import sys
import tempfile
import time
import tracemalloc
from collections.abc import Callable, Iterator

import networkx as nx
import numpy as np

from tmesh.core.devices import open_device
from tmesh.core.numeric import FloatArray
from tmesh.fusion import Fused, fuse
from tmesh.fusion.averaging import average_rotations
from tmesh.fusion.core import CountingCore
from tmesh.fusion.maps.gluing import Layout
from tmesh.fusion.maps.kind import MapKind
from tmesh.fusion.maps.mapping import search_layout
from tmesh.fusion.maps.survey import MapSurvey
from tmesh.fusion.maps.view import round_sightings
from tmesh.fusion.sheaf.links import Poses
from tmesh.simulation.swarm.site import SENSORS, select_placed
from tmesh_lab.experiments.fusion import Row, compute_rms
from tmesh_lab.experiments.map_peers import Problem
from tmesh_lab.experiments.worlds import LIES, World, draw_world

#: A run is *off* if a placed honest robot errs by more than this.
OFF_METRES = 2.0

#: A support up to this number counts as a warning.
LOW_SUPPORT = 3

WRONG_IDENTITIES = 0.03


def measure_honest(seeds: range, sizes: tuple[int, ...] = (7, 64, 1000)) -> Iterator[Row]:
    """Compare maps without liars with the best solution: least squares, started at the truth."""
    for agents, sensor in itertools.product(sizes, SENSORS):
        runs = []
        for seed in seeds:
            world = draw_world(agents, seed, sensor)
            fused = fuse(world.evidence)
            errors, best = (
                world.measure_errors(fused.value),
                _score_peer(world, fused, robust=False),
            )
            connected = _count_connected(world)
            runs.append(
                [compute_rms(errors), compute_rms(best), fused.contested, len(errors), connected]
            )
        ours, best, contested, placed, connected = np.array(runs).T
        yield {
            "robots, sensor": f"{agents:,} {sensor}",
            "error, m": float(np.median(ours)),
            "best, m": float(np.median(best)),
            "ratio": float(np.median(ours) / np.median(best)),
            "runs contested": int(contested.sum()),
            "placed, %": f"{100 * placed.sum() / connected.sum():.1f}",
        }


def measure_colluders(seeds: range) -> Iterator[Row]:
    """Compare maps of 64 robots under each lie with GNC's, and then count the warnings."""
    warnings = []
    for liars, lie in itertools.product((9, 21), LIES):
        runs = []
        for seed in seeds:
            world = _draw_attack(64, seed, lie, liars)
            fused = fuse(world.evidence)
            errors, peer = world.measure_errors(fused.value), _score_peer(world, fused, robust=True)
            supports = [fused.value.support[i] for i in world.honest if i in fused.value.poses]
            flags = fused.contested, fused.ambiguous, supports[errors.argmax()] <= LOW_SUPPORT
            placed = len(errors) / len(world.honest)
            runs.append(
                [compute_rms(errors), compute_rms(peer), placed, errors.max(), peer.max(), *flags]
            )
        ours, peer, placed, worst, peer_worst = np.array(runs).T[:5]
        off, (contested, ambiguous, is_low) = worst > OFF_METRES, np.array(runs).T[5:] > 0
        yield {
            "colluders": f"{liars} {lie}",
            "error, m": float(np.median(ours)),
            "placed, %": f"{100 * placed.mean():.1f}",
            "runs off": int(off.sum()),
            "GNC: error, m": float(np.median(peer)),
            "GNC: runs off": int((peer_worst > OFF_METRES).sum()),
        }
        warnings.append([off, contested, ambiguous, is_low])
    for liars, groups in zip((9, 21), np.split(np.array(warnings), 2), strict=True):
        off, *signs = np.hstack([*groups])
        for name, runs_of_kind in (("off", off), ("right", ~off)):
            counts = [int(np.sum(flag & runs_of_kind)) for flag in (True, *signs)]
            titles = "runs", "contested", "ambiguous", "low support"
            yield {
                "colluders, result": f"{liars}, {name}",
                **dict(zip(titles, counts, strict=True)),
            }


def measure_backing(seeds: range) -> Iterator[Row]:
    """Count the backed maps without a lie and with f colluders, and those of them that are off."""
    for agents, faults in ((7, 2), (16, 3), (16, 5), (64, 2), (64, 5), (64, 9)):
        runs = []
        for lie, seed in itertools.product(("none", "turn", "fold", "fold-quietly"), seeds):
            world = _draw_attack(agents, seed, lie, faults)
            fused = fuse(world.evidence, faults)
            placed = select_placed(fused.value, world.honest)
            vouched = {i: place for i, place in placed.items() if fused.value.support[i] > faults}
            errors = (world.survey.site.measure_errors(places) for places in (placed, vouched))
            off = [error.max(initial=0) > OFF_METRES for error in errors]
            runs.append([fused.backed, off[0], *(fused.backed and each for each in off)])
        honest, attacked = (
            np.sum(part, axis=0).tolist() for part in np.split(np.array(runs), [len(seeds)])
        )
        titles = "attacked: backed", "off", "off and backed", "with a support above f"
        yield {
            "robots, f": f"{agents}, {faults}",
            "honest: backed": honest[0],
            **dict(zip(titles, attacked, strict=True)),
        }


def measure_probing(seeds: range) -> Iterator[Row]:
    """Let the last of nine colluders fuse 12 variants of its report, and sign the most harmful."""
    for lie in LIES[3:]:
        worst = []
        for seed in seeds:
            world = _draw_attack(64, seed, lie)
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


def measure_speed(seeds: range) -> Iterator[Row]:
    """Time the whole of `fuse` under the turn, beside GTSAM's optimisers on a finished graph."""
    fuse(_draw_attack(64, 0, "turn").evidence)  # compiles
    for agents, robust in ((64, True), (250, True), (64, False), (250, False), (1000, False)):
        runs = []
        for seed in seeds if agents == 64 else seeds[::6]:
            world = _draw_attack(agents, seed, "turn")
            problem = Problem.from_world(world)
            ours = _time_call(lambda: fuse(world.evidence).value)  # noqa: B023
            runs.append([ours, _time_call(functools.partial(problem.solve, robust=robust))])
        ours, peer = np.median(runs, axis=0).tolist()
        yield {
            "robots, peer": f"{agents:,}, {'GNC' if robust else 'Levenberg–Marquardt'}",
            "runs": len(runs),
            "T-MESH, s": ours,
            "GTSAM, s": peer,
            "speed, GTSAM = 1": f"{peer / ours:.1f}",
        }


def measure_cost(seeds: range, sizes: tuple[int, ...] = (7, 64, 640)) -> Iterator[Row]:
    """Measure the time and memory of a map under the turn, and a machine's first map."""
    fuse(_draw_attack(64, 0, "turn").evidence)  # compiles
    for agents in sizes:
        worlds = [_draw_attack(agents, seed, "turn") for seed in seeds]
        times = [_time_call(functools.partial(fuse, world.evidence)) for world in worlds]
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
            seconds = _time_call(functools.partial(run, [sys.executable, "-c", program]))
            yield {"process": name, "time to its first map, s": f"{seconds:.1f}"}


def _draw_attack(agents: int, seed: int, lie: str, liars: int | None = None) -> World:
    liars = round(0.14 * agents) if liars is None else liars
    return draw_world(agents, seed, "round", liars, lie, WRONG_IDENTITIES)


def _time_call(call: Callable[[], object]) -> float:
    start = time.perf_counter()
    call()
    return time.perf_counter() - start


def _score_peer(world: World, fused: Fused, *, robust: bool) -> FloatArray:
    """Return GTSAM's errors for the honest robots that `fused` places."""
    problem = Problem.from_world(world)
    poses = problem.read_poses(problem.solve(robust=robust))
    placed = (agent for agent in world.honest if agent in fused.value.poses)
    return world.survey.site.measure_errors({agent: poses[agent].translation for agent in placed})


def _count_connected(world: World) -> int:
    """Count the robots of the largest part that sightings connect, also through landmarks."""
    graph = nx.Graph(
        (author, key) for author, report in enumerate(world.evidence) for key in report.seen
    )
    return max(sum(isinstance(key, int) for key in part) for part in nx.connected_components(graph))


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
