"""Draws a laid-out history on Matplotlib's axes: each transfer of a small one, or else counts."""

import dataclasses
import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from typing import Any

import numpy as np
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.collections import PolyCollection
from matplotlib.lines import Line2D
from matplotlib.patches import Patch
from matplotlib.patheffects import withStroke
from matplotlib.ticker import MaxNLocator, StrMethodFormatter

from tmesh.cli.report.history_layout import HistoryLane, HistoryLayout, Point
from tmesh.cli.report.plurals import format_count
from tmesh.cli.report.symbols import BLUE, GREY, ORANGE, RED
from tmesh.payments.history import MergedHistory
from tmesh.payments.transfers import split_output_id
from tmesh.support.text import escape_controls

#: The symbol of each class of transfers. Later ones are drawn over earlier ones.
_SYMBOLS: dict[str, dict[str, Any]] = {
    "sound": {"color": BLUE, "marker": "s"},
    "unfounded": {"color": GREY, "marker": "D", "mfc": "white"},
    "pruned": {"color": RED, "marker": "X"},
}
_LINES: dict[str, dict[str, Any]] = {
    "sound": {"color": "#7fb2d3"},
    "unfounded": {"color": "#8a8f94", "linestyle": (0, (3, 1.5))},
    "pruned": {"color": RED},
}
_BARS = {"sound": "#7fb2d3", "unfounded": "#8a8f94", "pruned": RED}
_SPLIT: dict[str, Any] = {"facecolor": (ORANGE, 0.2), "linewidth": 0}
_CAPTURED: dict[str, Any] = {"facecolor": (RED, 0.09), "linewidth": 0}

#: A picture with at most so many transfers and columns labels each transfer and output.
_MAX_LABELLED = 40
_MAX_LABELLED_COLUMNS = 14

#: A summary has at most so many bars in a lane, and lines between lanes for each class.
_MAX_BARS = 72
_MAX_CROSSINGS = 48

#: The share of a lane that its highest bar takes, and the least share of a class in a bar.
_HIGHEST_BAR = 0.72
_LOWEST_BAR = 0.07

_SHOWN_ID_DIGITS = 6
_POINTS_PER_INCH = 72

_BEND_SHARES = np.linspace(0, 1, 9)


