"""Flights side by side: a map of each, and the distances to the pad over time."""

from pathlib import Path

import numpy as np
from flight.quadrotors import TIME_STEP
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from matplotlib.patches import Circle

COLOURS = {"correct heading": "#0072b2", "wrong heading": "#e69f00", "liar": "#c2185b"}
LIGHT_GREEN, GREEN, GREY = "#bfe3cf", "#1b6b43", "#555555"


def draw_flights(
    path: Path,
    flights: list[tuple[str, str, np.ndarray]],
    roles: list[str],
    pad: np.ndarray,
    pad_radius: float,
    decoy: np.ndarray,
) -> None:
    """Save a column for each flight: a title, a caption, and a track (steps, drones, 3)."""
    figure = Figure(figsize=(11, 6.6), layout="constrained")
    grid = figure.subplots(2, len(flights), sharex="row", sharey="row", height_ratios=[3, 1])
    for (chart, timeline), (title, caption, track) in zip(grid.T, flights, strict=True):
        chart.set_title(title, loc="left", fontweight="bold", pad=20)
        chart.text(0, 1.02, caption, transform=chart.transAxes, color=GREY, fontsize=9)
        draw_ground(chart, pad, pad_radius, decoy)
        timeline.axhspan(0, pad_radius, color=LIGHT_GREEN, linewidth=0)
        timeline.set(xlabel="time (s)", ylim=(0, 15))
        seconds = TIME_STEP * np.arange(len(track))
        for drone, role in enumerate(roles):
            positions, colour = track[:, drone], COLOURS[role]
            draw_line(chart, positions[:, 0], positions[:, 1], colour)
            draw_line(timeline, seconds, np.linalg.norm(positions - pad, axis=1), colour)
    for axes in grid.flat:
        axes.spines[["top", "right"]].set_visible(False)
    grid[0, 0].set_ylabel("north (m)")
    grid[1, 0].set_ylabel("3D distance to\npad's centre (m)")
    keys = [Line2D([], [], color=colour, label=role) for role, colour in COLOURS.items()]
    for label, fill in (("take-off", "white"), ("landed", GREY)):
        keys.append(Line2D([], [], ls="", marker="o", color=GREY, mfc=fill, label=label))
    figure.legend(handles=keys, loc="outside lower center", ncols=len(keys), frameon=False)
    figure.savefig(path, dpi=130, bbox_inches="tight")


def draw_ground(axes: Axes, pad: np.ndarray, pad_radius: float, decoy: np.ndarray) -> None:
    axes.set(aspect="equal", xlabel="east (m)", xmargin=0.12)
    axes.locator_params(steps=[5, 10])
    axes.add_patch(Circle(pad[:2], pad_radius, color=LIGHT_GREEN))
    axes.text(pad[0], pad[1] + pad_radius + 0.3, "true pad", ha="center", color=GREEN)
    axes.plot(*decoy[:2], "x", color=COLOURS["liar"], markersize=8, markeredgewidth=2)
    axes.text(decoy[0] - 0.6, decoy[1], "the liar's report", ha="right", va="center", color=GREY)


def draw_line(axes: Axes, x: np.ndarray, y: np.ndarray, colour: str) -> None:
    axes.plot(x, y, color=colour, linewidth=1.2)
    axes.plot(x[0], y[0], "o", color=colour, markerfacecolor="white", markersize=5)
    axes.plot(x[-1], y[-1], "o", color=colour, markersize=6, zorder=3)
