"""The cases of `tmesh measure ledger`, in groups that each run on one swarm."""

import contextlib
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from tmesh.support.errors import InvalidInput
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.ledger_bench import NODES, LedgerBench
from tmesh_lab.experiments.ledger_joining import measure_catch_up, measure_pause
from tmesh_lab.experiments.ledger_swarm import LedgerCase, run_swarm

#: The most blocks that a newcomer fetches.
MAX_FETCHED_BLOCKS = 10_000

#: The payments in flight at each node. In all, they fill over two blocks.
_FULL = 112

_LONE = LedgerCase("payment", 1, 1, 100)
_LOADED = LedgerCase("payment", NODES, _FULL, 25)
_PAYROLL = LedgerCase("payment", NODES, _FULL // 2, 6, payees=15)
_BYTES = LedgerCase("wallet", 1, 1, 200, counts_bytes=True)

_TRANSACTIONS = {
    "transactions, 1 in flight": LedgerCase("transaction", NODES, 1, 60),
    "transactions, 4 in flight": LedgerCase("transaction", NODES, 4, 25),
    "transactions, 16 in flight": LedgerCase("transaction", NODES, 16, 8),
}
_PAYMENTS = {
    "a lone choice": LedgerCase("choice", 1, 1, 100),
    "a lone payment": _LONE,
    "the command": LedgerCase("command", 1, 1, 3),
    "full blocks": _LOADED,
    "a lone payment, one member withholds": _LONE._replace(length=10, fault="withholds"),
}

#: These get a new swarm, since nobody would await a member that has just withheld its reports.
_DEATHS = {
    "the first payment after a death": _LONE._replace(length=1, fault="dies"),
    "a lone payment, one member dead": _LONE._replace(length=40, fault="dead"),
    "full blocks, one member dead": LedgerCase("payment", NODES - 1, _FULL * 4 // 3, 20, "dead"),
}
_WALLETS = {"full blocks through `pay`": _LOADED._replace(work="wallet", length=8)}
_PAYROLLS = {
    "a payee among 15": _PAYROLL,
    "a payee among 15 through `pay_many`": _PAYROLL._replace(work="wallet"),
}
_LONG_DEATH = {"the first payment long after a death": _LONE._replace(length=1, fault="long dead")}


class CallGroup(NamedTuple):
    """Cases that run in this order on one swarm, since a fault would disturb the cases after it."""

    cases: Mapping[str, LedgerCase]
    has_ledger: bool = True
    has_judge: bool = False
    blocks: int = 0

    def is_repeated(self, name: str) -> bool:
        """Tell whether a case gains by rounds. A fault's time and the bytes hardly vary."""
        return not (self.cases[name].fault or self.cases[name].counts_bytes)

    @contextlib.contextmanager
    def open(self, bench: LedgerBench, checkout: Path | None) -> Iterator[Callable[[str], Row]]:
        """Yield a function that measures a case on a release."""
        with run_swarm(
            bench,
            checkout,
            has_ledger=self.has_ledger,
            has_judge=self.has_judge,
            blocks=self.blocks,
        ) as swarm:
            yield lambda name: swarm.measure(name, self.cases[name])


class JoinGroup(NamedTuple):
    """Cases in which a member joins a swarm with so many `blocks`. Each starts its own swarm."""

    cases: Mapping[str, Callable[[LedgerBench, Path | None, int], Row]]
    blocks: int

    def is_repeated(self, name: str) -> bool:
        """Tell whether a case gains by rounds. These are long enough."""
        return False

    @contextlib.contextmanager
    def open(self, bench: LedgerBench, checkout: Path | None) -> Iterator[Callable[[str], Row]]:
        """Yield a function that measures a case on a release."""
        yield lambda name: self.cases[name](bench, checkout, self.blocks) | {"case": name}


def list_timed_groups(blocks: int) -> Iterator[CallGroup]:
    """Yield the cases that time calls. A history of 0 `blocks` skips the aged nodes."""
    yield CallGroup(_TRANSACTIONS, has_ledger=False)
    yield CallGroup({"full blocks, distinct beliefs": _LOADED}, has_judge=True)
    yield from map(CallGroup, (_PAYMENTS, _WALLETS, _PAYROLLS, _DEATHS, _LONG_DEATH))
    if blocks:
        cases = {"a lone payment": _LONE, "full blocks": _LOADED}
        aged = {f"{name}, after {blocks:,} blocks": case for name, case in cases.items()}
        yield CallGroup(aged, blocks=blocks)


def list_disk_groups(blocks: int) -> Iterator[CallGroup]:
    """Yield the cases that count the bytes of a payment through `pay`."""
    yield CallGroup({"the disk for a lone payment": _BYTES})
    if blocks:
        aged = {f"the disk for a lone payment, after {blocks:,} blocks": _BYTES}
        yield CallGroup(aged, blocks=blocks)


def list_join_groups(blocks: int) -> Iterator[JoinGroup]:
    """Yield the cases of a new member."""
    if blocks:
        fetched = min(blocks, MAX_FETCHED_BLOCKS)
        yield JoinGroup({f"a catch-up of {fetched:,} blocks": measure_catch_up}, fetched)
        yield JoinGroup({f"a newcomer from a backup of {blocks:,} blocks": measure_pause}, blocks)


def select_names(names: Collection[str], texts: Sequence[str]) -> set[str]:
    """Return the name that equals each text, or else those that contain it. No text selects all."""
    selected = set[str]()
    for text in texts:
        if not (matches := [text] if text in names else [name for name in names if text in name]):
            raise InvalidInput(f"--only: no row contains {text!r}; they are: {'; '.join(names)}")
        selected.update(matches)
    return selected or set(names)
