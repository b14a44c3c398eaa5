"""The labels of a choice, as a certificate lists them."""

import itertools
import unicodedata
from collections.abc import Iterable

from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.wire.encoding import array, number, octets, shown
from tmesh.fusion import Value
from tmesh.support.errors import InvalidInput

#: The most bytes of a label, and the most labels.
LABEL_BYTES, LABELS = 1 << 6, 1 << 10


def check_labels(labels: object) -> tuple[str, ...]:
    """Return `labels` as a tuple. Raises `InvalidInput` unless they fit the limits and ascend."""
    texts = array("labels", labels)
    number("labels", len(texts), below=LABELS + 1)
    for label in texts:
        if not isinstance(label, str):
            raise InvalidInput(f"labels: {shown(label)} is no text")
        octets("labels", _utf8(label), most=LABEL_BYTES)
    for a, b in itertools.pairwise(texts):
        if _utf8(a) >= _utf8(b):
            raise InvalidInput(f"labels: {shown(b)} does not come after {shown(a)}")
    return tuple(texts)


def place_winner(slot: Slot, verdict: Value, labels: Iterable[str]) -> tuple[tuple[str, ...], int]:
    """Sort the winner of a choice among `labels`, and return them with the winner's index.

    Any other kind of value gives no labels and index 0.
    """
    if verdict.kind != "choice":
        return (), 0
    if slot.is_reserved:  # the value names the successor; callers of `amend` read "yes"
        return ("no", "yes"), 1
    ordered = sorted(set(labels), key=_utf8)
    spellings = (text for text in ordered if unicodedata.normalize("NFC", text) == verdict.result)
    winner = next(spellings, verdict.result)
    losers = [label for label in ordered if label != winner][: LABELS - 1]
    placed = check_labels(sorted([winner, *losers], key=_utf8))
    return placed, placed.index(winner)


def _utf8(text: str) -> bytes:
    try:
        return text.encode()
    except UnicodeEncodeError:  # a lone surrogate
        raise InvalidInput(f"labels: {shown(text)} has no UTF-8") from None
