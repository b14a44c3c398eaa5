"""Nodes of the last release catch up on transactions, and decide them beside new nodes."""

import asyncio
import contextlib
import subprocess
from pathlib import Path
from unittest import mock

import pytest

import tmesh
from tests.compat.beside.compare import (
    LAST_RELEASE,
    ROOT,
    has_release,
)
from tests.compat.checks.nodes import run_nodes
from tests.compat.checks.releases import run_release
from tests.ports import find_free_ports
from tests.sw.node.swarms import decide_all
from tests.waiting import await_condition, run_patiently
from tmesh.consensus.finality import ValueCertificate
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.sections.offers import QUOTA
from tmesh.fusion import KINDS
from tmesh.node import testnet
from tmesh.node.catch_up import WANTED, CatchUp
from tmesh.node.storage.archive import Archive

#: The last release that cannot read transactions. It must still get all other certificates.
NO_TRANSACTIONS = "3da3ad1d"
PAYMENT = tmesh.Transaction("pay", 0.7)

pytestmark = pytest.mark.skipif(not has_release(NO_TRANSACTIONS), reason="the history is missing")


def load_catch_up(release):
    """Return a release's class. Like its node, it may lack the kind, and drop bad messages."""
    path = f"{release}:sw/tmesh/node/catch_up.py"
    names = {"__name__": "released_catch_up"}
    exec(subprocess.check_output(["git", "show", path], cwd=ROOT), names)
    if release != NO_TRANSACTIONS:
        return names["CatchUp"]

    class OldCatchUp(names["CatchUp"]):
        def receive(self, message):
            with mock.patch.dict(KINDS.own), contextlib.suppress(tmesh.InvalidInput):
                del KINDS["transaction"]
                yield from super().receive(message)

    return OldCatchUp


@pytest.mark.parametrize("release", [NO_TRANSACTIONS, LAST_RELEASE, None])
def test_more_transactions_than_a_request_holds_block_no_catch_up(release, tmp_path):
    verdicts = [tmesh.fuse([evidence]).verdict for evidence in ("east", PAYMENT)]
    slots = [Slot("coin", number) for number in range(2 * WANTED + 200)]
    with (
        contextlib.closing(Archive(tmp_path / "full")) as full,
        contextlib.closing(Archive(tmp_path / "empty")) as empty,
    ):
        for slot in slots:
            verdict = verdicts[slot.number % 2]
            proof = {"deciders": (1, 0), "signers": 1, "signatures": bytes(64)}
            full.add(ValueCertificate(slot=slot, verdict=verdict, **proof))
        full.write()
        asker = (load_catch_up(release) if release else CatchUp)(empty, empty.add)
        sides = CatchUp(full, full.add), asker
        mail = [(0, asker.open())]
        while mail:
            to, message = mail.pop(0)
            mail += [(1 - to, answer) for answer in sides[to].receive(message) if answer]
        assert set(empty) == {
            slot.id for slot in (slots[::2] if release == NO_TRANSACTIONS else slots)
        }


@pytest.mark.long
def test_a_running_old_node_catches_up_and_completes_a_quorum(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    *folders, old_folder = testnet.folders(Path("swarm"), 4, find_free_ports(4))

    async def decide_many(nodes, evidence, numbers):
        calls = (decide_all(nodes, f"slot {number}", evidence) for number in numbers)
        assert all(certificates[0].backed for certificates in await asyncio.gather(*calls))

    async def work():
        async with run_nodes(folders[:2]) as nodes, contextlib.AsyncExitStack() as third:
            nodes += await third.enter_async_context(run_nodes(folders[2:]))
            await decide_many(nodes, PAYMENT, range(10))
            await decide_many(nodes, "east", range(10, 20))
            async with run_release(old_folder) as old:
                await await_condition(lambda: old.status()["certificates"] == 20)
                await decide_many(nodes, PAYMENT, range(20, 30 + QUOTA))
                await third.aclose()
                for number, evidence in enumerate(["west", tmesh.Point([1]), PAYMENT]):
                    own, others = await asyncio.gather(
                        asyncio.to_thread(old.decide, "pad", evidence, number),
                        decide_all(nodes[:2], "pad", evidence, number),
                    )
                    assert own.verdict == others[0].verdict
                    assert own.signers == 0b1011

    run_patiently(work())
