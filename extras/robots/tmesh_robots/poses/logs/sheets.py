"""Gives the columns of a log's tables their roles, by their titles and by the ids in them."""

import itertools
from collections.abc import Collection, Mapping, Sequence, Set
from dataclasses import dataclass, replace

from tmesh.formats.evidence.layouts import AGENT_KEYS
from tmesh.formats.evidence.sighting_columns import (
    find_ends,
    find_orientation,
    match_notation,
    name_columns,
)
from tmesh.formats.messages import list_names, quote_cell
from tmesh.formats.options import ReadOptions
from tmesh.formats.tables.ids import note_hidden_agents
from tmesh.formats.tables.numbers import MISSING, NO_NUMBER
from tmesh.formats.tables.quantities import Quantity, find_quantity, list_altitudes
from tmesh.formats.tables.table import Column, Row, Table, list_titles
from tmesh.formats.tables.units import split_length_unit
from tmesh_robots.poses.logs.pose_columns import find_down_mark, suggest_pose_titles
from tmesh_robots.poses.logs.range_columns import (
    RangeColumn,
    find_range_columns,
    list_id_columns,
    prefer_ids,
    spread_arrays,
)
from tmesh_robots.poses.logs.roster import Roster
from tmesh_robots.poses.logs.table_times import find_time_columns

#: The required and the optional keys of each quantity but the orientation.
NOTATIONS = {
    "point": ("x y", "z"),
    "range": ("range", ""),
    "ray": ("bearing", "elevation"),
    "height": ("height", ""),
    "position": ("positionx positiony", "positionz"),
}
_KEYS = {key for notation in NOTATIONS.values() for key in " ".join(notation).split()}

_NEEDED = "x,y,yaw, or target,range, or a column range_NAME for each peer"


@dataclass(frozen=True)
class Sheet:
    """A table with the roles of its columns. A quantity that it lacks has no columns."""

    table: Table
    robot: Column | None
    target: Column | None
    quantities: dict[str, Sequence[Column]]
    #: The ranges of a table that has a column for each peer.
    ranges: Sequence[RangeColumn]
    #: Whether the table writes its robots' own poses beside their ranges.
    is_beside: bool = False
    #: The title that marks odometry as north-east-down, and the lines for which it does.
    down_mark: str = ""
    down_lines: Set[int] = frozenset()

    @property
    def numbers(self) -> list[Column]:
        return [*itertools.chain(*self.quantities.values()), *(each.column for each in self.ranges)]

    @property
    def has_pose(self) -> bool:
        return bool(self.quantities["point"] and self.quantities["orientation"])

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


def find_sheets(tables: Sequence[Table], options: ReadOptions) -> list[Sheet]:
    """Find the roles of the columns by their titles."""
    tables = [spread_arrays(table) for table in tables]
    sheets = [_find_sheet(table, {}) for table in tables]
    # Beside plain odometry, a pose with a prefix is rather the ground truth or a setpoint.
    if not any(sheet.has_pose and sheet.quantities["point"][0].unit != "ned" for sheet in sheets):
        sheets = [_find_sheet(table, suggest_pose_titles(table)) for table in tables]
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


def _find_sheet(table: Table, titles: Mapping[str, str]) -> Sheet:
    """Find the roles of the columns, of which some get the new `titles` of a pose."""
    sheet = _find_columns(table.rename_columns(titles))
    if not sheet.has_pose:
        return sheet
    if titles:
        table.add_note(f"the odometry is read from {list_names([*titles])}")
    mark, lines = find_down_mark(table, sheet.quantities["point"][0].position)
    return replace(sheet, down_mark=mark, down_lines=lines)


def state_axes(sheet: Sheet, axes: str) -> Sheet:
    """Let the option `axes` replace the marks of north-east-down."""
    lines = {row.line for row in sheet.table.rows if axes == "ned" and sheet.is_odometry(row)}
    return replace(sheet, down_mark="--axes ned" if lines else "", down_lines=lines)


