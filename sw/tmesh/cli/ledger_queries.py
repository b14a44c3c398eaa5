"""The commands of `tmesh ledger` that ask a running node, and never pay."""

import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Annotated, Any

import typer

from tmesh.cli.entry import Unmet, is_output_lost, keep_success
from tmesh.cli.ledger_options import (
    KEY_NAMES,
    ReceiptFile,
    expect_commit,
    report_commit,
)
from tmesh.cli.node import Folder
from tmesh.cli.options import AsJson, print_warning
from tmesh.cli.outputs import RECEIPT, check_proof_file
from tmesh.node.ledger import commands
from tmesh.support.errors import InvalidInput
from tmesh.support.text import format_json

Owner = Annotated[
    str | None,
    typer.Option(
        help=f"Another owner than the node: {KEY_NAMES}. '' means nobody. "
        "Only its coins in the node's teams count."
    ),
]
AsJsonList = Annotated[bool, typer.Option("--json", help="Print all rows as one JSON list.")]
Heights = Annotated[
    bool,
    typer.Option(
        "--heights", help="Also print each ledger's height. With --json, print the socket's reply."
    ),
]

#: The rows that `history` asks for at a time.
_PAGE_ROWS = 500

_TRANSFER_ID = re.compile(r"([0-9a-fA-F]{2}){8,32}")


def balance(
    folder: Folder,
    owner: Owner = None,
    as_json: AsJsonList = False,
    asset: Annotated[str | None, typer.Option(help="Print only the assets of this name.")] = None,
    issuer: Annotated[str | None, typer.Option(help="Print only this issuer's assets.")] = None,
    heights: Heights = False,
) -> None:
    """Print the node's total of each asset."""
    from tmesh.node.ledger.requests import LedgerRequests

    reply = LedgerRequests(folder).ask(commands.BalanceCall(owner, asset, issuer))
    _print_owned(reply, "balance", folder, as_json, heights)


def coins(
    folder: Folder, owner: Owner = None, as_json: AsJsonList = False, heights: Heights = False
) -> None:
    """Print each of the node's unspent outputs, with its id."""
    from tmesh.node.ledger.requests import LedgerRequests

    reply = LedgerRequests(folder).ask(commands.CoinsCall(owner))
    _print_owned(reply, "coins", folder, as_json, heights)


def history(
    folder: Folder,
    after: Annotated[
        str, typer.Option(metavar="CURSOR", help="Print only the rows after this cursor.")
    ] = "0",
    limit: Annotated[int | None, typer.Option(min=1, help="Print at most this many rows.")] = None,
    as_json: AsJson = False,
) -> None:
    """Print the node's incoming and outgoing payments, the oldest first."""
    from tmesh.cli.ledger_lines import KeyLabels, print_row
    from tmesh.node.ledger.requests import LedgerRequests

    while limit != 0 and not is_output_lost():
        wanted = min(limit or _PAGE_ROWS, _PAGE_ROWS)
        reply = LedgerRequests(folder).ask(commands.HistoryCall(after, wanted))
        labels = KeyLabels.of_folder(folder)
        for row in reply["history"]:
            print_row(row, labels, as_json)
        after = reply["cursor"]
        limit = limit and limit - wanted
        if len(reply["history"]) < wanted or limit == 0:
            _print_warnings(reply)
            return


def watch(
    folder: Folder,
    as_json: AsJson = False,
    after: Annotated[
        str | None,
        typer.Option(
            metavar="CURSOR",
            help="Print the rows of the history after this cursor instead, and then each new one. "
            "0 is the start.",
        ),
    ] = None,
) -> None:
    """Print the verdict on each transfer, until Ctrl-C."""
    from tmesh.cli.ledger_lines import KeyLabels, print_row, print_verdict
    from tmesh.node.ledger.requests import LedgerRequests

    requests = LedgerRequests(folder)
    KeyLabels.of_folder(folder)  # a wrong folder fails now
    replies = requests.watch() if after is None else requests.follow_history(after)
    print_reply = print_verdict if after is None else print_row
    for reply in replies:
        print_reply(reply, KeyLabels.of_folder(folder), as_json)
        if is_output_lost():
            return


def lookup(
    folder: Folder,
    call_id: Annotated[
        str, typer.Argument(metavar="ID", help="The --id of a payment or an issue.")
    ],
    receipt: ReceiptFile = None,
    as_json: AsJson = False,
) -> None:
    """Tell whether the call with an id has paid. This never pays.

    The exit status is 0 for a commit, 124 if it may still commit, and 1 if it cannot.
    """
    from tmesh.node.ledger.requests import LedgerRequests, check_id

    check_proof_file(RECEIPT, receipt)
    with expect_commit(call_id, as_json):
        commit = LedgerRequests(folder).ask(commands.LookupCall(check_id(call_id)))
    if commit["receipt"] is None:
        reason = f"no call of this node with the id {call_id} has paid, and none is in doubt"
        raise Unmet(f"{reason}; for a transfer's id, use `tmesh ledger receipt`", {"receipt": None})
    keep_success()
    report_commit(commit, folder, receipt, as_json)


def receipt(
    folder: Folder,
    transfer: Annotated[
        str, typer.Argument(help="The transfer's id, or the 16 digits that the commands print.")
    ],
    receipt: ReceiptFile = None,
    as_json: AsJson = False,
) -> None:
    """Print the commit of a transfer, and write its receipt.

    The exit status is 1 if the node knows no such commit.
    """
    from tmesh.node.ledger.requests import LedgerRequests

    check_proof_file(RECEIPT, receipt)
    if not _TRANSFER_ID.fullmatch(transfer):
        advice = "for the --id of a call, use `tmesh ledger lookup`"
        raise InvalidInput(f"transfer: its id has 16 to 64 hexadecimal digits; {advice}")
    commit = LedgerRequests(folder).ask(commands.ReceiptCall(transfer))
    if commit["receipt"] is None:
        raise Unmet(f"the node knows no commit of {transfer}", {"receipt": None})
    report_commit(commit, folder, receipt, as_json)


def _print_owned(
    reply: Mapping[str, Any], key: str, folder: Path, as_json: bool, has_heights: bool
) -> None:
    _print_warnings(reply)
    if as_json:
        print(format_json(reply if has_heights else reply[key]))
    else:
        print(*_list_lines(reply[key], reply["heights"] if has_heights else {}, folder), sep="\n")


def _list_lines(
    rows: list[dict[str, Any]], heights: Mapping[str, int], folder: Path
) -> Iterable[str]:
    from tmesh.cli.ledger_lines import KeyLabels

    labels = KeyLabels.of_folder(folder)
    for row in rows:
        line = labels.format_amount(row) + labels.format_team(row["team"])
        yield f"{row['id']} {line}" if "id" in row else line
    if not rows:
        yield "no coins"
    for team, height in heights.items():
        yield f"at height {height}{labels.format_team(team)}"


def _print_warnings(reply: Mapping[str, Any]) -> None:
    for warning in reply.get("warnings", ()):
        print_warning(warning)
