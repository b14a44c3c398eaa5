"""Reads an amount of the ledger from the command line. Ordinary digits load nothing heavy."""

import re
import reprlib

from tmesh.support.errors import InvalidInput

_PLAIN_DIGITS = re.compile(r"[0-9]{1,19}")

#: Much of the world writes a thousand as 1.000.
_THOUSANDS_DOT = re.compile(r"\.[0-9]{3}(?![0-9])")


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
