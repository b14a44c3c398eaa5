"""Reads a user's file into the evidence that `tmesh.fuse` takes."""

import contextlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from os import PathLike
from pathlib import Path
from typing import NamedTuple

from tmesh.formats.choices import read_choices
from tmesh.formats.delimited import parse_delimited
from tmesh.formats.g2o import is_g2o, is_pyfg, parse_g2o, parse_pose_graph
from tmesh.formats.ids import SPLIT_THE_ROWS, normalise_id, note_similar_names, sort_ids
from tmesh.formats.instants import sample_instants
from tmesh.formats.layouts import KINDS, KNOWN_KEYS, Form, Layout, choose_layout
from tmesh.formats.links import read_links
from tmesh.formats.measurements import is_placeholder, read_measurements, settle_units
from tmesh.formats.messages import blame_file, quote_cell
from tmesh.formats.numbers import MISSING, NO_NUMBER, check_decimal_marks, remove_digit_groups
from tmesh.formats.rotations import ANGLE_UNITS, settle_angle_unit
from tmesh.formats.sighting_columns import (
    SightingColumns,
    find_ends,
    find_sighting_columns,
    has_sighting_columns,
)
from tmesh.formats.sightings import find_robots, note_roles, read_sightings
from tmesh.formats.sources import merge_notes, name_robots, open_tables
from tmesh.formats.table import Column, Row, Table, list_titles
from tmesh.fusion import Evidence, Sensor
from tmesh.fusion.encoding import MAX_AGENTS
from tmesh.fusion.rays import DEFAULT_TOLERANCE_DEGREES, check_tolerance
from tmesh.fusion.trails.drift import Drift
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

_REPLAY = "give --every to replay a log for each robot"


@dataclass(frozen=True, kw_only=True)
class ReadOptions:
    """The user's instructions for reading a file. Each is an option of `tmesh fuse`."""

    #: One of `KINDS`. By default the header tells it.
    kind: str | None = None
    tolerance_degrees: float = DEFAULT_TOLERANCE_DEGREES
    #: Whether a link counts if only one end states it. A g2o file implies this.
    one_sided: bool = False
    #: The unit of angles in the file: ``degrees`` or ``radians``.
    angles: str | None = None
    #: A title for each column of a file without a header. A last title ``...`` skips the rest.
    titles: Sequence[str] = ()
    #: New titles by old title. The options below use the new ones.
    rename: Mapping[str, str] = field(default_factory=dict)
    #: Only rows with these cells are read.
    where: Mapping[str, str] = field(default_factory=dict)
    #: Rows with equal cells in these columns form one question.
    by: Sequence[str] = ()
    #: For a log: the seconds between the instants that form one question each.
    every: float | None = None
    #: The columns that hold the evidence, as names or patterns such as ``o*``.
    columns: Sequence[str] = ()
    #: The columns to leave out, as names or patterns.
    ignore: Sequence[str] = ()
    #: For a map or trails: the noise. By default it is ``Sensor()``, or a graph's own.
    sensor: Sensor | None = None
    #: For a map: the direction against gravity, for each observer whose rows state none.
    up: Sequence[float] | None = None
    #: For trails: the arguments of every `Trail`. By default, the file or `Trail` sets them.
    drift: Drift | None = None
    flat: bool | None = None
    antenna: Sequence[float] | None = None
    step: float | None = None
    #: For trails from a bag: templates of the topics of odometry, ranges and heights.
    odometry: Sequence[str] = ()
    ranges: Sequence[str] = ()
    heights: Sequence[str] = ()
    #: The paths of a custom message's ``range``, ``peer`` and ``radio``, and its ``unit``.
    range_fields: Mapping[str, str] = field(default_factory=dict)
    #: The files or folders that define custom messages, where the bag does not.
    msg: Sequence[Path | str] = ()
    #: The robot that carries each radio.
    radios: Mapping[str, str] = field(default_factory=dict)
    #: Patterns of the child frames on ``/tf`` that are sighted targets.
    sightings: Sequence[str] = ()
    #: Templates of the TF frames of each robot's odometry and body.
    agent_frame: str | None = None
    body_frame: str | None = None

    def __post_init__(self) -> None:
        if self.kind is not None:
            checks.choice("kind", self.kind, KINDS)
        if self.angles is not None:
            checks.choice("angles", self.angles, ANGLE_UNITS)
        checks.flag("one_sided", self.one_sided)
        check_tolerance(self.tolerance_degrees)


