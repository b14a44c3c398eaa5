"""Nodes certify what the robots wanted."""

import asyncio
import dataclasses
import unicodedata

import cbor2
import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tmesh.consensus.finality import Certificate
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.genesis import Team
from tmesh.node.home import Home
from tmesh.node.inquiry import Inquiry
from tmesh.support.errors import InvalidCertificate, InvalidInput

from .swarms import EAST, WEST, Air, decide_all, make_swarm, now, running, simulated, split


@simulated
async def test_two_lists_of_outcomes_are_one_decision(tmp_path):
    async with running(make_swarm(tmp_path, 5)) as nodes:
        claims = [{"drone a": 0.9, "free": 0.1}, {"drone b": 0.8, "free": 0.2}]
        first, second = await decide_all(nodes[:2], "pad", claims)
    assert first.label == second.label == "drone a"
    assert second.labels == ("drone a", "drone b", "free")
    assert second.outcome == 0
    assert not first.verdict.backed


@simulated
async def test_callers_within_the_window_count_and_later_ones_learn_it(tmp_path):
    async with running(make_swarm(tmp_path, 5, witnesses=1)) as nodes:  # f + 1 = 2 count
        nodes[1].believe("pad", {"east": 0.51, "west": 0.49})
        for number, (delay, winner, late) in enumerate([(0.2, "west", False), (3, "east", True)]):
            first = asyncio.create_task(
                nodes[0].decide("pad", {"east": 0.51, "west": 0.49}, number)
            )
            await asyncio.sleep(delay)
            others = await decide_all(nodes[2:], "pad", {"east": 0.01, "west": 0.99}, number)
            assert {(result.label, result.late) for result in others} == {(winner, late)}
            assert not (await first).late


@pytest.mark.parametrize(
    ("theirs", "own"),
    [
        ("east", "west"),
        ("east", "east"),
        (tmesh.Point([1]), tmesh.Point([9])),
        (tmesh.Direction([1, 0, 0]), tmesh.Direction([0, 1, 0])),
        (tmesh.Sightings({"pad": [1, 0, 0]}), tmesh.Sightings({"pad": [0, 1, 0]})),
    ],
    ids=["choice", "equal choice", "point", "direction", "map"],
)
@pytest.mark.parametrize("was_cut_off", [False, True], ids=["booting", "cut off"])
@simulated
async def test_a_caller_that_signs_after_the_others_have_decided_is_late(
    tmp_path, theirs, own, was_cut_off
):
    folders = make_swarm(tmp_path)
    async with running(folders[1:]) as others:
        results = await decide_all(others, "pad", theirs)
        split(*[0] * was_cut_off)
        async with tmesh.Node(folders[0]) as node:
            call = asyncio.create_task(node.decide("pad", own))
            await asyncio.sleep(3 * was_cut_off)
            split()
            results.append(await call)
    assert len({result.verdict for result in results}) == 1
    assert [result.late for result in results] == [False, False, False, True]


@simulated
async def test_a_caller_after_the_window_is_late_while_the_slot_is_open(tmp_path):
    async with running(make_swarm(tmp_path, 7)) as nodes:
        split(0, 1, 2, 3)
        for node in nodes[2:4]:
            node.believe("pad", EAST)
        first = asyncio.create_task(nodes[0].decide("pad", EAST))
        await asyncio.sleep(3)
        assert not nodes[1].answer("pad", WEST)
        split()
        result = await nodes[1].decide("pad", {"west": 1})
        assert (result.label, result.late, (await first).late) == ("east", True, False)


@simulated
async def test_beliefs_outlast_restarts_extra_labels_and_spellings(tmp_path):
    folders = make_swarm(tmp_path)
    bridge, south = (unicodedata.normalize("NFD", text) for text in ("Brücke", "süd"))
    async with running(folders) as nodes:
        for node in nodes[1:]:
            node.believe(bridge, {south: np.float32(0.66), "nord": 0.165, "ost": 0.165})
    async with running(folders) as nodes:
        assert (await nodes[0].decide("Brücke", {"nord": 0.6, "süd": 0.4})).label == "süd"
        for node in nodes[1:]:
            node.forget("Brücke")
    async with running(folders) as nodes:
        results = await decide_all(nodes[:2], "Brücke", {"nord": 0.6, "süd": 0.4}, 1)
        assert results[0].label == "nord"


