"""Reads stamped tables of odometry, ranges, sightings, heights and positions as a log of trails.

The cells that a row fills tell what it holds, so one table may mix all five.
"""

import itertools
import math
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, replace
from pathlib import Path

from tmesh.formats.evidence.layouts import AGENT_KEYS, Notation, TableLayout
from tmesh.formats.evidence.rotations import read_rotation
from tmesh.formats.evidence.sighting_columns import (
    ANGLE_KEYS,
    find_ends,
    find_orientation,
    match_notation,
    name_columns,
    settle_quantities,
)
from tmesh.formats.evidence.sightings import convert_polar, read_quantity
from tmesh.formats.messages import SkipCounter, blame_file, list_names, quote_cell
from tmesh.formats.options import ReadOptions
from tmesh.formats.sources import merge_notes, name_robots
from tmesh.formats.tables.ids import note_hidden_agents, note_similar_names, read_name
from tmesh.formats.tables.numbers import (
    MISSING,
    NO_NUMBER,
    check_decimal_marks,
    remove_digit_groups,
)
from tmesh.formats.tables.quantities import Quantity, find_quantity, list_altitudes
from tmesh.formats.tables.table import Column, Row, Table, list_titles
from tmesh.formats.tables.units import split_length_unit
from tmesh.formats.trails.assembly import build_log
from tmesh.formats.trails.entries import INVALID, Entry, Sort
from tmesh.formats.trails.log import NORTH_EAST_DOWN, TrailLog
from tmesh.formats.trails.pose_columns import find_down_mark, suggest_pose_titles
from tmesh.formats.trails.range_columns import (
    RangeColumn,
    find_range_columns,
    list_id_columns,
    prefer_ids,
    spread_arrays,
)
from tmesh.formats.trails.roster import Roster
from tmesh.formats.trails.table_times import find_time_columns, read_row_times
from tmesh.formats.trails.yaw_unit import infer_yaw_unit
from tmesh.support.errors import InvalidInput

#: The required and the optional keys of each quantity but the orientation.
_NOTATIONS = {
    "point": ("x y", "z"),
    "range": ("range", ""),
    "ray": ("bearing", "elevation"),
    "height": ("height", ""),
    "position": ("positionx positiony", "positionz"),
}
_KEYS = {key for notation in _NOTATIONS.values() for key in " ".join(notation).split()}

_NEEDED = "x,y,yaw, or target,range, or a column range_NAME for each peer"

#: Lengths that are rounded to centimetres agree within this.
_ROUNDING_METRES = 0.02


@dataclass(frozen=True)
class _Sheet:
    """A table with the roles of its columns. A quantity that it lacks has no columns."""

    table: Table
    robot: Column | None
    target: Column | None
    quantities: dict[str, Sequence[Column]]
    #: The ranges of a table that has a column for each peer.
    ranges: Sequence[RangeColumn]
    #: Whether the table writes its robots' own poses beside their ranges.
    is_beside: bool = False
    #: The title that marks the odometry as north-east-down, if any.
    down_mark: str = ""

    @property
    def numbers(self) -> list[Column]:
        return [*itertools.chain(*self.quantities.values()), *(each.column for each in self.ranges)]

    @property
    def unused(self) -> Table:
        peers = [peer for _, peer in self.ranges if isinstance(peer, Column)]
        return self.table.drop_columns(
            filter(None, [self.robot, self.target, *peers, *self.numbers])
        )

    @property
    def spare(self) -> Sequence[Column]:
        """The unused columns that hold neither times nor flags."""
        others = [*find_time_columns(self.table), *(flag.column for flag in self.table.flags)]
        return self.unused.drop_columns(filter(None, others)).columns

    def has(self, row: Row, quantity: str) -> bool:
        return any(row.cells[c.position] not in NO_NUMBER for c in self.quantities[quantity])

    def has_target(self, row: Row) -> bool:
        return self.target is not None and row.cells[self.target.position] not in MISSING

    def is_odometry(self, row: Row) -> bool:
        """Tell whether a row's x and y are its robot's own, and not those of a sighted target."""
        is_beside = self.is_beside and (self.has(row, "orientation") or self.has(row, "range"))
        return (is_beside or not self.has_target(row)) and self.has(row, "point")

    def list_ranged_points(self) -> list[Row]:
        return [row for row in self.table.rows if self.has(row, "range") and self.has(row, "point")]


