"""Cuts a log into instants: the multiples of a period, on the log's own clock.

Each agent contributes its sample that lies nearest to an instant, within half a period. Times are
whole microseconds here, so that the rounding of floats moves no sample to another instant.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import groupby
from operator import itemgetter
from pathlib import Path

from tmesh.formats.evidence.sighting_columns import find_ends
from tmesh.formats.messages import blame_file
from tmesh.formats.tables.numbers import NO_NUMBER, read_number
from tmesh.formats.tables.table import Column, Row, Table, list_titles
from tmesh.formats.tables.times import TIME_KEYS, check_whole_seconds, read_stamps
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

#: The title under which results state their instant, in seconds.
TIME = "time"

#: The product of instants and agents. Each agent has an entry in each instant, if only None.
MAX_ENTRIES = 4_000_000

#: The rows, messages or transforms that all instants keep together, as many as a table's lines.
MAX_SAMPLES = 500_000

_MICROSECONDS = 10**6

#: ArduPilot's `timestamp` is a Unix time, whereas its `TimeUS` starts at each robot's own boot.
CLOCK_KEYS = ("time", "t", "timestamp", *TIME_KEYS)


def to_period(every: float) -> int:
    """Convert the seconds between two instants to microseconds, or raise `InvalidInput`."""
    if not 1e-6 <= checks.real("every", every) <= 1e9:
        raise InvalidInput(f"every must be from 0.000001 to 1,000,000,000 seconds, not {every:g}")
    return round(every * _MICROSECONDS)


def find_instant(time: int, period: int) -> tuple[int, int]:
    """Return the instant that is nearest to `time`, and their distance."""
    instant = (time + period // 2) // period * period
    return instant, abs(time - instant)


def format_instant(instant: int) -> str:
    """Write microseconds as seconds, exactly."""
    seconds, rest = divmod(abs(instant), _MICROSECONDS)
    return f"{'-' * (instant < 0)}{seconds}.{rest:06}".rstrip("0").rstrip(".")


def check_size(path: Path, *, samples: int = 0, entries: int = 0) -> None:
    """Raise `InvalidInput` if a log's samples, or its instants times its agents, are too many."""
    if entries > MAX_ENTRIES:
        raise blame_file(path, f"the limit is {MAX_ENTRIES:,} for instants × agents; raise --every")
    if samples > MAX_SAMPLES:
        cause = f"the limit is {MAX_SAMPLES:,} samples in all instants"
        raise blame_file(path, f"{cause}; raise --every, or choose fewer files or --topics")


def read_seconds(table: Table, clock: Column, nanoseconds: Column | None) -> Iterator[float]:
    """Yield each row's time. Raises `InvalidInput` for one that is invalid."""
    stamps = read_stamps(table, clock)
    check_whole_seconds(table, stamps, nanoseconds)
    for row, seconds in zip(table.rows, stamps.tolist(), strict=True):
        seconds += read_number(table, row, nanoseconds) / 1e9 if nanoseconds else 0
        if not abs(seconds) < 1e12:
            raise table.blame_row(row, "the time is out of range", "state its unit, as in time_ns")
        yield seconds


def drop_timeless_rows(table: Table, clock: Column, has_value: Callable[[Row], bool]) -> Table:
    """Leave out the rows with neither a time nor a value, such as those of a receiver's start."""
    rows = [r for r in table.rows if r.cells[clock.position] not in NO_NUMBER or has_value(r)]
    if not 0 < len(rows) < len(table.rows):
        return table
    table.add_note(f"rows without a time or a value are skipped: {len(table.rows) - len(rows):,}")
    return replace(table, rows=rows)


def sample_instants(
    table: Table,
    every: float,
    filters: Mapping[Column, str],
    grouping: Sequence[Column],
    is_alone: bool,
    has_value: Callable[[Row], bool],
) -> tuple[Table, Column]:
    """Keep the rows that are nearest to each instant; return them and the column of instants.

    Only rows with the cells of `filters` count. They compete if they have the same agent and
    target, and the same cells in `grouping`. A table without a column of agents is one agent,
    unless it `is_alone` in its log. A row that `has_value` beats one that abstains, and only the
    latter may lack a time. Raises `InvalidInput` if the rows have no valid times.
    """
    for column, cell in filters.items():
        table = table.keep_rows(column, cell)
    period, free = to_period(every), table.drop_columns([*filters, *grouping])
    clock, nanoseconds = free.find_column(CLOCK_KEYS), free.find_column(["nanosec"])
    if clock is None and (taken := table.find_column(CLOCK_KEYS)):
        cause = f"--every needs column {list_titles([taken])}"
        raise table.blame_header(cause, "leave out --every, or the --by or --where on that column")
    if clock is None:
        cause = f"--every finds no time in {list_titles(free.columns)}"
        raise table.blame_header(cause, "name its column with --rename OLD=time")
    table = drop_timeless_rows(table, clock, has_value)
    agent, target = find_ends(table)
    positions = [column.position for column in (*grouping, agent, target) if column]
    # Rows of one time belong together if they weigh an agent's labels, or are an agent each.
    weight = table.find_column(["weight", "probability", "confidence"])
    are_joint = weight if agent else is_alone
    nearest: dict[tuple[int, tuple[str, ...]], tuple[tuple[bool, int, int], list[Row]]] = {}
    for row, seconds in zip(table.rows, read_seconds(table, clock, nanoseconds), strict=True):
        instant, distance = find_instant(time := round(seconds * _MICROSECONDS), period)
        key = instant, tuple([row.cells[position] for position in positions])
        rank, best = (not has_value(row), distance, time), nearest.get(key)
        if best and are_joint and time == best[0][2]:
            best[1].append(row)
            nearest[key] = min(rank, best[0]), best[1]
        elif best is None or rank < best[0]:
            nearest[key] = rank, [row]

    rows, at = [], clock.position
    for start, keys in groupby(sorted(nearest), itemgetter(0)):
        cell = format_instant(start)
        for key in keys:
            for line, cells in nearest[key][1]:
                rows.append(Row(line, (*cells[:at], cell, *cells[at + 1 :])))
    instants = Column(at, TIME, TIME, "s")
    columns = [instants if column == clock else column for column in table.columns]
    return replace(table, columns=[c for c in columns if c != nanoseconds], rows=rows), instants