@dataclasses.dataclass
class HistoryPanel:
    """One picture of a history. It hides the transfers after `until`, but keeps their room."""

    history: MergedHistory
    layout: HistoryLayout
    focus: bytes | None
    is_timed: bool
    splits: Sequence[tuple[float, float]]
    until: float = math.inf

    @property
    def is_labelled(self) -> bool:
        """Whether there is room for each transfer's id and memo, and for each output's amount."""
        xs = self.layout.xs
        is_small = len(xs) <= _MAX_LABELLED and max(xs.values(), default=0) <= _MAX_LABELLED_COLUMNS
        return is_small and not self.is_timed and not self.layout.is_summary

    def draw(self, axes: Axes) -> None:
        """Draw all but the legend."""
        self._draw_frame(axes)
        self._draw_lanes(axes)
        classes = self._sort_into_classes()
        if self.layout.is_summary:
            self._draw_bars(axes, classes)
        else:
            for kind, names in classes.items():
                self._draw_transfers(axes, kind, names)
        counts = ", ".join(f"{len(names):,} {kind}" for kind, names in classes.items() if names)
        title = format_count(sum(map(len, classes.values())), "transfer")
        if self.focus is not None:
            title = f"The ancestry of {self.focus.hex()[:_SHOWN_ID_DIGITS]} has {title}"
        axes.set_title(f"{title}: {counts}" if counts else "No committed transfers")

    def list_legend(self) -> list[Artist]:
        """Return a labelled key for each kind of symbol in the picture."""
        keys: list[Artist] = []
        for kind in (kind for kind, names in self._sort_into_classes().items() if names):
            if self.layout.is_summary:
                keys.append(Patch(color=_BARS[kind], label=f"{kind} transfers"))
            else:
                keys.append(Line2D([], [], ls="", label=f"{kind} transfer", **_SYMBOLS[kind]))
        if self.layout.is_summary and len(self.layout.lanes) > 1:
            keys.append(
                Line2D([], [], color=GREY, lw=0.7, label="a sample of the coins that cross")
            )
        elif keys and not self.layout.is_summary:
            keys.append(Line2D([], [], color=GREY, marker="o", ms=3.5, ls="", label="output"))
            if self._list_unknown_inputs(self.layout.xs):
                keys.append(Line2D([], [], color=GREY, marker="$?$", ls="", label="unknown input"))
        if any(map(self._count_captured, self.layout.lanes)):
            keys.append(Patch(label="captured team", **_CAPTURED))
        if self.splits:
            keys.append(Patch(label="network split", **_SPLIT))
        return keys

    def _sort_into_classes(self) -> dict[str, list[bytes]]:
        visible = [name for name, x in self.layout.xs.items() if x <= self.until]
        return {
            kind: [name for name in visible if name in members]
            for kind, members in ((kind, getattr(self.history, kind)) for kind in _SYMBOLS)
        }

    def _count_captured(self, lane: HistoryLane) -> int:
        return sum(team in self.history.captured for team in lane.teams)

    def _draw_frame(self, axes: Axes) -> None:
        layout = self.layout
        ends = [*layout.xs.values(), *filter(math.isfinite, np.ravel(self.splits))] or [0]
        left, right = min(ends) - 0.7 * layout.step, max(ends) + layout.step
        axes.set(xlim=(left, right), ylim=(layout.lanes[-1].bottom if layout.lanes else 1, 0))
        axes.set_yticks([])
        axes.spines[["left", "top", "right"]].set_visible(False)
        if self.is_timed:
            axes.set_xlabel("time, s")
        elif layout.xs:
            axes.set_xlabel("blocks in causal order")
            axes.xaxis.set_major_locator(MaxNLocator(integer=True, min_n_ticks=1))
            axes.xaxis.set_major_formatter(StrMethodFormatter("{x:,.0f}"))
        else:
            axes.set_xticks([])
        for start, end in self.splits:
            if start < (end := min(end, self.until, right)):
                axes.axvspan(max(start, left), end, zorder=0.5, **_SPLIT)

    def _draw_lanes(self, axes: Axes) -> None:
        for place, lane in enumerate(self.layout.lanes):
            captured = self._count_captured(lane)
            if len(lane.teams) > 1:
                label = f"mean of {len(lane.teams):,} other teams"
                label += f", {captured:,} captured" if captured else ""
            else:
                label = _shorten_text(lane.teams[0], 24) or "the swarm"
                label += ", captured" if captured else ""
            if captured:
                axes.axhspan(lane.top, lane.bottom, zorder=0, **_CAPTURED)
            if place:
                axes.axhline(lane.top, color="#d9dde1", linewidth=0.6, zorder=0.7)
            axes.annotate(
                label,
                (0, (lane.top + lane.bottom) / 2),
                (-5, 0),
                xycoords=axes.get_yaxis_transform(),
                textcoords="offset points",
                ha="right",
                va="center",
                color=RED if captured else "black",
                parse_math=False,
            )

    # Single transfers

    def _draw_transfers(self, axes: Axes, kind: str, names: Sequence[bytes]) -> None:
        """Draw the transfers of one class, with their outputs and the lines from their inputs."""
        if not names:
            return
        points, step = self.layout.points, self.layout.step
        own = set(names)
        outputs = [name for name in points if name not in self.layout.xs and name[:-1] in own]
        lines = [_bend_line(points[name[:-1]], points[name]) for name in outputs]
        for output_id, spender, y in self.layout.tracks:
            if spender in own:
                start, end = points[output_id], points[spender]
                reach = min(step / 2, (end[0] - start[0]) / (1 + (start[1] != y != end[1])))
                first = _bend_line(start, (start[0] + reach * (start[1] != y), y))
                lines.append(first + _bend_line((end[0] - reach * (end[1] != y), y), end))
        unknown = [points[name] for name in self._list_unknown_inputs(names)]
        marks = [(x - 0.4 * step, y - 0.35) for x, y in unknown]
        lines += map(_bend_line, marks, unknown)
        size = self._choose_marker_size(axes)
        colour = _SYMBOLS[kind]["color"]
        _draw_lines(axes, lines, linewidth=max(0.5, size / 7), **_LINES[kind])
        _draw_marks(axes, marks, color="white", marker="o", markersize=size)
        _draw_marks(axes, marks, color=colour, marker="$?$", markersize=size, mew=0.2)
        dots = [points[name] for name in outputs]
        _draw_marks(axes, dots, color=colour, marker="o", markersize=0.55 * size, mew=0)
        size *= 1.2 if kind == "pruned" else 0.9  # so that all symbols look equally large
        places = [points[name] for name in names]
        _draw_marks(axes, places, markersize=size, mew=size / 8, label=kind, **_SYMBOLS[kind])
        if self.focus in own:
            ring: dict[str, Any] = {"color": "black", "marker": "o", "mfc": "none"}
            _draw_marks(axes, [points[self.focus]], markersize=size + 6, **ring)
        if self.is_labelled:
            for name in names:
                self._label_transfer(axes, name)

    def _list_unknown_inputs(self, names: Iterable[bytes]) -> list[bytes]:
        """List those of the transfers that spend an output which no known transfer made."""
        transfers = ((name, self.history.transfers[name].transfer) for name in names)
        return [
            name
            for name, transfer in transfers
            if transfer and not all(output in self.layout.points for output in transfer.inputs)
        ]

    def _choose_marker_size(self, axes: Axes) -> float:
        """Return the points of a transfer's symbol, which must fit into a row and a column."""
        cell = axes.transData.transform([(0, 0), (self.layout.step, 1)])
        width, height = np.ptp(cell, axis=0) * _POINTS_PER_INCH / axes.figure.dpi
        return float(np.clip(min(0.45 * width, 0.8 * height), 2.5, 8))

    def _label_transfer(self, axes: Axes, name: bytes) -> None:
        transfer = self.history.transfers[name].transfer
        point = self.layout.points[name]
        letters = int(130 / (max(self.layout.xs.values()) + 1))
        _write_label(axes, name.hex()[:_SHOWN_ID_DIGITS], point, 1)
        memo = "malformed" if transfer is None else transfer.memo
        _write_label(axes, _shorten_text(memo, letters), point, -1, style="italic")
        if transfer is None:
            return
        for output_id, output in transfer.list_coins():
            amount = f"{output.amount:,}" if output.amount < 10**6 else f"{output.amount:.1e}"
            text = amount if transfer.inputs else f"{amount} {output.asset}"
            text = _shorten_text(text, max(len(amount), letters))
            _write_label(axes, text, self.layout.points[output_id], 1, color=GREY)

    # The summary

    def _draw_bars(self, axes: Axes, classes: dict[str, list[bytes]]) -> None:
        """Draw a histogram of the transfers in each lane, and some coins that cross lanes."""
        xs, lanes = self.layout.xs, self.layout.lanes
        lane_of = {team: place for place, lane in enumerate(lanes) for team in lane.teams}
        start, end = min(xs.values()), max(xs.values())
        if self.is_timed:
            width = (end - start or self.layout.step) / (_MAX_BARS - 1)
            start -= width / 2
        else:
            width = math.ceil((end - start + 1) / _MAX_BARS)
            start -= 0.5
        cells = {
            name: (lane_of[self.history.transfers[name].team], int((x - start) / width))
            for name, x in xs.items()
        }
        totals = Counter(cells.values())
        peak = max(count / len(lanes[lane].teams) for (lane, _), count in totals.items())
        stacked = defaultdict[tuple[int, int], float](float)
        for kind, names in classes.items():
            boxes = []
            for (lane, bar), count in Counter(cells[name] for name in names).items():
                share = max(_LOWEST_BAR, _HIGHEST_BAR * count / len(lanes[lane].teams) / peak)
                low = lanes[lane].bottom - stacked[lane, bar]
                stacked[lane, bar] += share
                left, right = start + (bar + 0.06) * width, start + (bar + 0.94) * width
                boxes.append([(left, low), (right, low), (right, low - share), (left, low - share)])
            axes.add_collection(PolyCollection(boxes, fc=_BARS[kind], lw=0, label=kind, zorder=2))
            self._draw_crossings(axes, kind, lane_of)
        left, right = axes.get_xlim()
        axes.set_xlim(min(left, start), max(right, end + width))
        span = f"{width:.2g} s" if self.is_timed else format_count(int(width), "block")
        scale = f"a bar spans {span}, and the highest has {format_count(round(peak), 'transfer')}"
        axes.set_xlabel(f"{axes.get_xlabel()} ({scale})")

    def _draw_crossings(self, axes: Axes, kind: str, lane_of: dict[str, int]) -> None:
        """Draw an even sample of the lines from other lanes to the transfers of one class."""
        xs, transfers = self.layout.xs, self.history.transfers
        members = getattr(self.history, kind)
        crossings = [
            (maker, name)
            for name in xs
            if name in members and (transfer := transfers[name].transfer) is not None
            for maker, _ in map(split_output_id, transfer.inputs)
            if maker in xs and lane_of[transfers[maker].team] != lane_of[transfers[name].team]
        ]
        lines = []
        for ends in crossings[:: math.ceil(len(crossings) / _MAX_CROSSINGS) or 1]:
            if xs[ends[1]] <= self.until:
                start, end = ((xs[name], lane_of[transfers[name].team] + 0.8) for name in ends)
                lines.append(_bend_line(start, end))
        colour = _SYMBOLS[kind]["color"]
        _draw_lines(axes, lines, color=colour, linewidth=0.6, alpha=0.7, zorder=2.5)