def holds_trails(tables: Sequence[Table], options: ReadOptions) -> bool:
    """Tell whether tables have rows that can only be odometry, and something besides."""
    sheets = _find_sheets(tables, options)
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


def has_measurements(table: Table) -> bool:
    """Tell whether a table has a column that a trail can use."""
    return bool(_find_columns(spread_arrays(table)).numbers or suggest_pose_titles(table))


def read_tables(
    tables: Sequence[Table], options: ReadOptions, anchors: Collection[str]
) -> TrailLog:
    """Read the rows of all `tables` together. `anchors` are the ids of the surveyed anchors."""
    sheets, skips, entries = _find_sheets(tables, options), SkipCounter(), list[Entry]()
    sheets = _find_ends_by_ids(sheets, options.radios, anchors)
    _check_pose(sheets)
    for index, times in enumerate(read_row_times([(s.table, s.robot) for s in sheets])):
        _check_columns(sheets[index])
        sheets[index] = _settle_units(sheets[index], times, options.angles)
        entries += _read_rows(sheets[index], times, skips)
    entries = _turn_up(_assign_robots(entries, tables, options.radios), sheets)
    robots = {entry.robot for entry in entries if entry.sort == "odometry"}
    roster = _build_roster(robots, options.radios if robots else {}, anchors)
    entries = _name_ends(entries, sheets, roster)
    note_similar_names(tables[0], "ids", {*robots, *(e.target for e in entries if e.target)})
    notes = [*merge_notes({table.path: table.notes for table in tables}), *roster.list_notes()]
    titled = {
        (sheet.table.path, roster.name_end(peer)): column.title
        for sheet in sheets
        for column, peer in sheet.ranges
        if isinstance(peer, str) and (peer.isdigit() or not roster.knows(peer))
    }
    unused = [column.title for sheet in sheets for column in sheet.spare]
    log = build_log(tables[0].path, entries, notes, skips)
    return replace(log, units=_list_units(sheets), unused=unused, titled=titled)


def _name_ends(entries: Sequence[Entry], sheets: Sequence[_Sheet], roster: Roster) -> list[Entry]:
    # A robot and a radio may have one number. The title tells which of them a column means.
    of_robots = {s.table.path for s in sheets if not s.robot or s.robot.key in AGENT_KEYS}
    ranges = [
        (entry, "" if entry.path in of_robots and entry.robot in roster.robots else entry.robot)
        for entry in entries
        if entry.sort == "range"
    ]
    roster.check_aliases(ranges)
    return [e for e in entries if e.sort != "range"] + [roster.name_ends(*pair) for pair in ranges]


def _turn_up(entries: list[Entry], sheets: Sequence[_Sheet]) -> list[Entry]:
    """Convert the odometry and the sightings of robots whose tables are marked north-east-down."""
    paths = {sheet.table.path for sheet in sheets if sheet.down_mark}
    robots = {e.robot for e in entries if paths and e.sort == "odometry" and e.path in paths}
    return [e.swap_axes() if e.robot in robots else e for e in entries] if robots else entries


def _list_units(sheets: Sequence[_Sheet]) -> dict[str, str]:
    units = defaultdict[str, set[str]](set)
    for sheet in sheets:
        for column in sheet.numbers:
            if column.key in ANGLE_KEYS:
                units["angles"].add(column.unit)
            elif not column.key.startswith("q"):
                units["ranges" if column.key == "range" else "coordinates"].add(column.unit or "m")
        if sheet.down_mark:
            units["axes"].add(NORTH_EAST_DOWN)
    return {quantity: " and ".join(sorted(own)) for quantity, own in units.items()}


