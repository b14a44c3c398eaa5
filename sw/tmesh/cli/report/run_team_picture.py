"""Draws a round of teams. Each agent's arrow is the direction that it takes for north."""

import itertools
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from matplotlib.axes import Axes
from matplotlib.collections import LineCollection
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from scipy.spatial import ConvexHull
from scipy.spatial.transform import Rotation

from tmesh.cli.report.gif import capture_frame, write_gif
from tmesh.cli.report.run_picture import PANEL_INCHES, apply_style, save_figure
from tmesh.cli.report.symbols import BLUE, GREEN, GREY, SYMBOLS, Panel
from tmesh.core.numeric import FloatArray
from tmesh.simulation.network import Partition
from tmesh.simulation.teams.result import TeamResult

#: The colours of the teams, and of the views during a split.
_TEAM_COLOURS = (
    *("#cc79a7", "#56b4e9", "#8c6d31", "#7570b3", "#66a61e"),
    *("#d55e00", "#1b9e9e", "#332288", "#c1272d", "#117733"),
)
_SPLIT_COLOURS = (GREEN, "#882e9b", "#8c6d31", "#d55e00")

_BORDER: dict[str, Any] = {"color": "black", "linestyle": "--", "linewidth": 1}

#: The frames of the animation that lead to each moment, and the milliseconds of a frame and a rest.
_STEPS = 7
_STEP_MS = 220
_REST_MS = 1800


class _Belief(NamedTuple):
    """The frame that an agent holds from a time on."""

    since: float
    frame: Rotation
    colour: str


class _Moment(NamedTuple):
    """A stage of the round, and the beliefs that the agents gain in it."""

    title: str
    beliefs: dict[int, _Belief]

    def list_times(self) -> list[float]:
        """Return the times at which the animation shows this stage; the last one completes it."""
        times = [belief.since for belief in self.beliefs.values()]
        shares = np.linspace(0, 1, _STEPS + 1)[1:]
        return np.unique(np.quantile(times, shares, method="higher")).tolist()


def list_panels(result: TeamResult) -> list[Panel]:
    """Return a drawing function for the end of each stage."""
    moments = _list_moments(result)
    return [
        partial(_draw_swarm, result, moments[: number + 1], moment.list_times()[-1])
        for number, moment in enumerate(moments)
    ]


def save_picture(result: TeamResult, path: Path) -> None:
    """Draw the stages side by side. The suffix chooses the format, such as .svg or .png."""
    panels = list_panels(result)
    with apply_style():
        figure, row = _make_figure(len(panels), PANEL_INCHES)
        for draw_panel, axes in zip(panels, row, strict=True):
            draw_panel(axes)
        save_figure(figure, path)


def save_animation(result: TeamResult, path: Path) -> None:
    """Write a GIF in which one stage after another plays in a panel of its own."""
    moments = _list_moments(result)
    stages = range(1, len(moments)) or range(1)
    frames, durations = [], []
    with apply_style():
        figure, row = _make_figure(len(stages), inches=3.2)
        _draw_swarm(result, moments[:1], 0, row[0])
        frames.append(capture_frame(figure))
        durations.append(_REST_MS)
        for stage, axes in zip(stages, row, strict=True):
            start = moments[stage - 1].list_times()[-1]
            for time in sorted({max(start, time) for time in moments[stage].list_times()}):
                axes.clear()
                _draw_swarm(result, moments[: stage + 1], time, axes)
                frames.append(capture_frame(figure))
                durations.append(_STEP_MS)
            durations[-1] = _REST_MS
    durations[-1] *= 3
    write_gif(frames, durations, path, colours=128)


def _make_figure(panels: int, inches: float) -> tuple[Figure, list[Axes]]:
    figure = Figure((max(panels, 2) * inches, inches + 0.7), dpi=100)
    row = list(figure.subplots(1, panels, squeeze=False)[0])
    figure.subplots_adjust(0.01, 0.09, 0.99, 0.91, 0.04)
    for axes in row:
        axes.set_axis_off()
    legend = [
        Line2D([], [], color=GREY, marker="^", linestyle="", label="an agent's north"),
        Line2D([], [], label="liar", **SYMBOLS["Byzantine agent"]),
        Line2D([], [], label="link", **dict[str, Any](SYMBOLS["link"], linewidth=1.5)),
        Line2D([], [], label="radio split", **_BORDER),
        Line2D([], [], color=_TEAM_COLOURS[0], lw=8, alpha=0.3, label="certified team"),
    ]
    figure.legend(handles=legend, loc="lower center", ncols=len(legend))
    return figure, row