def _bend_line(start: Point, end: Point) -> list[Point]:
    """Return the points of an S-curve that leaves and arrives horizontally."""
    if start[1] == end[1]:
        return [start, end]
    xs = start[0] + (end[0] - start[0]) * _BEND_SHARES
    ys = start[1] + (end[1] - start[1]) * (1 - np.cos(np.pi * _BEND_SHARES)) / 2
    return list(zip(xs, ys, strict=True))


def _draw_lines(axes: Axes, lines: Iterable[Sequence[Point]], **style: Any) -> None:
    # A single line with gaps keeps the file small.
    if points := [point for line in lines for point in (*line, (math.nan, math.nan))]:
        axes.plot(*zip(*points, strict=True), scalex=False, scaley=False, **style)


def _draw_marks(axes: Axes, points: Sequence[Point], **style: Any) -> None:
    if points:
        axes.plot(*zip(*points, strict=True), ls="", zorder=3, scalex=False, scaley=False, **style)


def _write_label(axes: Axes, text: str, point: Point, side: int, **style: Any) -> None:
    """Write above a point if `side` is 1, and below it if `side` is −1."""
    axes.annotate(
        text,
        point,
        (0, 6.5 * side if "color" not in style else 3 * side),
        textcoords="offset points",
        ha="center",
        va="bottom" if side > 0 else "top",
        size=7,
        parse_math=False,
        path_effects=[withStroke(linewidth=1.5, foreground=(1, 1, 1, 0.8))],
        zorder=4,
        in_layout=False,
        **style,
    )


def _shorten_text(text: str, letters: int) -> str:
    text = escape_controls(text)
    return text if len(text) <= letters else f"{text[: letters - 1]}…"
