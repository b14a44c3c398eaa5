"""The commands of `tmesh ledger` that make, lease and list pads."""

from pathlib import Path
from typing import Annotated, Any

import typer

from tmesh.cli.entry import keep_success
from tmesh.cli.ledger_options import (
    DEFAULT_TIMEOUT,
    KEY_NAMES,
    ReceiptFile,
    Timeout,
    expect_commit,
    report_commit,
)
from tmesh.cli.node import Folder
from tmesh.cli.options import AsJson, print_warning
from tmesh.cli.outputs import RECEIPT, check_proof_file
from tmesh.node.ledger import commands
from tmesh.support.text import format_json

Name = Annotated[str, typer.Argument(help="The pad's name, such as dock.")]
Names = Annotated[list[str], typer.Argument(metavar="PAD...", help="The names of up to 15 pads.")]
Issuer = Annotated[
    str | None, typer.Option(help=f"The pads' maker, if it is not the node: {KEY_NAMES}.")
]
Team = Annotated[
    str | None, typer.Option(help="Prefix of the team that keeps the pad, if the node has several.")
]


def make_pad(
    folder: Folder,
    name: Name,
    term: Annotated[int, typer.Argument(help="The seconds for which each lease lasts.")],
    team: Team = None,
    timeout: Timeout = DEFAULT_TIMEOUT,
    as_json: AsJson = False,
) -> None:
    """Make a pad, such as a landing place, that the members can lease. Repeating it is harmless."""
    commit = _send(folder, commands.MakePadCall(name, term, team, timeout), as_json)
    report_commit(commit, folder, None, as_json)


def remove_pad(
    folder: Folder, name: Name, team: Team = None, timeout: Timeout = DEFAULT_TIMEOUT
) -> None:
    """Destroy one of the node's own pads. The exit status is 1 while another member holds it."""
    _send(folder, commands.RemovePadCall(name, team, timeout), as_json=False)


def lease(
    folder: Folder,
    pads: Names,
    issuer: Issuer = None,
    team: Team = None,
    receipt: ReceiptFile = None,
    timeout: Timeout = DEFAULT_TIMEOUT,
    as_json: AsJson = False,
) -> None:
    """Take or renew some pads, all or none, and print the seconds that remain of the term.

    The exit status is 0 for a lease, 1 for a refusal, and 124 after the timeout.
    """
    check_proof_file(RECEIPT, receipt)
    commit = _send(folder, commands.LeaseCall(pads, issuer, team, timeout=timeout), as_json)
    report_commit(commit, folder, receipt, as_json)


def release(
    folder: Folder,
    pads: Names,
    issuer: Issuer = None,
    team: Team = None,
    timeout: Timeout = DEFAULT_TIMEOUT,
    as_json: AsJson = False,
) -> None:
    """Give pads back. The node holds them no longer, however the command ends."""
    commit = _send(folder, commands.ReleaseCall(pads, issuer, team, timeout), as_json)
    if commit["receipt"] is not None:
        report_commit(commit, folder, None, as_json)
    else:
        print(format_json(commit) if as_json else "the node held none of these pads")


def pads(folder: Folder, as_json: AsJson = False) -> None:
    """Print the pads of the node's teams, and who holds each."""
    from tmesh.cli.ledger_lines import KeyLabels
    from tmesh.node.ledger.requests import LedgerRequests

    reply = LedgerRequests(folder).ask(commands.PadsCall())
    for warning in reply.get("warnings", ()):
        print_warning(warning)
    if as_json:
        print(format_json(reply["pads"]))
    else:
        print("\n".join(map(KeyLabels.of_folder(folder).format_pad, reply["pads"])) or "no pads")


def _send(folder: Path, call: commands.PadCall, as_json: bool) -> dict[str, Any]:
    from tmesh.node.ledger.requests import LedgerRequests

    with expect_commit(None, as_json):
        reply = LedgerRequests(folder).transfer(call)
        keep_success()
    return reply
