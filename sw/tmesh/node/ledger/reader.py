"""Answers the calls that only read a node's ledger."""

import asyncio
import logging
import threading
from collections.abc import AsyncGenerator, Callable, Iterable
from functools import partial

from tmesh.fusion.encoding import DIGEST_BYTES
from tmesh.node.ledger.commands import MAX_PAGE_ROWS, PAGE_ROWS
from tmesh.node.ledger.listings import HistoryPage, LedgerRows
from tmesh.node.ledger.requests import SHORT_ID_BYTES
from tmesh.node.ledger.service import LedgerService
from tmesh.node.ledger.waits import catch_up, run_query
from tmesh.payments.account import Cursor, HistoryRow, Holding
from tmesh.payments.leases import Pad
from tmesh.payments.receipts import Receipt
from tmesh.payments.transfers import Coin, normalise_text
from tmesh.support import checks
from tmesh.support.errors import FileError, InvalidInput

log = logging.getLogger("tmesh.node")


class LedgerReader:
    """Reads the ledgers that `service` runs, in the event loop that has made it."""

    def __init__(self, service: LedgerService) -> None:
        self._service = service
        self._keeper = service.keeper
        self._file = service.file
        self._loop = asyncio.get_running_loop()
        self._thread = threading.current_thread()

    async def list_holdings(
        self, owner: bytes, asset: str | None, issuer: bytes | None
    ) -> LedgerRows[Holding]:
        """List an owner's totals. `asset` selects a name as it is spelt, and in NFC."""
        spellings = {asset, asset and normalise_text(asset)}

        def query() -> list[Holding]:
            lists = (self._file.list_holdings(name, issuer, owner) for name in spellings)
            return sorted(each for rows in lists for each in rows if self._knows(owner, each.team))

        return await self._list_freshly(query)

    async def list_coins(self, owner: bytes) -> LedgerRows[Coin]:
        """List an owner's unspent outputs."""

        def query() -> list[Coin]:
            coins = self._file.list_coins(owner)
            return [coin for coin in coins if self._knows(owner, coin.output.team)]

        return await self._list_freshly(query)

    async def list_pads(self) -> LedgerRows[Pad]:
        """List the pads of the node's teams."""

        def query() -> list[Pad]:
            coins = (c for c in self._file.list_pads() if c.output.team in self._keeper.teams)
            return [self._service.pads.describe(c, self._service.read_clock()) for c in coins]

        return await self._list_freshly(query)

    async def read_page(self, after: Cursor, limit: int) -> HistoryPage:
        """Return the next rows of the node's history."""
        limit = checks.integer("limit", limit, 1, MAX_PAGE_ROWS)
        rows = await self._list_freshly(partial(self._read_rows, after, limit))
        page = HistoryPage(rows, rows.heights, rows.warnings)
        page.cursor = rows[-1].cursor if rows else str(after)
        return page

    async def follow_history(self, after: Cursor) -> AsyncGenerator[HistoryRow]:
        """Yield each row after a cursor, and wait for further ones."""
        await catch_up(self._service, spares_judge=True)  # a restored node may regain the cursor
        while await run_query(self._service, partial(self._may_regain, after)):
            await self._service.events.await_change()
        while True:
            rows = await run_query(self._service, partial(self._read_rows, after, PAGE_ROWS))
            for row in rows:
                yield row
            if rows:
                after = Cursor.parse(rows[-1].cursor)
                await asyncio.sleep(0)  # a long history must not hold up the votes
            else:
                await self._service.events.await_change()

    def find_receipt(self, transfer_id: bytes) -> Receipt | None:
        """Return the receipt of a commit, by its id or the start of that. Any thread may ask."""
        if not isinstance(transfer_id, bytes) or not (
            SHORT_ID_BYTES <= len(transfer_id) <= DIGEST_BYTES
        ):
            raise InvalidInput(f"id must be {DIGEST_BYTES} bytes, or the first {SHORT_ID_BYTES}")
        query = partial(self._find_receipt, transfer_id)
        if threading.current_thread() is not self._thread:
            return asyncio.run_coroutine_threadsafe(
                run_query(self._service, query), self._loop
            ).result()
        with self._service.guard_file():
            if (receipt := query()) or not self._keeper.is_rebuilding:
                self._service.save_answer()
                return receipt
        raise FileError("the node is rebuilding its ledger's file; ask again later")

    def _find_receipt(self, start: bytes) -> Receipt | None:
        transfer_ids = [start] if len(start) == DIGEST_BYTES else self._file.complete_id(start)
        if len(transfer_ids) > 1:
            raise InvalidInput(f"id: several transfers start with {start.hex()}; give all digits")
        return self._keeper.find_receipt(transfer_ids[0]) if transfer_ids else None

    def _may_regain(self, cursor: Cursor) -> bool:
        """Tell whether a cursor does not fit while the node waits for blocks that it has lost."""
        is_replaying = any(replica.is_replaying for replica in self._keeper.replicas.values())
        return is_replaying and self._file.list_history(cursor, 1) is None

    def _read_rows(self, after: Cursor, limit: int) -> list[HistoryRow]:
        if (rows := self._file.list_history(after, limit)) is None:
            raise InvalidInput(
                f"after: the cursor {after} does not fit this node's history, as after a restore; "
                "start at 0, and skip the ids that you know"
            )
        return rows

    def _knows(self, owner: bytes, team: str) -> bool:
        return owner == self._keeper.key or team in self._keeper.teams

    async def _list_freshly[Row](self, query: Callable[[], Iterable[Row]]) -> LedgerRows[Row]:
        warnings = await catch_up(self._service, spares_judge=True, lists_income=True)
        rows = await run_query(self._service, query)
        for warning in warnings:
            log.warning("%s", warning)
        replicas = self._keeper.replicas.items()
        return LedgerRows(rows, {team: each.state.tip.height for team, each in replicas}, warnings)
