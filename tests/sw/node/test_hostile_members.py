"""Nodes beside a member that spends numbers, floods slots, or edits what nobody signed."""

import asyncio
import contextlib
import dataclasses
import random
import time
from unittest import mock

import pytest

import tmesh
from tmesh.consensus.finality import Act, Certificate, ValueCertificate
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.sections.items import OPENINGS, Form, Topic, sign_item
from tmesh.consensus.sections.message import Gossip
from tmesh.node import catch_up
from tmesh.node.handover.seal import Seal
from tmesh.node.home import Home
from tmesh.node.network.envelope import Subject
from tmesh.support.errors import InvalidInput

from .handover.test_handover import certify_offline
from .handover.test_hostile_handover import deliver
from .swarms import EAST, WEST, Air, decide_all, make_swarm, now, running, simulated, split


async def ask(node, resource, number):
    """Open a slot without evidence. Return its value, or None if it has none after five seconds."""
    with contextlib.suppress(TimeoutError):
        return (await asyncio.wait_for(node.decide(resource, None, number), 5)).value
    return None


def offer_junk(node, signer, slot):
    items = (
        sign_item(signer, slot, OPENINGS),
        sign_item(signer, slot, Topic(Form.OFFER, slot.number)),
    )
    deliver(node, Subject.GOSSIP, Gossip(slot, items=items).encode())


@simulated
async def test_the_next_number_gives_a_fresh_value_after_a_member_has_spent_many(tmp_path):
    async with running(make_swarm(tmp_path, witnesses=2)) as (*honest, liar):
        for node in honest:
            node.believe("pad", "free")
        for number in [*range(12), 13, 2**32 - 1]:
            assert await ask(liar, "pad", number) == "free"
        await asyncio.sleep(0.1)
        for node in (*honest, liar):
            node.believe("pad", "occupied")
        results = [await honest[0].decide("pad", "occupied", "next") for _ in range(2)]
    assert [(r.slot.number, r.value, r.late) for r in results] == [
        (number, "occupied", False) for number in (12, 14)
    ]


@simulated
async def test_robots_that_all_ask_for_the_next_number_share_it(tmp_path):
    async with running(make_swarm(tmp_path, witnesses=3)) as nodes:
        for number in range(3):
            points = [tmesh.Point([10 * number + agent]) for agent in range(4)]
            results = await decide_all(nodes, "meet", points, "next")
            assert {(r.slot.number, r.value[0]) for r in results} == {(number, 10 * number + 1)}


@simulated
async def test_the_next_number_skips_a_slot_that_ended_while_the_caller_was_cut_off(tmp_path):
    async with running(make_swarm(tmp_path, witnesses=2)) as (caller, *others):
        split(0)
        call = asyncio.create_task(caller.decide("meet", tmesh.Point([5]), "next"))
        await decide_all(others, "meet", tmesh.Point([-1]))
        for node, point in zip(others, (4, 6, 7), strict=True):
            node.believe("meet", tmesh.Point([point]))
        split()
        result = await call
    assert (result.slot.number, result.value[0]) == (1, 5)


@pytest.mark.slow_cases(pause=[0.01])
@pytest.mark.parametrize("withholds", [False, True], ids=["openly", "hidden from the caller"])
@pytest.mark.parametrize("pause", [0.05, 0.01])
@simulated
async def test_the_next_number_outruns_a_member_that_keeps_spending(
    tmp_path, monkeypatch, withholds, pause
):
    monkeypatch.setattr("tmesh.node.number_search.random", random.Random(1))
    monkeypatch.setattr(Air, "delay", 0.05)
    async with running(make_swarm(tmp_path, witnesses=2)) as (*believers, caller, liar):
        for node in believers:
            node.believe("pad", "free")
        Air.links = lambda *ends: not withholds or set(ends) != {2, 3}
        calls = []

        async def spend():
            while True:
                calls.append(asyncio.create_task(liar.decide("pad", "free", len(calls))))
                await asyncio.sleep(pause)

        spending = asyncio.create_task(spend())
        await asyncio.sleep(0.5)
        result = await asyncio.wait_for(caller.decide("pad", "occupied", "next"), 3)
        for task in (spending, *calls):
            task.cancel()
    assert not result.late


