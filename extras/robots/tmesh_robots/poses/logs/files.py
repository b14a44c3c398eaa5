"""Opens the files of a log of trails, and applies the user's options."""

import contextlib
from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from tmesh.formats.evidence.g2o import is_g2o, is_pyfg
from tmesh.formats.evidence.layouts import KNOWN_KEYS
from tmesh.formats.evidence.parsed_files import is_one_file
from tmesh.formats.evidence.questions import ReadOptions, list_paths
from tmesh.formats.messages import blame_file, list_names
from tmesh.formats.sources import open_tables
from tmesh.formats.tables.delimited import parse_delimited
from tmesh.formats.tables.ids import check_spellings, sort_ids
from tmesh.formats.tables.table import Table
from tmesh.support.errors import InvalidInput
from tmesh.support.garbage import collect_seldom
from tmesh_robots.poses.bags.trails import read_bag_trails
from tmesh_robots.poses.logs.anchors import read_anchors
from tmesh_robots.poses.logs.checks.motion import stays_level, stays_low
from tmesh_robots.poses.logs.checks.reconcile import reconcile_log
from tmesh_robots.poses.logs.log import TrailLog
from tmesh_robots.poses.logs.pyfg import parse_pyfg
from tmesh_robots.poses.logs.roster import name_fixed_radio
from tmesh_robots.poses.logs.tables import holds_trails, mark_measuring, read_tables
from tmesh_robots.poses.replay import are_bags

_TABLE_OPTIONS = ("where", "ignore", "rename", "titles", "angles", "radios", "axes")
_TRAIL_OPTIONS = ("sensor", "drift", "flat", "antenna", "step")


def read_trails(
    path: Path | str | Sequence[Path | str],
    options: ReadOptions | None = None,
    topics: str | Sequence[str] = (),
) -> TrailLog:
    """Read robots' odometry, ranges and sightings from ROS bags, a PyFG file or tables with times.

    `topics` are the names or patterns that a bag is read from; by default, all.

    Raises
    ------
    InvalidInput
        For a bad or ambiguous file, with the line, the cause and the fix.

    Examples
    --------
    >>> log = read_trails("examples/robots/trails.csv")  # doctest: +SKIP
    >>> fused = None
    >>> for trails in log.replay(log.list_ticks(5)):  # doctest: +SKIP
    ...     fused = tmesh.fuse(trails, previous=fused)
    """
    options, topics = options or ReadOptions(), [topics] if isinstance(topics, str) else topics
    if are_bags(paths := list_paths(path), options, topics):
        return _read_log(partial(read_bag_trails, paths, topics), options)
    return _interpret(_open_files(paths, options), options)


def find_trails(paths: Sequence[Path], options: ReadOptions) -> TrailLog | None:
    """Read files as `read_trails` does, but return None unless they clearly hold trails."""
    try:
        files = _open_files(paths, options)
        if isinstance(files, list) and not holds_trails(files, options):
            return None
    except InvalidInput:
        return None
    return _interpret(files, options)


@collect_seldom()
def _open_files(paths: Sequence[Path], options: ReadOptions) -> tuple[Path, str] | list[Table]:
    """Return the path and text of a PyFG file, or the tables' selected rows and columns."""
    graphs = []

    def parse(path: Path, text: str) -> Table | None:
        if is_pyfg(text) or path.name.lower().endswith((".pyfg", ".pyfg.gz")):
            if not is_one_file(paths):
                raise blame_file(path, "a PyFG file holds a whole log; give no other file")
            graphs.append((path, text))
            return None
        if is_g2o(path, text):
            raise blame_file(path, "a pose graph has no times; give --kind map")
        if options.titles and not is_one_file(paths):  # a table with a usable header keeps it
            with contextlib.suppress(InvalidInput):
                table = parse_delimited(path, text, KNOWN_KEYS)
                if table.is_log and all(mark_measuring([table])):
                    return table
        return parse_delimited(path, text, KNOWN_KEYS, options.titles)

    tables = []
    for table, filters in open_tables(paths, replace(options, by=()), parse, needs_times=True):
        for column, cell in filters.items():
            table = table.keep_rows(column, cell)
        tables.append(table.drop_columns(filters))
    return graphs[0] if graphs else _drop_other_tables(tables, paths)


