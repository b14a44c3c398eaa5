"""K7 traces: measured delivery between radios, as a line of JSON above a CSV table."""

from collections import Counter, defaultdict
from pathlib import Path

from tmesh.tables.delimited import parse_delimited
from tmesh.tables.messages import quote_cell
from tmesh.tables.numbers import read_number
from tmesh.tables.text import read_text

_KEYS = ("src", "dst", "channel", "pdr")


def read_delivery(path: Path, channel: int) -> dict[tuple[str, str], float]:
    """Return the mean share of delivered frames on a channel, by (sender, receiver).

    A trace has a row for each burst that a receiver heard, and none for a lost one. The rows of a
    sender's best link therefore count its bursts. Raises `InvalidInput` with line, cause and fix.
    """
    text = read_text(path)
    if text.startswith("{"):  # an empty line keeps the numbers of the others
        text = "\n" + text.partition("\n")[2]
    table = parse_delimited(path, text, set(_KEYS))
    sender, receiver, channels, share = map(table.require_column, _KEYS)
    shares = defaultdict[tuple[str, str], list[float]](list)
    for row in table.keep_rows(channels, str(channel)).rows:
        delivered = read_number(table, row, share)
        if not 0 <= delivered <= 1:
            cause = f"{quote_cell(row.cells[share.position])} is no share of frames"
            raise table.blame_row(row, cause, "write a number from 0 to 1")
        shares[table.require_cell(row, sender), table.require_cell(row, receiver)].append(delivered)
    bursts = Counter[str]()
    for (source, _), heard in shares.items():
        bursts[source] = max(bursts[source], len(heard))
    return {link: sum(heard) / bursts[link[0]] for link, heard in shares.items()}
