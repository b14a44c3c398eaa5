"""Reads stamped tables of odometry, ranges, sightings, heights and positions as a log of trails.

`sheets` finds the columns, and `rows` reads them. One table may mix all five measurements.
"""

import itertools
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from tmesh.formats.evidence.layouts import AGENT_KEYS
from tmesh.formats.evidence.sighting_columns import ANGLE_KEYS
from tmesh.formats.instants import MAX_ENTRIES
from tmesh.formats.messages import SkipCounter, blame_file, quote_cell
from tmesh.formats.options import ReadOptions
from tmesh.formats.sources import merge_notes, name_robots
from tmesh.formats.tables.ids import check_names
from tmesh.formats.tables.table import Table
from tmesh_robots.poses.logs.assembly import build_log
from tmesh_robots.poses.logs.entries import Entry
from tmesh_robots.poses.logs.log import NORTH_EAST_DOWN, TrailLog
from tmesh_robots.poses.logs.pose_columns import NED_TITLE, has_prefixed_pose
from tmesh_robots.poses.logs.roster import Roster
from tmesh_robots.poses.logs.rows import read_rows, settle_units
from tmesh_robots.poses.logs.sheets import (
    Sheet,
    build_roster,
    check_columns,
    check_pose,
    find_ends_by_ids,
    find_sheets,
    state_axes,
)
from tmesh_robots.poses.logs.table_times import find_time_columns, read_row_times


def holds_trails(tables: Sequence[Table], options: ReadOptions) -> bool:
    """Tell whether tables have odometry and something besides."""
    sheets = find_sheets(tables, options)
    if any(sheet.ranges for sheet in sheets) and any(map(has_prefixed_pose, tables)):
        return True  # so the refusal can name the columns that may hold the odometry
    has_ranges = any(
        s.ranges or (s.quantities["range"] and not s.quantities["ray"]) for s in sheets
    )
    poses = sum(
        sheet.is_odometry(row)
        and (
            sheet.has(row, "orientation")
            or sheet.has(row, "yaw")
            or (has_ranges and not sheet.has_target(row))
        )
        for sheet in sheets
        for row in sheet.table.rows
    )
    return poses > 1 and (has_ranges or any(sheet.target or not sheet.numbers for sheet in sheets))


def mark_measuring(tables: Sequence[Table]) -> list[bool]:
    """Tell for each table whether it has a column that a trail can use."""
    return [bool(sheet.numbers) for sheet in find_sheets(tables, ReadOptions())]


def read_tables(
    tables: Sequence[Table], options: ReadOptions, anchors: Collection[str]
) -> TrailLog:
    """Read the rows of all `tables` together. `anchors` are the ids of the surveyed anchors."""
    sheets, skips, entries = find_sheets(tables, options), SkipCounter(), list[Entry]()
    sheets = find_ends_by_ids(sheets, options.radios, anchors)
    sheets = [state_axes(sheet, options.axes) if options.axes else sheet for sheet in sheets]
    check_pose(sheets)
    for index, times in enumerate(read_row_times([(s.table, s.robot) for s in sheets])):
        check_columns(sheets[index])
        sheets[index] = settle_units(sheets[index], times, options.angles)
        entries += itertools.islice(read_rows(sheets[index], times, skips), MAX_ENTRIES + 1)
        if len(entries) > MAX_ENTRIES:
            cause = f"the limit is {MAX_ENTRIES:,} measurements"
            raise blame_file(sheets[index].table.path, f"{cause}; split the log")
    entries = _assign_robots(entries, tables, options.radios)
    of_path, poses = {s.table.path: s for s in sheets}, (e for e in entries if e.sort == "odometry")
    marks = {e.robot: s.down_mark for e in poses if e.line in (s := of_path[e.path]).down_lines}
    entries = [entry.swap_axes() if entry.robot in marks else entry for entry in entries]
    robots = {entry.robot for entry in entries if entry.sort == "odometry"}
    roster = build_roster(robots, options.radios if robots else {}, anchors)
    entries = _name_ends(entries, sheets, roster)
    check_names(tables[0], "ids", {*robots, *(e.target for e in entries if e.target)})
    notes = [*merge_notes({table.path: table.notes for table in tables}), *roster.list_notes()]
    guessed = {
        (sheet.table.path, roster.name_end(peer)): column.title
        for sheet in sheets
        for column, peer in sheet.ranges
        if isinstance(peer, str) and (peer.isdigit() or not roster.knows(peer))
    }
    unused = [column.title for sheet in sheets for column in sheet.spare]
    clocks = (find_time_columns(table) for table in tables)
    unitless = {c.title for own in clocks if (c := own.received or own.stamp) and not c.unit}
    log = build_log(tables[0].path, entries, notes, skips, sorted(unitless))
    log = replace(log, units=_list_units(sheets), unused=unused, guessed_columns=guessed)
    return replace(log, guessed_down={r for r in marks if not NED_TITLE.search(marks[r])})


