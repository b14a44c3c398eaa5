"""Opens the files and folders that a user names, and applies the options on their columns."""

import contextlib
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import replace
from fnmatch import fnmatchcase
from pathlib import Path

from tmesh.formats.messages import EmptyTable, blame_file, list_names
from tmesh.formats.options import ReadOptions
from tmesh.formats.tables.exports import apply_conventions
from tmesh.formats.tables.flags import find_flags
from tmesh.formats.tables.quantities import list_altitudes
from tmesh.formats.tables.table import Column, Table
from tmesh.formats.tables.times import has_times
from tmesh.formats.text import read_text
from tmesh.support.errors import InvalidInput
from tmesh.support.files import named

_TABLE_NAME = re.compile(r"(?i).*\.(csv|tsv|txt|tum|dat|log|jsonl?|ndjson|xlsx|g2o|pyfg)(\.gz)?")

#: In a folder, a file with such a name may hold prose or settings instead of a table.
_ANY_CONTENT = re.compile(r"(?i)\.(txt|dat|log|json)(\.gz)?$")

#: The name of a file, without endings such as ``.csv.gz``.
_STEM = re.compile(r"(.+?)(\.[A-Za-z]\w{0,4})*")


def list_folder(folder: Path) -> tuple[list[Path], list[Path]]:
    """List the tables in a folder and in its folders, and all other entries but hidden ones."""
    with named(folder):
        entries = sorted(
            entry
            for child in folder.iterdir()
            for entry in (child.iterdir() if child.is_dir() else [child])
            if not (child.name.startswith(".") or entry.name.startswith((".", "~$")))
        )
    tables = [entry for entry in entries if _TABLE_NAME.fullmatch(entry.name) and entry.is_file()]
    return tables, sorted({*entries} - {*tables})


def open_tables(
    paths: Sequence[Path],
    options: ReadOptions,
    parse: Callable[[Path, str], Table | None],
    needs_times: bool,
) -> Iterator[tuple[Table, dict[Column, str]]]:
    """Yield each file's table with its flags, and the cells that `options.where` wants in it.

    An option applies to each table that has its column. Empty files are left out, and so are the
    files of a folder that hold no table; the tables' notes name them once all are read. Raises
    `InvalidInput` for any other bad file, and for an option that fits no table. Only the robots'
    logs are read with `needs_times`, and only they may be torn.
    """
    files, omissions = _list_files(paths)
    unmatched = dict.fromkeys([*options.rename, *options.where, *options.ignore])
    headers, errors = list[Table](), list[InvalidInput]()
    for path in files:
        try:
            if (table := parse(path, read_text(path, may_be_torn=needs_times))) is None:
                continue
        except InvalidInput as error:
            is_table = path in paths or not _ANY_CONTENT.search(path.name)
            if is_table and not isinstance(error, EmptyTable):
                raise
            errors.append(error)
            continue
        table, filters = _apply_options(table, options, unmatched, is_alone=len(files) == 1)
        if needs_times and not table.is_log and path not in paths:
            errors.append(blame_file(path, "it has no times"))
            continue
        headers.append(replace(table, rows=[]))  # a caller may keep only some of the rows
        yield table, filters
    if errors and not headers:
        raise errors[0]
    omissions += [f"not read: {str(error).split('; ')[0]}" for error in errors]
    for header in headers:
        header.notes.extend(omissions)
        for name in unmatched:
            header.match_columns(name)


def _list_files(paths: Sequence[Path]) -> tuple[list[Path], list[str]]:
    """Replace each folder by its tables, and each further name of a file by nothing."""
    files, notes = dict[Path, Path](), []
    for path in paths:
        tables, others = list_folder(path) if path.is_dir() else ([path], [])
        if not tables:
            raise blame_file(path, "this folder has no table or bag; name the files themselves")
        if others:
            notes.append(f"{path}: not read: {list_names([other.name for other in others])}")
        for table in tables:
            files.setdefault(table.resolve() if table.is_file() else table, table)
    return [*files.values()], notes


def _apply_options(
    table: Table, options: ReadOptions, unmatched: dict[str, None], is_alone: bool
) -> tuple[Table, dict[Column, str]]:
    def select(names: Iterable[str]) -> Iterator[tuple[str, str]]:
        """Yield each name that fits this table, and its title. FILE:TITLE fits only that file."""
        for name in names:
            file, _, title = name.partition(":")
            title = title if title and fnmatchcase(table.path.name, Path(file).name) else name
            with contextlib.suppress(*[InvalidInput] * (not is_alone)):
                table.match_columns(title)
                unmatched.pop(name, None)
                yield name, title

    table = table.rename_columns({old: options.rename[n] for n, old in select(options.rename)})
    table = apply_conventions(table, options.angles)
    table = replace(table, is_log=table.is_log or has_times(table.columns))
    filters = {table.require_column(title): options.where[n] for n, title in select(options.where)}
    selecting = {*filters, *map(table.require_column, options.by)}
    ignored = {each for _, title in select(options.ignore) for each in table.match_columns(title)}
    # Another heading or altitude would take the place of an ignored one.
    if any(column.key == "yaw" for column in ignored):
        ignored |= {column for column in table.columns if column.key in ("heading", "hdg", "psi")}
    if any(column.key.startswith("alt") for column in ignored):
        ignored |= {*list_altitudes(table.columns)}
    table = table.drop_columns(ignored - selecting)
    return replace(table, flags=find_flags(table.drop_columns(selecting))), filters


def merge_notes(notes: Mapping[Path, Sequence[str]]) -> list[str]:
    """Join the notes of several files. One that not all of them have starts with its file."""
    shared = set.intersection(*map(set, notes.values()))
    merged = (n if n in shared else f"{path}: {n}" for path, own in notes.items() for n in own)
    return [*dict.fromkeys(merged)]


def name_robots(paths: Sequence[Path], ids: Set[str]) -> dict[Path, str]:
    """Name each file's robot after the file, or after its folder if the files' names repeat.

    If that name holds just one of the `ids` as a word, as ``uav2_odom`` holds ``2``, the id wins.
    """
    labels = [match[1] if (match := _STEM.fullmatch(path.name)) else path.name for path in paths]
    if len(set(labels)) < len(labels):  # the nearest folders that differ, as in uav2/logs/odom.csv
        levels = zip(*(path.absolute().parts[-2::-1] for path in paths), strict=False)
        labels = next((list(level) for level in levels if len(set(level)) > 1), labels)
    names = {}
    for path, label in zip(paths, labels, strict=True):
        cuts = [0, *(word.end() for word in re.finditer(r"\d+|[^\W\d_]+|.", label))]
        held = ids & {label[start:end] for start in cuts for end in cuts}
        names[path] = label if label in held or len(held) != 1 else min(held)
    return names
