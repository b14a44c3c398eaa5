"""The commands of `tmesh`, in groups, and the entry point."""

from collections.abc import Callable, Sequence

import typer

from tmesh.cli.accuracy import accuracy
from tmesh.cli.area import area
from tmesh.cli.arena import arena
from tmesh.cli.asic import asic
from tmesh.cli.bench import bench
from tmesh.cli.bitstream import bitstream
from tmesh.cli.board import board
from tmesh.cli.boards import boards
from tmesh.cli.campaign import campaign
from tmesh.cli.claims import claims
from tmesh.cli.convergence import convergence
from tmesh.cli.doctor import doctor
from tmesh.cli.entry import BAD_INPUT, INTERRUPTED, guarded
from tmesh.cli.exclusions import exclusions
from tmesh.cli.exports import exports
from tmesh.cli.fuse import fuse
from tmesh.cli.fusion import fusion
from tmesh.cli.genesis import genesis
from tmesh.cli.growth import growth
from tmesh.cli.hops import hops
from tmesh.cli.journal import journal
from tmesh.cli.link import link
from tmesh.cli.live import live
from tmesh.cli.node import node
from tmesh.cli.oracles import oracles
from tmesh.cli.outage import outage
from tmesh.cli.overload import overload
from tmesh.cli.protocols import protocols
from tmesh.cli.reality import reality
from tmesh.cli.ros import ros
from tmesh.cli.run import run
from tmesh.cli.scale import scale
from tmesh.cli.sim import sim
from tmesh.cli.start import start
from tmesh.cli.swarms import swarms
from tmesh.cli.testnet import testnet
from tmesh.cli.ties import ties
from tmesh.cli.timing import timing
from tmesh.cli.vectors import vectors
from tmesh.cli.verify import verify
from tmesh.cli.verilog import verilog
from tmesh.errors import InvalidInput

#: Commands by the heading that they have in `tmesh --help`.
COMMANDS: dict[str, tuple[Callable[..., object], ...]] = {
    "Simulated swarm": (run, arena, campaign),
    "Your measurements": (fuse,),
    "Real network": (genesis, testnet, verify, ros),
    "Core and boards": (board, bitstream, verilog, asic, doctor),
    "Figures of the core": (bench, growth, start, accuracy, convergence, area, timing, boards),
    "Figures of the swarm": (protocols, swarms, exclusions, ties, scale),
    "Figures of fusion": (fusion,),
    "Figures of nodes": (live, overload, hops, outage, reality),
    "Checks": (sim, exports, link, oracles, claims, vectors),
}

app = typer.Typer(add_completion=False, no_args_is_help=True, pretty_exceptions_enable=False)
for heading, commands in COMMANDS.items():
    for command in commands:
        app.command(rich_help_panel=heading)(command)
app.add_typer(node, name="node", rich_help_panel="Real network")
app.add_typer(journal, name="journal", rich_help_panel="Real network")

#: Typer raises this for options that it refuses, and exports only a subclass.
UsageError: type[Exception] = typer.BadParameter.__bases__[0]


@app.callback()
def _describe() -> None:
    """Swarm consensus on a verified core for small density matrices."""


def main(arguments: Sequence[str] | None = None) -> int:
    """Entry point: the exit status of `arguments`, by default those of the process."""

    def work() -> int:
        try:
            status = app(arguments, standalone_mode=False) or 0
        except UsageError as error:
            message = error.format_message()  # type: ignore[attr-defined]  # as all of Typer's
            if not message:  # no command was named, and Typer has printed the help text
                return BAD_INPUT
            raise InvalidInput(message) from None
        if status == INTERRUPTED:  # Typer has caught it
            raise KeyboardInterrupt
        return status

    return guarded(work)
