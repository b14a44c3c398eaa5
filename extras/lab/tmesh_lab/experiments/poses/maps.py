"""`tmesh measure map`: the accuracy of maps in random worlds, beside GTSAM.

Each `measure_*` function yields rows of tables, as dicts from column title to value.
"""

import itertools
from collections.abc import Iterator

import networkx as nx
import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.fusion import Fused, fuse
from tmesh_lab.experiments.fusion import Row, compute_rms
from tmesh_lab.experiments.poses.map_peers import Problem
from tmesh_lab.experiments.poses.worlds import LIES, World, draw_world
from tmesh_robots.simulation.site import SENSORS, select_placed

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
            world = draw_attack(64, seed, lie, liars)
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
            world = draw_attack(agents, seed, lie, faults)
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


def draw_attack(agents: int, seed: int, lie: str, liars: int | None = None) -> World:
    liars = round(0.14 * agents) if liars is None else liars
    return draw_world(agents, seed, "round", liars, lie, WRONG_IDENTITIES)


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
