"""Infers from a header the kind of evidence, and the columns that hold it."""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto
from typing import NamedTuple

from tmesh.formats.messages import quote_cell
from tmesh.formats.tables.missing_header import blame_missing_header
from tmesh.formats.tables.numbers import NO_NUMBER, parse_share
from tmesh.formats.tables.quantities import (
    Quantity,
    complete_angles,
    find_quantity,
    list_altitudes,
    list_words,
)
from tmesh.formats.tables.table import Column, Row, Table, list_titles
from tmesh.fusion.point import MAX_DIMENSION

KINDS = ("choice", "point", "direction", "attitude", "frames", "map", "trail")

#: Keys of the column that names the agent. The first one that a header has is used.
_AGENT_NOUNS = ("agent", "robot", "drone", "node", "sensor", "imu", "observer", "worker", "scan")
AGENT_KEYS = (*(noun + end for noun in _AGENT_NOUNS for end in ("", "id")), "id", "name")

#: Keys of the two ends of a link. The first end measured it.
LINK_KEYS = (
    ("source", "target"),
    ("src", "dst"),
    ("from", "to"),
    ("i", "j"),
    ("agent", "neighbour"),
    ("agent", "neighbor"),
)

_SYNONYMS = {
    "label": ("choice", "answer", "vote", "outcome"),
    "weight": ("probability", "confidence"),
    "latitude": ("lat",),
    "longitude": ("lon", "lng", "long"),
    "altitude": ("alt",),
    "yaw": ("theta",),
}


class Notation(Enum):
    """The notation of a table's evidence, such as a quaternion or angles for a rotation."""

    LABEL = auto()  # a label, and perhaps its weight
    WIDE = auto()  # a column for each label, or one for each agent
    VECTOR = auto()
    GEOGRAPHIC = auto()
    QUATERNION = auto()  # the scalar comes last
    ANGLES = auto()


class _Pattern(NamedTuple):
    kind: str
    form: Notation
    required: tuple[str, ...]
    optional: tuple[str, ...] = ()


#: Within a kind, the first pattern that fits is used. Frames are an attitude with a link's ends.
_PATTERNS = (
    _Pattern("choice", Notation.LABEL, ("label",), ("weight",)),
    _Pattern("point", Notation.GEOGRAPHIC, ("latitude", "longitude"), ("altitude",)),
    _Pattern("point", Notation.VECTOR, ("x", "y"), ("z",)),
    _Pattern("direction", Notation.VECTOR, ("dx", "dy", "dz")),
    _Pattern("direction", Notation.VECTOR, ("x", "y", "z")),
    _Pattern("attitude", Notation.QUATERNION, ("qx", "qy", "qz", "qw")),
    _Pattern("attitude", Notation.QUATERNION, ("x", "y", "z", "w")),
    _Pattern("attitude", Notation.ANGLES, ("roll", "pitch"), ("yaw",)),
    _Pattern("attitude", Notation.ANGLES, ("yaw",), ("roll", "pitch")),
)

#: The kinds that each quantity serves, in order of preference. With None, it needs no `--kind`.
_QUANTITIES: dict[Quantity, tuple[tuple[str | None, ...], Notation]] = {
    Quantity.QUATERNION: ((None, "attitude", "frames"), Notation.QUATERNION),
    Quantity.ANGLES: ((None, "attitude", "frames"), Notation.ANGLES),
    Quantity.PLACE: ((None, "point"), Notation.GEOGRAPHIC),
    Quantity.POSITION: ((None, "point"), Notation.VECTOR),
    Quantity.DIRECTION: ((None, "direction"), Notation.VECTOR),
    Quantity.VECTOR: (("point", "direction"), Notation.VECTOR),
    Quantity.HEADING: ((None, "attitude", "frames"), Notation.ANGLES),
}

#: A path, an index, or a title of EuRoC. Such a table has columns that are no coordinates.
_LOG_TITLE = re.compile(r"\w[./]\w+[./]\w|\w\[\d+\]|^field\.|_RS_")

_Ends = tuple[Column, Column]

_NEEDED_COLUMNS = {
    "choice": "label, or a column for each label or agent",
    "point": "a column for each coordinate",
    "direction": "dx,dy,dz or x,y,z",
    "attitude": "qw,qx,qy,qz or roll,pitch,yaw",
    "frames": "source,target with qw,qx,qy,qz or yaw",
}

