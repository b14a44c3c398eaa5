"""The picture of `tmesh fuse` for trails: the map from above, and the robots without a pose."""

from collections.abc import Mapping, Sequence
from pathlib import Path

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from tmesh.cli.report.fused_trails import FusedTick
from tmesh.cli.report.map_picture import draw_map
from tmesh.cli.report.run_picture import apply_style, save_figure
from tmesh.cli.report.symbols import BLUE, GREY, ORANGE
from tmesh.core.numeric import FloatArray
from tmesh.formats import TrailLog
from tmesh.fusion.trails.chart import TrailMap
from tmesh.support.text import escape_controls

#: So many robots without a pose get a panel each.
_MAX_PANELS = 8

#: The ellipses are enlarged until the largest has this share of the map's width.
_VISIBLE = 0.01


def save_trails(log: TrailLog, tick: FusedTick, frame: int | None, title: str, path: Path) -> None:
    """Write the picture of one tick of a log. `frame` is as for `FusedTick.move`."""
    value, frame = tick.move(frame)
    ways = {
        agent: poses.translation[(times >= tick.starts[agent] - log.step) & (times <= tick.time)]
        for agent, (times, poses) in enumerate(log.collect_odometry())
        if agent in tick.starts
    }
    names, reasons = [*map(escape_controls, log.names)], tick.fused.reasons
    shown = list(reasons)[:_MAX_PANELS]
    with apply_style():
        columns = -(-len(shown) // 4)
        figure = Figure((8 + 2.3 * columns, 7), layout="constrained")
        grid = figure.add_gridspec(4, 1 + columns, width_ratios=[8, *[2] * columns])
        axes = figure.add_subplot(grid[:, 0])
        if value is not None:
            labels = [
                f"{name}: {reasons[n]}" if n in reasons else name for n, name in enumerate(names)
            ]
            _draw_trails(axes, value, ways)
            draw_map(axes, value, tick.fused, labels, ("pruned link", "agent without a pose"))
            figure.legend(loc="outside lower center", ncols=4)
        where = "" if frame is None else f" in the odometry frame of {names[frame]}"
        axes.set(title=title, xlabel=f"x{where}, m", ylabel="y, m")
        axes.set_aspect("equal", adjustable="datalim")
        for index, agent in enumerate(shown):
            panel = figure.add_subplot(grid[index % 4, 1 + index // 4])
            _draw_odometry(panel, ways[agent], f"{names[agent]}: {reasons[agent]}")
        if len(reasons) > len(shown):
            panel.set_xlabel(f"and {len(reasons) - len(shown):,} more without a pose", fontsize=8)
        figure.draw_without_rendering()  # the equal aspect changes the ticks, and so the margins
        save_figure(figure, path)


def _draw_trails(axes: Axes, value: TrailMap, ways: Mapping[int, FloatArray]) -> None:
    """Draw each placed robot's recent odometry as the tick corrects it, and its ellipse."""
    if not value.poses:
        return
    trails = [correction.apply(ways[agent]) for agent, correction in value.corrections.items()]
    _draw_curves(axes, trails, color=BLUE, linewidth=0.9, alpha=0.6, label="trail")
    angles, rings = np.linspace(0, 2 * np.pi, 49), []
    for covariance in value.covariances.values():
        variances, directions = np.linalg.eigh(covariance[:2, :2])
        half_axes = 3 * np.sqrt(variances.clip(0)) * directions
        rings.append((half_axes @ [np.cos(angles), np.sin(angles)]).T)
    width = np.ptp(np.concatenate(trails), axis=0).max()
    scale = next((s for s in (1, 3, 10, 30) if s * np.abs(rings).max() >= _VISIBLE * width), 100)
    centres = [value.positions[agent][:2] for agent in value.covariances]
    rings = [centre + scale * ring for centre, ring in zip(centres, rings, strict=True)]
    label = "three deviations" + (f", enlarged {scale} times" if scale > 1 else "")
    _draw_curves(axes, rings, color=ORANGE, linewidth=1.2, label=label)


def _draw_curves(axes: Axes, curves: Sequence[FloatArray], **style: str | float) -> None:
    points = np.vstack([part for curve in curves for part in (curve[:, :2], [np.nan] * 2)])
    axes.plot(*points.T, **style)  # type: ignore[arg-type]


def _draw_odometry(axes: Axes, way: FloatArray, title: str) -> None:
    """Draw a robot's own odometry, which shows whether it stood still or went straight."""
    middle = (way.max(axis=0) + way.min(axis=0)) / 2
    reach = max(0.6 * np.ptp(way[:, :2], axis=0).max(), 1)
    axes.plot(*(way - middle)[:, :2].T, "-o", color=GREY, markevery=[-1], ms=4, mfc="white", lw=0.9)
    axes.set(xlim=(-reach, reach), ylim=(-reach, reach), aspect="equal")
    axes.set_title(title, fontsize=9)
    axes.set_xlabel("its odometry, m", fontsize=8)
    axes.tick_params(labelsize=7)
