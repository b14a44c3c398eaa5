"""Reads the times of tables' rows. An export of ROS has both a time of receipt and a stamp."""

import re
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.formats.instants import CLOCK_KEYS
from tmesh.formats.tables.numbers import parse_number, remove_digit_groups
from tmesh.formats.tables.table import Column, Table, list_titles
from tmesh.formats.tables.times import check_whole_seconds, is_time, read_stamps
from tmesh_robots.poses.logs.clocks import LogClock

_STAMP = re.compile(r"(?i)(.*header[./_ ](time)?)?stamp([./_ ](secs?|[mun]?s))?|(.*[./])?sec")
_NANOSECONDS = re.compile(r"(?i)(.*[./_ ])?(nanosec|nsecs?)")


class TimeColumns(NamedTuple):
    """The columns of a table's times. It has a time of receipt or a stamp, or both."""

    received: Column | None
    stamp: Column | None
    nanoseconds: Column | None


def find_time_columns(table: Table) -> TimeColumns:
    """Return the columns of times. Raises `InvalidInput` if there are none."""
    stamps, nanoseconds = (
        [column for column in table.columns if pattern.fullmatch(column.title)]
        for pattern in (_STAMP, _NANOSECONDS)
    )
    if not ((received := table.drop_columns(stamps).find_column(CLOCK_KEYS)) or stamps):
        cause = f"no time in {list_titles(table.columns)}"
        raise table.blame_header(cause, f"name it with --rename '{table.path.name}:OLD=time'")
    return TimeColumns(received, min(stamps, default=None), min(nanoseconds, default=None))


def read_row_times(tables: Sequence[tuple[Table, Column | None]]) -> list[list[float]]:
    """Return the seconds of each table's rows, or NaN. Each table has its column of robots."""
    sources, times, undecided = defaultdict[str, list[tuple[int, int]]](list), [], []
    for table, robot in tables:
        receipt, header, nanoseconds = find_time_columns(table)
        received = _read_seconds(table, receipt, None if header else nanoseconds)
        stamps = _read_seconds(table, header, nanoseconds)
        times.append((received if receipt else stamps).tolist())
        # Outside a header, a stamp on another clock is a device's own counter.
        is_header = header and (nanoseconds or "header" in header.key)
        if not is_header and np.mean(abs(received - stamps) < 1) < 0.5:
            sources[str(table.path)] = []
            continue
        stamps = np.nan_to_num(stamps)
        for index in np.flatnonzero(np.isfinite(received)).tolist():
            name = table.rows[index].cells[robot.position] if robot else ""
            sample = round(received[index] * 1e9), round(stamps[index] * 1e9)
            sources[source := f"{table.path} {name}".strip()].append(sample)
            undecided.append((times[-1], index, source, sample))
    if any(stamp for *_, (_, stamp) in undecided):
        clock = LogClock(sources)
        for table, _ in tables:
            table.notes.extend(clock.notes)
        for own, index, source, sample in undecided:
            own[index] = clock.choose_time(source, *sample) / 1e6
    return times


def _read_seconds(table: Table, column: Column | None, nanoseconds: Column | None) -> FloatArray:
    seconds = np.full(len(table.rows), np.nan)
    if column:
        rows = remove_digit_groups(table, [column]).rows
        cells = (row.cells[column.position] for row in rows)
        if valid := [at for at, cell in enumerate(cells) if _is_valid(cell)]:
            seconds[valid] = read_stamps(replace(table, rows=[rows[at] for at in valid]), column)
    check_whole_seconds(table, seconds, nanoseconds)
    if nanoseconds:
        fractions = [parse_number(row.cells[nanoseconds.position]) for row in table.rows]
        seconds += np.array(fractions, float) / 1e9
    return np.where(abs(seconds) < 1e12, seconds, np.nan)


def _is_valid(cell: str) -> bool:
    number = parse_number(cell)
    return is_time(cell) if number is None else 0 <= number < 1e30