def _build_roster(robots: Set[str], radios: Mapping[str, str], anchors: Collection[str]) -> Roster:
    """Return a roster in which a frame, such as ``uav1/uwb``, stands for its robot."""
    return Roster(
        robots, radios, anchors, lambda frame: min(robots & {*frame.split("/")}, default=None)
    )


def _find_ends_by_ids(
    sheets: Sequence[_Sheet], radios: Collection[str], anchors: Collection[str]
) -> list[_Sheet]:
    """Find the ends of ranges that no usual title names, by the ids that are known otherwise."""
    posed = [(s.table, s.robot) for s in sheets if s.robot and s.quantities["orientation"]]
    robots = {row.cells[column.position] for table, column in posed for row in table.rows}
    roster, completed = _build_roster(robots - {""}, {}, {*radios, *anchors}), []
    for sheet in sheets:
        titles = {} if sheet.ranges or sheet.quantities["point"] else _suggest_titles(sheet, roster)
        for old, new in titles.items():
            sheet.table.add_note(f"column {quote_cell(old)} is read as {new}, as its ids are known")
        sheet = _rename(sheet, titles)
        ranges = prefer_ids(sheet.unused, sheet.ranges, roster.knows)
        if ranges != sheet.ranges:
            peers = list_titles(peer for _, peer in ranges if isinstance(peer, Column))
            sheet.table.add_note(f"{peers} name the peers of the ranges, as they hold ids")
        completed.append(replace(sheet, ranges=ranges))
    return completed


def _rename(sheet: _Sheet, titles: Mapping[str, str]) -> _Sheet:
    if not titles:
        return sheet
    return replace(_find_columns(sheet.table.rename_columns(titles)), down_mark=sheet.down_mark)


def _suggest_titles(sheet: _Sheet, roster: Roster) -> dict[str, str]:
    """Map the titles of unused columns to usual ones, if they are ids or their cells are."""
    unused = sheet.unused
    peers = [c.title for c in unused.columns if roster.knows(split_length_unit(c.title)[0])]
    if peers and not sheet.target:
        return {title: f"range_{title}" for title in peers}
    roles = ["target"] * (not sheet.target) + ["tag"] * (not sheet.robot)  # the peer comes last
    ends = [column.title for column in list_id_columns(unused, roster.knows)]
    fits = sheet.quantities["range"] and len(ends) <= len(roles)
    return dict(zip(ends[::-1], roles, strict=False)) if fits else {}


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


def _find_sheets(tables: Sequence[Table], options: ReadOptions) -> list[_Sheet]:
    tables = [spread_arrays(table) for table in tables]
    # Beside plain odometry, a pose with a prefix is rather the ground truth or a setpoint.
    has_odometry = any(map(_has_plain_pose, tables))
    sheets = [_find_sheet(t, {} if has_odometry else suggest_pose_titles(t)) for t in tables]
    if "target" not in options.rename.values() or any(
        s.is_odometry(row) for s in sheets for row in s.table.rows
    ):
        return sheets
    # The option was meant for the ranges, and has hit the odometry's frame or id too.
    was_id = any(
        new == "target" and Column.from_title(0, old).key in AGENT_KEYS
        for old, new in options.rename.items()
    )
    return [
        replace(s, robot=s.robot or (s.target if was_id else None), target=None)
        if s.quantities["orientation"]
        else s
        for s in sheets
    ]


def _has_plain_pose(table: Table) -> bool:
    quantities = _find_columns(table).quantities
    return bool(quantities["point"] and quantities["orientation"])


def _find_sheet(table: Table, titles: Mapping[str, str]) -> _Sheet:
    """Find the roles of the columns, of which some get the new `titles` of a pose."""
    sheet = _find_columns(table.rename_columns(titles))
    if not (sheet.quantities["point"] and sheet.quantities["orientation"]):
        return sheet
    if titles:
        table.add_note(f"the odometry is read from {list_names([*titles])}")
    return replace(sheet, down_mark=find_down_mark(table, sheet.quantities["point"][0].position))


