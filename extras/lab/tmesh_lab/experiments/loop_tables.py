"""The table loop of `tmesh measure fusion`: the closed loop, on meshes of up to 64 agents."""

import contextlib
import itertools
import math
from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import networkx as nx
import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.fusion import find_frames
from tmesh.fusion.density.thresholds import MAX_HYPEREDGE
from tmesh.fusion.rays import DEFAULT_TOLERANCE_DEGREES
from tmesh.simulation.adversaries.false_links import LINK_LIES
from tmesh.support.errors import InvalidInput
from tmesh_lab.experiments.frame_cases import MESHES, MeshTrial
from tmesh_lab.experiments.frame_rules import LOOP_RULES, switch_off
from tmesh_lab.experiments.frame_scores import count_frames
from tmesh_lab.experiments.fusion import Row, compute_rms
from tmesh_lab.experiments.wide_meshes import SHAPES, WideMesh, draw_wide_mesh

_LIES = (
    *(("random", share) for share in (0, 0.1, 0.3)),
    *((lie, 0.14) for lie in LINK_LIES),
    ("deceive", 0.2),
)


class _Score(NamedTuple):
    is_off: bool
    right: float  #: the share of the honest agents with a right, backed frame
    error: float  #: the judged agents' RMSE in degrees; 0 without a frame
    steps: int


def measure_loop(seeds: range, paths: Sequence[Path] = ()) -> Iterator[Row]:
    """Yield the results for each kind of mesh, and then the ablations of the loop.

    `paths` are folders with scans of rooms.
    """
    kinds = defaultdict[str, list[WideMesh]](list)
    for label, mesh in _draw_meshes(seeds):
        kinds[label].append(mesh)
    scores = {label: _score_meshes(meshes) for label, meshes in kinds.items()}
    scores["all"] = list(itertools.chain(*scores.values()))
    for label, own in scores.items():
        yield {"meshes": label, **_summarise_scores(own)}

    for label, tolerance, meshes in *_draw_extremes(seeds), *_read_rooms(paths):
        yield {"meshes": label, **_summarise_scores(_score_meshes(meshes, tolerance))}

    everything = list(itertools.chain(*kinds.values()))
    for rule in None, *LOOP_RULES:
        with switch_off(rule):
            ablated = _score_meshes(everything)
        steps = round(sum(score.steps for score in ablated) / len(ablated))
        yield {"without": rule or "nothing", **_summarise_scores(ablated), "mean steps": steps}


def _draw_meshes(seeds: range) -> Iterator[tuple[str, WideMesh]]:
    """Yield each shape with each lie and a random size, the table lies, and joined groups."""
    for seed in seeds:
        rng = np.random.default_rng(seed)
        for shape, (lie, share) in itertools.product(SHAPES, _LIES):
            agents = int(rng.integers(5, MAX_HYPEREDGE + 1))
            with contextlib.suppress(ValueError):  # too few liars to invent a link
                yield shape, draw_wide_mesh(shape, agents, lie, share, int(rng.integers(1 << 32)))
        for draw in MESHES.values():
            if len((case := draw(seed)).truth) <= MAX_HYPEREDGE:
                yield "those of the table lies", _convert_trial(MeshTrial(case))
        for joints in range(1, 5):
            yield "weakly joined groups", _measure_pairs(_join_groups(joints, rng), 2, 0, rng)


def _draw_extremes(seeds: range) -> Iterator[tuple[str, float, list[WideMesh]]]:
    """Yield a label, a tolerance and meshes, for exact links and for extreme tolerances."""
    rngs = [np.random.default_rng(seed) for seed in seeds]
    teams = [draw_wide_mesh("team", 43, "random", 0, seed).pairs for seed in seeds]
    rings = len(seeds) * [np.array(nx.cycle_graph(24).edges)]
    for label, layouts in ("exact teams", teams), ("exact rings", rings):
        meshes = [
            _measure_pairs(pairs, 0, 0, rng) for pairs, rng in zip(layouts, rngs, strict=True)
        ]
        yield label, DEFAULT_TOLERANCE_DEGREES, meshes
    strip = np.array([(i, i + step) for step in (1, 2, 3) for i in range(MAX_HYPEREDGE - step)])
    yield "strips with 15° of noise", 60, [_measure_pairs(strip, 15, 0, rng) for rng in rngs]
    for tolerance in 0.1, 25:
        cases = zip(teams, rngs, strict=True)
        meshes = [_measure_pairs(pairs, tolerance / 4, 0.1, rng) for pairs, rng in cases]
        yield f"teams at a tolerance of {tolerance}°", tolerance, meshes


