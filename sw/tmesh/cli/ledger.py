"""`tmesh ledger`: issue coins and pay through a running node, and merge histories."""

import contextlib
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Annotated, Any

import typer

from tmesh.cli.entry import Interrupted, is_output_lost
from tmesh.cli.node import Folder
from tmesh.cli.options import AsJson, check_outputs
from tmesh.cli.quick_command import QuickCommand
from tmesh.support.text import escape_controls, format_json

_KEY_NAMES = "an agent number, a HOST:PORT, the name of a card, or a public key's 64 digits"

Amount = Annotated[int, typer.Argument(help="A positive whole number.")]
Asset = Annotated[str, typer.Argument(help="The asset's name, such as credit.")]
Memo = Annotated[str, typer.Option(help="Public text of up to 255 bytes.")]
Team = Annotated[
    str | None,
    typer.Option(
        help="Prefix of the team that is to keep the output; default: one of the payee's."
    ),
]
CallId = Annotated[
    str | None,
    typer.Option("--id", help="Any text. Repeated commands with one id take effect only once."),
]
ReceiptFile = Annotated[Path | None, typer.Option(help="Write the receipt to this file.")]
Timeout = Annotated[float, typer.Option(max=1e9, help="Give up after this many seconds.")]
Owner = Annotated[
    str | None,
    typer.Option(
        help=f"Another owner than the node: {_KEY_NAMES}. '' means nobody. "
        "Only its coins in the node's teams count."
    ),
]

#: The exit status of a transfer that has not committed, and of a history with a pruned one.
NO_COMMIT = 1

_DEFAULT_TIMEOUT = 60.0

ledger = typer.Typer(no_args_is_help=True, help="The swarm's ledger of transfers.")


@ledger.command(cls=QuickCommand)
def issue(
    folder: Folder,
    amount: Amount,
    asset: Asset,
    to: Annotated[
        str | None, typer.Option(help=f"The owner, if not the node: {_KEY_NAMES}.")
    ] = None,
    memo: Memo = "",
    team: Team = None,
    call_id: CallId = None,
    receipt: ReceiptFile = None,
    timeout: Timeout = _DEFAULT_TIMEOUT,
    as_json: AsJson = False,
) -> None:
    """Create an amount of the node's own asset.

    The exit status is 0 only if the transfer has committed.
    """
    from tmesh.node.ledger.requests import LedgerRequests, Order, choose_id

    check_outputs(receipt)
    with _expect_commit(call_id := choose_id(call_id), as_json):
        order = Order(amount, asset, memo, team)
        result = LedgerRequests(folder).issue(order, to, call_id, timeout)
    _report_commit(result, folder, receipt, as_json)


@ledger.command(cls=QuickCommand)
def pay(
    folder: Folder,
    amount: Amount,
    asset: Asset,
    to: Annotated[str, typer.Option(help=f"The payee: {_KEY_NAMES}.")],
    issuer: Annotated[
        str | None,
        typer.Option(help="The asset's issuer, if the node has two assets of this name."),
    ] = None,
    memo: Memo = "",
    team: Team = None,
    call_id: CallId = None,
    receipt: ReceiptFile = None,
    timeout: Timeout = _DEFAULT_TIMEOUT,
    as_json: AsJson = False,
) -> None:
    """Pay from the node's coins.

    The exit status is 0 only if the payment has committed.
    """
    from tmesh.node.ledger.requests import LedgerRequests, Order, choose_id

    check_outputs(receipt)
    with _expect_commit(call_id := choose_id(call_id), as_json):
        order = Order(amount, asset, memo, team)
        result = LedgerRequests(folder).pay(order, to, issuer, call_id, timeout)
    _report_commit(result, folder, receipt, as_json)


@ledger.command(cls=QuickCommand)
def balance(folder: Folder, owner: Owner = None, as_json: AsJson = False) -> None:
    """Print the node's total of each asset."""
    from tmesh.cli.ledger_lines import KeyLabels
    from tmesh.node.ledger.requests import LedgerRequests

    holdings = LedgerRequests(folder).list_owned("balance", owner)
    if as_json:
        print(format_json(holdings))
        return
    labels = KeyLabels.of_folder(folder)
    for holding in holdings:
        print(labels.format_amount(holding) + labels.format_team(holding["team"]))
    if not holdings:
        print("no coins")