def _find_columns(table: Table) -> _Sheet:
    orientation = find_orientation(table) or find_quantity(table, Quantity.HEADING)
    (robot, ranges), target = find_range_columns(table, bool(orientation)), find_ends(table)[1]
    # A title like distance_2d or range_std is no range in an unknown unit.
    named = name_columns(
        table, _KEYS - {"range"} if ranges or (orientation and not target) else _KEYS
    )
    columns = {name: match_notation(named, [notation]) for name, notation in _NOTATIONS.items()}
    if ranges and not (target or orientation):  # a radio also logs its own fix, or its anchor's
        columns["point"] = []
    if len(ranges) == 1 and isinstance(peer := ranges[0].peer, Column):
        columns["range"], target = [ranges.pop().column], peer
    columns["orientation"] = orientation
    if orientation and not columns["point"]:  # as in the pose of ROS
        columns["point"], columns["position"] = find_quantity(table, Quantity.POSITION), []
    # A table may give its tags a quaternion, and its odometry a yaw.
    columns["yaw"] = find_quantity(table, Quantity.HEADING) if len(orientation) == 4 else []
    sheet = _Sheet(table, robot, target, {**columns}, ranges)
    return replace(sheet, is_beside=bool(sheet.list_ranged_points()))


def _check_pose(sheets: Sequence[_Sheet]) -> None:
    """Refuse tables without the columns of odometry, and list those that might hold it."""
    if not any(sheet.quantities["point"] for sheet in sheets):
        sheet = max(sheets, key=lambda sheet: len(sheet.spare))
        if len(sheet.spare) > 1:
            fix = f"if {list_titles(sheet.spare)} hold it, give --rename OLD=x,OLD=y,OLD=yaw"
            raise sheet.table.blame_header("no robot has odometry", fix)


def _check_columns(sheet: _Sheet) -> None:
    """Refuse a table that lacks a column, and note the columns that it has to spare."""
    table, quantities = sheet.table, sheet.quantities
    if not sheet.numbers:
        fix = f"a trail needs {_NEEDED}; see --rename '{table.path.name}:OLD=NEW'"
        raise table.blame_header(f"no measurement in {list_titles(table.columns)}", fix)
    if not sheet.target and (aimed := [*quantities["range"], *quantities["ray"]]):
        cause = f"no column names the target of {list_titles(aimed)}"
        raise table.blame_header(cause, f"name it with --rename '{table.path.name}:OLD=target'")
    if [column.title.casefold()[:7] for column in quantities["orientation"]] == ["heading"]:
        table.add_note("the heading is read as a yaw, from x towards y")
    if sheet.down_mark:
        cause = f"{quote_cell(sheet.down_mark)} marks the odometry as north-east-down"
        table.add_note(f"{cause}, so it is converted to east-north-up")
    if unused := sheet.spare:
        table.add_note(f"columns not used: {list_titles(unused)}")
    if not sheet.robot:
        note_hidden_agents(table, unused)
    if not quantities["height"] and (heights := list_altitudes(unused)):
        table.add_note(f"to use {list_titles(heights[:1])}, --rename it to height or z")


def _settle_units(sheet: _Sheet, times: Sequence[float], angles: str | None) -> _Sheet:
    """Give each column its unit. The user's unit `angles` serves the titles that state none."""
    table = remove_digit_groups(sheet.table, sheet.numbers)
    check_decimal_marks(table, sheet.numbers)
    sheet, point = replace(sheet, table=table), sheet.quantities["point"]
    units = [column.unit for column in sheet.numbers if column.key in ANGLE_KEYS]
    yaws = [column for column in sheet.numbers if column.key == "yaw"]
    if point and yaws and not (angles or any(units)):
        rows = [pair for pair in zip(times, table.rows, strict=True) if sheet.is_odometry(pair[1])]
        angles = infer_yaw_unit(table, rows, sheet.robot, [*point[:2], yaws[0]])
    settled = settle_quantities(
        table, sheet.quantities, sheet.robot, None if all(units) else angles
    )
    sheet = replace(sheet, quantities=settled)
    if sheet.is_beside and all(_is_distance(sheet, row) for row in sheet.list_ranged_points()):
        return replace(sheet, is_beside=False)
    return sheet


