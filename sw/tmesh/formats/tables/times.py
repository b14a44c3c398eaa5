"""Reads the time column of an edge list or a log: seconds, Unix times, dates or times of day."""

import contextlib
import functools
import re
from collections.abc import Callable, Iterable
from datetime import UTC, datetime, timedelta

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.formats.messages import quote_cell
from tmesh.formats.tables.numbers import check_decimal_marks, parse_number, remove_digit_groups
from tmesh.formats.tables.table import Column, Table
from tmesh.support.errors import InvalidInput

#: A time in 1973. No simulated run starts that late.
EARLIEST_UNIX_TIME = 1e8

#: In seconds, this is the year 5138. A larger time has another unit, which its title must state.
_LATEST_UNIX_TIME = 1e11

#: A trace that starts after the run, and after this many seconds, follows another clock.
_LATEST_START = 3600.0

_SECONDS_BY_UNIT = {
    **dict.fromkeys(("s", "sec", "secs", "seconds"), 1.0),
    **{"ms": 1e-3, "us": 1e-6, "μs": 1e-6, "ns": 1e-9, "min": 60.0, "h": 3600.0, "days": 86400.0},
}

#: Further words in a title's brackets. The last three name a clock, and no unit.
_UNIT_SPELLINGS = {
    **{"second": "s", "msec": "ms", "usec": "us", "nsec": "ns", "minutes": "min", "hours": "h"},
    **{"milliseconds": "ms", "microseconds": "us", "nanoseconds": "ns", "d": "days"},
    **dict.fromkeys(("utc", "unix", "epoch"), ""),
}

_NAMES = ("time", "t", "timestamp", "stamp", "contacttime", "unixtime", "unixts", "datetime")

#: The keys of a column of times, each with the unit that it states. The first that fits is used.
TIME_KEYS = {
    **{name + unit: unit for name in _NAMES for unit in ("", *_SECONDS_BY_UNIT)},
    "ts": "",
    "seconds": "s",
}

_TIME_OF_DAY = re.compile(r"(\d{1,4}):([0-5]\d):([0-5]\d(?:[.,]\d+)?)(?:Z|\+00:00)?")

_HALF_A_DAY = 12 * 3600

_DATE_WITH_SLASHES = re.compile(r"(\d\d?)/(\d\d?)/\d{4}\b")

#: Spellings of a date besides ISO 8601.
_DATE_FORMATS = ("%d.%m.%Y", "%Y/%m/%d", "%d %b %Y", "%d-%b-%Y", "%b %d, %Y")

_DATE_AND_CLOCK = re.compile(
    r"(?P<day>[^:]{8,12}?)"
    r"(?: (?P<hours>[01]?\d|2[0-3]):(?P<minutes>[0-5]\d)(?::(?P<seconds>[0-5]\d(?:\.\d{1,6})?))?"
    r"(?: (?P<half>[AP]M))?)?"
)

#: Spreadsheets count days from 1900. These are the years 2000 to 2050.
_SPREADSHEET_DAYS = (36_526, 54_789)

_WRITE_SECONDS = "write seconds from 0 on, or dates like 2024-01-31 12:00:00"


def has_times(columns: Iterable[Column]) -> bool:
    """Tell whether a title names a time, also as ``%time`` or ``header.stamp.sec`` do."""
    return any(re.split("[./%]", column.key)[-1] in (*TIME_KEYS, "sec") for column in columns)


def parse_time(cell: str, slash_format: str = "%d/%m/%Y") -> float | None:
    """Parse a cell as a time, or return None.

    A number is returned unchanged. A time of day gives seconds since midnight, and a date gives its
    Unix time. A date without a time zone is taken as UTC.
    """
    if (number := parse_number(cell)) is not None:
        return number
    if match := _TIME_OF_DAY.fullmatch(cell):
        return 3600 * int(match[1]) + 60 * int(match[2]) + float(match[3].replace(",", "."))
    moment = _parse_date(cell.removesuffix(" UTC"), slash_format)
    return moment.replace(tzinfo=moment.tzinfo or UTC).timestamp() if moment else None


def is_time(cell: str) -> bool:
    """Tell whether a cell parses as a time. A date may have its day or its month first."""
    return parse_time(cell) is not None or bool(_DATE_WITH_SLASHES.match(cell))


def _parse_date(text: str, slash_format: str) -> datetime | None:
    with contextlib.suppress(ValueError):
        return datetime.fromisoformat(text)
    match = _DATE_AND_CLOCK.fullmatch(text)
    day = _parse_day(match["day"], slash_format) if match else None
    if match is None or day is None:
        return None
    hours = int(match["hours"] or 0)
    if match["half"]:
        hours = hours % 12 + (12 if match["half"] == "PM" else 0)
    return day + timedelta(
        hours=hours, minutes=int(match["minutes"] or 0), seconds=float(match["seconds"] or 0)
    )


@functools.lru_cache(maxsize=1024)  # `strptime` is slow, and a trace has few days
def _parse_day(text: str, slash_format: str) -> datetime | None:
    for spelling in (slash_format, *_DATE_FORMATS):
        with contextlib.suppress(ValueError):
            return datetime.strptime(text, spelling)
    return None


def read_times(table: Table, column: Column, run_seconds: float) -> FloatArray:
    """Read a column of times as seconds since the start of a run that lasts `run_seconds`.

    Raises `InvalidInput` if a cell is negative or not a time. It also does so for an ambiguous
    column: an unclear unit, decimal mark or order of day and month, or times that may pass
    midnight.
    """
    times, unit = _read_column(table, column, is_absolute=False)
    if unit is None:
        table.add_note("the earliest time is the start of the run")
        times, unit = times - times.min(), "s"
    return align_times(times, unit or "s", run_seconds, table.add_note)


