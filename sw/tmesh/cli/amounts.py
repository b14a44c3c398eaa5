"""Reads an amount of the ledger from the command line. Ordinary digits load nothing heavy."""

import re
import reprlib
from typing import Any

from tmesh.cli.quick_command import QuickCommand
from tmesh.support.errors import InvalidInput

_PLAIN_DIGITS = re.compile(r"[0-9]{1,19}")
_NEGATIVE = re.compile(r"-[0-9.]")

#: Much of the world writes a thousand as 1.000.
_THOUSANDS_DOT = re.compile(r"\.[0-9]{3}(?![0-9])")


class AmountCommand(QuickCommand):
    """A command with an amount among its arguments. Typer takes a negative one for an option."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        words = list(args)  # the parser empties the list
        try:
            return super().parse_args(ctx, args)
        except Exception as error:
            option = getattr(error, "option_name", "")
            if _NEGATIVE.match(option):
                parse_amount(next(word for word in words if word.startswith(option)))
            raise


def parse_share(text: str) -> tuple[str, int]:
    """Return the two parts of ``PAYEE=AMOUNT``. Raises `InvalidInput` for any other text."""
    payee, _, amount = text.rpartition("=")
    if not payee:
        raise InvalidInput(f"payees: write PAYEE=AMOUNT, such as 2=30, not {reprlib.repr(text)}")
    return payee, parse_amount(amount)


def parse_amount(text: str) -> int:
    """Return the positive whole number in `text`, such as 30, 30.0 or 1_000.

    Raises `InvalidInput` for any other text, and for exactly three digits after a dot.
    """
    if _THOUSANDS_DOT.search(text):
        raise InvalidInput(
            f"amount: the dot in {reprlib.repr(text)} could mark thousands or a fraction; "
            "write a whole number without a dot"
        )
    amount = int(text) if _PLAIN_DIGITS.fullmatch(text) else _convert_unusual(text)
    if amount is None or amount < 1:
        raise InvalidInput(f"amount must be a positive whole number, not {reprlib.repr(text)}")
    return amount


def _convert_unusual(text: str) -> int | None:
    """Convert text as Typer converts an integer, since scripts rely on those spellings."""
    from pydantic import TypeAdapter, ValidationError

    try:
        return TypeAdapter(int).validate_python(text)
    except ValidationError:
        return None
