"""Helpers for the tests of the ledger on real nodes."""

import asyncio
import contextlib
from collections import Counter

from tests.sw.node import swarms
from tmesh import Node


def make_swarm(place, count=4, ledger=True, **rules):
    return swarms.make_swarm(place, count, ledger=ledger, **rules)


@contextlib.asynccontextmanager
async def running(folders, judges=None, **options):
    """Run the nodes of some folders. `judges` has one callback for all, or a list."""
    judges = judges if isinstance(judges, list) else [judges] * len(folders)
    async with contextlib.AsyncExitStack() as stack:
        nodes = [
            await stack.enter_async_context(Node(folder, judge=judge, **options))
            for folder, judge in zip(folders, judges, strict=True)
        ]
        await asyncio.sleep(0.7)
        yield nodes


def add_settings(folder, text):
    with (folder / "node.toml").open("a") as settings:
        settings.write(f"{text}\n")


def dismiss_judges(folders):
    for folder in folders:
        add_settings(folder, "judge = false")


async def count_coins(node, owner=None):
    """Return an owner's total of each asset's name, over all issuers and teams."""
    totals = Counter()
    for holding in await node.ledger.balance(owner):
        totals[holding.asset] += holding.amount
    return dict(totals)


async def count_credit(nodes):
    return [(await count_coins(node)).get("credit", 0) for node in nodes]


def store_name(node, asset, issuer):
    """Give a bare name an issuer, as a payment did up to release 0.14.0."""
    node._host.ledger.file.write_stored_issuer(asset, issuer)


def read_state(node, team=""):
    return node.status()["ledger"]["teams"][team]
