"""Reads measured link quality from an edge list: the share of radio packets delivered each way."""

import functools
from collections import Counter, defaultdict
from collections.abc import Sequence

from tmesh.formats.messages import quote_cell
from tmesh.formats.tables.numbers import check_percentages, parse_share
from tmesh.formats.tables.table import Column, Table

#: The share of delivered frames, by the numbers of sender and receiver.
Delivery = dict[tuple[int, int], float]

#: Keys of the share from source to target, and of the share back. `tq` is batman-adv's estimate.
_FORWARD_KEYS = ("delivery", "deliveryratio", "pdr", "prr", "sourcetq")
_BACKWARD_KEYS = ("reversedelivery", "targettq")

DELIVERY_KEYS = (*_FORWARD_KEYS, *_BACKWARD_KEYS)


def find_delivery_columns(table: Table) -> list[Column]:
    """Find the columns of an edge list that say what share of radio packets each link delivers.

    Returns ``[forward, backward]``, with a column for each direction, or only ``[forward]``. The
    list is empty if the table has no column for the forward direction.
    """
    forward, backward = table.find_column(_FORWARD_KEYS), table.find_column(_BACKWARD_KEYS)
    return [column for column in (forward, backward) if column] if forward else []


def find_survey_channel(table: Table) -> Column | None:
    """Return the `channel` column if the table is a radio survey in the K7 format, else None.

    Callers must treat a survey differently: its times say when a link was measured, not when the
    link exists.
    """
    keys = {column.key for column in table.columns}
    is_survey = {"src", "dst", "pdr"} <= keys and keys.isdisjoint(_BACKWARD_KEYS)
    return table.find_column(["channel"]) if is_survey else None


def measure_delivery(table: Table, pairs: Sequence[tuple[int, int]]) -> Delivery:
    """Return the share of radio packets that each directed link delivers, averaged over its rows.

    `pairs` gives, for each row of the table, the agent numbers of its source and target. Raises
    `InvalidInput` if a share in the table is not a number from 0 to 1, or from 0 % to 100 %.
    """
    shares = defaultdict[tuple[int, int], list[float]](list)
    for column, is_forward in zip(find_delivery_columns(table), (True, False), strict=False):
        for (source, target), share in zip(pairs, _read_shares(table, column), strict=True):
            shares[(source, target) if is_forward else (target, source)].append(share)
    if channel := find_survey_channel(table):
        # A survey has no row for a lost burst, so average over the bursts sent.
        bursts = _count_bursts(table, channel, pairs)
        return {link: sum(heard) / bursts[link[0]] for link, heard in shares.items()}
    delivery = {link: sum(heard) / len(heard) for link, heard in shares.items()}
    if not any((target, source) in delivery for source, target in delivery):
        table.add_note("each link has one row, so its delivery holds for both directions")
        delivery |= {(target, source): share for (source, target), share in delivery.items()}
    return delivery


def _read_shares(table: Table, column: Column) -> list[float]:
    check_percentages(table, column)
    parse_once = functools.cache(parse_share)
    shares = []
    for row in table.rows:
        cell = row.cells[column.position]
        share = parse_once(f"{cell.removesuffix('%')}%" if column.unit == "%" else cell)
        if share is None or not 0 <= share <= 1:
            cause = f"{quote_cell(cell)} is no share of frames"
            raise table.blame_row(row, cause, "write a number from 0 to 1, or one like 90%")
        shares.append(share)
    return shares


def _count_bursts(table: Table, channel: Column, pairs: Sequence[tuple[int, int]]) -> Counter[int]:
    """Estimate how many bursts of test frames each sender transmitted in a radio survey.

    The survey has a row for each burst that a receiver heard, but does not record lost bursts. The
    estimate assumes that, on each radio channel, the sender's best receiver heard every burst. It
    sums these receivers' rows over the channels.
    """
    channels = [row.cells[channel.position] for row in table.rows]
    if len(set(channels)) > 1:
        table.add_note("all channels are averaged; edges_where = { channel = … } selects one")
    best = Counter[tuple[int, str]]()
    for ((sender, _), name), rows in Counter(zip(pairs, channels, strict=True)).items():
        best[sender, name] = max(best[sender, name], rows)
    bursts = Counter[int]()
    for (sender, _), rows in best.items():
        bursts[sender] += rows
    return bursts
