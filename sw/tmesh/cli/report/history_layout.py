"""Places the transfers of a merged history: time runs along x, and each team has a lane."""

import dataclasses
import math
import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import NamedTuple

from tmesh.payments.history import MergedHistory
from tmesh.payments.transfers import Output, name_outputs
from tmesh.support.errors import InvalidInput

#: Beyond any of these limits, a picture shows counts instead of single transfers.
_MAX_TRANSFERS = 500
_MAX_COLUMNS = 120
_MAX_ROWS = 160

#: Beyond this number, the least notable teams share the last lane.
_MAX_LANES = 24

#: On an axis of seconds, a transfer and its outputs take this share of the width.
_STEP_SHARE = 1 / 50

#: The rows of an empty lane, and the free rows around those of any other.
_MARGIN_ROWS = 0.8

Point = tuple[float, float]


class HistoryLane(NamedTuple):
    """A horizontal band for the transfers of some teams, usually of one. y grows downwards."""

    teams: Sequence[str]
    top: float
    bottom: float


class OutputTrack(NamedTuple):
    """The line from an output to one `spender`. Between its ends, it runs at the height `y`."""

    output_id: bytes
    spender: bytes
    y: float


@dataclasses.dataclass
class HistoryLayout:
    """The places of all that a picture shows. A summary has no `points` and no `tracks`."""

    #: By a transfer's id: its seconds, or else its column.
    xs: Mapping[bytes, float]
    #: The width of a transfer with its outputs, in the unit of `xs`.
    step: float
    lanes: Sequence[HistoryLane]
    #: By the id of a transfer, or of an output.
    points: Mapping[bytes, Point] = dataclasses.field(default_factory=dict)
    tracks: Sequence[OutputTrack] = ()

    @property
    def is_summary(self) -> bool:
        """Whether the history is too large to show each transfer."""
        return len(self.points) < len(self.xs)


def lay_out_history(
    history: MergedHistory, focus: bytes | None, times: Mapping[bytes, float] | None
) -> HistoryLayout:
    """Place all transfers, or only the ancestry of `focus`. Raises `InvalidInput`."""
    if focus is not None and focus not in history.transfers:
        raise InvalidInput(f"focus: the history has no transfer {focus.hex()}")
    shown = history.transfers.keys() if focus is None else history.list_ancestors(focus)
    xs: Mapping[bytes, float] = assign_columns(history, shown)
    step = 1.0
    if times is not None:
        xs = _assign_times(history, xs, times)
        step = (max(xs.values(), default=0) - min(xs.values(), default=0) or 1) * _STEP_SHARE
    groups = _group_teams(history, shown, history.captured if focus is None else ())
    is_narrow = max(xs.values(), default=0) - min(xs.values(), default=0) < _MAX_COLUMNS * step
    if len(xs) <= _MAX_TRANSFERS and is_narrow and all(len(teams) == 1 for teams in groups):
        layout = _RowPlanner(history, xs, step, [team for (team,) in groups]).build_layout()
        if not layout.lanes or layout.lanes[-1].bottom <= _MAX_ROWS:
            return layout
    lanes = [HistoryLane(teams, place, place + 1) for place, teams in enumerate(groups)]
    return HistoryLayout(xs, step, lanes)


def assign_columns(history: MergedHistory, shown: Collection[bytes]) -> dict[bytes, int]:
    """Give each block the first column after its parents and after its team's lower blocks.

    The result lists parents before children. A captured team can commit a child below its parent;
    then the parent still comes first.
    """
    children = defaultdict[bytes, list[bytes]](list)
    waiting = Counter[bytes]()
    unplaced = defaultdict[str, Counter[int]](Counter)
    for name in sorted(shown, key=lambda name: (history.transfers[name].height, name)):
        unplaced[history.transfers[name].team][history.transfers[name].height] += 1
        parents = history.list_parents(name)
        waiting[name] = len(parents)
        for parent in parents:
            children[parent].append(name)
    heights = {team: sorted(counts, reverse=True) for team, counts in unplaced.items()}
    ready = defaultdict[str, dict[int, list[bytes]]](dict)
    released = [name for name, count in waiting.items() if not count]
    columns: dict[bytes, int] = {}
    column = 0
    while released or ready:
        for name in released:
            _, team, _, height = history.transfers[name]
            ready[team].setdefault(height, []).append(name)
        due = [
            (team, height)
            for team, blocks in ready.items()
            if len(blocks.get(height := heights[team][-1], ())) == unplaced[team][height]
        ]
        if not due:
            team = min(ready, key=lambda team: team not in history.captured)
            due = [(team, min(ready[team]))]
        column += 1
        released = []
        for team, height in due:
            for name in ready[team].pop(height):
                columns[name] = column
                unplaced[team][height] -= 1
                waiting.subtract(children[name])
                released += [child for child in children[name] if not waiting[child]]
            while heights[team] and not unplaced[team][heights[team][-1]]:
                heights[team].pop()
            if not ready[team]:
                del ready[team]
    return columns


def _assign_times(
    history: MergedHistory, ordered: Iterable[bytes], times: Mapping[bytes, float]
) -> dict[bytes, float]:
    """Give a transfer without a time the latest one of its parents and its team's lower blocks."""
    if not all(map(math.isfinite, times.values())):
        raise InvalidInput("times: each must be a finite number of seconds")
    start = min(times.values(), default=0.0)
    latest = defaultdict[str, float](lambda: start)
    xs: dict[bytes, float] = {}
    for name in ordered:
        team = history.transfers[name].team
        if name in times:
            xs[name] = times[name]
        else:
            xs[name] = max([latest[team], *(xs[parent] for parent in history.list_parents(name))])
        latest[team] = xs[name]
    return xs


