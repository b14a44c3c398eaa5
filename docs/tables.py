"""Measured tables of the pages: `make tables` measures them again.

In a page, an indented command such as `tmesh area` stands directly before a table with rows that
it prints. The page chooses the rows and the titles. All rows are in docs/tables.json, with a digest
of the code behind them. `make check` fails while a page has other rows, and while the
digest is another one.
"""

import functools
import hashlib
import json
import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from importlib.metadata import version
from pathlib import Path

from tmesh.cli.entry import guarded
from tmesh.errors import InvalidInput
from tmesh.files import write_text
from tmesh_hw.digest import SOURCES, TOOLS

ROOT = Path(__file__).parents[1]
FILE = ROOT / "docs" / "tables.json"

#: Code of the circuits.
GATEWARE = tuple(
    f"{'hw' if source.startswith('tmesh_hw') else 'sw'}/{source}" for source in SOURCES
)

#: The part that only blocks for an ASIC depend on.
ASIC = "hw/tmesh_hw/vendor/sg13g2.py"

#: Files that do not count as a part of their folder. No table depends on boards, on the model of
#: packets, or on the descriptions beside exported Verilog. Only `asic` depends on the others.
APART = {
    *(ROOT / "hw/tmesh_hw/boards").glob("*.py"),
    ROOT / ASIC,
    ROOT / "sw/tmesh/golden/engine.py",
    ROOT / "hw/tmesh_hw/ip/design.py",
    ROOT / "hw/tmesh_hw/ip/pace.py",
    ROOT / "hw/tmesh_hw/yosys.py",
}

#: Integer models of the arithmetic.
MODELS = ("sw/tmesh/golden", "sw/tmesh/numeric")

#: Code that the figures of a command depend on. Seconds are those of one machine at one time, so
#: they depend on what is measured alone.
CODE = {
    "accuracy": (*MODELS, "sim/tmesh_sim/accuracy.py"),
    "area": GATEWARE,
    "asic": (
        *GATEWARE,
        ASIC,
        "hw/tmesh_hw/yosys.py",
        "hw/tmesh_hw/ip/pace.py",
        "sw/tmesh/report/asic",
    ),
    "bench": ("sw/tmesh/report/bench.py",),
    "claims": (*MODELS, "sw/tmesh/sheaf", "sw/tmesh/report/claims.py"),
    "convergence": (*MODELS, "sim/tmesh_sim/convergence.py"),
    "growth": (*GATEWARE, "sw/tmesh/devices", "sw/tmesh/report/growth.py"),
    "link": ("sw/tmesh/transport", "hw/tmesh_hw/link", "sim/tmesh_sim/bad_wire.py"),
    "live": (
        "sw/tmesh/report/live.py",
        "sw/tmesh/report/etcd.py",
        "sw/tmesh/report/raft.py",
        "sw/tmesh/report/relays.py",
    ),
    "protocols": (
        "sw/tmesh/protocols",
        "sw/tmesh/report/protocols.py",
        "sw/tmesh/swarm/traffic.py",
    ),
    "oracles": ("sw/tmesh/protocols", "sw/tmesh/report/oracles.py"),
    "outage": ("sw/tmesh/report/outage.py", "sw/tmesh/report/etcd.py"),
    "reality": ("sw/tmesh/report/reality.py",),
    "start": ("sw/tmesh/report/start.py",),
    "timing": ("sw/tmesh/report/routed.json",),
}

#: Commands that simulate swarms. Their figures depend on what agents do, not on how it is written:
#: on the results of a small swarm with every kind of message.
SWARMS = ("arena", "claims", "exclusions", "protocols", "swarms", "ties")
SMALL = (
    "tmesh arena --agents 12 --topology complete --majority 0.8 --seeds 1 --events wifi "
    "--faulty 3 --adversary stubborn --adversary equivocate --adversary withhold"
)

#: A table with its command, which may have several lines.
TABLE = re.compile(
    r"^    (?P<command>tmesh (?:[^\\\n]|\\\n)+)\n\n(?P<table>(?:\|.*(?:\n|\Z))+)", re.MULTILINE
)