@simulated
async def test_the_next_number_leaves_no_gap_after_many_slots_that_the_caller_missed(tmp_path):
    folders = make_swarm(tmp_path, witnesses=2)
    async with running(folders[1:]) as others:
        for number in range(30):
            await decide_all(others, "pad", "free", number)
        others[0].believe("pad", "occupied")
        async with tmesh.Node(folders[0]) as caller:
            assert (await caller.decide("pad", "occupied", "next")).slot.number == 30


@simulated
async def test_a_member_that_returns_again_and_again_keeps_nobody_from_catching_up(tmp_path):
    async with running(make_swarm(tmp_path)) as (node, *_):
        peers, asked = node._transport.exchange.peers, set()
        with mock.patch.object(
            node._host.certificates, "send", lambda station, _: asked.add(station)
        ):
            for _ in range(40):
                peers[1].returned = True
                await asyncio.sleep(0.1)
    assert asked == {1, 2, 3}


@simulated
async def test_simultaneous_calls_with_other_evidence_get_other_numbers(tmp_path):
    async with running(make_swarm(tmp_path, 1)) as (node,):
        labels = [f"label {number}" for number in range(40)]
        results = await asyncio.gather(*(node.decide("pad", label, "next") for label in labels))
    assert [result.value for result in results] == labels


@simulated
async def test_a_belief_covers_only_its_numbers_and_ends_at_its_age(tmp_path):
    folders = make_swarm(tmp_path, 2)
    async with running(folders) as (believer, _):
        believer.believe("pad", WEST, numbers=range(2, 4))
    async with running(folders) as (believer, caller):
        believer.believe("dock", WEST, max_age=30)

        async def decide(resource, number):
            return (await caller.decide(resource, {"east": 0.6, "west": 0.4}, number)).label

        assert [await decide("pad", n) for n in (1, 2, 3, 4)] == ["east", "west", "west", "east"]
        assert (await decide("dock", 1), now() < 30) == ("west", True)
        await asyncio.sleep(30)
        assert await decide("dock", 2) == "east"


@pytest.mark.parametrize("off", [10, 70, -10])
@simulated
async def test_a_belief_with_an_age_ends_however_long_its_node_was_off(tmp_path, off):
    folders = make_swarm(tmp_path, 1)
    node = tmesh.Node(folders[0])
    node.believe("pad", "west", max_age=60)
    async with node:
        assert Slot("pad") in node._host.runtime.beliefs
    with mock.patch.object(time, "time", return_value=time.time() + off):
        async with node:
            assert Slot("pad") not in node._host.runtime.beliefs


@pytest.mark.parametrize(
    "limits",
    [
        *({"max_age": age} for age in (0, -1, float("nan"), float("inf"), "5")),
        *(
            {"numbers": n}
            for n in (3, [1, 2], range(0), range(0, 9, 2), range(-1, 2), range(2**40))
        ),
    ],
    ids=str,
)
def test_a_bad_limit_of_a_belief_is_refused(tmp_path, limits):
    (folder,) = make_swarm(tmp_path, 1)
    for caller in (tmesh.Node(folder), tmesh.Client(folder)):
        with pytest.raises(InvalidInput, match=next(iter(limits))):
            caller.believe("pad", "west", **limits)


@pytest.mark.slow
@simulated
async def test_junk_slots_of_a_belief_are_bounded_and_delay_no_call_after_a_restart(tmp_path):
    folders = make_swarm(tmp_path, witnesses=2)
    honest = [folders[0], *folders[2:]]
    async with running(honest) as nodes:
        for node in nodes:
            node.believe("meet", "north")
        nodes[0].believe("pad", EAST)
        for number in range(1, 301):
            offer_junk(nodes[0], Home(folders[1]).signer, Slot("pad", number))
        await asyncio.sleep(0.3)
    async with running(honest) as nodes:
        assert len(nodes[0]._host.agent._scope.journal) == 64
        start = now()
        assert (await nodes[0].decide("meet", "north")).value == "north"
        assert now() - start < 0.1