@simulated
async def test_the_caller_is_warned_of_case_and_of_another_kind(tmp_path, caplog):
    async with running(make_swarm(tmp_path)) as nodes:
        for node in nodes[1:]:
            node.believe("pad", {"East": 0.2, "West": 0.8})
        cased = await nodes[0].decide("pad", EAST)
        point = await nodes[0].decide("pad", tmesh.Point([1.0]), 1)
    assert cased.label == "West"
    assert "'East' and 'east' differ in case alone" in cased.warnings[0]
    assert "differ in case alone" in caplog.text
    assert "kind choice, not point" in point.warnings[0]


@simulated
async def test_a_program_is_asked_and_answers_or_abstains_at_once(tmp_path):
    async def reply(node, evidence):
        inquiry = await anext(node.questions())
        assert node.answer(inquiry.resource, evidence, inquiry.number)
        return inquiry

    async with running(make_swarm(tmp_path, window=60.0)) as nodes:
        nodes[3].believe("pad", None)
        start = now()
        result, inquiry, _ = await asyncio.gather(
            nodes[0].decide("pad", EAST, 7), reply(nodes[1], "west"), reply(nodes[2], None)
        )
        assert now() - start < 1
    assert inquiry == Inquiry("pad", 7, "choice", ("east", "west"))
    assert result.label == "west"


@simulated
async def test_robots_align_and_read_results_in_their_own_frames(tmp_path):
    bodies, deck = Rotation.random(4, rng=1), Rotation.random(rng=2)
    wind = np.array([0.6, 0.0, 0.8])
    folders = make_swarm(tmp_path)
    async with running(folders) as nodes:
        links = [{j: bodies[i] * bodies[j].inv() for j in range(4) if j != i} for i in range(4)]
        frames, *_ = await decide_all(nodes, "align", list(map(tmesh.Frames, links)))
        seen = bodies.apply([wind, wind, wind, -wind])  # the last robot is wrong
        winds = await decide_all(nodes, "wind", [tmesh.Direction(v, frames=frames) for v in seen])
        stated = [tmesh.Attitude(body * deck, frames=frames) for body in bodies]
        decks = await decide_all(nodes, "deck", stated)
        points = [tmesh.Point([x, 48.1234567891]) for x in (1, 2, 3, 1e9)]
        meeting, *_ = await decide_all(nodes, "meet", points)
    for agent, body in enumerate(bodies):
        assert np.allclose(winds[agent].own_value, body.apply(wind), atol=2e-3)
        assert (decks[agent].own_value * (body * deck).inv()).magnitude() < 2e-3
    assert meeting.value.tolist() == [2, 48.1234567891]
    for certificate in (frames, winds[0], decks[0], meeting):
        Home(folders[0]).swarm.verify(Certificate.decode(certificate.encoded))


@simulated
async def test_all_nodes_read_a_choice_and_nobody_can_relabel_it(tmp_path):
    folders = make_swarm(tmp_path)
    swarm = Home(folders[0]).swarm
    async with running(folders) as nodes:
        watched = asyncio.ensure_future(anext(nodes[2].watch()))
        nodes[3].believe("pad", WEST)
        result = await nodes[0].decide("pad", WEST)
        for same in (
            await nodes[1].final("pad"),
            await watched,
            Certificate.decode(result.encoded),
        ):
            assert (same.labels, same.outcome, same.final) == (("east", "west"), 1, True)
            same.verify(swarm.genesis.keys)
    items = cbor2.loads(result.encoded)
    with pytest.raises(InvalidCertificate, match="not canonical"):
        Certificate.decode(cbor2.dumps([*items[:4], 0, *items[5:]]))  # the index of "east"
    with pytest.raises(InvalidCertificate, match="did not sign"):
        swarm.verify(Certificate.decode(result.encoded.replace(b"west", b"zest")))
    with pytest.raises(InvalidCertificate, match="not of all members"):
        swarm.verify(dataclasses.replace(result, deciders=(0b1111, 0)))


