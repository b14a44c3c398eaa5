"""The part of a node's file `*.ledger` that concerns its owner: coins, calls and the history."""

import bisect
import itertools
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple
from zlib import crc32

from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.node.storage.checked_tables import CheckedTables, Row
from tmesh.node.storage.ledger_schema import (
    CALLS,
    HISTORY,
    HOLDINGS,
    IS_PAD,
    NAMES,
    OUTPUTS,
    SIGNED,
    WALLET,
)
from tmesh.payments.account import Cursor, HistoryRow, Holding, sum_coins
from tmesh.payments.transfers import NONCE_BYTES, Coin, Output

#: The most ids in one query. Older versions of SQLite take 999 values.
_IDS_AT_ONCE = 512


class StoredCall(NamedTuple):
    """The last transfer that was signed for a call, and whether the call named no issuer."""

    entry: SignedTransfer
    is_bare: bool = False


class _Ranking(NamedTuple):
    """The largest coins of one asset, up to `limit` of them."""

    limit: int
    ids: list[bytes]
    negated_amounts: list[int]  #: they ascend, as `bisect` needs


class WalletTables(CheckedTables):
    """The wallet of the member with the public key `owner`; see `LedgerFile`."""

    def __init__(self, path: Path | None, owner: bytes, *, read_only: bool) -> None:
        super().__init__(path, read_only=read_only)
        self.owner = owner
        #: By issuer, asset and teams, until the owner's coins change. Without them, each payment of
        #: a burst would read the coins that all earlier ones have reserved.
        self._rankings: dict[tuple[object, ...], _Ranking] = {}

    # Coins

    def add_coins(self, coins: Iterable[Coin]) -> None:
        """Put outputs into the wallet. It must not hold them yet."""
        coins = list(coins)
        self._write_rows(WALLET, [(coin.id, *coin.output) for coin in coins])
        self._change_holdings(coins, +1)

    def drop_coins(self, team: str, output_ids: Iterable[bytes]) -> list[Coin]:
        """Take those of some outputs out of the wallet that `team` keeps, and return them."""
        output_ids = list(output_ids)
        coins: list[Coin] = []
        for first in range(0, len(output_ids), _IDS_AT_ONCE):
            some_ids = output_ids[first : first + _IDS_AT_ONCE]
            rows = self._list_rows(WALLET, f"id IN ({', '.join('?' * len(some_ids))})", *some_ids)
            coins += (coin for coin in map(_read_coin, rows) if coin.output.team == team)
        self._write("DELETE FROM wallet WHERE id = ?", [(coin.id,) for coin in coins])
        self._change_holdings(coins, -1)
        return coins

    def list_own_coins(
        self, issuer: bytes, asset: str, teams: Sequence[str], skipped: Collection[bytes] = ()
    ) -> Iterator[Coin]:
        """Yield the owner's coins of an asset in `teams`, largest first, except `skipped` ids."""
        seen = 0
        while ids := self._rank_coins(issuer, asset, teams, seen + len(skipped) + 1).ids[seen:]:
            seen += len(ids)
            for output_id in itertools.filterfalse(skipped.__contains__, ids):
                if (output := self.find_coin(output_id)) is not None:
                    yield Coin(output_id, output)

    def count_own_coins(
        self, issuer: bytes, asset: str, teams: Sequence[str], min_amount: int, limit: int
    ) -> int:
        """Count up to `limit` of those coins that have at least `min_amount`."""
        ranking = self._rank_coins(issuer, asset, teams, limit)
        return min(bisect.bisect_right(ranking.negated_amounts, -min_amount), limit)

    def _rank_coins(self, issuer: bytes, asset: str, teams: Sequence[str], count: int) -> _Ranking:
        """Return at least the `count` largest of the owner's coins, or else all of them."""
        key = issuer, asset, *teams
        ranking = self._rankings.get(key)
        if ranking is None or len(ranking.ids) == ranking.limit < count:
            query = (
                "SELECT id, ifnull(-amount, 0) FROM wallet "
                "WHERE owner = ? AND issuer = ? AND asset = ? "
                f"AND team IN ({', '.join('?' * len(teams))}) ORDER BY amount DESC, id DESC LIMIT ?"
            )
            rows = list(self._query(query, self.owner, *key, 2 * count))
            ranking = _Ranking(2 * count, [row[0] for row in rows], [row[1] for row in rows])
            self._rankings[key] = ranking
        return ranking

    def has_own_coins(self, team: str) -> bool:
        """Tell whether a team keeps any of the owner's coins."""
        return self._find_row(HOLDINGS, "team = ? LIMIT 1", team) is not None

    def find_coin(self, output_id: bytes) -> Output | None:
        """Return an output of the wallet, if it is there."""
        row = self._find_by_key(WALLET, output_id)
        return None if row is None else _read_coin(row).output

    def list_issuers(self, asset: str, limit: int) -> list[bytes]:
        """List the lowest `limit` issuers of the owner's coins with an asset's name."""
        self._check_neighbours(HOLDINGS, asset)
        condition, issuers = "asset = ? AND issuer > ? ORDER BY issuer LIMIT 1", [b""]
        while len(issuers) <= limit and (
            row := self._find_row(HOLDINGS, condition, asset, issuers[-1])
        ):
            issuers.append(row[1])
        return issuers[1:]

    def list_holdings(
        self, asset: str | None = None, issuer: bytes | None = None, owner: bytes | None = None
    ) -> list[Holding]:
        """List the totals with an `asset`'s name and an `issuer`. None stands for any.

        For another `owner` than that of the file, this reads all outputs.
        """
        wanted = {"asset": asset, "issuer": issuer}
        wanted = {column: field for column, field in wanted.items() if field is not None}
        condition = " AND ".join(f"{column} = ?" for column in wanted) or "1"
        if owner is not None and owner != self.owner:
            return sum_coins(self._stream_coins(owner, condition, *wanted.values()))
        if asset is not None:
            self._check_neighbours(HOLDINGS, *wanted.values())
        rows = self._list_rows(HOLDINGS, condition, *wanted.values())
        return sorted(Holding(key, name, team, int(total)) for name, key, team, total in rows)

    def list_coins(self, owner: bytes) -> list[Coin]:
        """List the known unspent outputs of any key. For another's key, that reads all outputs."""
        return sorted(self._stream_coins(owner))

    def list_pads(self) -> list[Coin]:
        """List the unspent pads that the applied ledgers have made and keep."""
        condition = f"{IS_PAD} ORDER BY issuer, asset, team"
        return list(map(_read_coin, self._list_rows(OUTPUTS, condition)))

    def find_pads(self, issuer: bytes, asset: str, team: str) -> list[Coin]:
        """List up to two of those with one issuer, asset and team."""
        condition = f"{IS_PAD} AND issuer = ? AND asset = ? AND team = ? LIMIT 2"
        return list(map(_read_coin, self._list_rows(OUTPUTS, condition, issuer, asset, team)))

    def _stream_coins(self, owner: bytes, condition: str = "1", *values: object) -> Iterator[Coin]:
        condition = f"owner = ? AND {condition}"
        yield from map(_read_coin, self._list_rows(WALLET, condition, owner, *values))
        if owner != self.owner:
            condition += " AND id NOT IN (SELECT id FROM wallet)"
            yield from map(_read_coin, self._list_rows(OUTPUTS, condition, owner, *values))

    def _change_holdings(self, coins: Iterable[Coin], sign: int) -> None:
        changes = Counter[tuple[str, bytes, str]]()
        for _, output in coins:
            if output.owner == self.owner:
                changes[output.asset, output.issuer, output.team] += sign * output.amount
        if changes:
            self._rankings.clear()
        condition = "asset = ? AND issuer = ? AND team = ?"
        for key, change in changes.items():
            row = self._find_row(HOLDINGS, condition, *key)
            total = change + (0 if row is None else int(row[-1]))
            if total < 0:
                raise self._describe_damage(HOLDINGS)
            if total:
                self._write_rows(HOLDINGS, [(*key, str(total))], "REPLACE")
            else:
                self._write(f"DELETE FROM holdings WHERE {condition}", [key])

    # Calls

    def find_call(self, call_id: str) -> StoredCall | None:
        """Return the call with this id, if a transfer was signed for it."""
        rows = list(self._list_rows(CALLS, "id = ? OR id_hash = ?", call_id, _hash_id(call_id)))
        for stored_id, _, body, proofs, is_bare in rows:
            if stored_id == call_id:
                return StoredCall(SignedTransfer(body, proofs), bool(is_bare))
        return None

    def write_call(self, call_id: str, call: StoredCall | None) -> None:
        """Store a call, in place of any with this id. None forgets the call."""
        if call is None:
            self._write("DELETE FROM calls WHERE id = ?", [(call_id,)])
        else:
            row = call_id, _hash_id(call_id), *call.entry, int(call.is_bare)
            self._write_rows(CALLS, [row], "REPLACE")

    def find_stored_issuer(self, asset: str) -> bytes | None:
        """Return the issuer that a release up to 0.14.0 has stored for a bare name, if any."""
        row = self._find_by_key(NAMES, asset)
        return None if row is None else row[1]

    def write_stored_issuer(self, asset: str, issuer: bytes) -> None:
        """Copy the meaning of a bare name from another file."""
        self._write_rows(NAMES, [(asset, issuer)], "REPLACE")

    def find_signed(self, nonce: int) -> bytes | None:
        """Return the id of the first commit with a nonce that needed the owner's signature."""
        row = self._find_by_key(SIGNED, nonce.to_bytes(NONCE_BYTES))
        return None if row is None else row[1]

    def add_signed(self, commits: Iterable[tuple[int, bytes]]) -> None:
        """Store the nonces and ids of commits that needed the owner's signature."""
        rows = [(nonce.to_bytes(NONCE_BYTES), transfer_id) for nonce, transfer_id in commits]
        self._write_rows(SIGNED, rows, "INSERT OR IGNORE")

    # The history

    def add_history(self, rows: Sequence[HistoryRow]) -> None:
        """Append those `rows` of one block that the history lacks, and give them their cursors."""
        if not rows:
            return
        stored = self._list_rows(HISTORY, "team = ? AND height = ?", rows[0].team, rows[0].height)
        known = {(transfer_id, part) for _, _, part, *_, transfer_id in stored}
        last = self._find_row(HISTORY, "1 ORDER BY position DESC LIMIT 1")
        cursor = Cursor() if last is None else Cursor(*last[:2])
        parts = Counter[bytes]()
        new_rows = []
        for row in rows:
            parts[row.id] += 1
            if (row.id, parts[row.id]) not in known:
                cursor = cursor.advance(row.id)
                direction, amount, *fields, _ = row
                new_rows.append((*cursor, parts[row.id], direction, str(amount), *fields))
        self._write_rows(HISTORY, new_rows)

    def list_history(self, after: Cursor, limit: int) -> list[HistoryRow] | None:
        """List up to `limit` rows after a cursor. Return None if it is not of this history."""
        condition = "position >= ? ORDER BY position LIMIT ?"
        rows = list(self._list_rows(HISTORY, condition, after.rows, limit + bool(after.rows)))
        first = after.rows or 1
        if [row[0] for row in rows] != list(range(first, first + len(rows))):
            raise self._describe_damage(HISTORY)
        if after.rows and not (rows and rows.pop(0)[:2] == after):
            return None
        return list(map(_read_history_row, rows))


def _read_coin(row: Row) -> Coin:
    return Coin(row[0], Output(*row[1:]))


def _read_history_row(row: Row) -> HistoryRow:
    position, digest, _, direction, amount, *fields = row
    return HistoryRow._make([direction, int(amount), *fields, str(Cursor(position, digest))])


def _hash_id(call_id: str) -> int:
    return crc32(call_id.encode())