def _group_teams(
    history: MergedHistory, shown: Collection[bytes], captured: Iterable[str]
) -> list[list[str]]:
    """Return the teams of each lane."""
    counts = Counter(dict.fromkeys(captured, 0))
    pruned = Counter[str]()
    for name in shown:
        transfer, team, _, _ = history.transfers[name]
        counts[team] += 1
        if name in history.pruned:  # its outputs may name teams that do not exist
            pruned[team] += 1
        elif transfer is not None:
            for output in transfer.outputs:
                counts.setdefault(output.team, 0)
    teams = sorted(counts, key=_split_numbers)
    if len(teams) <= _MAX_LANES:
        return [[team] for team in teams]
    ranked = sorted(teams, key=lambda t: (t not in history.captured, -pruned[t], -counts[t]))
    notable = set(ranked[: _MAX_LANES - 1])
    return [*([team] for team in teams if team in notable), ranked[_MAX_LANES - 1 :]]


def _split_numbers(prefix: str) -> tuple[list[str | int], str]:
    """Return a key that sorts "t2" before "t10"."""
    parts = re.split(r"([0-9]+)", prefix)
    return [int(part) if place % 2 else part for place, part in enumerate(parts)], prefix


class _RowPlanner:
    """Gives each transfer, output and track a row of its lane, as a graph of commits does.

    A track reserves its row up to its spender, so it crosses no other symbol.
    """

    def __init__(
        self, history: MergedHistory, xs: Mapping[bytes, float], step: float, teams: Sequence[str]
    ) -> None:
        self._history = history
        self._xs = xs
        self._step = step
        #: By team and row: the x up to which the row is in use.
        self._busy_until: dict[str, dict[int, float]] = {team: {} for team in teams}
        #: By the id of a transfer or of an output: its x, its team and its row.
        self._cells: dict[bytes, tuple[float, str, int]] = {}
        #: By spender and output: the team and the row.
        self._tracks = defaultdict[bytes, dict[bytes, tuple[str, int]]](dict)
        self._spenders = defaultdict[bytes, list[bytes]](list)

    def build_layout(self) -> HistoryLayout:
        ordered = sorted(self._xs, key=self._xs.__getitem__)
        for name in ordered:
            transfer = self._history.transfers[name].transfer
            for output_id in dict.fromkeys(transfer.inputs if transfer else ()):
                self._spenders[output_id].append(name)
        for name in ordered:
            self._place_transfer(name)
        lanes: list[HistoryLane] = []
        offsets = {}
        for team, rows in self._busy_until.items():
            top = lanes[-1].bottom if lanes else 0.0
            offsets[team] = top + _MARGIN_ROWS - min(rows, default=0)
            bottom = offsets[team] + max(rows, default=0) + _MARGIN_ROWS
            lanes.append(HistoryLane([team], top, bottom))
        points = {name: (x, offsets[team] + row) for name, (x, team, row) in self._cells.items()}
        tracks = [
            OutputTrack(output_id, spender, offsets[team] + row)
            for spender, inputs in self._tracks.items()
            for output_id, (team, row) in inputs.items()
        ]
        return HistoryLayout(self._xs, self._step, lanes, points, tracks)

    def _place_transfer(self, name: bytes) -> None:
        transfer, team, _, _ = self._history.transfers[name]
        x = self._xs[name]
        own_rows = [row for lane, row in self._tracks[name].values() if lane == team]
        row = own_rows[0] if own_rows else self._find_row(team, 0, x - self._step / 2)
        self._cells[name] = x, team, row
        self._busy_until[team][row] = x
        coins = name_outputs(name, transfer.outputs if transfer else ())
        # The output that is spent first continues the transfer's row.
        for coin in sorted(coins, key=lambda coin: self._find_first_spend(coin.id)):
            self._place_output(coin.id, coin.output, name)
        self._busy_until[team][row] = max(self._busy_until[team][row], x + self._step / 4)

    def _place_output(self, output_id: bytes, output: Output, maker: bytes) -> None:
        start, maker_team, maker_row = self._cells[maker]
        team = output.team if output.team in self._busy_until else maker_team
        x = start + max(0.0, min(self._step, self._find_first_spend(output_id) - start)) / 2
        near = maker_row if team == maker_team else 0
        # In the maker's own row, the line starts at the maker. In all others, it bends in later.
        is_straight = team == maker_team and self._busy_until[team][near] <= start
        row = near if is_straight else self._find_row(team, near, start + self._step / 8)
        self._cells[output_id] = x, team, row
        self._busy_until[team][row] = start + 0.7 * self._step
        for place, spender in enumerate(self._spenders[output_id]):
            row = self._find_row(team, row, x) if place else row
            self._tracks[spender][output_id] = team, row
            self._busy_until[team][row] = max(self._xs[spender], x) + 0.7 * self._step

    def _find_first_spend(self, output_id: bytes) -> float:
        return min((self._xs[name] for name in self._spenders[output_id]), default=math.inf)

    def _find_row(self, team: str, near: int, x: float) -> int:
        """Return the nearest row that is free from `x` on, and a new one only if none is."""
        rows = self._busy_until[team]
        free = [row for row, end in rows.items() if end < x]
        new = [max(rows) + 1, min(rows) - 1] if rows else [near]
        return min(free or new, key=lambda row: abs(row - near))
