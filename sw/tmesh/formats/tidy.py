"""Reading and writing tidy data: CSV or Parquet files with one row for each run."""

import csv
import importlib.util
import io
import itertools
from collections import defaultdict
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, TextIO

from tmesh.support.errors import InvalidInput, ToolError
from tmesh.support.extras import suggest_install
from tmesh.support.files import check_writable, decode_text, named, replacing
from tmesh.support.text import protect_cell

if TYPE_CHECKING:
    import pandas


def check_runs(path: Path) -> None:
    """Refuse a path that `write_runs` cannot write, before a long command starts."""
    if path.suffix == ".parquet" and importlib.util.find_spec("pyarrow") is None:
        raise ToolError(f"Parquet needs pyarrow: {suggest_install('parquet')}")
    check_writable(path)


def write_runs(path: Path | str, rows: Iterable[Mapping[str, Any]]) -> None:
    """Write `rows` to a file: Parquet if `path` ends in ``.parquet``, and otherwise CSV.

    All rows must have the same keys, which become the column titles.
    """
    path = Path(path)
    if path.suffix != ".parquet":
        with replacing(path) as new, new.open("w", encoding="utf-8", errors="replace") as file:
            _write_csv(file, rows)
        return
    import pyarrow.parquet

    columns = defaultdict[str, list[Any]](list)  # a fraction of the memory of all rows
    for row in rows:
        for title, value in row.items():
            columns[title].append(value)
    with replacing(path) as new:
        pyarrow.parquet.write_table(pyarrow.table(columns), new)


def load_runs(path: str | Path) -> "pandas.DataFrame":
    """Read the runs of `tmesh campaign` or `tmesh protocols`, from CSV or Parquet.

    Raises `FileError` if the file cannot be read, and `InvalidInput` if it holds no table.
    """
    import pandas

    path = Path(path)
    with named(path):
        text = None if path.suffix == ".parquet" else decode_text(path, path.read_bytes())
        try:
            return pandas.read_parquet(path) if text is None else pandas.read_csv(io.StringIO(text))
        except ValueError as error:
            raise InvalidInput(f"{path}: {error}") from None


def _write_csv(file: TextIO, rows: Iterable[Mapping[str, Any]]) -> None:
    rest = iter(rows)
    first = next(rest)
    writer = csv.DictWriter(file, list(first), lineterminator="\n")
    writer.writerow({key: protect_cell(key) for key in first})
    for row in itertools.chain([first], rest):
        writer.writerow({key: protect_cell(cell) for key, cell in row.items()})