@simulated
async def test_an_even_split_gives_provisional_values_and_then_one_certificate(tmp_path, caplog):
    async with running(make_swarm(tmp_path, 6)) as nodes:
        await asyncio.sleep(1)
        split(0, 1, 2)
        calls = asyncio.ensure_future(decide_all(nodes, "pad", [EAST] * 3 + ["west"] * 3))
        await asyncio.sleep(15)
        sides = [await nodes[agent].provisional("pad") for agent in (0, 5)]
        assert [(side.verdict.result, side.witnesses) for side in sides] == [
            ("east", 3),
            ("west", 3),
        ]
        assert (nodes[0].status()["reachable"], nodes[0].status()["has_quorum"]) == (3, False)
        assert "no quorum" in caplog.text
        assert not calls.done()
        split()
        results = await calls
        (winner,) = {result.label for result in results}
        assert [results[a].stood for a in (0, 1, 5)] == [winner == "east", None, winner == "west"]
        assert (await nodes[1].provisional("pad")).final
        with pytest.raises(InvalidInput, match="not open"):
            await nodes[0].provisional("another")


@simulated
async def test_neighbours_relay_along_a_line_whose_links_change(tmp_path):
    Air.links = lambda source, target: abs(source - target) == 1
    async with running(make_swarm(tmp_path, 9)) as nodes:
        for agent, node in enumerate(nodes):
            node.believe("meet", tmesh.Point([agent]))
        assert (await nodes[0].decide("meet", tmesh.Point([0]))).value == [4]
        await asyncio.sleep(10)
        assert nodes[0].status()["reachable"] == 9
        Air.links = lambda source, target: (source - target) % 9 in (2, 7)
        assert 3 <= (await nodes[0].decide("meet", tmesh.Point([0]), 1)).value[0] <= 5


@simulated
async def test_a_team_decides_alone_and_the_others_learn_of_it(tmp_path):
    folders = make_swarm(tmp_path, 5, teams=[Team(prefix="crane/", agents=(3, 4))])
    async with running(folders) as nodes:
        split(3, 4)
        result, _ = await decide_all(nodes[3:], "crane/hook", WEST)
        assert (result.label, result.signers) == ("west", 0b11000)
        with pytest.raises(InvalidInput, match="team without agent 0"):
            await nodes[0].decide("crane/hook", EAST)
        split()
        assert (await nodes[0].final("crane/hook")).label == "west"


@pytest.mark.slow
@simulated
async def test_many_decisions_at_once_end_and_leave_nothing_behind(tmp_path):
    async with running(make_swarm(tmp_path)) as nodes:
        calls = [decide_all(nodes, "bay", tmesh.Point([n]), n) for n in range(48)]
        assert [results[0].value[0] for results in await asyncio.gather(*calls)] == list(range(48))
        await asyncio.sleep(2)
        host = nodes[0]._host
        assert (host.agent.instances, host.agent.certificates) == ({}, {})
        assert list(host.runtime.records) == []
        assert not host.certificates.news._subscriptions


@simulated
async def test_a_member_gets_no_second_value_under_another_spelling(tmp_path):
    async with running(make_swarm(tmp_path)) as nodes:
        await decide_all(nodes, "Brücke", EAST)
        rogue = nodes[3]._host
        rogue.act(rogue.agent.open(Slot(unicodedata.normalize("NFD", "Brücke").encode()), WEST))
        await asyncio.sleep(10)
        assert nodes[0].status()["final"] == [{"decision": "Brücke", "outcome": "east"}]
