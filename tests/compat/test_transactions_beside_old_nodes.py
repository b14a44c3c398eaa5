"""A node of 0.10.0 cannot read transactions, but keeps all its other decisions."""

import asyncio
import contextlib
import subprocess
import sys
from pathlib import Path
from unittest import mock

import pytest

import tmesh
from tests.compat.beside.compare import ROOT, build_environment, has_release, unpack_release
from tests.ports import find_free_ports
from tests.sw.node.swarms import decide_all
from tests.test_released import run_nodes
from tests.waiting import await_condition, run_patiently
from tmesh.consensus.finality import ValueCertificate
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.sections.offers import QUOTA
from tmesh.fusion import KINDS
from tmesh.node import testnet
from tmesh.node.catch_up import WANTED, CatchUp
from tmesh.node.storage.archive import Archive

RELEASE = "3da3ad1d"
PAYMENT = tmesh.Transaction("pay", 0.7)

pytestmark = pytest.mark.skipif(not has_release(RELEASE), reason="the history is missing")


def load_old_catch_up():
    """Return the release's class. Like its node, it lacks the kind, and drops bad messages."""
    path = f"{RELEASE}:sw/tmesh/node/catch_up.py"
    names = {"__name__": "released_catch_up"}
    exec(subprocess.check_output(["git", "show", path], cwd=ROOT), names)

    class OldCatchUp(names["CatchUp"]):
        def receive(self, message):
            with mock.patch.dict(KINDS.data), contextlib.suppress(tmesh.InvalidInput):
                del KINDS["transaction"]
                yield from super().receive(message)

    return OldCatchUp


@pytest.mark.parametrize("is_old", [True, False])
def test_more_transactions_than_a_request_holds_block_no_catch_up(is_old, tmp_path):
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
        asker = (load_old_catch_up() if is_old else CatchUp)(empty, empty.add)
        sides = CatchUp(full, full.add), asker
        mail = [(0, asker.open())]
        while mail:
            to, message = mail.pop(0)
            mail += [(1 - to, answer) for answer in sides[to].receive(message) if answer]
        assert set(empty) == {slot.id for slot in (slots[::2] if is_old else slots)}


@contextlib.asynccontextmanager
async def run_release(folder, release=RELEASE):
    """Run a release's node, or for None this tree's. Yield a client once it answers."""
    tree = ROOT if release is None else unpack_release(release)
    command = [sys.executable, "-m", "tmesh", "node", "start", folder]
    with subprocess.Popen(command, env=build_environment(tree)) as process:
        try:
            await await_condition(lambda: (folder / "control.sock").exists() or process.poll())
            yield tmesh.Client(folder)
            assert process.poll() is None
        finally:
            process.terminate()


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
                with pytest.raises(tmesh.InvalidInput, match="kind"):
                    old.decide("coin", PAYMENT)
                await await_condition(lambda: old.status()["certificates"] == 10)
                await decide_many(nodes, PAYMENT, range(20, 30 + QUOTA))
                await third.aclose()
                for number, evidence in enumerate(["west", tmesh.Point([1]), tmesh.Point([2])]):
                    own, others = await asyncio.gather(
                        asyncio.to_thread(old.decide, "pad", evidence, number),
                        decide_all(nodes[:2], "pad", evidence, number),
                    )
                    assert own.verdict == others[0].verdict
                    assert own.signers == 0b1011

    run_patiently(work())