def _list_moments(result: TeamResult) -> list[_Moment]:
    """List the stages: the start, the teams' certificates, the first split, and the end."""
    start = dict.fromkeys(result.honest, _Belief(0, Rotation.identity(), "#999999"))
    colours = _colour_teams(result)
    first, *_ = result.views
    certified = {
        agent: _Belief(since, each.value[agent], colours[result.genesis.find_prefix(each.resource)])
        for agent, (since, each) in result.find_first_frames().items()
        if since <= first
    }
    moments = [_Moment("no two agents agree", start), _Moment("teams certify frames", certified)]
    if first < result.seconds:
        moments.append(_Moment("each side glues its teams", _read_views(result, first)))
    title = "healed, and glued into one" if first < result.seconds else "the agents glue them"
    if result.decided < 1 or result.glued.parts.max() > 0:
        title = "glued into parts"
    moments.append(_Moment(title, _read_views(result, result.seconds)))
    return [moment for moment in moments if moment.beliefs]


def _read_views(result: TeamResult, time: float) -> dict[int, _Belief]:
    """Return the glued frames that the agents held at a `time`, with a colour for each part."""
    palette = itertools.cycle((BLUE, *_SPLIT_COLOURS) if time == result.seconds else _SPLIT_COLOURS)
    beliefs = {}
    for since, glued in result.views[time]:
        colours = [next(palette) for _ in glued.list_part_sizes()]
        for agent in since:
            if (part := glued.parts[agent]) >= 0:
                beliefs[agent] = _Belief(since[agent], glued.local_frames[agent], colours[part])
    return beliefs


def _colour_teams(result: TeamResult) -> dict[str, str]:
    return dict(zip(result.certified_at, itertools.cycle(_TEAM_COLOURS)))


def _draw_swarm(result: TeamResult, moments: list[_Moment], time: float, axes: Axes) -> None:
    """Draw the swarm at a `time`, with the latest belief that each agent has from `moments`."""
    places = result.positions
    axes.add_collection(LineCollection(list(_list_links(result, time)), **SYMBOLS["link"]))
    for split in _list_splits(result, time):
        _draw_border(places, split, axes)
    colours = _colour_teams(result)
    for team in result.genesis.teams if len(moments) == 2 else ():
        if holders := [a for a, at in result.certified_at[team.prefix].items() if at <= time]:
            axes.fill(*_enclose_points(places[holders]).T, color=colours[team.prefix], alpha=0.14)
    beliefs = {
        agent: belief
        for moment in moments
        for agent, belief in moment.beliefs.items()
        if belief.since <= time
    }
    agents = list(beliefs)
    frames = Rotation.concatenate([belief.frame for belief in beliefs.values()])
    truth = result.glued.local_frames if result.truth is None else result.truth
    arrows = (truth[agents].inv() * frames).apply([0, 1, 0])[:, :2]
    length = min(0.7 / np.sqrt(len(places)), 0.15)
    axes.quiver(
        *places[agents].T,
        *arrows.T,
        color=[belief.colour for belief in beliefs.values()],
        scale=1 / length,
        scale_units="xy",
        width=length / 9,
        pivot="middle",
        zorder=3,
    )
    axes.plot(*places[list(result.liars)].T, **SYMBOLS["Byzantine agent"])
    axes.set(xlim=(-0.06, 1.06), ylim=(-0.06, 1.06), aspect="equal")
    axes.set_title(f"{time:.1f} s: {moments[-1].title}", size=11)
    axes.set_axis_off()


def _list_splits(result: TeamResult, time: float) -> list[Partition]:
    return [split for split in result.partitions if split.start <= time < split.end]


def _draw_border(places: FloatArray, split: Partition, axes: Axes) -> None:
    """Draw a line to the left of a group, if all other agents lie beyond it."""
    for group in filter(None, split.groups):
        border = places[list(group), 0].min()
        if np.count_nonzero(places[:, 0] >= border) == len(group):
            axes.axvline(border, **_BORDER)


def _list_links(result: TeamResult, time: float) -> Iterator[FloatArray]:
    """Yield the two ends (2, 2) of each link that no partition cuts at a `time`."""
    groups = [set(group) for split in _list_splits(result, time) for group in split.groups]
    for first, second in result.links:
        if all((first in group) == (second in group) for group in groups):
            yield result.positions[[first, second]]


def _enclose_points(points: FloatArray) -> FloatArray:
    """Return the corners of a rounded, convex outline around `points` (k, 2)."""
    angles = np.linspace(0, 2 * np.pi, 16, endpoint=False)
    ring = 0.025 * np.column_stack([np.cos(angles), np.sin(angles)])
    padded = (points[:, None] + ring).reshape(-1, 2)
    return padded[ConvexHull(padded).vertices]
