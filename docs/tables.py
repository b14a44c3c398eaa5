"""Measured tables of the pages: `make tables` measures them again.

In a page, an indented command such as `tmesh measure area` stands directly before a table with
rows that it prints. The page chooses the rows and the titles. docs/tables.json stores the rows of
each command with the commit that was measured. A test fails while a page shows other rows.

Each argument selects commands: `area` all tables of `tmesh measure area`, `"tmesh measure area"`
exactly that command, and any other text the commands that contain it. Commands on public data read
the folder that the environment variable TMESH_DATA names.
"""

import json
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path

from tmesh.cli.entry import guarded
from tmesh.support.errors import InvalidInput, ToolError
from tmesh.support.files import write_text

DOCS = Path(__file__).parent
STORE = "tables.json"

#: A table with its command, which may have several lines.
TABLE = re.compile(
    r"^    (?P<command>tmesh (?:[^\\\n]|\\\n)+)\n\n(?P<table>(?:\|.*(?:\n|\Z))+)", re.MULTILINE
)


def run_command(command: str, folder: Path) -> str:
    """Return the output of a command. `tmesh` is the one beside this interpreter."""
    name, *arguments = map(os.path.expandvars, shlex.split(command))
    tool = Path(sys.executable).with_name(name) if name == "tmesh" else name
    process = subprocess.run([tool, *arguments], cwd=folder, stdout=subprocess.PIPE)
    if process.returncode:
        raise ToolError(f"`{command}` failed with status {process.returncode}")
    return process.stdout.decode()


def describe_commit(root: Path) -> str:
    """Name the present commit, with a + if the measured code has uncommitted changes."""
    commit = run_command("git rev-parse --short=10 HEAD", root).strip()
    return commit + ("+" if run_command("git status --porcelain -- hw sim sw", root) else "")


def strip_figures(row: str) -> str:
    """Return the label of a row: the row without the figures at its end, but with their bars."""
    return re.sub(r"(\| [\d,.–−]+ )+\|$", lambda figures: "|" * figures[0].count("|"), row)


def list_pages(docs: Path) -> Iterator[Path]:
    """Yield all pages with measured tables."""
    for page in sorted(docs.glob("*.md")):
        if TABLE.search(page.read_text(encoding="utf-8")):
            yield page


def join_command(table: re.Match[str]) -> str:
    """Return the command of a table in one line."""
    return " ".join(table["command"].replace("\\\n", " ").split())


def collect_labels(docs: Path) -> dict[str, set[str]]:
    """Return the labels of the rows that the pages show, by command."""
    labels: dict[str, set[str]] = {}
    for page in list_pages(docs):
        for table in TABLE.finditer(page.read_text(encoding="utf-8")):
            rows = table["table"].splitlines()[2:]
            labels.setdefault(join_command(table), set()).update(map(strip_figures, rows))
    return labels


def replace_rows(text: str, rows: dict[str, list[str]]) -> str:
    """Return a page with the figures of `rows`, which are given by command.

    Raises `InvalidInput` if the page shows a row that its command does not have.
    """

    def replace_table(table: re.Match[str]) -> str:
        command, (titles, line, *old_rows) = join_command(table), table["table"].splitlines()
        if command not in rows:
            return table[0]
        by_label = {strip_figures(row): row for row in rows[command]}
        for row in old_rows:
            if strip_figures(row) not in by_label:
                raise InvalidInput(f"`{command}` has no row like {row}")
        new_rows = (by_label[strip_figures(row)] for row in old_rows)
        return "\n".join([f"    {table['command']}\n", titles, line, *new_rows, ""])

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


def measure_tables(docs: Path, selectors: Sequence[str]) -> None:
    """Run the selected commands, and write the rows of each to the store and the pages."""
    labels, store = collect_labels(docs), docs / STORE
    for command in select_commands(labels, selectors):
        commit = describe_commit(docs.parent)
        lines = run_command(command, docs.parent).splitlines()
        rows = [line for line in lines if strip_figures(line) in labels[command]]
        # A command may run for an hour, while pages and other tables change. So read them now.
        tables = json.loads(store.read_text(encoding="utf-8")) if store.exists() else {}
        tables[command] = {"commit": commit, "rows": rows}
        shown = {name: tables[name] for name in collect_labels(docs) if name in tables}
        write_text(store, json.dumps(shown, indent=1, ensure_ascii=False) + "\n")
        for page in list_pages(docs):
            old_text = page.read_text(encoding="utf-8")
            if (new_text := replace_rows(old_text, {command: rows})) != old_text:
                write_text(page, new_text)


if __name__ == "__main__":
    sys.exit(guarded(lambda: measure_tables(DOCS, sys.argv[1:])))