#: Text for readers, which changes no figure.
COMMENTS = re.compile(r'""".*?"""|#[^\n]*', re.DOTALL)


def digest(sources: tuple[str, ...]) -> str:
    """A digest of Python files without comments, and of the tools that make circuits of them."""
    found = hashlib.sha256(" ".join(map(version, TOOLS)).encode())
    for source in sources:
        path = ROOT / source
        files = sorted(set(path.rglob("*.py")) - APART) if path.is_dir() else [path]
        for file in files:
            lines = COMMENTS.sub("", file.read_text(encoding="utf-8")).splitlines()
            found.update("\n".join(filter(None, map(str.rstrip, lines))).encode())
    return found.hexdigest()[:16]


@functools.cache
def output(command: str) -> str:
    """The output of a command."""
    name, *arguments = shlex.split(command)
    tool = Path(sys.executable).with_name(name)
    done = subprocess.run([tool, *arguments], cwd=ROOT, stdout=subprocess.PIPE, check=True)
    return done.stdout.decode()


def depends(command: str) -> str:
    """A digest of the code behind the figures of a command."""
    name = command.split()[1]
    if name not in (*SWARMS, *CODE):
        raise InvalidInput(f"docs/tables.py does not say what `{command}` depends on")
    other = digest(CODE[name]) if name in CODE else ""
    if name not in SWARMS:
        return other
    return hashlib.sha256((output(SMALL) + other).encode()).hexdigest()[:16]


def label(row: str) -> str:
    """A row without the figures at its end, but with their bars."""
    return re.sub(r"(\| [\d,.–−]+ )+\|$", lambda found: "|" * found[0].count("|"), row)


def pages() -> Iterator[Path]:
    """All pages with measured tables."""
    for page in sorted((ROOT / "docs").glob("*.md")):
        if TABLE.search(page.read_text(encoding="utf-8")):
            yield page


def named(found: re.Match[str]) -> str:
    """The command of a table in one line."""
    return " ".join(found["command"].replace("\\\n", " ").split())


def shown() -> dict[str, set[str]]:
    """Labels of the rows of each command that pages have."""
    rows: dict[str, set[str]] = {}
    for page in pages():
        for found in TABLE.finditer(page.read_text(encoding="utf-8")):
            some = rows.setdefault(named(found), set())
            some.update(map(label, found["table"].splitlines()[2:]))
    return rows


def updated(text: str, rows: dict[str, list[str]]) -> str:
    """A page with these `rows` of each command that has some. Raises ``KeyError`` for a row that is
    not among them."""
    known = {command: {label(row): row for row in some} for command, some in rows.items()}

    def table(found: re.Match[str]) -> str:
        command, (titles, line, *old) = named(found), found["table"].splitlines()
        if command not in rows:
            return found[0]
        new = (known[command][label(row)] for row in old)
        return "\n".join([f"    {found['command']}\n", titles, line, *new, ""])

    return TABLE.sub(table, text)


def main() -> None:
    """Run the named commands, or all, and write their rows to the file and the pages."""
    kept = json.loads(FILE.read_text(encoding="utf-8")) if FILE.exists() else {}
    wanted, names = shown(), sys.argv[1:]
    known = {command.split()[1] for command in wanted}
    for name in names:
        if name not in known:
            raise InvalidInput(f"no page has a table of {name}, only of {', '.join(sorted(known))}")
    chosen = [one for one in wanted if not names or one.split()[1] in names]
    for command in chosen:
        found = depends(command)
        rows = [line for line in output(command).splitlines() if label(line) in wanted[command]]
        kept[command] = {"depends": found, "rows": rows}
        some = {one: kept[one] for one in wanted if one in kept}
        write_text(FILE, json.dumps(some, indent=1, ensure_ascii=False) + "\n")
    rows = {command: kept[command]["rows"] for command in chosen}
    for page in pages():
        write_text(page, updated(page.read_text(encoding="utf-8"), rows))


if __name__ == "__main__":
    sys.exit(guarded(main))
