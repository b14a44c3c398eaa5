"""Writes the reference pages that come from the code: commands, keys of files, ports and blocks.

`make docs` runs it. A test fails while a page differs from the code.
"""

import inspect
import json
from collections import defaultdict
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from pydantic.fields import FieldInfo
from typer.main import get_command

from tmesh.cli import app
from tmesh.consensus.genesis import SectionRules
from tmesh.node.home import NodeSettings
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
from tmesh_hw import tensor
from tmesh_hw.ip import package

#: Tables of a scenario file by the titles of their sections.
TABLES = {
    "Keys": Scenario,
    "Table [question]": Question,
    "Table [rules]": SectionRules,
    "Table [teams]": TeamSettings,
    "Table [payments]": PaymentSettings,
    "Table [topology]": Topology,
    "Table [channel]": GilbertElliott,
    "Tables [[partitions]]": Partition,
    "Tables [[reboots]]": Reboot,
}

#: The blocks of the library's page, each with the file of its golden model.
BLOCKS = {
    tensor.TensorStep: "fixed.py",
    tensor.TensorKronecker: "kronecker.py",
    tensor.TensorMac: "mac.py",
    tensor.TensorPartialTrace: "partial_trace.py",
    tensor.TensorJacobi: "jacobi.py",
}

#: These keys are only hashed into a swarm's id, so no page offers them.
WITHOUT_EFFECT = {(SectionRules, name) for name in ("f", "arithmetic", "hashed_proposals")}


def commands() -> Iterator[str]:
    """A section for each command, with its options."""
    yield "# Commands\n"
    yield "`tmesh COMMAND --help` prints the text of this page, and also the options of `measure`."
    yield "`tmesh --version` prints the installed version. Defaults stand in"
    yield "parentheses, and [another page](errors.md) lists the exit statuses."
    found = list[tuple[str, Any]]()
    root: Any = get_command(app)
    for name in root.list_commands(None):
        command = root.commands[name]
        listed = command.list_commands(None) if hasattr(command, "commands") else []
        found += [(f"{name} {one}", command.commands[one]) for one in listed] or [(name, command)]
    first_uses = dict[str, str]()
    for name, command in found:
        yield f"\n## tmesh {name}\n\n{command.help}"
        if name.split()[0] != "measure":
            yield ""
            yield from _list_options(name, command, first_uses)


def _list_options(name: str, command: Any, first_uses: dict[str, str]) -> Iterator[str]:
    """A line for each option. Subcommands of `node` refer to the first that has the same line."""
    repeated = defaultdict[str, list[str]](list)
    for option in command.params:
        if option.name == "help" or getattr(option, "hidden", False):
            continue
        label = ", ".join(option.opts) if option.opts[0].startswith("-") else option.opts[0].upper()
        has_default = option.default not in (None, "") and option.default is not False
        shown = f" ({option.default})" if has_default else ""
        line = f"- `{label}`{shown}: {getattr(option, 'help', None) or ''}"
        is_shared = name.startswith("node ") and label not in ("FOLDER", "RESOURCE")
        if is_shared and first_uses.setdefault(line, name) != name:
            repeated[first_uses[line]].append(f"`{label}`")
        else:
            yield line
    for first, labels in repeated.items():
        yield f"- {', '.join(labels)}: as for `tmesh {first}`."


def keys() -> Iterator[str]:
    """A section for each table of a scenario file, with its keys."""
    yield "# Scenario files\n"
    yield "A scenario is a TOML file for `tmesh run FILE`. Defaults are in parentheses."
    yield "A wrong key or value ends the run with one line that names it.\n"
    yield '```toml\nagents = 20\nchannel = "wifi"\nmajority = 1.0\nbyzantine = { evidence = 3 }\n'
    yield '[question]\nkind = "transaction"\n\n[topology]\nradius = 0.6\n```'
    for title, table in TABLES.items():
        yield f"\n## {title}\n\n{_flowing(table.__doc__)}\n"
        yield from _fields(table)


