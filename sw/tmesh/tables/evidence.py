"""Reads a user's file into the evidence that `tmesh.fuse` takes."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from tmesh import checks
from tmesh.fusion import Evidence
from tmesh.fusion.rays import DEFAULT_TOLERANCE_DEGREES, check_tolerance
from tmesh.tables.choices import read_choices
from tmesh.tables.delimited import parse_delimited
from tmesh.tables.g2o import is_g2o, parse_g2o
from tmesh.tables.ids import note_similar_names, sort_ids
from tmesh.tables.layouts import KINDS, KNOWN_KEYS, Form, Layout, choose_layout
from tmesh.tables.links import read_links
from tmesh.tables.measurements import read_measurements
from tmesh.tables.numbers import check_decimal_marks, remove_digit_groups
from tmesh.tables.rotations import ANGLE_UNITS, settle_angle_unit
from tmesh.tables.table import Column, Table, list_titles
from tmesh.tables.text import read_text


@dataclass(frozen=True, kw_only=True)
class ReadOptions:
    """The user's instructions for reading a file. Each is an option of `tmesh fuse`."""

    #: One of `KINDS`. By default the header tells it.
    kind: str | None = None
    tolerance_degrees: float = DEFAULT_TOLERANCE_DEGREES
    #: Whether a link counts if only one end states it. A g2o file implies this.
    one_sided: bool = False
    #: The unit of roll, pitch and yaw: ``degrees`` or ``radians``.
    angles: str | None = None
    #: New titles by old title. The options below use the new ones.
    rename: Mapping[str, str] = field(default_factory=dict)
    #: Only rows with these cells are read.
    where: Mapping[str, str] = field(default_factory=dict)
    #: Rows with equal cells in these columns form one question.
    by: Sequence[str] = ()
    #: The columns that hold the evidence, as names or patterns such as ``o*``.
    columns: Sequence[str] = ()
    #: The columns to leave out, as names or patterns.
    ignore: Sequence[str] = ()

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


def read_evidence(
    path: Path,
    kind: str | None = None,
    *,
    tolerance_degrees: float = DEFAULT_TOLERANCE_DEGREES,
    one_sided: bool = False,
    where: Mapping[str, str] = {},
    ignore: Sequence[str] = (),
    angles: str | None = None,
) -> EvidenceTable:
    """Read the agents' evidence for one decision from a CSV or g2o file.

    Parameters
    ----------
    kind
        The kind of evidence, such as ``direction``. By default, it is inferred from the header.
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
        The unit of roll, pitch and yaw: ``degrees`` or ``radians``. By default, it is inferred.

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
    )
    [question] = read_questions(path, options)
    return question


def read_questions(path: Path, options: ReadOptions) -> list[EvidenceTable]:
    """Read the agents' evidence from a CSV or g2o file; return one table for each question.

    Rows belong to one question if they agree in the columns `options.by`. Questions keep the order
    of the file.

    Raises
    ------
    InvalidInput
        For a bad or ambiguous file, with the line, the cause and the fix.
    """
    text = read_text(path)
    if is_g2o(path, text):
        table, options = parse_g2o(path, text), replace(options, one_sided=True)
    else:
        table = parse_delimited(path, text, KNOWN_KEYS)
    table = table.rename_columns(options.rename)
    filters = {table.require_column(name): cell for name, cell in options.where.items()}
    grouping = [table.require_column(name) for name in options.by]
    table = table.drop_columns([*filters, *grouping, *_match_all(table, options.ignore)])
    # The layout comes before the filters, so that all rows help to tell degrees from radians.
    layout = _interpret_header(table, options)
    if layout.kind == "point":
        table = remove_digit_groups(table, layout.values)
    for column, cell in filters.items():
        table = table.keep_rows(column, cell)
    groups = table.group_rows(grouping)
    reports = _read_reports(table, list(groups.values()), layout, options)
    note_similar_names(table, "ids", (name for by_name in reports for name in by_name))
    for column in grouping:
        note_similar_names(table, "groups", (row.cells[column.position] for row in table.rows))

    titles = [column.title for column in layout.values]
    questions = []
    for (cells, group), by_name in zip(groups.items(), reports, strict=True):
        names = sort_ids(by_name)
        question = EvidenceTable(
            kind=layout.kind,
            names=names,
            evidence=[by_name[name] for name in names],
            titles=titles,
            group={column.title: cell for column, cell in zip(grouping, cells, strict=True)},
            line=group.rows[0].line,
            notes=table.notes,
        )
        questions.append(question)
    return questions


def _match_all(table: Table, patterns: Sequence[str]) -> list[Column]:
    matches = (column for pattern in patterns for column in table.match_columns(pattern))
    return list(dict.fromkeys(matches))


def _interpret_header(table: Table, options: ReadOptions) -> Layout:
    layout = choose_layout(table, options.kind, _match_all(table, options.columns))
    if unused := table.drop_columns(layout.columns).columns:
        table.add_note(f"columns not used: {list_titles(unused)}")
    if layout.form is Form.ANGLES:
        return settle_angle_unit(table, layout, options.angles)
    if options.angles:
        table.add_note("--angles has no effect without roll, pitch or yaw")
    return layout


def _read_reports(
    table: Table, groups: Sequence[Table], layout: Layout, options: ReadOptions
) -> Sequence[Mapping[str, Evidence | None]]:
    """Read a mapping from agent id to evidence for each question in a table.

    Each of `groups` holds the rows of one question.
    """
    if layout.kind == "choice":
        return read_choices(table, groups, layout, columns_chosen=bool(options.columns))
    check_decimal_marks(table, layout.values)
    tolerance = options.tolerance_degrees
    if layout.kind == "frames":
        return [read_links(group, layout, tolerance, options.one_sided) for group in groups]
    return [read_measurements(group, layout, tolerance) for group in groups]