@dataclass(frozen=True)
class EvidenceTable:
    """The evidence of all agents on one question."""

    kind: str
    #: The agents' ids. An agent's number is its place here.
    names: Sequence[str]
    #: An entry for each agent. None abstains.
    evidence: Sequence[Evidence | None]
    #: The titles of the columns that hold the evidence; for a point, in its coordinates' order.
    titles: Sequence[str]
    #: The cells that this question's rows share, by the titles of `ReadOptions.by`.
    group: Mapping[str, str]
    #: The line of this question's first row.
    line: int
    #: The reader's assumptions and omissions for the whole file. Show them to the user.
    notes: Sequence[str]
    #: The unit of each of `titles`, which a row below the header may state, or "".
    units: Sequence[str] = field(default=(), compare=False)


def read_evidence(
    path: Path | str,
    kind: str | None = None,
    *,
    tolerance_degrees: float = DEFAULT_TOLERANCE_DEGREES,
    one_sided: bool = False,
    where: Mapping[str, str] = {},
    ignore: Sequence[str] = (),
    angles: str | None = None,
    titles: Sequence[str] = (),
) -> EvidenceTable:
    """Read the agents' evidence for one decision from a table or a g2o file.

    Parameters
    ----------
    kind
        The kind of evidence, such as ``direction``. By default, it is inferred from the header,
        and a g2o file gives ``frames``.
    tolerance_degrees
        The angle by which honest measurements may differ; larger deviations are pruned.
    one_sided
        If True, a link of frames counts even when only one of its two agents reports it. This is
        always so for a g2o file.
    where
        Maps column titles to values. Only rows with these values are read.
    ignore
        The columns to leave out, as titles or patterns such as ``o*``.
    angles
        The unit of angles in the file: ``degrees`` or ``radians``. By default, it is inferred.
    titles
        A title for each column, if the file has no header.

    Raises
    ------
    InvalidInput
        For a bad or ambiguous file, with the line, the cause and the fix.
    """
    options = ReadOptions(
        kind=kind,
        tolerance_degrees=tolerance_degrees,
        one_sided=one_sided,
        where=where,
        ignore=ignore,
        angles=angles,
        titles=titles,
    )
    [question] = read_questions(path, options)
    return question


def read_questions(
    path: Path | str | Sequence[Path | str], options: ReadOptions
) -> list[EvidenceTable]:
    """Read the agents' evidence from a table or a g2o file; return one table for each question.

    Rows belong to one question if they agree in the columns `options.by`. Questions keep the order
    of the file. Only a map can have its evidence in several files.

    Raises
    ------
    InvalidInput
        For a bad or ambiguous file, with the line, the cause and the fix.
    """
    paths = list_paths(path)
    if is_one_file(paths):
        [file] = open_files(paths, options)
        return read_maps([file], options) if holds_map(file, options) else read_other(file, options)
    if options.kind not in (None, "map"):
        fix = "" if options.kind == "frames" else f", or {_REPLAY}"
        cause = f"the kind {options.kind} takes one file"
        raise InvalidInput(f"{cause}; only a map takes several{fix}")
    files = list(open_files(paths, replace(options, kind="map")))
    if options.kind is None and not any(find_ends(file.table)[1] for file in files):
        cause = "several files form a map, but none has the columns observer,target"
        raise files[0].table.blame_header(cause, f"--rename these, or {_REPLAY}")
    return read_maps(files, options)


