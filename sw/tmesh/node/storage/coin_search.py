"""Searches a `LedgerFile` for the assets of one key, in short steps.

No index orders the outputs by owner or issuer, since each payment would have to write it.
"""

from collections import Counter

from tmesh.node.storage.ledger_file import LedgerFile
from tmesh.node.storage.ledger_schema import OUTPUTS, WALLET
from tmesh.payments.transfers import Output

#: One step passes this many rows, which takes a few milliseconds at most.
_STEP_ROWS = 1024


class CoinSearch:
    """Finds up to `limit` assets that a `key` owns, and as many that it has issued.

    The file may change between two steps. `owned` has whole totals only below the limit.
    """

    def __init__(self, file: LedgerFile, key: bytes, limit: int) -> None:
        self._file = file
        self._key = key
        self._limit = limit
        #: The amounts, by an asset's name and issuer.
        self.owned = Counter[tuple[str, bytes]]()
        #: The names of the key's own assets that have unspent outputs.
        self.issued = set[str]()
        # The wallet adds the coins of teams whose blocks the node lacks.
        self._tables = [(OUTPUTS, "1"), (WALLET, "id NOT IN (SELECT id FROM outputs)")]
        self._last_id = b""

    def take_step(self) -> bool:
        """Search the next rows, and tell whether the search goes on."""
        table, condition = self._tables[0]
        query = (
            f"SELECT max(id) FROM (SELECT id FROM {table.name} WHERE id > ? ORDER BY id LIMIT ?)"
        )
        ((end,),) = self._file._query(query, self._last_id, _STEP_ROWS)
        if end is None:
            del self._tables[0]
            self._last_id = b""
            return bool(self._tables)

        def select(clause: str) -> list[Output]:
            where = f"id > ? AND id <= ? AND {condition} AND {clause}"
            rows = self._file._list_rows(table, where, self._last_id, end, self._key)
            return [Output(*row[1:]) for row in rows]

        if len(self.issued) < self._limit:
            for output in select(f"issuer = ? GROUP BY asset LIMIT {self._limit}"):
                if len(self.issued) < self._limit:
                    self.issued.add(output.asset)
        if len(self.owned) < self._limit:
            for output in select("owner = ?"):
                if len(self.owned) < self._limit:
                    self.owned[output.asset, output.issuer] += output.amount
        self._last_id = end
        return min(len(self.owned), len(self.issued)) < self._limit
