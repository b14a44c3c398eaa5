"""With version 2 of the ledger, a node loads the kernels of geometry only at their first use."""

import asyncio
import subprocess
import sys
from pathlib import Path

import pytest

import tmesh
from tests.samples import SAMPLES
from tests.waiting import PATIENCE
from tmesh.consensus.genesis import SectionRules
from tmesh.consensus.sections.returns import PRESENCE
from tmesh.consensus.sections.scope import SlotScope
from tmesh.fusion import encode_evidence
from tmesh.node import testnet, warm_up

from .links import find_free_port
from .swarms import EAST, WEST, InlineClock, decide_all, make_swarm, now, running, simulated

ROOT = Path(__file__).parents[3]

#: Far longer than a slot's window and deadlines.
LOAD_SECONDS = 20


@pytest.fixture
def loads(monkeypatch):
    """Let the kernels of geometry take simulated time, and list when each node asked for them."""
    starts = []
    run_inline = InlineClock.run_in_executor

    def run(loop, executor, function, *arguments):
        if function is not warm_up._compile_geometry and getattr(function, "args", 0) != ("map",):
            return run_inline(loop, executor, function, *arguments)
        starts.append(loop.time())
        future = loop.create_future()
        loop.call_later(LOAD_SECONDS + 0.1 * len(starts), future.set_result, function())
        return future

    monkeypatch.setattr(InlineClock, "run_in_executor", run)
    return starts


@pytest.mark.parametrize("sample", ["direction", "attitude", "frames", "map"])
@simulated
async def test_nodes_load_before_they_sign_and_pay_meanwhile(tmp_path, monkeypatch, loads, sample):
    evidence = list(SAMPLES[sample].state_evidence())
    signed = []
    sign = SlotScope.sign_item

    def note_signature(scope, topic, *arguments, **options):
        if topic != PRESENCE and scope.slot.resource == b"where":
            signed.append(now())
        return sign(scope, topic, *arguments, **options)

    monkeypatch.setattr(SlotScope, "sign_item", note_signature)
    async with running(make_swarm(tmp_path, len(evidence), ledger=2)) as nodes:
        start = now()
        calls = asyncio.create_task(decide_all(nodes, "where", evidence))
        await nodes[0].ledger.issue(5, "credit")
        await nodes[0].ledger.pay(2, "credit", to=1)
        assert now() < start + 5
        certificates = await calls
    assert {each.verdict.digest[:8].hex() for each in certificates} == {SAMPLES[sample].digest}
    assert not any(each.late for each in certificates)
    assert len(loads) == len(evidence)
    assert min(signed) >= start + LOAD_SECONDS


@simulated
async def test_choices_points_and_transactions_load_nothing(tmp_path, loads):
    async with running(make_swarm(tmp_path, ledger=2)) as nodes:
        choice, *_ = await decide_all(nodes, "pad", [EAST, EAST, EAST, WEST])
        point, *_ = await decide_all(nodes, "meet", tmesh.Point([1, 2]))
        ruling, *_ = await decide_all(nodes, "coin", tmesh.Transaction("pay", 0.9))
    assert choice.value == "east"
    assert point.value == pytest.approx([1, 2])
    assert ruling.commits("pay")
    assert not loads


@simulated
async def test_a_single_members_kind_makes_no_other_member_load(tmp_path, loads):
    async with running(make_swarm(tmp_path, ledger=2)) as (*others, loner):
        loner.believe("pad", tmesh.Direction([1, 0, 0]))
        await asyncio.sleep(LOAD_SECONDS + 1)
        choice, *_ = await decide_all(others, "pad", EAST)
    assert choice.value == "east"
    assert len(loads) == 1


@simulated
async def test_a_member_without_evidence_loads_the_kernels_and_votes(tmp_path, loads):
    east = tmesh.Direction([1, 0, 0])
    async with running(make_swarm(tmp_path, ledger=2)[:3]) as nodes:  # each vote is needed
        certificate, *_ = await decide_all(nodes, "wind", [east, east, None])
    assert certificate.value == pytest.approx([1, 0, 0], abs=1e-3)
    assert len(loads) == 3


@simulated
async def test_a_stored_belief_starts_the_loading_with_the_node(tmp_path, loads):
    folders = make_swarm(tmp_path, 1, ledger=2)
    async with running(folders) as (node,):
        node.believe("wind", tmesh.Direction([1, 0, 0]))
    async with running(folders):
        assert len(loads) == 2


@simulated
async def test_a_stream_pauses_until_its_kernels_are_loaded(tmp_path, loads):
    async with running(make_swarm(tmp_path, 1, ledger=2)) as (node,):
        start = now()
        with node.stream("wind", 2, max_age=60) as stream:
            stream.update(tmesh.Direction([1, 0, 0]))
            async for tick in stream:
                if tick.estimate.value is not None:
                    break
    assert now() >= start + LOAD_SECONDS
    assert tick.estimate.value == pytest.approx([1, 0, 0], abs=1e-3)


#: Prints the heavy packages of a swarm that has paid. It then prints whether the event loop's own
#: thread has imported Numba, for a trail's report or for frames.
PROGRAM = """
import sys, threading
import tmesh
from tests.waiting import run_patiently
from tmesh.fusion import check_report

importers = set()

def note_import(event, arguments):
    if event == "import" and arguments[0] == "numba":
        importers.add(threading.current_thread())

async def main(folder, trail):
    async with tmesh.Node(folder) as node:
        await node.ledger.issue(5, "credit")
        await node.decide("pad", "east")
        await node.decide("coin", tmesh.Transaction("pay", 0.9))
        node.status()
        print(sorted({"numba", "scipy", "networkx", "tmesh_robots.poses"} & sys.modules.keys()))
        check_report(bytes.fromhex(trail), 0, 4)
        await node.decide("frames", tmesh.Frames({}))
        print(len(importers), threading.main_thread() in importers)

sys.addaudithook(note_import)
run_patiently(main(*sys.argv[1:]))
"""


def test_a_paying_node_loads_no_heavy_package_and_its_loop_never_waits_for_numba(tmp_path):
    trail = encode_evidence(SAMPLES["trail"].state_evidence()[0], 0)
    rules = SectionRules(ledger=2)
    (folder,) = testnet.folders(tmp_path, 1, find_free_port(), rules=rules)
    command = [sys.executable, "-c", PROGRAM, folder, trail.hex()]
    output = subprocess.check_output(command, cwd=ROOT, text=True, timeout=PATIENCE)
    assert output.splitlines() == ["[]", "1 False"]