def read_stamps(table: Table, column: Column) -> FloatArray:
    """Read a column of times as seconds on the file's own clock. It raises as `read_times` does."""
    times, unit = _read_column(table, column, is_absolute=True)
    stated = Column.from_title(0, column.title)  # an export's convention may have set the unit
    if unit == "" or (unit and not stated.unit and not TIME_KEYS.get(stated.key)):
        unit = unit or "s"
        title = quote_cell(column.title)
        table.add_note(f"column {title} is read in {unit}; a title like time_ms states the unit")
    return times * _SECONDS_BY_UNIT[unit or "s"]


def check_whole_seconds(table: Table, seconds: FloatArray, nanoseconds: Column | None) -> None:
    """Raise `InvalidInput` if a column of `nanoseconds` would add the fraction a second time."""
    if nanoseconds and np.any(seconds % 1 > 0):
        title = quote_cell(nanoseconds.title)
        raise table.blame_header(f"the times have fractions, and so has {title}", "--ignore it")


def _read_column(table: Table, column: Column, is_absolute: bool) -> tuple[FloatArray, str | None]:
    """Return a column's times and their stated unit: "" if there is none, and None for dates."""
    table = remove_digit_groups(table, [column])
    slash_format = _choose_slash_format(table, column, is_absolute)
    parse_once = functools.lru_cache(maxsize=1024)(parse_time)
    times, are_dates = list[float](), parse_number(table.rows[0].cells[column.position]) is None
    for row in table.rows:
        cell = row.cells[column.position]
        time = parse_once(cell, slash_format)
        if time is None or not 0 <= time < 1e300:
            cause = f"{quote_cell(cell)} in column {quote_cell(column.title)} is no time"
            raise table.blame_row(row, cause, _WRITE_SECONDS)
        if (parse_number(cell) is None) != are_dates:
            cause = f"column {quote_cell(column.title)} mixes numbers with dates or times of day"
            raise table.blame_row(row, cause, _WRITE_SECONDS)
        if times and times[-1] - time > _HALF_A_DAY and _TIME_OF_DAY.fullmatch(cell):
            cause = f"{quote_cell(cell)} may be on the next day, or out of order"
            raise table.blame_row(row, cause, _WRITE_SECONDS)
        times.append(time)
    if are_dates:
        return np.array(times), None
    check_decimal_marks(table, [column])
    unit = _UNIT_SPELLINGS.get(column.unit, column.unit) or TIME_KEYS.get(column.key, "")
    if unit and unit not in _SECONDS_BY_UNIT:
        cause = f"column {quote_cell(column.title)} has an unknown unit"
        raise table.blame_header(cause, "use s, ms, us, ns, min, h or days")
    are_like_dates = _SPREADSHEET_DAYS[0] <= min(times) <= max(times) <= _SPREADSHEET_DAYS[1]
    if not unit and are_like_dates and any(time % 1 for time in times):
        raise _blame_unit(table, column, "may be seconds or a spreadsheet's days", "s", "days")
    if not unit and are_beyond_seconds(np.array(times)):
        raise _blame_unit(table, column, "are too large for seconds", "ms", "us", "ns")
    return np.array(times), unit


def _blame_unit(table: Table, column: Column, cause: str, *units: str) -> InvalidInput:
    titles = " or ".join(f"time_{unit}" for unit in units)
    fix = f"title it {titles}, also by --rename, or for a scenario's links by edges_header"
    return table.blame_header(f"the times in column {quote_cell(column.title)} {cause}", fix)


def are_beyond_seconds(times: FloatArray) -> bool:
    """Tell whether most `times` are too large for seconds. A receiver without a fix writes 0."""
    return bool(np.median(times) >= _LATEST_UNIX_TIME)


def _choose_slash_format(table: Table, column: Column, is_absolute: bool) -> str:
    """Return the `strptime` format, day first or month first, for a column of dates like 3/4/2025.

    A number over 12 must be the day. Raises `InvalidInput` if no date has such a number, unless
    the order changes nothing: all rows have one date, and only their differences count.
    """
    cells = (row.cells[column.position] for row in table.rows)
    matches = filter(None, map(_DATE_WITH_SLASHES.match, cells))
    dates = {(int(match[1]), int(match[2])) for match in matches}
    if any(second > 12 for _, second in dates):
        return "%m/%d/%Y"
    matters = (len(dates) > 1 or is_absolute) and any(first != second for first, second in dates)
    if matters and all(first <= 12 for first, _ in dates):
        cause = f"the dates in column {quote_cell(column.title)} may start with day or month"
        raise table.blame_row(table.rows[0], cause, _WRITE_SECONDS)
    return "%d/%m/%Y"


def align_times(
    times: FloatArray, unit: str, run_seconds: float, add_note: Callable[[str], None]
) -> FloatArray:
    """Convert a file's times to seconds since the start of a run that lasts `run_seconds`.

    Times that start far beyond the run, such as Unix times, are shifted so that the earliest is 0.
    `add_note` receives remarks for the user.
    """
    first = float(times.min())
    scale = _SECONDS_BY_UNIT[unit]
    if first * scale >= min(max(run_seconds, _LATEST_START), EARLIEST_UNIX_TIME):
        add_note(f"the earliest time, {first:.15g} {unit}, is the start of the run")
        times = times - first
    seconds = times * scale
    later = seconds[seconds > seconds.min()]
    if len(later) and later.min() >= run_seconds:
        add_note(f"the links first change at {later.min():g} s, when the run has ended")
    return seconds
