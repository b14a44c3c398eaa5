"""The tables wide, scale and hyperedges of `tmesh measure fusion`, for meshes of any size."""

import itertools
import math
import time
import tracemalloc
from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.fusion import find_frames
from tmesh.simulation.adversaries.false_links import LINK_LIES
from tmesh_lab.experiments.colluders import COLLUSIONS
from tmesh_lab.experiments.frame_cases import ViewGraph
from tmesh_lab.experiments.frame_peers import index_links, list_peers, time_best
from tmesh_lab.experiments.frame_rules import WIDE_RULES, switch_off
from tmesh_lab.experiments.frame_scores import (
    FrameCount,
    count_frames,
    count_parts,
    summarise_frames,
    summarise_parts,
)
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.rotation_graphs import split_graphs
from tmesh_lab.experiments.wide_meshes import SHAPES, MeshScore, WideMesh, draw_wide_mesh

#: By its label, each lie and its share of the links or agents.
LIES = {
    **{f"{percent} % random": ("random", percent / 100) for percent in (10, 30)},
    **{lie: (lie, 0.08 if lie.startswith("invent") else 0.14) for lie in LINK_LIES},
}

SIZES = (100, 1000, 10_000, 60_000)

#: The larger meshes take long, and get fewer seeds.
_MAX_SEEDS = {10_000: 3, 60_000: 1}

#: The rows of the table scale. No peer runs beyond the greatest of the `SIZES`.
SCALES = (
    *((agents, "deceive") for agents in SIZES[1:3]),
    *((agents, "10 % random") for agents in (*SIZES, 1_000_000)),
)


class _Run(NamedTuple):
    score: MeshScore
    is_backed: bool
    steps: float  #: for each link
    frames: FrameCount


def measure_wide(seeds: range, sizes: Sequence[int] = SIZES) -> Iterator[Row]:
    """Yield the results by lie, and then without the lie bias by shape and by size.

    A second table counts wrong frames, by default and in the parts against two faults.
    """
    groups = defaultdict(list)
    parts = defaultdict(list)
    for agents, shape, lie in itertools.product(sizes, SHAPES, LIES):
        for seed in seeds[: _MAX_SEEDS.get(agents)]:
            mesh = draw_wide_mesh(shape, agents, *LIES[lie], seed)
            run = _run_mesh(mesh)
            proven = find_frames(mesh.pairs, mesh.rotations, resilience=2)
            count = count_parts(proven, mesh.truth, mesh.honest)
            others = [shape, f"{agents:,} agents", "all but bias"] * (lie != "bias")
            others += [f"{agents:,} agents, no grid"] * (lie != "bias" and shape != "grid")
            for label in (lie, *others, "all", f"{shape}, {lie}"):
                groups[label].append(run)
                parts[label].append(count)
    sums = [*LIES, *SHAPES, *(f"{agents:,} agents" for agents in sizes), "all but bias", "all"]
    for label in dict.fromkeys([*sums, *groups]):
        yield {"meshes": label, "runs": len(groups[label]), **_summarise_runs(groups[label])}
    for label in dict.fromkeys([*sums, *groups]):
        columns = summarise_frames([run.frames for run in groups[label]])
        yield {"meshes": label, **columns, **summarise_parts(parts[label], 2)}


def measure_hyperedges(seeds: range, paths: Sequence[Path]) -> Iterator[Row]:
    """Yield the results on wide meshes and real graphs, without each of the `WIDE_RULES`."""
    lies = [LIES[label] for label in ("30 % random", "deceive", "invent-turned", "bias")]
    cases = itertools.product(SHAPES, (100, 2000), lies, seeds)
    meshes = [draw_wide_mesh(shape, agents, *lie, seed) for shape, agents, lie, seed in cases]
    meshes += [case.draw_mesh(seed) for case in COLLUSIONS for seed in seeds]
    for shape, agents in ("random neighbours", 30_000), ("square", 60_000):
        meshes.append(draw_wide_mesh(shape, agents, *lies[0], seeds[0]))
    graphs, others = split_graphs(paths)
    views = {path.stem: ViewGraph.read(path) for path in others}
    _summarise_runs([*map(_run_mesh, meshes)])  # keeps the least squares out of the times
    for rule in (None, *WIDE_RULES):
        with switch_off(rule):
            start, runs = time.process_time(), [*map(_run_mesh, meshes)]
            row: Row = {"without": rule or "nothing", **_summarise_runs(runs)}
            del row["most steps"]
            row |= summarise_frames([run.frames for run in runs])
            row["steps a link, in the largest mesh"] = round(runs[-1].steps)
            row["time, s"] = round(time.process_time() - start, 1)
            if graphs:
                row["clean graphs: pruned links"] = sum(
                    int((~g.find_frames().kept).sum()) for g in graphs
                )
                offs, shares = zip(*(g.try_false_closures(seeds) for g in graphs), strict=True)
                row["false closures: runs off"] = sum(offs)
                row["false closures: backed frames, %"] = 100 * float(np.mean(shares))
            for name, view in views.items():
                row[f"{name}: median, °"] = float(
                    np.median(view.measure_errors(view.find_frames()))
                )
        yield row


