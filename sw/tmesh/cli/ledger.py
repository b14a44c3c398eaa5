"""`tmesh ledger`: its list of commands, and those that move coins through a running node."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.amounts import AmountCommand, parse_amount, parse_share
from tmesh.cli.entry import keep_success
from tmesh.cli.ledger_files import backup, merge, restore, sweep
from tmesh.cli.ledger_leases import lease, make_pad, pads, release, remove_pad
from tmesh.cli.ledger_options import (
    DEFAULT_TIMEOUT,
    KEY_NAMES,
    ReceiptFile,
    Timeout,
    expect_commit,
    report_commit,
    report_failure,
)
from tmesh.cli.ledger_queries import balance, coins, history, lookup, receipt, watch
from tmesh.cli.node import Folder
from tmesh.cli.options import AsJson
from tmesh.cli.outputs import RECEIPT, check_proof_file
from tmesh.cli.quick_command import QuickCommand
from tmesh.node.ledger.commands import IssueCall, Order, PayCall, PayManyCall
from tmesh.support.errors import InvalidInput

Amount = Annotated[str, typer.Argument(help="A positive whole number.")]
Asset = Annotated[str, typer.Argument(help="The asset's name, such as credit.")]
Issuer = Annotated[
    str | None,
    typer.Option(help="The asset's issuer; default: this node."),
]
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

ledger = typer.Typer(no_args_is_help=True, help="The swarm's ledger of transfers.")


@ledger.command(cls=AmountCommand)
def issue(
    folder: Folder,
    amount: Amount,
    asset: Asset,
    to: Annotated[
        str | None, typer.Option(help=f"The owner, if not the node: {KEY_NAMES}.")
    ] = None,
    memo: Memo = "",
    team: Team = None,
    call_id: CallId = None,
    receipt: ReceiptFile = None,
    timeout: Timeout = DEFAULT_TIMEOUT,
    as_json: AsJson = False,
) -> None:
    """Create an amount of the node's own asset.

    The exit status is 0 for a commit, 1 for a final refusal, and 124 if it may still commit.
    """
    order = IssueCall(parse_amount(amount), asset, to, memo, team, call_id, timeout)
    _send_order(order, folder, receipt, as_json)


@ledger.command(cls=AmountCommand)
def pay(
    folder: Folder,
    amount: Amount,
    asset: Asset,
    to: Annotated[str, typer.Option(help=f"The payee: {KEY_NAMES}.")],
    issuer: Issuer = None,
    memo: Memo = "",
    team: Team = None,
    call_id: CallId = None,
    receipt: ReceiptFile = None,
    timeout: Timeout = DEFAULT_TIMEOUT,
    as_json: AsJson = False,
) -> None:
    """Pay from the node's coins.

    The exit status is 0 for a commit, 1 for a final refusal, and 124 if it may still commit.
    """
    order = PayCall(parse_amount(amount), asset, to, issuer, memo, team, call_id, timeout)
    _send_order(order, folder, receipt, as_json)


@ledger.command(cls=QuickCommand)
def pay_many(
    folder: Folder,
    asset: Asset,
    payees: Annotated[
        list[str],
        typer.Argument(metavar="PAYEE=AMOUNT...", help=f"Up to 15 payees, each {KEY_NAMES}."),
    ],
    issuer: Issuer = None,
    memo: Memo = "",
    team: Team = None,
    call_id: CallId = None,
    receipt: ReceiptFile = None,
    timeout: Timeout = DEFAULT_TIMEOUT,
    as_json: AsJson = False,
) -> None:
    """Pay several payees by one transfer, so that either all get their amount or none.

    The exit status is 0 for a commit, 1 for a final refusal, and 124 if it may still commit.
    """
    order = PayManyCall(list(map(parse_share, payees)), asset, issuer, memo, team, call_id, timeout)
    _send_order(order, folder, receipt, as_json)


def _send_order(order: Order, folder: Path, receipt: Path | None, as_json: bool) -> None:
    from tmesh.node.ledger.requests import LedgerRequests, choose_id

    check_proof_file(RECEIPT, receipt)
    with expect_commit(call_id := choose_id(order.id), as_json):
        commit = LedgerRequests(folder).transfer(order._replace(id=call_id))
        keep_success()
    report_commit(commit, folder, receipt, as_json)


@ledger.command()
def submit(
    folder: Folder,
    transfer: Annotated[
        Path,
        typer.Argument(
            help='A JSON file with the hexadecimal "body" and "proofs", or with a list of such '
            "transfers, as from `sweep`."
        ),
    ],
    receipt: ReceiptFile = None,
    timeout: Timeout = DEFAULT_TIMEOUT,
    as_json: AsJson = False,
) -> None:
    """Have a block judge a transfer that an application has built.

    Without "proofs", the node signs it. The exit status is 0 only if all have committed.
    """
    from tmesh.cli.ledger_text import read_transfers, submit_transfers
    from tmesh.node.client import Client
    from tmesh.node.ledger.plain import describe_receipt

    check_proof_file(RECEIPT, receipt)
    transfers = read_transfers(transfer)
    if receipt is not None and len(transfers) != 1:
        raise InvalidInput(f"--receipt: {transfer} has {len(transfers):,} transfers, and not one")
    status = 0
    with expect_commit(None, as_json):
        outcomes = submit_transfers(Client(folder).ledger, transfers, timeout)
        for count, outcome in enumerate(outcomes, 1):
            if isinstance(outcome, Exception):
                status = max(status, report_failure(outcome, as_json))
                continue
            if count == len(transfers) and not status:
                keep_success()
            report_commit(describe_receipt(outcome), folder, receipt, as_json)
    raise typer.Exit(status)


@ledger.command()
def deposit(
    folder: Folder,
    receipt: Annotated[Path, typer.Argument(help="The receipt of a payment to the node's key.")],
    as_json: AsJson = False,
) -> None:
    """Hand the node the receipt of a payment in a team that it does not follow."""
    from tmesh.cli.receipt_text import read_receipt
    from tmesh.node.client import Client
    from tmesh.node.ledger.plain import describe_receipt

    paid = read_receipt(receipt)
    Client(folder).ledger.deposit(paid)
    report_commit(describe_receipt(paid), folder, None, as_json)


for _query in (balance, coins, lookup, receipt, make_pad, remove_pad, lease, release, pads):
    ledger.command(cls=QuickCommand)(_query)
for _command in (history, watch, backup, restore, sweep, merge):
    ledger.command()(_command)
