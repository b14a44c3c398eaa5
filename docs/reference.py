"""Writes the parts of the manual that come from the code, or from stored measurements.

`make docs` runs it. A test fails while a page differs from them.
"""

import functools
import json
import re
import runpy
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from pydantic.fields import FieldInfo

from tmesh.consensus.genesis import SectionRules
from tmesh.consensus.genesis.section_rules import FIXED_RULES
from tmesh.core.config import CONFIGS
from tmesh.core.tensor.golden.parallel_jacobi import STEPS
from tmesh.core.tensor.golden.sized_jacobi import JacobiForm
from tmesh.node.home import NodeSettings
from tmesh.simulation.known_trials import TRIALS
from tmesh.simulation.network import Partition, Topology
from tmesh.simulation.network.channel import GilbertElliott
from tmesh.simulation.payments.protocol import PAYMENT_METRICS
from tmesh.simulation.payments.settings import PaymentSettings
from tmesh.simulation.studies.study import METRICS, Study
from tmesh.simulation.swarm.question import Question
from tmesh.simulation.swarm.reboots import Reboot
from tmesh.simulation.swarm.scenario import Scenario
from tmesh.simulation.swarm.sections import QUESTION_METRICS, TRANSACTION_METRICS
from tmesh.simulation.teams.settings import TeamSettings
from tmesh.support.settings import Settings
from tmesh_hw.ip.routed import read_routed
from tmesh_hw.ip.sized_sheet import count_port_cycles

DOCS = Path(__file__).parent

#: Tables of a scenario file by the titles of their sections.
TABLES = {
    "Keys of a scenario": Scenario,
    "Table [question]": Question,
    "Table [rules]": SectionRules,
    "Table [teams]": TeamSettings,
    "Table [payments]": PaymentSettings,
    "Table [topology]": Topology,
    "Table [channel]": GilbertElliott,
    "Tables [[partitions]]": Partition,
    "Tables [[reboots]]": Reboot,
}

#: These keys are only hashed into a swarm's id, so no page offers them.
WITHOUT_EFFECT = {(SectionRules, name) for name in FIXED_RULES}

#: The commands that time the software in the README's table.
_ENGINE = "tmesh measure speedup --part engine --picture docs/roofline.svg"
_SERIAL = "tmesh measure speedup --part serial"
_CHIP = "tmesh measure chip --until global"
_LATENCY = "tmesh measure speedup --part latency"

_README_TABLE = re.compile(r"^\| design \| target \| result \|\n(?:\|.*\n)+", re.MULTILINE)


def describe_settings() -> Iterator[str]:
    """Yield the lines of the page with the keys of nodes, scenarios and campaigns."""
    yield "# Settings\n"
    yield "Nodes, scenarios and campaigns have their settings in TOML files. Defaults stand in"
    yield "parentheses. A wrong key or value ends the command with one line that names it.\n"
    yield "## A node\n"
    yield "`tmesh node init` writes the file `node.toml` into the node's folder.\n"
    yield from _fields(NodeSettings)
    yield "\n## A scenario\n"
    yield "A scenario is a file for [`tmesh run FILE`](simulator.md). It has at most 1 MiB,"
    yield "16,384 agents, 8,388,608 links and 64 questions. The table `[rules]` has the same keys"
    yield "as the file of `tmesh genesis --rules`. Maps and trails have"
    yield "[further keys](../extras/robots/docs/keys.md)."
    for title, table in TABLES.items():
        yield f"\n### {title}\n\n{_flowing(table.__doc__)}\n"
        yield from _fields(table)
    yield from _describe_campaign()


def describe_pose_keys() -> Iterator[str]:
    """Yield the lines of the robots' page with their keys of a scenario."""
    yield "# Keys for maps and trails\n"
    table = "[the table `[question]`](../../../docs/settings.md#table-question)"
    yield f"The robots add these keys to {table}"
    yield "of a scenario. Defaults stand in parentheses.\n"
    yield from _fields(TRIALS.require("trail").question_type, inherited=Question)


def _describe_campaign() -> Iterator[str]:
    yield "\n## A campaign\n"
    yield "A campaign is a file for [`tmesh campaign`](simulator.md#campaigns). Like a testnet,"
    yield "it has at most 1,024 processes.\n"
    yield from _fields(Study)
    yield "\nA line of its results has the varied values, `seed`, and these columns:\n"
    yield from (f"- `{name}`: {text}." for name, text in METRICS.items())
    yield "\nEach question adds these columns, and those of `[question.then]` begin with `then.`:\n"
    yield from (f"- `{name}`: {text}." for name, text in QUESTION_METRICS.items())
    yield "\nA transaction also adds these:\n"
    yield from (f"- `{name}`: {text}." for name, text in TRANSACTION_METRICS.items())
    yield "\nWith `[payments]`, `decided` means that the ledgers are at rest, `followed` that no"
    yield "occupied pad was leased, and `split` that honest agents merge to different digests."
    yield "The columns of a question give way to these:\n"
    yield from (f"- `{name}`: {text}." for name, text in PAYMENT_METRICS.items())