@simulated
async def test_a_relayed_certificate_keeps_neither_its_senders_spelling_nor_its_padding(tmp_path):
    folders, kelvin = make_swarm(tmp_path), "\N{KELVIN SIGN}"
    async with running(folders[1:]) as nodes:
        (genuine, *_) = await decide_all(nodes, "unit", "K")
    edited = genuine.with_labels([kelvin, *(f"{number:064}" for number in range(1000))])
    decoded = Certificate.decode(edited.encoded)
    Home(folders[0]).swarm.verify(decoded)
    assert (edited.label, decoded.label) == (kelvin, "K")
    assert dataclasses.replace(decoded, late=True).label == "K"
    assert decoded.with_labels([kelvin]).label == kelvin
    async with running(folders[:1]) as (node,):
        message = [catch_up.VERSION, int(catch_up.MessageKind.CERTIFICATES), [edited.encoded]]
        deliver(node, Subject.CATCH_UP, message)
        assert (await node.final("unit")).encoded == genuine.encoded


@simulated
async def test_a_node_that_was_away_gets_the_labels_of_an_ordinary_choice(tmp_path):
    folders = make_swarm(tmp_path)
    async with running(folders[1:]) as nodes:
        await decide_all(nodes, "pad", {"east": 0.1, "west": 0.9})
        async with running(folders[:1]) as (node,):
            final = await node.final("pad")
    assert (final.labels, final.outcome) == (("east", "west"), 1)


@simulated
async def test_a_report_with_hundreds_of_labels_pads_only_its_authors_certificate(tmp_path):
    padded = {"east": 900} | {f"{number:064}": 1 for number in range(800)}
    async with running(make_swarm(tmp_path)) as nodes:
        await decide_all(nodes, "pad", [EAST, EAST, None, padded])
        counts = [len((await node.final("pad")).labels) for node in nodes]
    assert counts == [2, 2, 2, 802]


@simulated
async def test_a_lying_team_of_one_gets_nothing_into_the_seals_of_the_swarm(tmp_path):
    folders = make_swarm(tmp_path, teams=[{"prefix": "solo/", "agents": [1]}])
    liar, value = Home(folders[1]), tmesh.fuse(["east"]).verdict
    signer, deciders = liar.signer, liar.swarm.genesis.deciders["solo/"]

    def forge(number, act):
        slot = Slot("solo/x", number)
        vote = sign_item(signer, slot, Topic(Form(act), 1), value.digest)
        fields = {"slot": slot, "deciders": deciders, "verdict": value, "act": act}
        return ValueCertificate(**fields, signers=0b10, signatures=vote.signature).encoded

    honest = [folders[0], *folders[2:]]
    certify_offline(folders, folders, None)
    for generation in (0, 1):
        async with running(honest) as nodes:
            for node in nodes:
                deliver(node, Subject.LOCKS, [forge(number, Act.ATTEST) for number in range(9)])
                finals = [forge(number, Act.COMMIT) for number in range(9, 18)]
                deliver(node, Subject.CATCH_UP, [1, int(catch_up.MessageKind.CERTIFICATES), finals])
            assert (await decide_all(nodes, "pad", EAST, generation))[0].value == "east"
            heritage = nodes[0]._host.runtime.membership.heritage
            assert (heritage.list_locks(), nodes[0].status()["refused"]) == ([], 0)
        if not generation:
            certify_offline(folders, folders, None)
    seal = Seal.decode(heritage.find_seal((1, ""), 0).read_bytes(), Home(folders[0]).swarm)
    assert (seal.keys, seal.locks) == ({Slot("pad").id}, ())