def _read_rows(sheet: _Sheet, times: Sequence[float], skips: SkipCounter) -> Iterator[Entry]:
    """Yield a table's entries. Without a column of robots, their robot is empty."""
    table = sheet.table
    for row, time in zip(table.rows, times, strict=True):
        try:
            for sort, peer, numbers in _read_row(sheet, row):
                if math.isnan(time):
                    fix = "write seconds from 0 on, or state the unit as in time_ns"
                    raise table.blame_row(row, "the time is missing or out of range", fix)
                robot = read_name(table, row, sheet.robot) if sheet.robot else ""
                target = read_name(table, row, peer) if isinstance(peer, Column) else peer or ""
                yield Entry(time, robot, sort, target, tuple(numbers), table.path, row.line)
        except InvalidInput as error:
            skips.add(INVALID, f"in {error}")


def _is_distance(sheet: _Sheet, row: Row) -> bool:
    """Tell whether a row's range only repeats the length of its point, as logs of tags have it."""
    try:
        point = read_quantity(sheet.table, row, sheet.quantities["point"]) or []
        distance = read_quantity(sheet.table, row, sheet.quantities["range"]) or []
    except InvalidInput:  # the row is skipped later
        return True
    return math.isclose(math.hypot(*point), sum(distance), abs_tol=_ROUNDING_METRES)


def _read_row(
    sheet: _Sheet, row: Row
) -> Iterator[tuple[Sort, Column | str | None, Sequence[float]]]:
    """Yield the sort, the target and the numbers of each measurement in a row."""
    table = sheet.table
    point, distance, ray, height, position = (
        read_quantity(table, row, sheet.quantities[name]) for name in _NOTATIONS
    )
    if point and sheet.is_odometry(row):
        if turn := _read_turn(sheet, row):
            yield "odometry", None, [*[*point, 0.0][:3], *turn]
    elif point:
        yield "sighting", sheet.target, [*point, 0.0][:3]
        distance = ray = None  # they repeat the point
    if distance and ray:
        yield "sighting", sheet.target, convert_polar(table, row, *[*distance, *ray, 0.0][:3])
    elif distance:
        yield "range", sheet.target, distance
    elif ray:
        table.add_note("bearings without a range are skipped")
    if height:
        yield "height", None, height
    if position:
        yield "position", None, [*position, 0.0][:3]
    for column, peer in sheet.ranges:
        if distance := read_quantity(table, row, [column]):
            yield "range", peer, distance


def _read_turn(sheet: _Sheet, row: Row) -> Sequence[float]:
    """Read the odometry's heading, or else its quaternion. An invalid one gives nothing."""
    table, columns = sheet.table, sheet.quantities["orientation"]
    if not sheet.has(row, "orientation"):
        columns = sheet.quantities["yaw"] or columns
    keys = {column.key for column in columns}
    if keys == {"yaw"} and (heading := read_quantity(table, row, columns)):
        return heading
    form = Notation.QUATERNION if len(columns) == 4 else Notation.ANGLES
    rotation = read_rotation(table, row, TableLayout("trail", form, columns))
    if rotation is None and any(row.cells[column.position] for column in columns):
        table.add_note("odometry without a valid orientation is skipped")
        return []
    if rotation is None or keys == {"roll", "pitch"}:
        fix = "add yaw or qw,qx,qy,qz; a sighting needs a target and no range beside x,y"
        raise table.blame_row(row, "this odometry has no heading", fix)
    return list(rotation.as_quat().tolist())