@ledger.command()
def submit(
    folder: Folder,
    transfer: Annotated[
        Path, typer.Argument(help='A JSON file with the hexadecimal "body" and "proofs".')
    ],
    receipt: ReceiptFile = None,
    timeout: Timeout = _DEFAULT_TIMEOUT,
    as_json: AsJson = False,
) -> None:
    """Have a block judge a transfer that an application has built.

    Without "proofs", the node signs it. The exit status is 0 only if it has committed.
    """
    from tmesh.cli.ledger_text import read_transfer
    from tmesh.node.client import Client
    from tmesh.node.ledger.plain import describe_receipt

    check_outputs(receipt)
    built = read_transfer(transfer)
    with _expect_commit(None, as_json):
        result = describe_receipt(Client(folder).ledger.submit(built, timeout=timeout))
    _report_commit(result, folder, receipt, as_json)


@ledger.command()
def watch(folder: Folder, as_json: AsJson = False) -> None:
    """Print the verdict on each transfer, until Ctrl-C."""
    from tmesh.cli.ledger_lines import KeyLabels, print_verdict
    from tmesh.node.ledger.requests import LedgerRequests

    labels = KeyLabels.of_folder(folder)
    for result in LedgerRequests(folder).watch():
        print_verdict(result, labels, as_json)
        if is_output_lost():
            return


@ledger.command()
def merge(
    sources: Annotated[list[Path], typer.Argument(help="Nodes' folders, or their files *.ledger.")],
    swarm: Annotated[
        Path | None, typer.Option(help="The swarm file; default: the newest among the sources.")
    ] = None,
    picture: Annotated[
        Path | None,
        typer.Option(
            help="Draw the hypergraph into this SVG, PNG or PDF file. A long history is summarised."
        ),
    ] = None,
    ancestry: Annotated[
        str | None,
        typer.Option(metavar="ID", help="Draw only this transfer and its ancestors."),
    ] = None,
    as_json: AsJson = False,
) -> None:
    """Check the histories of several nodes against each other, offline.

    The exit status is 1 if any transfer is pruned. --json lists all ids.
    """
    from tmesh.cli.ledger_text import find_transfer, label_members, show_progress, summarise_history
    from tmesh.cli.node_text import read_swarm
    from tmesh.node.ledger import merging
    from tmesh.support.errors import InvalidInput

    if ancestry is not None and picture is None:
        raise InvalidInput("--ancestry needs --picture")
    if picture is not None:
        from tmesh.cli.report.history_picture import check_picture, draw_history

        check_picture(picture)
    members = merging.find_newest_swarm(sources) if swarm is None else read_swarm(swarm)
    with show_progress() as progress:
        history = merging.merge(sources, members, progress=progress)
    focus = None if ancestry is None else find_transfer(history, ancestry)
    lines = summarise_history(history, label_members(members))
    print(format_json(history.to_dict()) if as_json else "\n".join(lines))
    if picture is not None:
        draw_history(history, picture, focus=focus)
    if history.pruned:
        raise typer.Exit(NO_COMMIT)


@contextlib.contextmanager
def _expect_commit(call_id: str | None, as_json: bool) -> Iterator[None]:
    """Turn each end without a commit into one line and an exit status."""
    from tmesh.node.ledger.failures import describe_failure
    from tmesh.payments.refusals import MayStillCommit, Refused

    try:
        yield
    except (Refused, MayStillCommit) as error:
        print(escape_controls(f"tmesh: {error}"), file=sys.stderr)
        if as_json:
            print(format_json({"error": str(error), **describe_failure(error)}))
        raise typer.Exit(NO_COMMIT) from None
    except KeyboardInterrupt:
        raise Interrupted(str(MayStillCommit("no verdict yet", call_id))) from None


def _report_commit(commit: dict[str, Any], folder: Path, file: Path | None, as_json: bool) -> None:
    from tmesh.cli.ledger_lines import KeyLabels, print_verdict
    from tmesh.support.errors import FileError
    from tmesh.support.files import replacing

    print_verdict(commit, KeyLabels.of_folder(folder), as_json)
    if file is None:
        return
    try:
        with replacing(file) as new:
            new.write_bytes(bytes.fromhex(commit["receipt"]))
    except FileError as error:  # a failing status would make a script pay again
        warning = f"warning: it has committed, but its receipt was not written: {error}"
        print(escape_controls(warning), file=sys.stderr)
