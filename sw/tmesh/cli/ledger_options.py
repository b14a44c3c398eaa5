"""The options and exit statuses that the commands of `tmesh ledger` share."""

import contextlib
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Annotated, Any

import typer

from tmesh.cli.entry import UNMET, Interrupted
from tmesh.cli.node import TIMED_OUT
from tmesh.support.text import escape_controls, format_json

KEY_NAMES = "an agent number, a HOST:PORT, the name of a card, or a public key's 64 digits"

ReceiptFile = Annotated[Path | None, typer.Option(help="Write the receipt to this file.")]


@contextlib.contextmanager
def expect_commit(call_id: str | None, as_json: bool) -> Iterator[None]:
    """Turn each end without a commit into one line and an exit status."""
    from tmesh.payments.refusals import MayStillCommit, Refused

    try:
        yield
    except (Refused, MayStillCommit) as error:
        raise typer.Exit(report_failure(error, as_json)) from None
    except KeyboardInterrupt:
        raise Interrupted(str(MayStillCommit("no verdict yet", call_id))) from None


def report_failure(error: Exception, as_json: bool) -> int:
    """Print why a transfer has not committed, and return the exit status."""
    from tmesh.node.ledger.failures import describe_failure
    from tmesh.payments.refusals import Refused

    print(escape_controls(f"tmesh: {error}"), file=sys.stderr)
    if as_json:
        print(format_json({"error": str(error), **describe_failure(error)}))
    # A refusal names an id only if that call's transfer is in doubt.
    return UNMET if isinstance(error, Refused) and error.id is None else TIMED_OUT


def report_commit(commit: dict[str, Any], folder: Path, file: Path | None, as_json: bool) -> None:
    """Print a commit, and write its receipt to a `file`, if there is one."""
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
