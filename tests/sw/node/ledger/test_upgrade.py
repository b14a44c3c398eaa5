"""A running swarm raises its ledger to version 2, and loses or doubles no payment."""

import asyncio
import contextlib
import itertools
from collections import Counter

from tests.sw.node.handover.test_handover import change_members
from tests.sw.node.ledger.books import count_credit, make_swarm, read_state, running
from tests.sw.node.swarms import simulated, split
from tmesh import merge
from tmesh.consensus.sections.ballot import Ballot
from tmesh.consensus.sections.items import Form
from tmesh.node.home import Home
from tmesh.payments import MayStillCommit, SignedTransfer

TEAMS = [{"prefix": "west", "agents": [*range(7)]}, {"prefix": "east", "agents": [6, 7, 8, 9]}]
LIAR, LAGGARD = 3, 4

#: Each payer, and its payee. The last two pay across the teams.
PAYEES = {0: 1, 1: LAGGARD, 2: 8, 7: 5}


def lie(node):
    """Let a node disbelieve all entries, list junk, and vouch for nothing else."""
    replica, numbers = node._host.ledger.keeper.replicas["west"], itertools.count()
    build_evidence = replica.build_evidence

    def build_lie(beliefs):
        junk = SignedTransfer(next(numbers).to_bytes(8), b"")
        true = build_evidence([0] * len(beliefs))
        return true._replace(entries=(junk,) * bool(beliefs), vouched=(junk.leaf,))

    replica.build_evidence = build_lie


async def keep_paying(node, payee, receipts, count):
    """Pay 1 for each id that has no receipt yet, until the node stops."""
    with contextlib.suppress(MayStillCommit):
        while len(receipts) < count:
            call = node.ledger.pay(1, "credit", payee, issuer=0, id=f"call {len(receipts)}")
            receipts.append(await call)


def ignore_commit_votes(patch):
    """Let the ledgers' slots get locks, but no certificates."""
    count_votes = Ballot.count_votes

    def count_others(ballot, items):
        is_ignored = ballot._scope.slot.is_of_ledger
        count_votes(ballot, [i for i in items if not is_ignored or i.topic.form != Form.COMMIT])

    patch.setattr(Ballot, "count_votes", count_others)


@simulated
async def test_a_swarm_upgrades_under_load_beside_a_laggard_a_liar_and_a_lock(
    tmp_path, monkeypatch
):
    folders = make_swarm(tmp_path, 10, teams=TEAMS)
    receipts = {payer: [] for payer in PAYEES}

    def pay_all(nodes, count):
        calls = (keep_paying(nodes[n], PAYEES[n], receipts[n], count) for n in PAYEES)
        return asyncio.gather(*calls)

    async with running(folders) as nodes:
        lie(nodes[LIAR])
        for payer in PAYEES:
            await nodes[0].ledger.issue(100, "credit", to=payer)
        await asyncio.sleep(1)  # one issue crosses the teams
        await pay_all(nodes, 1)
        split(LAGGARD)
        await pay_all(nodes, 3)
        with monkeypatch.context() as patch:
            ignore_commit_votes(patch)
            load = pay_all(nodes, 8)
            await asyncio.sleep(1)
            locked = read_state(nodes[0], "west")["slots"]
            rules = Home(folders[0]).swarm.sections.model_copy(update={"ledger": 2})
            await change_members(nodes[:LAGGARD] + nodes[LAGGARD + 1 :], folders, rules)
            await load
        assert read_state(nodes[LAGGARD], "west")["slots"] < locked
    split()
    async with running(folders) as nodes:
        await nodes[LAGGARD].wait()  # it learns the new swarm file from its neighbours
    async with running(folders) as nodes:
        lie(nodes[LIAR])
        await pay_all(nodes, 8)
        await asyncio.sleep(3)
        assert await count_credit(nodes) == [92, 100, 92, 0, 8, 8, 0, 92, 8, 0]
        for agent, payee in (8, 9), (5, 0), (LAGGARD, 0):
            await nodes[agent].ledger.pay(8, "credit", payee, issuer=0)
        keeper = nodes[0]._host.ledger.keeper
        inherited = keeper.replicas["west"].state.load_certificate(locked)
        assert (inherited.verdict.kind, keeper.roster.find_generation(inherited)) == ("block", 1)

    swarm = Home(folders[0]).swarm
    for own in receipts.values():
        assert Counter(receipt.generation for receipt in own) == {None: 3, 1: 5}
        for receipt in own:
            receipt.verify(swarm)
    history = merge(folders)
    assert (history.pruned, history.unfounded, history.captured) == (set(), set(), {})
    assert {receipt.id for own in receipts.values() for receipt in own} <= history.sound