def list_paths(path: Path | str | Sequence[Path | str]) -> list[Path]:
    """Convert one path or several to a list. Raises `InvalidInput` if there is none."""
    if paths := [Path(path)] if isinstance(path, str | PathLike) else [*map(Path, path)]:
        return paths
    raise InvalidInput("path must name at least one file")


def is_one_file(paths: Sequence[Path]) -> bool:
    """Tell whether the rows of a table, rather than the files, are the agents."""
    return len(paths) == 1 and not paths[0].is_dir()


class ParsedFile(NamedTuple):
    """A parsed file without the columns that select and group its rows, or are ignored."""

    table: Table
    filters: Mapping[Column, str]
    grouping: Sequence[Column]
    one_sided: bool
    sensor: Sensor | None

    def split_rows(self) -> dict[tuple[str, ...], Table]:
        """Select the rows, and return those of each question by their shared cells."""
        table = self.table
        for column, cell in self.filters.items():
            table = table.keep_rows(column, cell)
        return table.group_rows(self.grouping)

    def name_group(self, cells: Sequence[str]) -> dict[str, str]:
        """Return a question's shared cells by their titles."""
        return {column.title: cell for column, cell in zip(self.grouping, cells, strict=True)}


def open_files(paths: Sequence[Path], options: ReadOptions) -> Iterator[ParsedFile]:
    """Parse files and folders, and keep the rows of a log's instants. Raises `InvalidInput`."""
    if options.kind == "trail":
        raise blame_file(paths[0], "trails are no table of questions; use read_trails")
    graphs: dict[Path, Sensor | None] = {}

    def parse(path: Path, text: str) -> Table:
        if is_pyfg(text):
            raise blame_file(path, "a PyFG file holds odometry and ranges; give --kind trail")
        if not is_g2o(path, text):
            return parse_delimited(path, text, KNOWN_KEYS, options.titles)
        if options.every is not None:
            raise blame_file(path, "a pose graph has no times; leave out --every")
        if options.kind == "map":
            table, graphs[path] = parse_pose_graph(path, text, options.sensor)
            return table
        graphs[path] = options.sensor
        return parse_g2o(path, text, options.tolerance_degrees)

    for table, filters in open_tables(paths, options, parse, options.every is not None):
        grouping = [table.require_column(name) for name in options.by]
        free = table.drop_columns([*filters, *grouping])
        if any(column.title == "__time" for column in table.columns):
            table = _drop_other_topics(table, free, options)
        if options.every is not None:
            sampling = filters, grouping, is_one_file(paths), _detect_values(free, options)
            table, instants = sample_instants(table, options.every, *sampling)
            grouping.append(instants)
        yield ParsedFile(
            table.drop_columns([*filters, *grouping]),
            filters,
            grouping,
            options.one_sided or table.path in graphs,
            graphs.get(table.path, options.sensor),
        )


def _detect_values(table: Table, options: ReadOptions) -> Callable[[Row], bool]:
    """Return a test of whether a row of a log has evidence."""
    layout = Layout("map", Form.VECTOR, [c for c in table.columns if c.key in ("x", "range")])
    if options.kind != "map":
        with contextlib.suppress(InvalidInput):  # the table holds a map, or is refused later
            layout = find_layout(table, options)
    return lambda row: (
        NO_NUMBER.isdisjoint([row.cells[column.position] for column in layout.values])
        and not table.is_flagged(row, layout.values)
        and not is_placeholder(table, row, layout)
    )