def describe_results() -> Iterator[str]:
    """Yield the rows of the README's table."""
    yield "| design | target | result |\n|---|---|---|"
    yield from _describe_steps()
    solvers = {
        "8×8 eigensolver": (read_routed("ecp5")["parallel-jacobi n=8"], STEPS[8]),
        "another, without multipliers": (read_routed()["tensor-jacobi n=8"], ()),
    }
    for design, (row, steps) in solvers.items():
        cycles = count_port_cycles(JacobiForm(8, 16, True), 1, steps=max(steps, default=None))
        size = f"{row['lut']:,} LUTs" + (f", {row['dsp']} multipliers" if row["dsp"] else "")
        latency = f"one spectrum in at most {cycles.latency / row['mhz']:.1f} µs"
        yield f"| {design} | ECP5 85F, {row['mhz']} MHz, {size} | {latency} |"
    _, microseconds = _find_row(_LATENCY, "LAPACK, float32").values()
    latency = f"one spectrum in {microseconds} µs"
    yield f"| 8×8 LAPACK, float32 | {_name_processor(_LATENCY)} | {latency} |"


def _describe_steps() -> Iterator[str]:
    boards = {row["board"]: row for row in _read_json("boards.json")}
    times = _find_row(_ENGINE, "a step on separate pairs")
    serial = {row[0].strip("`"): f"; {row[-1]} ns with serial line" for row in _read_rows(_SERIAL)}
    engines = {
        "ulx3s-25f-tensor": ("small engine", "25F", serial["ulx3s-25f-tensor"]),
        "ecpix5-tensor": (
            "large engine",
            "85F",
            f"; {times['board, ns']} ns with Ethernet and host",
        ),
    }
    for name, (design, size, link) in engines.items():
        mhz, luts = CONFIGS[name].clock_hz / 1e6, boards[name]["lut"]
        rate = f"a step every {1e3 * CONFIGS[name].tensor_interval / mhz:.3g} ns{link}"
        yield f"| {design} | ECP5 {size}, {mhz:g} MHz, {luts:,} LUTs | {rate} |"
    um2 = _find_row(_CHIP, "area of the die, µm²")["value"]
    mm2, step = int(um2.replace(",", "")) / 1e6, _find_cells(_CHIP, "the chip")
    target = f"IHP's open 130 nm process, {mm2:.2f} mm² die, typical corner's 100 MHz"
    result = f"a step of {step[3]} nJ every {step[2]} ns{serial['sg13g2-tensor']}"
    yield f"| [chip](docs/chip.md), estimated wires | {target} | {result} |"
    die = _find_row("tmesh measure asic --routed --margins", "`tensor-step interval=16`")
    slow = int(die["MHz, slow"])
    target = f"that process, {die['die, mm²']} mm², slow corner's {slow} MHz"
    yield f"| [macro of one step](docs/asic.md) | {target} | a step every {16e3 / slow:.0f} ns |"
    rate = f"a step every {times['C, ns']} ns"
    yield f"| vectorised C, float32 | {_name_processor(_ENGINE)} | {rate} |"


def _name_processor(command: str) -> str:
    return f"one core, {_read_json('tables.json')[command]['processor']}"


def _find_cells(command: str, label: str) -> list[str]:
    """Return the cells of the stored row with this `label`."""
    return next(row for row in _read_rows(command) if row[0] == label)


def _find_row(command: str, label: str) -> dict[str, str]:
    """Return the cells of a stored row, by the titles of the command's first table."""
    return dict(zip(_read_rows(command)[0], _find_cells(command, label), strict=True))


def _read_rows(command: str) -> list[list[str]]:
    return [row.strip("| ").split(" | ") for row in _read_json("tables.json")[command]["rows"]]


def _read_json(name: str) -> Any:
    return json.loads((DOCS / name).read_text(encoding="utf-8"))


def _render_readme() -> str:
    text = (DOCS.parent / "README.md").read_text(encoding="utf-8")
    return _README_TABLE.sub(lambda _: "\n".join(describe_results()) + "\n", text)


def _fields(table: type[Settings], inherited: type[Settings] = Settings) -> Iterator[str]:
    for name, field in table.model_fields.items():
        if (table, name) not in WITHOUT_EFFECT and name not in inherited.model_fields:
            yield f"- `{name}`{_default(field)}: {_flowing(field.description)}"


def _flowing(text: str | None) -> str:
    return " ".join((text or "").split())


def _default(field: FieldInfo) -> str:
    if field.is_required():
        return " (required)"
    plain = isinstance(field.default, str | int | float) and field.default != ""
    return f" (`{json.dumps(field.default)}`)" if plain else ""


_fill_tables = runpy.run_path(str(DOCS / "engine_interface.py"))["render_page"]

#: The function that returns each page's text, by the page's path from `DOCS`.
PAGES: dict[str, Callable[[], str]] = {
    "settings.md": lambda: "\n".join(describe_settings()) + "\n",
    "../extras/robots/docs/keys.md": lambda: "\n".join(describe_pose_keys()) + "\n",
    "api.md": runpy.run_path(str(DOCS / "api_page.py"))["render_page"],
    **{
        page: functools.partial(_fill_tables, page)
        for page in ("engine-interface.md", "../sw/tmesh/core/link/LINK.md")
    },
    "../README.md": _render_readme,
}

if __name__ == "__main__":
    for name, render in PAGES.items():
        (DOCS / name).write_text(render(), encoding="utf-8")
