"""The picture of a run of *rounds*: its mesh, and its metrics over time."""

from pathlib import Path

import networkx as nx
import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from tmesh.support.figures import write
from tmesh_legacy.rounds.report.table import format_title
from tmesh_legacy.rounds.swarm.result import Result

_LINES = (
    ("entropy", "mean entropy, nat"),
    ("agreement", "agreement"),
    ("consistency_radius", "consistency radius"),
    ("settled", "settled share"),
    ("decided", "share with certificates"),
)


def save(result: Result, path: Path) -> None:
    """Draw a run's mesh and metrics into `path`, whose suffix chooses the format (.svg, .png)."""
    figure = Figure(figsize=(11, 4), layout="constrained")
    mesh, time = figure.subplots(1, 2, width_ratios=(1, 1.7))
    _draw_mesh(mesh, result)
    _draw_history(time, result)
    figure.suptitle(format_title(result), parse_math=False)
    write(figure, path)


def _draw_mesh(axes: Axes, result: Result) -> None:
    """Draw the links in use, with separate markers for honest, Byzantine and excluded agents."""
    agents = range(len(result.byzantine))
    places = result.positions
    if places is None:
        circle = nx.circular_layout(list(agents))
        places = np.array([circle[agent] for agent in agents])
    for first, second in result.links:
        axes.plot(*places[[first, second]].T, color="0.85", linewidth=0.6, zorder=1)
    proven = [suspect.agent for suspect in result.suspects if suspect.proven_by]
    legal = [suspect.agent for suspect in result.suspects if not suspect.proven_by]
    honest = [agent for agent in agents if not result.byzantine[agent]]
    for group, label, marker in (
        (honest, "honest", "o"),
        (legal, "Byzantine, nothing to prove", "s"),
        (proven, "Byzantine, proven and excluded", "X"),
    ):
        if group:
            x, y = places[group].T
            axes.scatter(x, y, s=28, marker=marker, label=label, zorder=2)
    axes.set_axis_off()
    axes.legend(frameon=False, loc="upper center", bbox_to_anchor=(0.5, 0), fontsize="small")


def _draw_history(axes: Axes, result: Result) -> None:
    """Plot the honest agents' metrics over time, marking partitions, generations and epochs."""
    time = [row["time"] for row in result.history]
    for key, label in _LINES:
        axes.plot(time, [row[key] for row in result.history], label=label)
    for start, end in result.partitions:
        axes.axvspan(start, min(end, time[-1]), color="0.5", alpha=0.15, label="partition")
    for before, after in zip(result.history, result.history[1:], strict=False):
        if after["generation"] > before["generation"]:
            axes.axvline(after["time"], color="tab:red", linewidth=0.8, linestyle=":")
        if after["epoch"] > before["epoch"]:
            axes.axvline(after["time"], color="0.3", linewidth=0.8)
    axes.plot([], [], color="tab:red", linewidth=0.8, linestyle=":", label="new generation")
    axes.set_xlabel("simulated seconds")
    axes.grid(alpha=0.3)
    axes.legend(frameon=False, fontsize="small", loc="center left", bbox_to_anchor=(1, 0.5))