def holds_map(file: ParsedFile, options: ReadOptions, is_alone: bool = True) -> bool:
    """Tell whether a file has sightings, and is no valid table of another kind.

    Under ``observer,target,x,y``, the rows are the kind point if all observers of a question have
    one row each, and the same target. That target alone could not align their frames.
    """
    if options.kind or not has_sighting_columns(file.table):
        return options.kind == "map"
    observer, target = find_ends(file.table)
    if target and not observer:  # each robot has its own file
        targets = {row.cells[target.position] for row in file.table.rows} - MISSING
        return not is_alone and (len(targets) > 1 or not file.table.find_column(["x"]))
    try:
        layout = find_layout(file.table, options)
    except InvalidInput:
        return True
    if layout.form is Form.WIDE:
        return True
    if layout.form is Form.VECTOR:
        ends = [column.position for column in find_ends(file.table) if column]
        for group in file.split_rows().values():
            observers, targets = ({row.cells[end] for row in group.rows} for end in ends)
            if len(observers) < len(group.rows) or len(targets - MISSING) > 1:
                return True
    file.table.add_note(f"the rows are read as the kind {layout.kind}; --kind map reads sightings")
    return False


def read_maps(files: Sequence[ParsedFile], options: ReadOptions) -> list[EvidenceTable]:
    """Read the sightings of all `files` together. Raises `InvalidInput`."""
    groups: dict[tuple[str, ...], list[tuple[Table, SightingColumns]]] = {}
    whole = []
    for file in _name_observers(files):
        chosen = _match_all(file.table, options.columns)
        columns = find_sighting_columns(file.table, chosen, options.angles)
        table = remove_digit_groups(file.table, columns.numbers)
        check_decimal_marks(table, columns.numbers)
        whole.append((table, columns))
        ends = [column.position for column in (columns.observer, columns.target) if column]
        ids = {row.cells[end] for row in table.rows for end in ends}
        note_similar_names(table, "ids", ids - {""})
        for cells, group in file._replace(table=table).split_rows().items():
            _check_size(group, [columns.observer])
            groups.setdefault(cells, []).append((group, columns))
    sensor = next((file.sensor for file in files if file.sensor), Sensor())
    robots, notes = find_robots(whole), list[str]()
    questions, reports = [], []
    for cells, tables in groups.items():
        is_flat = all(columns.is_flat for _, columns in tables)
        up = (0, 0, 1) if options.up is None and is_flat else options.up
        evidence = read_sightings(tables, robots, sensor, up)
        reports.append(evidence)
        question = EvidenceTable(
            kind="map",
            names=list(evidence),
            evidence=list(evidence.values()),
            titles=[column.title for column in tables[0][1].numbers],
            group=files[0].name_group(cells),
            line=tables[0][0].rows[0].line,
            notes=notes,
        )
        questions.append(question)
    notes += merge_notes({table.path: table.notes for table, *_ in files})
    notes += note_roles(reports)
    return questions


def _name_observers(files: Sequence[ParsedFile]) -> Iterator[ParsedFile]:
    """Give each of several tables that names no observer a column with the name of its file."""
    ends = {file.table.path: find_ends(file.table) for file in files}
    cells = {
        row.cells[end.position] for t, *_ in files for end in ends[t.path] if end for row in t.rows
    }
    nameless = [path for path, (observer, _) in ends.items() if not observer and len(files) > 1]
    names = name_robots(nameless, {*map(normalise_id, cells)})
    for file in files:
        if name := names.get(file.table.path):
            table, at = file.table, max(len(row.cells) for row in file.table.rows)
            table.add_note(f"no column names the observer, so it is {quote_cell(name)}")
            rows = [Row(line, (*old, *[""] * (at - len(old)), name)) for line, old in table.rows]
            columns = [*table.columns, Column.from_title(at, "observer")]
            file = file._replace(table=replace(table, columns=columns, rows=rows))
        yield file


