"""The time of a balance and of a page of the history, in a short history and in a long one."""

import asyncio
import contextlib
import statistics
import tempfile
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping
from functools import partial
from pathlib import Path

from tmesh import Node
from tmesh.consensus.wire import Signer
from tmesh.node import testnet
from tmesh.node.ledger.calls import Ledger
from tmesh.payments import Output, Transfer
from tmesh_lab.experiments import live
from tmesh_lab.experiments.fusion import Row

_PAYMENTS_AT_ONCE = 500
_ROUNDS = 200

_Call = Callable[[], Awaitable[object]]


def measure_wallets(short: int = 1000, long: int = 100_000) -> Iterator[Row]:
    """Yield a row for each call, on two nodes that have got so many payments."""
    with tempfile.TemporaryDirectory(dir=".") as place:
        yield from asyncio.run(_compare_wallets(Path(place), (short, long)))


async def _compare_wallets(place: Path, sizes: tuple[int, int]) -> list[Row]:
    async with contextlib.AsyncExitStack() as stack:
        wallets = []
        for size, port in zip(sizes, live.PORTS, strict=False):
            (folder,) = testnet.folders(place / str(port), 1, port, ledger=True)
            node = await stack.enter_async_context(Node(folder))
            await _fill_wallet(node.ledger, size)
            wallets.append(await _list_calls(node.ledger, size))
        rows: list[Row] = []
        for name in wallets[0]:
            turns = [[await _time_call(calls[name]) for calls in wallets] for _ in range(_ROUNDS)]
            before, after = map(statistics.median, zip(*turns, strict=True))
            times = {f"{sizes[0]:,} payments, µs": before, f"{sizes[1]:,} payments, µs": after}
            rows.append({"call": name, **times, "ratio": after / before})
        return rows


async def _fill_wallet(ledger: Ledger, payments: int) -> None:
    """Have a stranger pay the node. Each payment leaves one coin."""
    payer = Signer.generate(0)
    coin = Output(payer.public, "credit", 1, ledger.key)
    for first in range(0, payments, _PAYMENTS_AT_ONCE):
        numbers = range(first, min(first + _PAYMENTS_AT_ONCE, payments))
        transfers = (Transfer([], [coin], f"invoice {number}") for number in numbers)
        entries = (transfer.sign(ledger.swarm_id, [payer.secret]) for transfer in transfers)
        await asyncio.gather(*map(ledger.submit, entries))


async def _list_calls(ledger: Ledger, payments: int) -> Mapping[str, _Call]:
    cursors = ["0"]
    while page := await ledger.history(cursors[-1]):
        cursors.append(page.cursor)
    (holding,) = await ledger.balance()
    assert holding.amount == payments, "each payment has committed once"
    return {
        "a balance": ledger.balance,
        "the first page": ledger.history,
        "the last page": partial(ledger.history, cursors[-2]),
    }


async def _time_call(call: _Call) -> float:
    start = time.perf_counter()
    await call()
    return 1e6 * (time.perf_counter() - start)