#: Every key that has a meaning here.
KNOWN_KEYS = frozenset(AGENT_KEYS).union(
    *LINK_KEYS,
    *_SYNONYMS.values(),
    *(pattern.required + pattern.optional for pattern in _PATTERNS),
)


@dataclass(frozen=True)
class TableLayout:
    """The kind of evidence in a table, and the columns that hold its values and agent ids."""

    kind: str
    form: Notation
    #: The columns of the evidence itself, in the order of the pattern.
    values: Sequence[Column]
    #: The author of a row. Without this column, each row is another agent.
    agent: Column | None = None
    #: The other end of a link.
    neighbour: Column | None = None

    @property
    def columns(self) -> list[Column]:
        """All columns of the table that this layout uses."""
        return [column for column in (self.agent, self.neighbour, *self.values) if column]


def choose_layout(table: Table, kind: str | None, chosen: Sequence[Column] = ()) -> TableLayout:
    """Infer from a table's header which kind of evidence it holds, and in which columns.

    `kind`, if given, is the only kind to consider. `chosen`, if given, lists the only columns that
    may hold values. Raises `InvalidInput` if no layout or several layouts fit.
    """
    agent = table.find_column(AGENT_KEYS)
    candidates = replace(table, columns=chosen or table.columns)
    if agent:
        candidates = candidates.drop_columns([agent])
    layouts: dict[str, TableLayout] = {}
    for layout in _match_patterns(candidates, kind, agent, find_link_ends(table)):
        if kind in (None, layout.kind):
            layouts.setdefault(layout.kind, layout)
    # The x,y,z of a quaternion are no point, and the rotation of a link is no attitude.
    fitting = [
        layout
        for layout in layouts.values()
        if not any(_is_part_of(layout, other) for other in layouts.values())
    ]
    if len(fitting) > 1:
        kinds = " or ".join(layout.kind for layout in fitting)
        raise table.blame_header(f"the columns could hold {kinds}", "choose with --kind")
    if not fitting:
        named = _match_quantities(candidates, kind, agent, find_link_ends(table))
        fitting = [named or _use_all_columns(candidates, kind, agent)]
    [layout] = fitting
    if layout.form is Notation.GEOGRAPHIC:
        layout = _settle_altitude(candidates, layout)
    elif [column.key for column in layout.values] == ["x", "y"]:  # beside a title like z_mm
        heights = [column for column in candidates.columns if list_words(column) == ["z"]]
        layout = replace(layout, values=[*layout.values, *heights[:1]])
    if kind == "point" and chosen and len(layout.values) < len(candidates.columns):
        return _use_all_columns(candidates, kind, agent)
    if kind is None and layout.kind == "attitude":
        _refuse_lone_link_end(table)
    return layout


def _settle_altitude(table: Table, layout: TableLayout) -> TableLayout:
    """Give a place the first altitude that has numbers, whatever its title adds to that word."""

    def has_numbers(column: Column) -> bool:
        return any(row.cells[column.position] not in NO_NUMBER for row in table.rows)

    place, altitudes = layout.values[:2], [*layout.values[2:], *list_altitudes(table.columns)]
    if has_numbers(place[0]):
        altitudes = [*filter(has_numbers, altitudes)]
    return replace(layout, values=[*place, *altitudes[:1]])


def find_link_ends(table: Table) -> tuple[Column, Column] | None:
    """Return the columns of a link's source and target, or None."""
    for source_key, target_key in LINK_KEYS:
        source, target = table.find_column([source_key]), table.find_column([target_key])
        if source and target:
            return source, target
    return None


def _find_columns(table: Table, keys: Sequence[str]) -> dict[str, Column]:
    """Map each of `keys` to the column with that name or a synonym, omitting absent ones."""
    columns = {key: table.find_column([key, *_SYNONYMS.get(key, ())]) for key in keys}
    return {key: column for key, column in columns.items() if column}