def read_other(file: ParsedFile, options: ReadOptions) -> list[EvidenceTable]:
    """Read a file's questions of any kind but map. Raises `InvalidInput`."""
    options = replace(options, one_sided=file.one_sided)
    table, filters, grouping = file.table, file.filters, file.grouping
    # The layout comes before the filters, so that all rows help to tell degrees from radians.
    layout = _interpret_header(table, options)
    if layout.kind == "point":
        table = remove_digit_groups(table, layout.values)
    for column, cell in filters.items():
        table = table.keep_rows(column, cell)
    groups = table.group_rows(grouping)
    for group in groups.values():
        _check_size(group, [layout.agent, layout.neighbour])
    reports = _read_reports(table, list(groups.values()), layout, options)
    note_similar_names(table, "ids", (name for by_name in reports for name in by_name))
    for column in grouping:
        note_similar_names(table, "groups", (row.cells[column.position] for row in table.rows))

    titles = [column.title for column in layout.values]
    units = [column.unit for column in layout.values]
    questions = []
    for (cells, group), by_name in zip(groups.items(), reports, strict=True):
        names = sort_ids(by_name)
        question = EvidenceTable(
            kind=layout.kind,
            names=names,
            evidence=[by_name[name] for name in names],
            titles=titles,
            group=file.name_group(cells),
            line=group.rows[0].line,
            notes=table.notes,
            units=units,
        )
        questions.append(question)
    return questions


def _drop_other_topics(table: Table, free: Table, options: ReadOptions) -> Table:
    """Leave out the rows in which PlotJuggler has only other topics; they are no abstentions."""
    if options.kind == "map":
        return table
    try:
        layout = find_layout(free, options)
    except InvalidInput:  # the table holds a map, or is refused later
        return table
    rows = [row for row in table.rows if any(row.cells[c.position] for c in layout.columns)]
    if not 0 < len(rows) < len(table.rows):
        return table
    table.add_note("rows that hold only other topics are skipped")
    return replace(table, rows=rows)


def _check_size(group: Table, ids: Sequence[Column | None]) -> None:
    """Refuse a question with too many agents, before its rows become evidence."""
    if len(group.rows) * len(ids) <= MAX_AGENTS:
        return
    names = {row.cells[column.position] for column in ids if column for row in group.rows}
    if (count := len(names) or len(group.rows)) > MAX_AGENTS:
        cause = f"the limit is {MAX_AGENTS:,} agents in a question, and this one has {count:,}"
        raise group.blame_row(group.rows[0], cause, SPLIT_THE_ROWS)


def _match_all(table: Table, patterns: Sequence[str]) -> list[Column]:
    matches = (column for pattern in patterns for column in table.match_columns(pattern))
    return list(dict.fromkeys(matches))


def find_layout(table: Table, options: ReadOptions) -> Layout:
    """Return the layout of a table that holds no map. Raises `InvalidInput`."""
    return choose_layout(table, options.kind, _match_all(table, options.columns))


def _interpret_header(table: Table, options: ReadOptions) -> Layout:
    layout = find_layout(table, options)
    if any(column not in table.columns for column in layout.values):
        keys = ", ".join(column.key for column in layout.values)
        table.add_note(
            f"the columns {list_titles(layout.values)} are read as {keys}; if not, use --rename"
        )
    table.note_unused(layout.columns)
    if layout.form is Form.ANGLES:
        return settle_angle_unit(table, layout, options.angles)
    if options.angles:
        table.add_note("--angles has no effect without roll, pitch or yaw")
    return settle_units(table, layout)


def _read_reports(
    table: Table, groups: Sequence[Table], layout: Layout, options: ReadOptions
) -> Sequence[Mapping[str, Evidence | None]]:
    """Read a mapping from agent id to evidence for each question in a table.

    Each of `groups` holds the rows of one question.
    """
    if layout.kind == "choice":
        chosen = {"kind_chosen": bool(options.kind), "columns_chosen": bool(options.columns)}
        return read_choices(table, groups, layout, **chosen)
    check_decimal_marks(table, layout.values)
    tolerance = options.tolerance_degrees
    if layout.kind == "frames":
        return [read_links(group, layout, tolerance, options.one_sided) for group in groups]
    return [read_measurements(group, layout, tolerance) for group in groups]
