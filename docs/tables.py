"""Measured tables of the pages: `make tables` measures them again.

In a page, an indented command such as `tmesh measure area` stands directly before a table with
rows that it prints. The page chooses the rows and the titles. docs/tables.json stores all rows of
each command, with the release, the commit and the processor. A caption below the table names the
release and the processor. A test fails while a page shows other rows, or another caption.

Each selector chooses commands: `area` all tables of `tmesh measure area`, `"tmesh measure area"`
exactly that command, and any other text the commands that contain it. Commands on public data read
the folder that the environment variable TMESH_DATA names. Several processes may measure at once.
"""

import argparse
import json
import os
import platform
import re
import shlex
import subprocess
import sys
import tomllib
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import TypedDict

from tmesh.cli.entry import guarded
from tmesh.support.errors import InvalidInput, ToolError
from tmesh.support.files import write_text
from tmesh.support.locks import lock_file

DOCS = Path(__file__).parent
STORE = "tables.json"

#: A table with its command and its caption. A backslash at its end continues a command's line.
TABLE = re.compile(
    r"^    (?P<command>(?:tmesh|python -m) (?:.*\\\n)*.+)\n\n(?P<table>(?:\|.*(?:\n|\Z))+)"
    r"(?:\n\*Measured with .*\*(?:\n|\Z))?",
    re.MULTILINE,
)


class Measurement(TypedDict):
    """What the store keeps of one command."""

    release: str
    commit: str
    processor: str
    rows: list[str]


def run_command(command: str, folder: Path) -> str:
    """Return the output of a command. `python` and `tmesh` are those of this interpreter."""
    name, *arguments = map(os.path.expandvars, shlex.split(command))
    tools = {"python": Path(sys.executable), "tmesh": Path(sys.executable).with_name("tmesh")}
    words = [tools.get(name, name), *arguments]
    process = subprocess.run(words, cwd=folder, stdout=subprocess.PIPE)
    if process.returncode:
        raise ToolError(f"`{command}` failed with status {process.returncode}")
    return process.stdout.decode()


def measure_command(command: str, root: Path) -> Measurement:
    """Run a command, and return its rows with their origin."""
    return {
        "release": read_version(),
        "commit": describe_commit(root),
        "processor": describe_processor(),
        "rows": [line for line in run_command(command, root).splitlines() if line.startswith("| ")],
    }


def read_version() -> str:
    """Return the version of this checkout."""
    settings = tomllib.loads((DOCS.parent / "pyproject.toml").read_text(encoding="utf-8"))
    return str(settings["project"]["version"])


def describe_processor(cpuinfo: Path = Path("/proc/cpuinfo")) -> str:
    """Name the processor's model as Linux reports it, or else its architecture."""
    text = cpuinfo.read_text(encoding="utf-8") if cpuinfo.exists() else ""
    model = re.search(r"^model name\s*: (.+)", text, re.MULTILINE)
    if model is None:
        return platform.machine()
    name = re.sub(r"\((?:R|TM)\)| Processor| CPU", "", model[1])
    clock = re.search(r"^cpu MHz\s*: ([\d.]+)", text, re.MULTILINE)
    if clock and not re.search(r"\d", name):  # a virtual machine may hide the model's number
        return f"{name} at {round(float(clock[1]) / 1000, 2):g} GHz"
    return re.sub(r"@ ([\d.]+)GHz", lambda rated: f"at {float(rated[1]):g} GHz", name)


def describe_commit(root: Path) -> str:
    """Name the present commit, with a + if the measured code has uncommitted changes."""
    commit = run_command("git rev-parse --short=10 HEAD", root).strip()
    changes = run_command("git status --porcelain -- hw sim sw extras tests", root)
    return commit + ("+" if changes else "")


def strip_figures(row: str) -> str:
    """Return the label of a row: the row without the figures at its end, but with their bars.

    The first cell always stays.
    """
    figures = r"(?<!^)(\| ([\d,.–−]+|inf) )+\|$"
    return re.sub(figures, lambda match: "|" * match[0].count("|"), row)


def list_pages(docs: Path) -> Iterator[Path]:
    """Yield all pages with measured tables, also those of the extras' manuals."""
    for page in sorted([*docs.glob("*.md"), *docs.parent.glob("extras/*/docs/*.md")]):
        if TABLE.search(page.read_text(encoding="utf-8")):
            yield page


def join_command(table: re.Match[str]) -> str:
    """Return the command of a table in one line."""
    return " ".join(table["command"].replace("\\\n", " ").split())


def list_commands(docs: Path) -> list[str]:
    """Return the command of each table once, in the order of the pages."""
    texts = (page.read_text(encoding="utf-8") for page in list_pages(docs))
    return [*{join_command(table): 0 for text in texts for table in TABLE.finditer(text)}]


