"""Escapes users' text, so that terminals, logs and spreadsheets cannot take it for a command."""

import json
import logging
import re
from numbers import Number
from typing import Any

#: Controls beyond those that JSON escapes: the upper ones, line separators, overrides of the
#: writing direction, lone surrogates, and the two codes that XML forbids.
_UPPER_CONTROLS = r"\x7f-\x9f\u2028-\u202e\u2066-\u2069\ud800-\udfff\ufffe\uffff"

_CONTROLS = re.compile(rf"[\x00-\x1f{_UPPER_CONTROLS}]")

#: Letters and marks that count as printable, but show nothing.
_BLANKS = re.compile(
    r"[\u034f\u115f\u1160\u17b4\u17b5\u180b-\u180f\u2800\u3164\uffa0"
    r"\ufe00-\ufe0f\U000e0100-\U000e01ef]"
)

#: The invisible characters that shape their neighbours: joiners, variation selectors and tags.
_JOINERS = re.compile(r"[\u180b-\u180f\u200c\u200d\ufe00-\ufe0f\U000e0020-\U000e01ef]")

_WIDE_SPACE = "\u3000"

#: The scripts before this character, such as Latin, Greek and Cyrillic, need no invisible ones.
_FIRST_JOINING = "\u0590"

#: A spreadsheet runs a cell with this start as a formula. A signed number is harmless.
_FORMULA = re.compile(r"\s*([=@]|[+-](?!\.?\d[\d.,]*([eE][+-]?\d+)?\Z))")

#: Where the separator is the semicolon, a spreadsheet starts a cell after each, even within quotes.
_INNER_FORMULA = re.compile(r';(?=[\s"]*[=@+-])')


def escape_controls(text: str) -> str:
    """Escape the characters that could break a line or steer a terminal, in Python's notation."""
    return _CONTROLS.sub(lambda match: ascii(match[0])[1:-1], text)


def escape_invisibles(text: str) -> str:
    """Escape controls, and the invisible characters that could make two texts look alike.

    Emoji and some scripts need such characters. They stay after a visible character of those.
    """
    shown = []
    may_join = False
    for character in escape_controls(text):
        if character.isprintable() and not _BLANKS.match(character):
            may_join = character >= _FIRST_JOINING
        elif not (may_join and (_JOINERS.match(character) or character == _WIDE_SPACE)):
            character = ascii(character)[1:-1]
        shown.append(character)
    return "".join(shown)


def quote_text(text: str, mark: str = "'") -> str:
    """Put `text` between two quotation marks, and escape whatever could end it early."""
    if mark in text:
        mark = '"'
    if mark == '"':  # as in a shell, only double quotes need escapes
        text = text.replace("\\", "\\\\").replace(mark, f"\\{mark}")
    return f"{mark}{escape_invisibles(text)}{mark}"


def format_json(value: object, indent: int | None = None) -> str:
    """Return `value` as JSON text that escapes control characters, but not non-ASCII letters."""
    text = json.dumps(value, indent=indent, ensure_ascii=False)
    return re.sub(f"[{_UPPER_CONTROLS}]", lambda match: f"\\u{ord(match[0]):04x}", text)


def protect_cell(cell: object) -> object:
    """Make a CSV cell safe to open in a spreadsheet or terminal.

    An apostrophe precedes any text that looks like a formula, at the cell's start or after a
    semicolon. Control characters, such as tabs, are escaped.
    """
    if cell is None or isinstance(cell, Number):
        return cell
    text = _INNER_FORMULA.sub(";'", str(cell))
    return escape_controls(f"'{text}" if _FORMULA.match(text) else text)


def start_logging() -> None:
    """Send this program's log to standard error, with one line for each message."""
    handler = logging.StreamHandler()
    handler.setFormatter(_EscapingFormatter("%(asctime)s %(levelname)s %(message)s"))
    logging.basicConfig(level=logging.INFO, handlers=[handler])


class _EscapingFormatter(logging.Formatter):
    def formatMessage(self, record: logging.LogRecord) -> str:
        return escape_controls(super().formatMessage(record))

    def formatException(self, ei: Any) -> str:
        # An exception may quote a user's text, so no line of it may start like a message.
        lines = super().formatException(ei).split("\n")
        return "\n".join(f"  {escape_controls(line)}" for line in lines)