def _find_columns(table: Table) -> Sheet:
    orientation = find_orientation(table) or find_quantity(table, Quantity.HEADING)
    (robot, ranges), target = find_range_columns(table, bool(orientation)), find_ends(table)[1]
    # A title like distance_2d or range_std is no range in an unknown unit.
    named = name_columns(
        table, _KEYS - {"range"} if ranges or (orientation and not target) else _KEYS
    )
    columns = {name: match_notation(named, [notation]) for name, notation in NOTATIONS.items()}
    if ranges and not (target or orientation):  # a radio also logs its own fix, or its anchor's
        columns["point"] = []
    if len(ranges) == 1 and isinstance(peer := ranges[0].peer, Column):
        columns["range"], target = [ranges.pop().column], peer
    columns["orientation"] = orientation
    if orientation and not columns["point"]:  # as in the pose of ROS
        columns["point"], columns["position"] = find_quantity(table, Quantity.POSITION), []
    # A table may give its tags a quaternion, and its odometry a yaw.
    columns["yaw"] = find_quantity(table, Quantity.HEADING) if len(orientation) == 4 else []
    sheet = Sheet(table, robot, target, {**columns}, ranges)
    return replace(sheet, is_beside=bool(sheet.list_ranged_points()))


def build_roster(robots: Set[str], radios: Mapping[str, str], anchors: Collection[str]) -> Roster:
    """Return a roster in which a frame, such as ``uav1/uwb``, stands for its robot."""
    return Roster(
        robots, radios, anchors, lambda frame: min(robots & {*frame.split("/")}, default=None)
    )


def find_ends_by_ids(
    sheets: Sequence[Sheet], radios: Collection[str], anchors: Collection[str]
) -> list[Sheet]:
    """Find the ends of ranges that no usual title names, by the ids that are known otherwise."""
    posed = [(s.table, s.robot) for s in sheets if s.robot and s.quantities["orientation"]]
    robots = {row.cells[column.position] for table, column in posed for row in table.rows}
    roster, completed = build_roster(robots - {""}, {}, {*radios, *anchors}), []
    has_targets = any(sheet.ranges or sheet.target for sheet in sheets)
    for sheet in sheets:
        is_settled = sheet.ranges or (sheet.quantities["point"] and has_targets)
        titles = {} if is_settled else _suggest_titles(sheet, roster)
        for old, new in titles.items():
            sheet.table.add_note(f"column {quote_cell(old)} is read as {new}, as its ids are known")
        sheet = _find_sheet(sheet.table.rename_columns(titles), {}) if titles else sheet
        ranges = prefer_ids(sheet.unused, sheet.ranges, roster.knows)
        if ranges != sheet.ranges:
            peers = list_titles(peer for _, peer in ranges if isinstance(peer, Column))
            sheet.table.add_note(f"{peers} name the peers of the ranges, as they hold ids")
        completed.append(replace(sheet, ranges=ranges))
    return completed


def _suggest_titles(sheet: Sheet, roster: Roster) -> dict[str, str]:
    """Map the titles of unused columns to usual ones, if they are ids or their cells are."""
    unused = sheet.unused
    peers = [c.title for c in unused.columns if roster.knows(split_length_unit(c.title)[0])]
    if peers and not sheet.target:
        return {title: f"range_{title}" for title in peers}
    roles = ["target"] * (not sheet.target) + ["tag"] * (not sheet.robot)  # the peer comes last
    ends = [column.title for column in list_id_columns(unused, roster.knows)]
    fits = sheet.quantities["range"] and len(ends) <= len(roles)
    return dict(zip(ends[::-1], roles, strict=False)) if fits else {}


def check_pose(sheets: Sequence[Sheet]) -> None:
    """Refuse tables without the columns of odometry, and list those that might hold it."""
    if not any(sheet.quantities["point"] for sheet in sheets):
        sheet = max(sheets, key=lambda sheet: len(sheet.spare))
        if len(sheet.spare) > 1:
            fix = f"if it is among {list_titles(sheet.spare)}, --rename its columns to x, y and yaw"
            raise sheet.table.blame_header("no robot has odometry", fix)


def check_columns(sheet: Sheet) -> None:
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
