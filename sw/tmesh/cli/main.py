"""The commands of `tmesh`, in groups, and the entry point."""

from collections.abc import Callable, Sequence
from typing import Annotated

import typer

from tmesh.cli import node_teams
from tmesh.cli.bitstream import bitstream
from tmesh.cli.board import board
from tmesh.cli.campaign import campaign
from tmesh.cli.doctor import doctor
from tmesh.cli.entry import BAD_INPUT, INTERRUPTED, guarded
from tmesh.cli.fuse import fuse
from tmesh.cli.genesis import genesis
from tmesh.cli.glue import glue
from tmesh.cli.journal import journal
from tmesh.cli.lab import LabGroup, RootGroup
from tmesh.cli.layout import layout
from tmesh.cli.ledger import ledger
from tmesh.cli.node import node
from tmesh.cli.option_groups import GroupedCommand
from tmesh.cli.options import print_warning
from tmesh.cli.protocols import protocols
from tmesh.cli.run import run
from tmesh.cli.testnet import testnet
from tmesh.cli.verify import verify
from tmesh.cli.verilog import verilog
from tmesh.support.deprecation import report_deprecations
from tmesh.support.errors import InvalidInput

#: The commands for users, each with its line in `tmesh --help`.
COMMANDS: dict[Callable[..., object], str] = {
    run: "Run the protocol on the core. Try: tmesh run transaction",
    verilog: "Export the core, or one block, as Verilog.",
    bitstream: "Build the bitstream of an FPGA board.",
    layout: "Lay a block out as an ASIC, with OpenROAD.",
    board: "Simulate an FPGA board.",
    fuse: "Fuse measurements from files, or estimate poses from a log.",
    testnet: "Run real nodes locally. Try: tmesh testnet 5 --arithmetic 5",
    genesis: "Make the swarm file, which lists the robots' keys and addresses.",
    verify: "Check a certificate or a receipt.",
    glue: "Check the certificates of teams, and glue their frames.",
    campaign: "Simulate many variants of a scenario.",
    protocols: "Compare T-MESH with PBFT and other consensus protocols.",
    doctor: "List the installed and the missing tools.",
}

# Plain help is half as long as Rich's, and prints the brackets of `[question]`.
app = typer.Typer(
    cls=RootGroup,
    add_completion=False,
    no_args_is_help=True,
    pretty_exceptions_enable=False,
    rich_markup_mode=None,
)


def _add_group(name: str, summary: str, group: typer.Typer) -> None:
    """Add a group of subcommands to `tmesh`, listing each with its docstring's first paragraph.

    By default, Typer would truncate these descriptions.
    """
    for entry in group.registered_commands:
        entry.short_help = (entry.callback.__doc__ or "").partition("\n\n")[0]
    app.add_typer(group, name=name, help=summary)


for command, summary in COMMANDS.items():
    app.command(cls=GroupedCommand, short_help=summary)(command)
node.command()(node_teams.frames)
node.command()(node_teams.glue)
_add_group("node", "Set up, start and query a robot's node.", node)
_add_group("ledger", "Issue coins, pay, and check the history.", ledger)
_add_group("journal", "Read the records of a node.", journal)
for name, summary in {
    "measure": "Repeat the measurements of the manual.",
    "check": "Check a board or the gateware against its model.",
}.items():
    _add_group(name, summary, typer.Typer(cls=LabGroup, no_args_is_help=True))

#: Typer raises this for options that it refuses, and exports only a subclass.
UsageError: type[Exception] = typer.BadParameter.__bases__[0]


def _print_version(is_wanted: bool) -> None:
    if is_wanted:
        from importlib.metadata import version

        print(f"tmesh {version('tmesh')}")
        raise typer.Exit


@app.callback()
def _describe(
    context: typer.Context,
    version: Annotated[
        bool, typer.Option("--version", callback=_print_version, is_eager=True, hidden=True)
    ] = False,
) -> None:
    """A complex tensor core for FPGAs, and a Byzantine-tolerant protocol on it."""
    context.with_resource(report_deprecations(print_warning))


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the command in `arguments` (default: `sys.argv`), and return its exit status."""

    def work() -> int:
        try:
            status = app(arguments, standalone_mode=False) or 0
        except UsageError as error:
            message = error.format_message()  # type: ignore[attr-defined]  # as all of Typer's
            if message.startswith("Usage:"):  # no command was named, so this is the help text
                print(message)
                return BAD_INPUT
            raise InvalidInput(message) from None
        if status == INTERRUPTED:  # Typer has caught it
            raise KeyboardInterrupt
        return status

    return guarded(work)
