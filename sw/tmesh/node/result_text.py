"""Writes members' text into a line ``resource #number: result``, so that it imitates no other line.

Any member can choose a resource, a label or a transaction's name. Ordinary text stays bare. Text
that looks like a part of the line's own syntax gets double quotes.
"""

import re
import unicodedata

from tmesh.consensus.finality.slot import Slot
from tmesh.fusion.transactions.stages import VERDICTS
from tmesh.support.text import escape_invisibles, quote_text

#: An opening quote, a space at either end, the colon after a resource, or an escape.
_LINE_SYNTAX = re.compile(r'^["\s]|\s$|:\s|\\[nrtxuU]')

#: The number of a slot or a tick, or the start of a line that is about no slot.
_SLOT_SYNTAX = re.compile(r"\s#\d+$|,\s(tick|witnesses)\s\d|^track\s[0-9a-f]{8,}$")

#: The Cyrillic and Greek letters that can spell "commit", in capitals or not.
_LOOK_ALIKES = str.maketrans(
    "\u0441\u03c2\u043e\u03bf\u043c\u03bc\u0456\u03b9\u04cf\u0442\u03c4", "ccoommiiitt"
)

_FLOAT = r"-?\d+(\.\d+|(\.\d+)?e[-+]\d+)"

#: The results of other kinds: none, coordinates, and the places of frames or maps.
_OTHER_RESULTS = re.compile(rf"^inconclusive$|^\[?{_FLOAT}(,?\s{_FLOAT})*\]?$|={_FLOAT},{_FLOAT}")

#: The end of a node's warning that it holds a commit under a lower number.
EARLIER_COMMIT = "of this resource has already committed a transaction"


def format_slot(slot: Slot) -> str:
    """Return a slot's resource, followed by its number unless that is 0."""
    resource = format_resource(slot.resource.decode(errors="surrogateescape"))
    return f"{resource} #{slot.number}" if slot.number else resource


def format_resource(resource: str) -> str:
    """Return the resource of a slot or a stream."""
    return _quote_if_misleading(resource, _SLOT_SYNTAX)


def format_label(label: str) -> str:
    """Return the winner of a choice."""
    return _quote_if_misleading(label, _OTHER_RESULTS)


def format_ruling(name: str, verdict: str) -> str:
    """Return the verdict on a transaction, and then its name."""
    return f"{verdict} {_quote_if_misleading(unicodedata.normalize('NFC', name))}"


def _quote_if_misleading(text: str, *reserved: re.Pattern[str]) -> str:
    # Wide and styled letters become ordinary ones, and characters without a width go.
    letters = unicodedata.normalize("NFKC", text)
    plain = "".join(each for each in letters if unicodedata.category(each) not in ("Mn", "Cf"))
    has_syntax = any(pattern.search(plain) for pattern in (_LINE_SYNTAX, *reserved))
    if has_syntax or _starts_like_verdict(plain):
        return quote_text(text, '"')
    return escape_invisibles(text)


def _starts_like_verdict(text: str) -> bool:
    """Tell whether a verdict and a name could be meant, even in capitals or in mixed scripts."""
    word, _, name = text.partition(" ")
    if name and word.lower().translate(_LOOK_ALIKES) == "commit":
        return True
    if not name or not any(map(str.isascii, word)):
        return False
    pattern = "".join(re.escape(letter) if letter.isascii() else "." for letter in word)
    return any(re.fullmatch(pattern, verdict, re.IGNORECASE) for verdict in VERDICTS)
