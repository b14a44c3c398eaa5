"""Reads the evidence for a map from tables that have one sighting in each row."""

import math
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from scipy.spatial.transform import RigidTransform

from tmesh.formats.evidence.layouts import Notation, TableLayout
from tmesh.formats.evidence.parsed_files import (
    ParsedFile,
    match_all,
    name_observers,
)
from tmesh.formats.evidence.questions import EvidenceTable, check_agents
from tmesh.formats.evidence.rotations import read_rotation
from tmesh.formats.evidence.sighting_columns import (
    SightingColumns,
    find_sighting_columns,
)
from tmesh.formats.messages import list_names, quote_cell
from tmesh.formats.options import ReadOptions
from tmesh.formats.sources import merge_notes
from tmesh.formats.tables.ids import (
    SPLIT_THE_ROWS,
    check_names,
    check_spellings,
    normalise_id,
    read_name,
    sort_ids,
)
from tmesh.formats.tables.numbers import (
    MISSING,
    NO_NUMBER,
    check_decimal_marks,
    read_numbers,
    remove_digit_groups,
)
from tmesh.formats.tables.table import Column, Row, Table
from tmesh.formats.tables.units import METRES, RADIANS
from tmesh.fusion import Sensor, Sightings
from tmesh_robots.poses.maps.sightings import MAX_SIGHTINGS


class _Sighting(NamedTuple):
    table: Table
    row: Row
    place: list[float] | RigidTransform
    extra_metres: float


@dataclass
class _Observer:
    seen: dict[str, _Sighting] = field(default_factory=dict)
    #: The observer's `up` and `position`, if its rows state them.
    vectors: dict[str, list[float]] = field(default_factory=dict)


def find_robots(tables: Iterable[tuple[Table, SightingColumns]], role: str | None) -> set[str]:
    """Return the ids that observe in any row, and the targets that are named like one of them.

    Ids are alike if only their numbers or single letters differ, as in ``uav2`` and ``uav10``. Tags
    often have bare numbers or letters too, so those count only if such an observer is a target.
    Plain words count only if such an observer is sighted with an orientation. A `role` of
    `ReadOptions.posed_targets` overrides the names.
    """
    observers, targets, posed = set[str](), set[str](), set[str]()
    for table, columns in tables:
        observers |= _collect_ids(table.rows, columns.observer)
        targets |= _collect_ids(table.rows, columns.target)
        for angle in columns.quantities["orientation"][:1]:
            rows = (row for row in table.rows if row.cells[angle.position] not in NO_NUMBER)
            posed |= _collect_ids(rows, columns.target)
    if role:
        return observers | targets if role == "agents" else observers
    forms = {_mask_id(name) for name in observers if name in targets or len(_mask_id(name)) > 1}
    words = {name for name in posed if len(name) > 1 and name.isalpha()}
    alike = {name for name in targets if _mask_id(name) in forms}
    return observers | alike | (words if words & observers else set())


def _collect_ids(rows: Iterable[Row], column: Column | None) -> set[str]:
    return {*map(normalise_id, {row.cells[column.position] for row in rows})} if column else set()


def _mask_id(name: str) -> str:
    """Replace each number by 0, and a single letter at the end by a."""
    return re.sub(r"(?<![^\W_])[A-Za-z]$", "a", re.sub(r"\d+", "0", name))


def note_roles(questions: Iterable[Mapping[str, Sightings | None]]) -> Iterator[str]:
    """Name the targets with an orientation that observe nothing, and the role that they get."""
    observers, agents, landmarks = set[str](), set[str](), set[str]()
    for evidence in questions:
        agents.update(evidence)
        for name, view in evidence.items():
            if view is not None:
                observers.add(name)
                posed = (
                    key for key, place in view.seen.items() if isinstance(place, RigidTransform)
                )
                landmarks.update(key for key in posed if isinstance(key, str))
    if silent := sort_ids(agents - observers):
        yield (
            f"targets with an orientation that observe nothing are agents: {list_names(silent)}; "
            "--posed-targets landmarks makes them landmarks"
        )
    if landmarks:
        yield (
            f"targets that observe nothing are landmarks: {list_names(sort_ids(landmarks))}; "
            "--posed-targets agents makes them agents, and so does an empty row as an observer"
        )


def read_sightings(
    tables: Iterable[tuple[Table, SightingColumns]],
    robots: Set[str],
    sensor: Sensor,
    up: Sequence[float] | None,
) -> dict[str, Sightings | None]:
    """Read each agent's evidence for one map, by its id. `up` serves observers that state none.

    The observers are agents, and so are the `robots` that are seen with an orientation. Those
    abstain if they observe nothing. The other targets are landmarks. Agents are numbered in the
    order of their ids.
    """
    observers: dict[str, _Observer] = {}
    for table, columns in tables:
        for row in table.rows:
            name = read_name(table, row, columns.observer)
            observer = observers.setdefault(name, _Observer())
            _add_vectors(table, row, columns, observer)
            _add_sighting(table, row, columns, name, observer)
    sightings = [item for observer in observers.values() for item in observer.seen.items()]
    posed = {name for name, seen in sightings if isinstance(seen.place, RigidTransform)}
    numbers = {name: number for number, name in enumerate(sort_ids([*observers, *posed & robots]))}
    evidence: dict[str, Sightings | None] = dict.fromkeys(numbers)
    for name, observer in observers.items():
        seen = {numbers.get(target, target): each for target, each in observer.seen.items()}
        evidence[name] = Sightings(
            {key: each.place for key, each in seen.items()},
            sensor,
            observer.vectors.get("up", up),
            observer.vectors.get("position"),
            {key: each.extra_metres for key, each in seen.items() if each.extra_metres},
        )
    return evidence