def node() -> Iterator[str]:
    """The keys of a node's settings."""
    yield "# Settings of a node\n"
    yield "`tmesh node init` writes the file `node.toml` into the node's folder."
    yield "A wrong key or value ends `tmesh node start` with one line that names it.\n"
    yield from _fields(NodeSettings)


def campaign() -> Iterator[str]:
    """The keys of a campaign file."""
    yield "# Campaign files\n"
    yield "A campaign file is a TOML file for [`tmesh campaign`](../protocol/campaigns.md).\n"
    yield from _fields(Study)
    yield "\n## Results\n"
    yield "A line of the results has the varied values, `seed`, and these columns:\n"
    yield from (f"- `{name}`: {text}." for name, text in METRICS.items())
    yield "\n`followed` means that"
    yield "every answer with a truth is [right](../protocol/simulator.md#questions)."
    yield "Each question adds these"
    yield "columns. Those of `[question.then]` begin with `then.`, such as `then.error`:\n"
    yield from (f"- `{name}`: {text}." for name, text in QUESTION_METRICS.items())
    yield "\nA [transaction](../transactions.md) also adds these:\n"
    yield from (f"- `{name}`: {text}." for name, text in TRANSACTION_METRICS.items())
    yield "\nWith [`[payments]`](../swarm.md#a-ledger), `decided` means that the ledgers are"
    yield "at rest, `followed` that no occupied pad was leased, and `split` that honest agents"
    yield "merge to different digests. The columns of a question give way to these:\n"
    yield from (f"- `{name}`: {text}." for name, text in PAYMENT_METRICS.items())


def ports() -> Iterator[str]:
    """The tables of the exported engine."""
    yield "# Parameters, ports and registers\n"
    yield "These belong to [the exported engine](../ip.md#the-engine). The parameters are the"
    yield "fields of `tmesh.CoreConfig`. `tmesh verilog --tables` prints the same tables.\n"
    yield package.tables()


def library() -> Iterator[str]:
    """The page of the Amaranth library as it stands, but with the present docstrings at its end."""
    text = Path(__file__).with_name("library.md").read_text(encoding="utf-8")
    yield "".join(text.partition("## The blocks\n")[:2])
    yield "Import them from `tmesh_hw.tensor`. Each block's method `model` gives its exact bits."
    yield "Parameters are passed by keyword, and those without a default are required."
    for block, model in BLOCKS.items():
        file = f"{block.__module__.rpartition('.')[2]}.py"
        signature = str(inspect.signature(block.__init__)).replace("self, ", "")
        signature = signature.removesuffix(" -> None")
        yield f"\n### {block.__name__}\n"
        yield f"`{block.__name__}{signature}`\n"
        yield f"- Source: [`{file}`](../hw/tmesh_hw/tensor/{file})"
        yield f"- Golden model: [`{model}`](../sw/tmesh/core/tensor/golden/{model})"
        yield f"- cocotb bench: [`{file}`](../sim/tmesh_sim/benches/tensor/{file})\n"
        yield f"```text\n{inspect.getdoc(block)}\n```"


def _fields(table: type[Settings]) -> Iterator[str]:
    for name, field in table.model_fields.items():
        if (table, name) not in WITHOUT_EFFECT:
            yield f"- `{name}`{_default(field)}: {_flowing(field.description)}"


def _flowing(text: str | None) -> str:
    return " ".join((text or "").split())


def _default(field: FieldInfo) -> str:
    if field.is_required():
        return " (required)"
    plain = isinstance(field.default, str | int | float) and field.default != ""
    return f" (`{json.dumps(field.default)}`)" if plain else ""


#: Generators of pages by their paths from docs/reference.
PAGES: dict[str, Callable[[], Iterator[str]]] = {
    "commands.md": commands,
    "scenario.md": keys,
    "node.md": node,
    "campaign.md": campaign,
    "ports.md": ports,
    "../library.md": library,
}


def page(name: str) -> str:
    """The text of a page."""
    return "\n".join(PAGES[name]()) + "\n"


if __name__ == "__main__":
    for name in PAGES:
        Path(__file__).with_name("reference").joinpath(name).write_text(
            page(name), encoding="utf-8"
        )
