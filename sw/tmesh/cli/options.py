"""Options that several commands have, and the ways to show and write results."""

import contextlib
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Annotated

import typer
from rich.console import Console

from tmesh.cli.entry import Interrupted
from tmesh.files import check_writable, write_text

console, notes = Console(), Console(stderr=True)

JsonPath = Annotated[Path | None, typer.Option("--json", help="Write machine-readable results.")]
AsJson = Annotated[bool, typer.Option("--json", help="Print each result as a line of JSON.")]
Seed = Annotated[int, typer.Option(min=0, help="Seed of all random numbers.")]
Seeds = Annotated[int, typer.Option(min=1, help="Runs, each with another seed.")]


@contextlib.contextmanager
def resumable(path: Path) -> Iterator[None]:
    """Ctrl-C names the file that keeps finished runs."""
    try:
        yield
    except KeyboardInterrupt:
        kept = f"finished runs are in {path}, and the same command continues"
        raise Interrupted(kept) from None


def check_outputs(*paths: Path | None) -> None:
    """Refuse a path that cannot be written before a long command starts."""
    for path in paths:
        if path is not None:
            check_writable(path)


def write_json(path: Path | None, values: object) -> None:
    """Write results, if the user wants them. Call it before printing, which may fail."""
    if path is not None:
        write_text(path, json.dumps(values, indent=2, ensure_ascii=False) + "\n")