def _read_rooms(paths: Sequence[Path]) -> Iterator[tuple[str, float, list[WideMesh]]]:
    """Yield the same for the files ``room-*.npz``. A scan without a reference is not judged."""
    meshes = []
    for file in (file for path in paths for file in sorted(path.glob("room-*.npz"))):
        with np.load(file) as scan:
            pairs, turns, reference = scan["pairs"], scan["quaternions"], scan["reference"]
        is_known = np.isfinite(reference[:, 0])
        truth = Rotation.from_quat(np.where(is_known[:, None], reference, [0, 0, 0, 1]))
        meshes.append(
            _judge_links(pairs.astype(np.int64), Rotation.from_quat(turns), truth, is_known)
        )
    if paths and not meshes:
        raise InvalidInput(f"{paths[0]}: no file room-*.npz")
    for tolerance in (DEFAULT_TOLERANCE_DEGREES, 15) if meshes else ():
        yield f"room scans at {tolerance:g}°", tolerance, meshes


def _join_groups(joints: int, rng: np.random.Generator) -> IntArray:
    """Return the pairs of two teams with so many links between them."""
    sizes = rng.integers(12, 33, 2).tolist()
    left, right = (
        draw_wide_mesh("team", n, "random", 0, int(rng.integers(1 << 32))) for n in sizes
    )
    split, total = len(left.truth), len(left.truth) + len(right.truth)
    across = np.unique(rng.integers([0, split], [split, total], (joints, 2)), axis=0)
    return np.vstack([left.pairs, split + right.pairs, across])


def _measure_pairs(
    pairs: IntArray, noise_degrees: float, false_share: float, rng: np.random.Generator
) -> WideMesh:
    truth = Rotation.random(pairs.max() + 1, rng=rng)
    errors = rng.normal(0, math.radians(noise_degrees) / math.sqrt(3), (len(pairs), 3))
    is_true = rng.random(len(pairs)) >= false_share
    errors[~is_true] = Rotation.random(len(pairs), rng=rng).as_rotvec()[~is_true]
    rotations = truth[pairs[:, 0]] * Rotation.from_rotvec(errors) * truth[pairs[:, 1]].inv()
    return WideMesh(pairs, rotations, truth, np.ones(len(truth), np.bool_), is_true)


def _convert_trial(trial: MeshTrial) -> WideMesh:
    pairs, truth = np.array(list(trial.links)), trial.case.truth
    rotations = Rotation.concatenate(list(trial.links.values()))
    return _judge_links(pairs, rotations, truth, np.isin(np.arange(len(truth)), trial.case.honest))


def _judge_links(
    pairs: IntArray, rotations: Rotation, truth: Rotation, honest: BoolArray
) -> WideMesh:
    errors = (truth[pairs[:, 0]].inv() * rotations * truth[pairs[:, 1]]).magnitude()
    return WideMesh(pairs, rotations, truth, honest, np.degrees(errors) < DEFAULT_TOLERANCE_DEGREES)


def _score_meshes(
    meshes: Sequence[WideMesh], tolerance: float = DEFAULT_TOLERANCE_DEGREES
) -> list[_Score]:
    scores = []
    for mesh in meshes:
        found = find_frames(mesh.pairs, mesh.rotations, None, tolerance)
        score = mesh.score_frames(found.frames, found.granted & found.backed)
        count = count_frames(found, mesh.truth, mesh.honest)
        right = (count.framed - count.wrong) / count.honest
        scores.append(_Score(score.is_off, right, score.error, found.operations["partial_trace"]))
    return scores


def _summarise_scores(scores: Sequence[_Score]) -> Row:
    """Return a row's columns. The RMSE leaves out the runs that are off, which would dominate."""
    errors = np.array([score.error for score in scores if score.error and not score.is_off])
    return {
        "runs": len(scores),
        "runs off": sum(score.is_off for score in scores),
        "right frames, %": f"{100 * np.mean([score.right for score in scores]):.2f}",
        "RMSE, °": compute_rms(errors) if len(errors) else "–",
    }