def measure_scale(seeds: range, scales: Sequence[tuple[int, str]] = SCALES) -> Iterator[Row]:
    """Yield each solver's time and error in squares of growing size, from the first seed."""
    for agents, lie in scales:
        mesh, turns = draw_wide_mesh("square", agents, *LIES[lie], seeds[0]), 1 + 4 * (agents < 5e4)
        tracemalloc.start()
        found = find_frames(mesh.pairs, mesh.rotations)
        _, peak = tracemalloc.get_traced_memory()
        tracemalloc.stop()
        seconds = time_best(partial(find_frames, mesh.pairs, mesh.rotations), turns)
        results = {"T-MESH": (seconds, mesh.score_frames(found.frames, found.granted))}
        if agents <= SIZES[-1]:
            results |= _run_peers(mesh, turns)
        for name, (seconds, score) in results.items():
            row: Row = {
                "mesh and solver": f"{agents:,}, {lie}, {name}",
                "time, ms": round(1e3 * seconds, 1),
                "µs a link": 1e6 * seconds / len(mesh.pairs),
                "Theia = 1": seconds / results["Theia"][0] if "Theia" in results else "–",
                "error, least squares = 1": score.error / score.least_error,
                "off": int(score.is_off),
                "with a frame, %": 100 * score.framed,
            }
            steps = round(found.operations["kronecker"] / len(mesh.pairs))
            own: Row = {"steps a link": steps, "memory, MB": round(peak / 1e6)}
            yield row | {title: own[title] if name == "T-MESH" else "–" for title in own}


def draw_scale(rows: Sequence[Row], path: Path) -> None:
    """Plot the time and the error of the table scale, for its meshes with random links."""
    from matplotlib.figure import Figure

    from tmesh.support.figures import write

    figure, lines = Figure((8, 3.2), layout="constrained"), defaultdict(list)
    for row in rows:
        agents, lie, solver = str(row["mesh and solver"]).split(", ")
        if lie == SCALES[-1][1]:
            lines[solver].append((int(agents.replace(",", "")), row))
    for axes, title in zip(
        figure.subplots(1, 2), ("time, ms", "error, least squares = 1"), strict=True
    ):
        for solver, points in lines.items():
            axes.semilogx(
                *zip(*((n, row[title]) for n, row in points), strict=True), "o-", label=solver
            )
        axes.set(xlabel="agents, with 10 % random links", ylabel=title)
    figure.axes[0].set_yscale("log")
    figure.axes[0].legend(frameon=False)
    figure.axes[1].set_ylim(bottom=0)
    write(figure, path)


def _run_peers(mesh: WideMesh, turns: int) -> dict[str, tuple[float, MeshScore]]:
    links, results = index_links(mesh.pairs, mesh.rotations), {}
    for name, plan in list_peers(with_gtsam=False).items():
        best = math.inf
        for _ in range(turns):
            (solve, read), start = plan(links), time.process_time()
            solution = solve()
            best = min(best, time.process_time() - start)
        known, agents = read(solution), range(len(mesh.truth))
        frames = Rotation.concatenate([known.get(i, Rotation.identity()) for i in agents])
        results[name] = best, mesh.score_frames(frames, np.isin(agents, list(known)))
    return results


def _run_mesh(mesh: WideMesh) -> _Run:
    found = find_frames(mesh.pairs, mesh.rotations)
    steps = found.operations["kronecker"] / len(mesh.pairs)
    return _Run(
        mesh.score_frames(found.frames, found.granted),
        found.backed,
        steps,
        count_frames(found, mesh.truth, mesh.honest),
    )


def _summarise_runs(runs: Sequence[_Run]) -> Row:
    ratios = [s.error / s.least_error for s, *_ in runs if s.least_error > 1e-6 and not s.is_off]
    return {
        "runs off": sum(run.score.is_off for run in runs),
        "not backed": sum(not run.is_backed for run in runs),
        "with a frame, %": 100 * float(np.mean([run.score.framed for run in runs])),
        "error, least squares = 1": float(np.mean(ratios or [math.inf])),
        "steps a link": round(np.mean([run.steps for run in runs])),
        "most steps": round(max(run.steps for run in runs)),
    }
