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
Timeout = Annotated[float, typer.Option(max=1e9, help="Give up after this many seconds.")]

DEFAULT_TIMEOUT = 60.0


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

    _tell(f"tmesh: {error}")
    if as_json:
        print(format_json({"error": str(error), **describe_failure(error)}))
    # A refusal names an id only if that call's transfer is in doubt.
    return UNMET if isinstance(error, Refused) and error.id is None else TIMED_OUT


def report_commit(commit: dict[str, Any], folder: Path, file: Path | None, as_json: bool) -> None:
    """Write a commit's receipt to a `file`, if there is one, and print the commit.

    A failure of either is only a warning, since a failing status would make a script pay again.
    """
    from tmesh.cli.ledger_lines import KeyLabels, print_verdict
    from tmesh.support.files import replacing

    if file is not None:
        with _warn_of_failure("its receipt was not written"), replacing(file) as new:
            new.write_bytes(bytes.fromhex(commit["receipt"]))
    labels = KeyLabels([])
    if not as_json:
        with _warn_of_failure("the members' numbers are unknown"):
            labels = KeyLabels.of_folder(folder)
    with _warn_of_failure("it was not printed"):
        print_verdict(commit, labels, as_json)


@contextlib.contextmanager
def _warn_of_failure(loss: str) -> Iterator[None]:
    try:
        yield
    except Exception as error:
        _tell(f"warning: it has committed, but {loss}: {error}")


def _tell(line: str) -> None:
    """Print a line on standard error. The exit status must not depend on that stream."""
    if sys.stderr is not None:
        with contextlib.suppress(OSError):
            print(escape_controls(line), file=sys.stderr)