def _name_ends(entries: Sequence[Entry], sheets: Sequence[Sheet], roster: Roster) -> list[Entry]:
    # A robot and a radio may have one number. The title tells which of them a column means.
    of_robots = {s.table.path for s in sheets if not s.robot or s.robot.key in AGENT_KEYS}
    ranges = [
        (entry, "" if entry.path in of_robots and entry.robot in roster.robots else entry.robot)
        for entry in entries
        if entry.sort == "range"
    ]
    roster.check_aliases(ranges)
    return [e for e in entries if e.sort != "range"] + [roster.name_ends(*pair) for pair in ranges]


def _list_units(sheets: Sequence[Sheet]) -> dict[str, str]:
    units = defaultdict[str, set[str]](set)
    for sheet in sheets:
        for column in sheet.numbers:
            if column.key in ANGLE_KEYS:
                units["angles"].add(column.unit)
            elif not column.key.startswith("q"):
                units["ranges" if column.key == "range" else "coordinates"].add(column.unit or "m")
        if sheet.down_lines:
            units["axes"].add(NORTH_EAST_DOWN)
    return {quantity: " and ".join(sorted(own)) for quantity, own in units.items()}


def _assign_robots(
    entries: Sequence[Entry], tables: Sequence[Table], radios: Mapping[str, str]
) -> list[Entry]:
    """Name the robot of each table that has no column of robots."""
    targets = {entry.target for entry in entries}
    ids = ({entry.robot for entry in entries} | targets) - {"", *radios} | {*radios.values()}
    owners = name_robots([*dict.fromkeys(e.path for e in entries if not e.robot)], ids)
    _check_owners(entries, owners)
    robots = {entry.robot or owners[entry.path] for entry in entries if entry.sort == "odometry"}
    named = {e.robot for e in entries if e.robot and e.sort != "position"} - {*radios}
    if len(robots) == 1 and len(named) <= 1 and robots.isdisjoint(targets):
        owners = dict.fromkeys(owners, min(named or robots))  # all tables are the lone robot's
    for table in tables:
        if table.path in owners:
            table.add_note(f"no column names the robot, so it is {quote_cell(owners[table.path])}")
    return [entry if entry.robot else entry._replace(robot=owners[entry.path]) for entry in entries]


def _check_owners(entries: Sequence[Entry], owners: Mapping[Path, str]) -> None:
    """Refuse two files whose names give the same robot two odometries at once."""
    times = defaultdict[Path, list[float]](list)
    for entry in entries:
        if entry.sort == "odometry" and not entry.robot:
            times[entry.path].append(entry.time)
    spans = sorted((owners[path], min(own), max(own), path) for path, own in times.items())
    for (robot, _, end, first), (other, start, _, second) in itertools.pairwise(spans):
        if robot == other and start < end:
            cause = f"this and {first} are both odometry of {quote_cell(robot)}, at the same time"
            raise blame_file(second, f"{cause}; leave one out, or name each after its robot alone")