def _drop_other_tables(tables: list[Table], named: Sequence[Path]) -> list[Table]:
    """Leave out a folder's tables of other things, such as a battery's voltage, with a note."""
    if all(table.path in named for table in tables):
        return tables
    marks = zip(tables, mark_measuring(tables), strict=True)
    kept = [table for table, is_measuring in marks if table.path in named or is_measuring]
    for path in sorted({table.path for table in tables} - {table.path for table in kept}):
        for table in kept:
            table.add_note(f"not read: {path}: it has no odometry or measurement (see --rename)")
    return kept or tables


@collect_seldom()
def _interpret(files: tuple[Path, str] | list[Table], options: ReadOptions) -> TrailLog:
    if options.by or options.columns:
        raise InvalidInput("a log of trails takes --where and --ignore, not --by or --columns")
    if isinstance(files, list):
        return _read_log(partial(read_tables, files), options)
    if given := [name for name in _TABLE_OPTIONS if getattr(options, name)]:
        raise blame_file(files[0], f"--{given[0]} is for tables, and this is a PyFG file")
    return _read_log(lambda *_: parse_pyfg(*files), options)


def _read_log(
    read: Callable[[ReadOptions, Collection[str]], TrailLog], options: ReadOptions
) -> TrailLog:
    """Call a source's reader with the ids of the anchors, and apply the options to its log."""
    if options.anchors is None:
        return reconcile_log(_apply_options(read(options, ()), options))
    anchors, notes = read_anchors(path := Path(options.anchors))
    log = read(options, anchors)
    if robots := sort_ids(name for name in anchors.keys() & log.names if not name.isdigit()):
        raise blame_file(path, f"anchors have the ids of robots: {list_names(robots)}; rename them")
    anchors = {name_fixed_radio(name, log.names): point for name, point in anchors.items()}
    targets = {entry.target for entry in log.entries} - {"", *log.names}
    if targets.isdisjoint(anchors):
        fix = f"use the ids {list_names(sort_ids(targets))}" if targets else "leave out --anchors"
        if not log.entries[0].line:
            fix += ", or see --ranges and --range-fields peer=FIELD"
        elif log.unused:
            fix += f", or --rename the ranges or their targets among {list_names(log.unused)}"
        raise blame_file(path, f"no robot measures any of these anchors; {fix}")
    # The table may lie in the log's folder, whose reader skips it.
    earlier = [note for note in log.notes if not note.startswith(f"not read: {path}:")]
    log = replace(log, anchors={**log.anchors, **anchors}, notes=earlier + notes)
    return reconcile_log(_apply_options(log, options))


def _apply_options(log: TrailLog, options: ReadOptions) -> TrailLog:
    targets = {entry.target for entry in log.entries} - {""}
    check_spellings(log.entries[0].path, "ids", {*log.names, *targets, *log.anchors})
    notes = list(log.notes)
    if log.anchors:
        notes.append(f"surveyed anchors: {list_names(sort_ids(log.anchors))}")
    if are_raised := any(z for _, _, z in log.anchors.values()):
        if options.flat:
            notes.append("with --flat, the robots drive at z = 0; --antenna raises their radios")
        elif log.flat and options.flat is None:
            notes.append("only the anchors have heights; for robots at z = 0, use --flat")
        log = replace(log, flat=False)
    if log.sensor and not options.sensor:
        fields = f"metres={log.sensor.metres:g},range_share=0,bearing_degrees=0"
        notes.append(f"the file's covariances give --sensor {fields}")
    if log.drift and not options.drift:
        fields = f"metres={log.drift.metres:g},degrees={log.drift.degrees:g}"
        notes.append(f"the file's covariances give --drift {fields}")
    if log.flat and options.flat is None:
        notes.append("nothing has a height, so all lies in one plane; if not, use --no-flat")
    elif options.flat is None and not are_raised and stays_level(log.entries):
        notes.append("no robot climbs; if they share one floor, use --flat")
        log = replace(log, may_be_flat=stays_low(log.entries))
    stated = {name: getattr(options, name) for name in _TRAIL_OPTIONS}
    return replace(log, notes=notes, **{k: v for k, v in stated.items() if v is not None})
