"""The tables wide and scale of `tmesh measure fusion`, for meshes of any size."""

import itertools
import math
import statistics
import time
import tracemalloc
from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import BoolArray
from tmesh.fusion import FoundFrames, find_frames
from tmesh.simulation.adversaries.false_links import LINK_LIES
from tmesh_lab.experiments.frame_peers import (
    index_links,
    plan_colmap,
    plan_theia_on_arrays,
    time_in_turn,
)
from tmesh_lab.experiments.frame_rules import skip_sweeps
from tmesh_lab.experiments.frame_scores import (
    FrameCount,
    count_frames,
    count_parts,
    mark_wrong,
    summarise_frames,
    summarise_parts,
)
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.wide_meshes import (
    SHAPES,
    MeshScore,
    WideMesh,
    draw_wide_mesh,
    measure_distances,
)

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


#: The table scale also has fewer seeds for its largest meshes.
_MAX_SCALE_SEEDS = {60_000: 3, 1_000_000: 1}

#: The columns of the table scale that only its JSON file has.
SCALE_DETAILS = "µs a link", "error, least squares = 1", "off", "steps a link", "runs"

_PLOTTED = "time, ms", "median error, least squares = 1", "wrong frames"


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


def measure_scale(
    seeds: range, scales: Sequence[tuple[int, str]] = SCALES, is_brief: bool = False
) -> Iterator[Row]:
    """Yield each solver's time and errors in squares of growing size.

    A row sums the wrong frames and the runs off over the seeds, and has the medians of all else.
    Its entry `runs` lists each seed's own figures. A brief table lacks COLMAP, and the mesh on
    which no peer runs.
    """
    for agents, lie in scales:
        if is_brief and agents > SIZES[-1]:
            continue
        runs = defaultdict(list)
        for seed in seeds[: _MAX_SCALE_SEEDS.get(agents)]:
            mesh = draw_wide_mesh("square", agents, *LIES[lie], seed)
            for solver, row in _race_solvers(mesh, with_colmap=not is_brief):
                runs[f"{agents:,}, {lie}, {solver}"].append(row)
        for label, rows in runs.items():
            columns: dict[str, Any] = {title: [row[title] for row in rows] for title in rows[0]}
            summary = {title: statistics.median_high(cells) for title, cells in columns.items()}
            summary |= {title: sum(columns[title]) for title in ("wrong frames", "off")}
            summary["runs"] = rows
            yield {"mesh and solver": label, **summary}


def draw_scale(rows: Sequence[dict[str, Any]], path: Path) -> None:
    """Plot the table scale for its meshes with random links: each run, and lines of medians."""
    from matplotlib.figure import Figure

    from tmesh.support.figures import write

    figure = Figure((9, 3), layout="constrained")
    runs = [(row["mesh and solver"].split(", "), run) for row in rows for run in row["runs"]]
    for axes, title in zip(figure.subplots(1, len(_PLOTTED)), _PLOTTED, strict=True):
        for solver, label, marker in ("T-MESH", "T-MESH", "o"), ("Theia", "tuned Theia", "x"):
            points = [
                (int(agents.replace(",", "")), float(row[title]))
                for (agents, lie, name), row in runs
                if (lie, name) == (SCALES[-1][1], solver)
            ]
            x, y = np.transpose(points)
            medians = [np.median(y[x == size]) for size in np.unique(x)]
            [line] = axes.semilogx(np.unique(x), medians, label=label)
            axes.plot(x, y, marker, color=line.get_color(), markersize=4, alpha=0.6)
        axes.set(xlabel="agents, with 10 % random links", ylabel=title)
    times, errors, wrong = figure.axes
    times.set_yscale("log")
    times.legend(frameon=False)
    errors.set_ylim(0, 1.2 * errors.get_ylim()[1])
    wrong.locator_params("y", integer=True, min_n_ticks=1)
    write(figure, path)


def _race_solvers(mesh: WideMesh, with_colmap: bool) -> Iterator[tuple[str, Row]]:
    """Yield each solver's name, and its columns of the table scale."""
    agents = len(mesh.truth)
    solve = partial(find_frames, mesh.pairs, mesh.rotations)

    def solve_without_sweeps() -> FoundFrames:
        with skip_sweeps():
            return solve()

    tracemalloc.start()
    swept = solve()
    _, peak = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    turns = 5 if agents <= SIZES[-2] else 1
    scores = {"T-MESH": _score_frames(mesh, swept.frames, swept.granted & swept.backed)}
    if agents > SIZES[-1]:
        times = time_in_turn([solve], turns)
    else:
        unswept = solve_without_sweeps()
        granted = unswept.granted & unswept.backed
        scores["T-MESH without sweeps"] = _score_frames(mesh, unswept.frames, granted)
        theia = plan_theia_on_arrays(mesh.pairs, mesh.rotations)
        scores["Theia"] = _score_peer(mesh, theia.read(theia.solve()))
        times = time_in_turn([solve, solve_without_sweeps, theia.solve], turns)
    if with_colmap and agents <= SIZES[-1]:
        colmap = plan_colmap(index_links(mesh.pairs, mesh.rotations))
        start = time.process_time()
        solution = colmap.solve()  # it can run only once
        times.append(time.process_time() - start)
        scores["COLMAP"] = _score_peer(mesh, colmap.read(solution))
    seconds = dict(zip(scores, times, strict=True))
    steps = round(swept.operations["kronecker"] / len(mesh.pairs))
    own: Row = {"steps a link": steps, "memory, MB": round(peak / 1e6)}
    for name, score in scores.items():
        row: Row = {
            "time, ms": float(f"{1e3 * seconds[name]:.3g}"),
            "µs a link": 1e6 * seconds[name] / len(mesh.pairs),
            "Theia = 1": seconds[name] / seconds["Theia"] if "Theia" in seconds else "–",
        }
        yield name, row | score | (own if name == "T-MESH" else dict.fromkeys(own, "–"))


def _score_peer(mesh: WideMesh, known: dict[int, Rotation]) -> Row:
    frames = Rotation.identity(len(mesh.truth))
    frames[list(known)] = Rotation.concatenate(list(known.values()))
    return _score_frames(mesh, frames, np.isin(range(len(frames)), list(known)))


def _score_frames(mesh: WideMesh, frames: Rotation, granted: BoolArray) -> Row:
    """Count the wrong frames, and keep them out of the median error and its alignment."""
    wrong = mark_wrong(frames, mesh.truth, granted & mesh.honest)
    ratio = math.inf
    if (right := granted & mesh.judged & ~wrong).any():
        own, least = (
            np.median(measure_distances(each[right], mesh.truth[right]))
            for each in (frames, mesh.least_squares)
        )
        ratio = float(own / least)
    score = mesh.score_frames(frames, granted)
    return {
        "error, least squares = 1": score.error / score.least_error if right.any() else math.inf,
        "off": int(score.is_off),
        "median error, least squares = 1": ratio,
        "wrong frames": int(wrong.sum()),
        "with a frame, %": 100 * score.framed,
    }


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
