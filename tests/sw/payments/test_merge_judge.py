"""An application's judge believes in a transfer only once its own merge finds the inputs sound."""

import asyncio

import pytest

import tmesh
from tests.sw.node.ledger.books import count_credit, running
from tests.sw.node.swarms import simulated
from tests.sw.payments.merge_folders import export_twice, make_two_teams
from tmesh.payments import Refused
from tmesh.payments.transfers import split_output_id


def make_auditor(sources):
    async def judge(transfer, spent):
        sound = tmesh.merge(sources).sound
        return all(split_output_id(name)[0] in sound for name in transfer.inputs)

    return judge


@pytest.mark.parametrize("audits", [True, False])
@simulated
async def test_only_an_auditing_judge_refuses_a_coin_that_was_exported_twice(tmp_path, audits):
    folders = make_two_teams(tmp_path)
    judges = [make_auditor([folder]) if audits else None for folder in folders]
    await export_twice(folders, judges)  # the first export is sound when it is spent
    async with running(folders[1:], judges[1:]) as nodes:
        await asyncio.sleep(3)
        payment = nodes[3].ledger.pay(100, "credit", 3, issuer=0)
        if audits:
            with pytest.raises(Refused, match="disbelieved"):
                await payment
        else:
            await payment
        await nodes[0].ledger.issue(5, "credit", to=4, memo="a sound coin still moves")
        await nodes[3].ledger.pay(5, "credit", 2, issuer=1)
        assert await count_credit(nodes) == ([70, 35, 0, 100] if audits else [70, 35, 100, 0])


@simulated
async def test_an_auditing_judge_withholds_its_belief_until_it_has_the_coins_history(tmp_path):
    folders = make_two_teams(tmp_path, follow="own")
    sources = [[folder] for folder in folders]
    async with running(folders, list(map(make_auditor, sources))) as nodes:
        await nodes[0].ledger.issue(100, "credit", to=1)
        await asyncio.sleep(1)
        with pytest.raises(Refused, match="disbelieved"):
            await nodes[1].ledger.pay(30, "credit", 2, issuer=0)
        for own in sources:
            own.append(folders[0])
        await nodes[1].ledger.pay(30, "credit", 2, issuer=0)
        assert await count_credit(nodes) == [0, 70, 30, 0, 0]