def find_row(shown: str, rows: Sequence[str], owner: str) -> str:
    """Return the one of `rows` that has the label of `shown`, or raise `InvalidInput`."""
    matches = [row for row in rows if strip_figures(row) == strip_figures(shown)]
    if len(matches) != 1:
        count = f"{len(matches)} rows" if matches else "no row"
        raise InvalidInput(f"{owner} has {count} like {shown}")
    return matches[0]


def replace_rows(text: str, measurements: dict[str, Measurement]) -> str:
    """Return a page with the figures and captions of `measurements`, which are given by command.

    Raises `InvalidInput` unless each label occurs once in its table, and once in its command.
    """

    def replace_table(table: re.Match[str]) -> str:
        command, (titles, line, *shown) = join_command(table), table["table"].splitlines()
        if command not in measurements:
            return table[0]
        for row in shown:
            find_row(row, shown, f"the table of `{command}`")
        measurement = measurements[command]
        rows = (find_row(row, measurement["rows"], f"`{command}`") for row in shown)
        caption = "*Measured with T-MESH {release}. Processor: {processor}.*".format(**measurement)
        return "\n".join([f"    {table['command']}\n", titles, line, *rows, "", caption, ""])

    return TABLE.sub(replace_table, text)


def name_command(command: str) -> str:
    """Return the name of a command, without `tmesh` and without its group."""
    return next(word for word in command.split() if word not in ("tmesh", "measure", "check"))


def select_commands(commands: Collection[str], selectors: Sequence[str]) -> list[str]:
    """Return the commands that any selector names, or all of them without a selector."""
    selected = set[str]()
    for selector in selectors:
        # Whole names go first: `start` must not also measure a command with `--restart`.
        matches = [command for command in commands if selector in (command, name_command(command))]
        matches = matches or [command for command in commands if selector in command]
        if not matches:
            names = ", ".join(sorted(set(map(name_command, commands))))
            raise InvalidInput(f"no table's command contains {selector!r}; pages have {names}")
        selected.update(matches)
    return [command for command in commands if command in selected or not selectors]


def read_store(path: Path) -> dict[str, Measurement]:
    """Return the measurements of a store, by command."""
    return dict(json.loads(path.read_text(encoding="utf-8")))


@contextmanager
def lock_folder(folder: Path) -> Iterator[None]:
    """Make other processes that record measurements in `folder` wait."""
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        lock_file(descriptor)
        yield
    finally:
        os.close(descriptor)


def record_measurements(docs: Path, measurements: dict[str, Measurement]) -> None:
    """Write measurements to the store, and then to the pages. A refused row thus loses none."""
    with lock_folder(docs):
        stored = read_store(docs / STORE) | measurements
        shown = {command: stored[command] for command in list_commands(docs) if command in stored}
        write_text(docs / STORE, json.dumps(shown, indent=1, ensure_ascii=False) + "\n")
        for page in list_pages(docs):
            old_text = page.read_text(encoding="utf-8")
            if (new_text := replace_rows(old_text, measurements)) != old_text:
                write_text(page, new_text)


def measure_tables(docs: Path, selectors: Sequence[str]) -> None:
    """Run the selected commands, and record the rows of each as soon as it ends."""
    for command in select_commands(list_commands(docs), selectors):
        record_measurements(docs, {command: measure_command(command, docs.parent.resolve())})


def copy_tables(docs: Path, selectors: Sequence[str], store: Path) -> None:
    """Record what `store` holds of the selected commands, and run none."""
    stored, commands = read_store(store), select_commands(list_commands(docs), selectors)
    record_measurements(docs, {name: stored[name] for name in commands if name in stored})
    if missing := [name for name in commands if name not in stored]:
        raise InvalidInput(f"{store} lacks `{'`, `'.join(missing)}`")


def list_stale_tables(docs: Path, selectors: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Yield each selected command that an earlier release has measured, with that release.

    A version under development counts as the release that it becomes.
    """
    stored = read_store(docs / STORE)
    present, _, _ = read_version().partition(".dev")
    for command in select_commands(stored, selectors):
        release = stored[command]["release"]
        if release.partition(".dev")[0] != present:
            yield command, release


def main() -> None:
    """Measure the tables that the arguments select, copy them from a store, or list stale ones."""
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("selectors", nargs="*")
    parser.add_argument("--stored", type=Path, help="take the rows from this tables.json")
    parser.add_argument("--stale", action="store_true", help="list earlier releases' tables")
    # A selector may be an option of a measured command, such as `--soc`.
    arguments, options = parser.parse_known_args()
    if arguments.stale:
        for command, release in list_stale_tables(DOCS, arguments.selectors + options):
            print(f"{command}\n    it was measured with T-MESH {release}")
    elif arguments.stored:
        copy_tables(DOCS, arguments.selectors + options, arguments.stored)
    else:
        measure_tables(DOCS, arguments.selectors + options)


if __name__ == "__main__":
    sys.exit(guarded(main))
