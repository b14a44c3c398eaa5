"""Tidy data: a file with a line for each run, which pandas, R and spreadsheets read."""

import csv
import importlib.util
import io
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from tmesh.errors import InvalidInput, ToolError
from tmesh.extras import suggest_install
from tmesh.files import check_writable, named, replacing, write_text

if TYPE_CHECKING:
    import pandas


def check_runs(path: Path) -> None:
    """Refuse a path that `write_runs` cannot write, before a long command starts."""
    if path.suffix == ".parquet" and importlib.util.find_spec("pyarrow") is None:
        raise ToolError(f"Parquet needs pyarrow: {suggest_install('parquet')}")
    check_writable(path)


def write_runs(path: Path, rows: Sequence[Mapping[str, Any]]) -> None:
    """Write rows with the same keys: as Parquet to a file that ends in ``.parquet``, and otherwise
    as CSV."""
    if path.suffix != ".parquet":
        write_text(path, as_csv(rows))
        return
    import pyarrow.parquet

    with replacing(path) as new:
        pyarrow.parquet.write_table(pyarrow.Table.from_pylist(list(rows)), new)


def load_runs(path: str | Path) -> "pandas.DataFrame":
    """Read the runs of `tmesh campaign` or `tmesh protocols`, from CSV or Parquet.

    Raises `FileError` if the file cannot be read, and `InvalidInput` if it holds no table.
    """
    import pandas

    path = Path(path)
    with named(path):
        try:
            if path.suffix == ".parquet":
                return pandas.read_parquet(path)
            return pandas.read_csv(path)
        except ValueError as error:
            raise InvalidInput(f"{path}: {error}") from None


def as_csv(rows: Sequence[Mapping[str, Any]]) -> str:
    """The text of a CSV file."""
    text = io.StringIO()
    writer = csv.DictWriter(text, list(rows[0]), lineterminator="\n")
    writer.writeheader()
    writer.writerows(rows)
    return text.getvalue()
