"""Opens the files of a log of trails, and applies the user's options."""

import contextlib
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path

from tmesh.formats.delimited import parse_delimited
from tmesh.formats.evidence import ReadOptions, list_paths
from tmesh.formats.exports import apply_conventions
from tmesh.formats.g2o import is_g2o, is_pyfg
from tmesh.formats.layouts import KNOWN_KEYS
from tmesh.formats.messages import blame_file
from tmesh.formats.table import Table
from tmesh.formats.text import read_text
from tmesh.formats.trails.log import TrailLog
from tmesh.formats.trails.pyfg import parse_pyfg
from tmesh.formats.trails.tables import holds_trails, read_tables
from tmesh.support.errors import InvalidInput
from tmesh.support.garbage import collect_seldom

_TABLE_OPTIONS = ("where", "ignore", "rename", "titles", "angles")
_TRAIL_OPTIONS = ("sensor", "drift", "flat", "antenna", "step")


def read_trails(
    path: Path | str | Sequence[Path | str], options: ReadOptions | None = None
) -> TrailLog:
    """Read robots' odometry, ranges and sightings from a PyFG file, or from tables with times.

    Raises
    ------
    InvalidInput
        For a bad or ambiguous file, with the line, the cause and the fix.

    Examples
    --------
    >>> log = read_trails("examples/trails.csv")  # doctest: +SKIP
    >>> maps = [tmesh.fuse(trails) for trails in log.replay(log.list_ticks(5))]  # doctest: +SKIP
    """
    options = options or ReadOptions()
    return _interpret(_open_files(list_paths(path), options), options)


def find_trails(paths: Sequence[Path], options: ReadOptions) -> TrailLog | None:
    """Read files as `read_trails` does, but return None unless they clearly hold trails."""
    try:
        files = _open_files(paths, options)
        if isinstance(files, list) and not holds_trails(files):
            return None
    except InvalidInput:
        return None
    return _interpret(files, options)


@collect_seldom()
def _open_files(paths: Sequence[Path], options: ReadOptions) -> tuple[Path, str] | list[Table]:
    """Return the path and text of a PyFG file, or the tables' selected rows and columns."""
    tables = []
    for path in dict.fromkeys(paths):
        text = read_text(path)
        if is_pyfg(text) or path.name.lower().endswith((".pyfg", ".pyfg.gz")):
            if len(paths) > 1:
                raise blame_file(path, "a PyFG file holds a whole log; give no other file")
            return path, text
        if is_g2o(path, text):
            raise blame_file(path, "a pose graph has no times; give --kind map")
        tables.append(parse_delimited(path, text, KNOWN_KEYS, options.titles))
    for index, old_titles in enumerate(_share_out(tables, options.rename)):
        renamed = tables[index].rename_columns({old: options.rename[old] for old in old_titles})
        tables[index] = apply_conventions(renamed, options.angles)
    for index, names in enumerate(_share_out(tables, options.where)):
        for name in names:
            column = tables[index].require_column(name)
            kept = tables[index].keep_rows(column, options.where[name])
            tables[index] = kept.drop_columns([column])
    return [
        table.drop_columns(column for name in names for column in table.match_columns(name))
        for table, names in zip(tables, _share_out(tables, options.ignore), strict=True)
    ]


def _share_out(tables: Sequence[Table], names: Iterable[str]) -> list[list[str]]:
    """List for each table the `names` of columns that it has. Refuse a name that none has."""
    shares: list[list[str]] = [[] for _ in tables]
    for name in names:
        for table, share in zip(tables, shares, strict=True):
            with contextlib.suppress(InvalidInput):
                table.match_columns(name)
                share.append(name)
        if not any(name in share for share in shares):
            tables[0].match_columns(name)
    return shares


@collect_seldom()
def _interpret(files: tuple[Path, str] | list[Table], options: ReadOptions) -> TrailLog:
    if options.by or options.columns:
        raise InvalidInput("a log of trails takes --where and --ignore, not --by or --columns")
    if isinstance(files, list):
        log = read_tables(files, options.angles)
    elif given := [name for name in _TABLE_OPTIONS if getattr(options, name)]:
        raise blame_file(files[0], f"--{given[0]} is for tables, and this is a PyFG file")
    else:
        log = parse_pyfg(*files)
    notes = list(log.notes)
    if log.sensor and not options.sensor:
        fields = f"metres={log.sensor.metres:g},range_share=0,bearing_degrees=0"
        notes.append(f"the file's covariances give --sensor {fields}")
    if log.drift and not options.drift:
        fields = f"metres={log.drift.metres:g},degrees={log.drift.degrees:g}"
        notes.append(f"the file's covariances give --drift {fields}")
    if log.flat and options.flat is None:
        notes.append("nothing has a height, so all lies in one plane; if not, use --no-flat")
    stated = {name: getattr(options, name) for name in _TRAIL_OPTIONS}
    return replace(log, notes=notes, **{k: v for k, v in stated.items() if v is not None})