def _match_patterns(
    table: Table, kind: str | None, agent: Column | None, link_ends: _Ends | None
) -> Iterator[TableLayout]:
    for pattern in _PATTERNS:
        columns = _find_columns(table, pattern.required + pattern.optional)
        if columns.keys() >= set(pattern.required):
            values: Sequence[Column] = [*columns.values()]
            if pattern.form is Notation.ANGLES and kind in (None, "attitude", "frames"):
                values = complete_angles(table, values)
            yield TableLayout(pattern.kind, pattern.form, values, agent)
            if pattern.kind == "attitude" and link_ends:
                yield TableLayout("frames", pattern.form, values, *link_ends)


def _match_quantities(
    table: Table, kind: str | None, agent: Column | None, link_ends: _Ends | None
) -> TableLayout | None:
    """Return the layout of the first quantity that robots' titles name, or None."""
    is_log = len(table.columns) > MAX_DIMENSION or any(
        _LOG_TITLE.search(column.title) for column in table.columns
    )
    if kind == "point" and not is_log and not find_quantity(table, Quantity.QUATERNION):
        return None  # each column is a coordinate
    for quantity, (kinds, form) in _QUANTITIES.items():
        if kind not in kinds or not (values := find_quantity(table, quantity)):
            continue
        if "attitude" in kinds and kind != "attitude" and link_ends:
            return TableLayout("frames", form, values, *link_ends)
        # The position of a target may be a sighting, in its observer's own frame.
        is_sighting = kind is None and "point" in kinds and table.find_column(["target"])
        if kind != "frames" and not is_sighting and (kind != "direction" or len(values) == 3):
            return TableLayout(kind or str(kinds[1]), form, values, agent)
    return None


def _is_part_of(layout: TableLayout, other: TableLayout) -> bool:
    kinds = layout.kind, other.kind
    return kinds == ("attitude", "frames") or set(layout.values) < set(other.values)


def _refuse_lone_link_end(table: Table) -> None:
    """Raise `InvalidInput` if a table of rotations has a source or target column, but not both.

    Its rows are probably rotations between two agents, and would be misread as attitudes.
    """
    if end := table.find_column(key for keys in LINK_KEYS for key in keys if key != "agent"):
        cause = f"column {list_titles([end])} is only one end of a link"
        raise table.blame_header(cause, "name both ends source,target, or give --kind attitude")


def _use_all_columns(table: Table, kind: str | None, agent: Column | None) -> TableLayout:
    """Return a layout that treats all columns as evidence, for a table with unfamiliar titles.

    If `kind` is "point", each column is a coordinate. Two or more columns are read as a choice if
    `kind` is "choice", or if it is None and no title is familiar. Any other case raises
    `InvalidInput`. `agent` is the separate column of agent ids, if there is one.
    """
    _check_own_titles(table)
    if kind == "point" and len(table.columns) > MAX_DIMENSION:
        cause = f"no position in {list_titles(table.columns)}"
        fix = f"choose 1 to {MAX_DIMENSION} coordinates with --columns, or --rename them to x,y,z"
        raise table.blame_header(cause, fix)
    if kind == "point" and table.columns:
        return TableLayout("point", Notation.VECTOR, table.columns, agent)
    known = any(column.key in KNOWN_KEYS for column in table.columns)
    if len(table.columns) > 1 and (kind == "choice" or (kind is None and not known)):
        # `read_choices` decides later whether each column is one option or one agent.
        return TableLayout("choice", Notation.WIDE, table.columns, agent)
    cause = f"no {kind or 'evidence'} in {list_titles(table.columns) or 'any column'}"
    needed = _NEEDED_COLUMNS[kind] if kind else "names like label or lat,lon or qw,qx,qy,qz"
    raise table.blame_header(cause, f"the header needs {needed} (see --rename and --kind)")


def _check_own_titles(table: Table) -> None:
    """Raise `InvalidInput` if column titles repeat, or look like a row of numeric data."""
    titles = [column.title for column in table.columns]
    numbers = [parse_share(title) for title in titles]
    # pandas numbers its columns from 0, and people number theirs from 1.
    counting = any(numbers == list(range(start, start + len(titles))) for start in (0, 1))
    if titles and None not in numbers and not counting:
        raise blame_missing_header(table.path, Row(table.header_line, titles))
    for title, uses in Counter(titles).items():
        if uses > 1:
            raise table.blame_header(f"{uses} columns are named {quote_cell(title)}", "rename them")