def _add_vectors(table: Table, row: Row, columns: SightingColumns, observer: _Observer) -> None:
    for name in ("up", "position"):
        if numbers := read_quantity(table, row, columns.quantities[name]):
            vector = [*numbers, 0.0][:3]
            if name not in observer.vectors:
                option: dict[str, Any] = {name: vector}
                with table.blaming(row, "correct the row"):
                    Sightings({}, **option)
            if observer.vectors.setdefault(name, vector) != vector:
                cause = f"an earlier row gives this observer another {name}"
                raise table.blame_row(row, cause, SPLIT_THE_ROWS)


def _add_sighting(
    table: Table, row: Row, columns: SightingColumns, name: str, observer: _Observer
) -> None:
    if columns.target is None:
        return
    place = _read_place(table, row, columns)
    if place is None:
        if row.cells[columns.target.position] not in MISSING:
            table.add_note("sightings without a point are skipped")
        return
    if not row.cells[columns.target.position]:
        cause = f"column {quote_cell(columns.target.title)} is empty"
        raise table.blame_row(row, cause, "fill it in, or for odometry give --kind trail")
    target = read_name(table, row, columns.target)
    if target == name:
        raise table.blame_row(row, f"agent {quote_cell(name)} sights itself", "remove the row")
    if earlier := observer.seen.get(target):
        file = "" if earlier.table is table else f" of {earlier.table.path}"
        cause = f"{quote_cell(name)} already sighted {quote_cell(target)}"
        raise table.blame_row(row, f"{cause} in line {earlier.row.line}{file}", SPLIT_THE_ROWS)
    if len(observer.seen) == MAX_SIGHTINGS:
        cause = f"agent {quote_cell(name)} has over {MAX_SIGHTINGS} sightings"
        raise table.blame_row(row, cause, "keep its nearest ones")
    [extra] = read_quantity(table, row, columns.quantities["extra"]) or [0.0]
    point = place if isinstance(place, list) else place.translation
    with table.blaming(row, "correct the row"):  # here, an error can still name its line
        Sightings({target: point}, extra_metres={target: extra})
    observer.seen[target] = _Sighting(table, row, place, extra)


def _read_place(
    table: Table, row: Row, columns: SightingColumns
) -> list[float] | RigidTransform | None:
    """Read the point or pose of a row's target, or None if the point's cells have no value."""
    point_columns, orientation = columns.quantities["point"], columns.quantities["orientation"]
    numbers = read_quantity(table, row, point_columns)
    if numbers is None:
        return None
    point = [*numbers, 0.0][:3]
    if point_columns[0].key == "range":
        point = convert_polar(table, row, *point)
    form = Notation.QUATERNION if len(orientation) == 4 else Notation.ANGLES
    rotation = read_rotation(table, row, TableLayout("map", form, orientation))
    return point if rotation is None else RigidTransform.from_components(point, rotation)


def convert_polar(
    table: Table, row: Row, distance: float, bearing: float, elevation: float
) -> list[float]:
    """Convert a row's range and angles to a point. Raises `InvalidInput` for a negative range."""
    if distance < 0:  # many sensors write -1 for no echo
        raise table.blame_row(row, "the range is negative", "remove the row")
    level = distance * math.cos(elevation)
    return [level * math.cos(bearing), level * math.sin(bearing), distance * math.sin(elevation)]


def read_quantity(table: Table, row: Row, columns: Sequence[Column]) -> list[float] | None:
    """Read numbers in metres and radians, or None if their cells have no value."""
    numbers = read_numbers(table, row, columns)
    if numbers is None:
        return None
    return [
        number * RADIANS.get(column.unit, METRES.get(column.unit, 1))
        for column, number in zip(columns, numbers, strict=True)
    ]


def read_maps(files: Sequence[ParsedFile], options: ReadOptions) -> list[EvidenceTable]:
    """Read the sightings of all `files` together. Raises `InvalidInput`."""
    groups: dict[tuple[str, ...], list[tuple[Table, SightingColumns]]] = {}
    whole, all_ids = [], set[str]()
    for file in name_observers(files):
        chosen = match_all(file.table, options.columns)
        columns = find_sighting_columns(file.table, chosen, options.angles)
        table = remove_digit_groups(file.table, columns.numbers)
        check_decimal_marks(table, columns.numbers)
        whole.append((table, columns))
        ends = [column.position for column in (columns.observer, columns.target) if column]
        ids = {row.cells[end] for row in table.rows for end in ends}
        check_names(table, "ids", ids - MISSING)
        all_ids |= ids - MISSING
        for cells, group in file._replace(table=table).split_rows().items():
            check_agents(group, [columns.observer])
            groups.setdefault(cells, []).append((group, columns))
    check_spellings(files[0].table.path, "ids", all_ids)
    sensor = next((file.sensor for file in files if file.sensor), Sensor())
    robots, notes = find_robots(whole, options.posed_targets), list[str]()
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
