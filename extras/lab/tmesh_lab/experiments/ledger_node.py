"""One node of `tmesh measure ledger`, which takes its orders as lines of JSON.

It runs as a script, so that an earlier release can be on its path.
"""

import asyncio
import contextlib
import gc
import itertools
import json
import os
import random
import sys
import time
from collections.abc import Awaitable, Callable, Sequence
from functools import cache, partial
from pathlib import Path
from typing import Any

import tmesh
from tmesh.consensus.wire import Signer
from tmesh.node.control import Control
from tmesh.payments import Output, Transfer

Call = Callable[[], Awaitable[object]]

_NODES = 4
_KEPT = "*.ledger*", "*.certificates*"
_COIN = 10**6
_CHOICE = {"east": 0.7, "west": 0.3}
_NUMBERS = itertools.count()


async def serve(folder: str, has_judge: bool) -> None:
    """Run the node. After the order "stop", tell its use of the disk, and await the next line."""
    while await _run_node(folder, has_judge):
        _reply({"written": _read_counter("io", "write_bytes"), "kept": _count_kept(Path(folder))})
        await _read_order()


async def _run_node(folder: str, has_judge: bool) -> bool:
    """Tell whether an order has stopped the node. Others prepare calls, which a line starts."""
    options: dict[str, Any] = {"judge": _draw_belief} if has_judge else {}
    # Up to release 0.14.0, a `Node` opens no socket by itself.
    async with tmesh.Node(folder, **options) as node, Control(node, Path(folder)):
        gc.freeze()  # as `tmesh node start` does it
        node.believe("choice", _CHOICE)
        _reply({})
        while (order := await _read_order()) not in (None, "stop"):
            with contextlib.ExitStack() as stack:
                if order["withholds"]:  # it still relays and votes, so nobody takes it for absent
                    from unittest import mock  # its import would count as part of the start

                    stack.enter_context(
                        mock.patch("tmesh.payments.keeper.Keeper.report", _withhold)
                    )
                lanes = await _prepare_lanes(node, order)
                _reply({})
                await _read_order()
                start = time.monotonic(), time.process_time()
                times = await asyncio.gather(*map(_time_calls, lanes))
                _reply(
                    {"times": [*itertools.chain(*times)], "seconds": time.monotonic() - start[0]}
                )
                await _read_order()  # all nodes have finished
                _reply({"cpu": time.process_time() - start[1], "memory": _read_peak_memory()})
    return order is not None


async def _prepare_lanes(node: tmesh.Node, order: dict[str, Any]) -> list[list[Call]]:
    """Return lists of calls. The lists run side by side, and the calls of each in turn."""
    lanes, length = range(order["lanes"]), order["length"]
    if order["work"] == "choice":
        return [
            [partial(node.decide, "choice", _CHOICE, next(_NUMBERS)) for _ in range(length)]
            for _ in lanes
        ]
    if order["work"] == "transaction":
        evidence = tmesh.Transaction("pay", 1)
        return [
            [partial(node.decide, f"{order['name']} {lane} {n}", evidence) for n in range(length)]
            for lane in lanes
        ]
    payees = order["payees"]
    if order["work"] == "wallet":
        return await asyncio.gather(*(_fund_wallet(node, length, payees) for _ in lanes))
    return await asyncio.gather(*(_sign_payments(node, length, payees) for _ in lanes))


async def _fund_wallet(node: tmesh.Node, length: int, payees: int) -> list[Call]:
    """Issue a coin to the node, and return calls that pay the next member, or several strangers."""
    ledger, asset = node.ledger, f"credit {node.agent}"
    await ledger.issue(_COIN, asset)
    if payees == 1:
        assert node.agent is not None
        return [partial(ledger.pay, 1, asset, (node.agent + 1) % _NODES)] * length
    return [partial(ledger.pay_many, dict.fromkeys(_make_keys(payees), 1), asset)] * length


@cache
def _make_keys(count: int) -> list[bytes]:
    return [Signer.generate(0).public for _ in range(count)]


async def _sign_payments(node: tmesh.Node, length: int, payees: int) -> list[Call]:
    """Issue a coin to a new key, and sign the payments that each spend the last one's change."""
    ledger, owner = node.ledger, Signer.generate(0)
    coin = Output(owner.public, "credit", _COIN, owner.public)
    transfer = Transfer([], [coin])
    await ledger.submit(transfer.sign(ledger.swarm_id, [owner.secret]))
    calls: list[Call] = []
    for paid in range(1, length + 1):
        outputs = [coin._replace(amount=_COIN - paid * payees)]
        outputs += (coin._replace(amount=1, owner=os.urandom(32)) for _ in range(payees))
        transfer = Transfer([transfer.list_coins()[0].id], outputs)
        calls.append(partial(ledger.submit, transfer.sign(ledger.swarm_id, [owner.secret])))
        await asyncio.sleep(0)  # the node must keep answering
    return calls


async def _time_calls(calls: Sequence[Call]) -> list[float]:
    times = []
    for call in calls:
        start = time.monotonic()
        await call()
        times.append(time.monotonic() - start)
    return times


async def _draw_belief(transfer: object, spent: object) -> float:
    return random.uniform(0.7, 1)


def _withhold(*_: object) -> list[object]:
    return []


def _read_peak_memory() -> int:
    """Return the most bytes of this process. `ru_maxrss` would start at the parent's size."""
    return 1024 * _read_counter("status", "VmHWM")


def _read_counter(file: str, name: str) -> int:
    text = Path("/proc/self", file).read_text(encoding="utf-8")
    return int(text.partition(f"\n{name}:")[2].split()[0])


def _count_kept(folder: Path) -> int:
    """Return the bytes of the files that grow for ever. A journal drops its old records."""
    return sum(path.stat().st_size for kind in _KEPT for path in folder.glob(kind))


async def _read_order() -> Any:
    return json.loads(await asyncio.to_thread(sys.stdin.readline) or "null")


def _reply(fields: dict[str, Any]) -> None:
    print(json.dumps(fields), flush=True)


if __name__ == "__main__":
    asyncio.run(serve(sys.argv[1], sys.argv[2] == "judge"))
