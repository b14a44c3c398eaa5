"""The table colluders of `tmesh measure fusion`, and its picture of a mesh in parts."""

from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

from tmesh.fusion import find_frames
from tmesh_lab.experiments.colluders import COLLUSIONS, ColluderMesh
from tmesh_lab.experiments.frame_scores import (
    LARGE_PART,
    count_frames,
    count_parts,
    summarise_frames,
    summarise_parts,
)
from tmesh_lab.experiments.fusion import Row

_RESILIENCE = 4


def measure_colluders(seeds: range) -> Iterator[Row]:
    """Yield the results for each of the `COLLUSIONS` and for all, by default and in parts."""
    frames = defaultdict(list)
    parts = defaultdict(list)
    labels = [f"{case.field}, {case.lie} of {case.liars}" for case in COLLUSIONS]
    for case, label in zip(COLLUSIONS, labels, strict=True):
        for mesh in map(case.draw_mesh, seeds):
            default = find_frames(mesh.pairs, mesh.rotations)
            proven = find_frames(mesh.pairs, mesh.rotations, resilience=_RESILIENCE)
            for group in label, "all":
                frames[group].append(count_frames(default, mesh.truth, mesh.honest))
                parts[group].append(count_parts(proven, mesh.truth, mesh.honest))
    for label in *labels, "all":
        columns = summarise_frames(frames[label]) | summarise_parts(parts[label], _RESILIENCE)
        yield {"colluders": label, **columns}


def draw_parts(seed: int, path: Path) -> None:
    """Draw the parts of a strip against a wall of three liars."""
    from matplotlib.collections import LineCollection
    from matplotlib.figure import Figure

    from tmesh.cli.report.symbols import BLUE, GREEN, ORANGE
    from tmesh.support.figures import write

    mesh = ColluderMesh("strip", "wall", 3, agents=600).draw_mesh(seed)
    parts = find_frames(mesh.pairs, mesh.rotations, resilience=3).parts
    assert mesh.places is not None
    x, y = mesh.places[: len(parts)].T
    figure = Figure((11, 1.7), dpi=130, layout="constrained")
    axes = figure.subplots()
    lines = mesh.places[mesh.pairs]
    axes.add_collection(LineCollection(list(lines[mesh.is_true]), color="0.85", lw=0.5, zorder=0))
    axes.add_collection(LineCollection(list(lines[~mesh.is_true]), color="red", label="false link"))
    axes.set_prop_cycle(color=[BLUE, ORANGE, GREEN, "#8e5ea2", "#56b4e9"])  # red marks only lies
    axes.scatter(x, y, s=6, color="0.6", label="small or no part")
    for part in range(parts.max() + 1):
        if (parts == part).sum() >= LARGE_PART:
            axes.scatter(x[parts == part], y[parts == part], s=10, label=f"part {part}")
    axes.scatter(*mesh.places[~mesh.honest].T, marker="x", color="black", label="liar", zorder=3)
    axes.set_aspect("equal")
    axes.margins(x=0.01)
    axes.set_axis_off()
    figure.legend(loc="outside lower center", ncols=10, frameon=False)
    write(figure, path)
