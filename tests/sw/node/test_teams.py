"""Real nodes certify frames in their teams, and end with one glued digest."""

import asyncio
import contextlib
import json
from unittest import mock

import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.sw.consensus.teams.sections import SignedSwarm, measure_error, name_teams
from tests.sw.node.handover.test_handover import (
    certify_offline,
    change_members,
    commit_without_certificate,
)
from tmesh.cli import main
from tmesh.core.devices import TensorEngine
from tmesh.node.home import SWARM, Home
from tmesh.node.storage.archive import Archive
from tmesh.simulation.teams.capture import sign_certificate

from .swarms import Air, decide_all, make_folders, make_swarm, running, simulated

TRUTH = Rotation.random(15, rng=0)
THREE = [range(6), range(3, 9), range(6, 12)]


def measure(agent, agents=12):
    near = [other for other in range(agents) if 0 < abs(other - agent) <= 3]
    return tmesh.Frames({other: TRUTH[agent] * TRUTH[other].inv() for other in near})


def make_teams(place, members, agents=None):
    count = agents or members[-1][-1] + 1
    return make_swarm(place, count, teams=name_teams(members))


async def certify_all(nodes, agents=12, **options):
    calls = (node.certify_frames(measure(node.agent, agents), **options) for node in nodes)
    return await asyncio.gather(*calls)


@simulated
async def test_twelve_nodes_survive_a_split_and_a_restart(tmp_path, capsys, caplog):
    folders = make_teams(tmp_path, THREE)
    Air.links = lambda a, b: abs(a - b) <= 3
    async with running(folders[:4] + folders[5:]) as nodes:
        async with running([folders[4]]) as (doomed,):
            await asyncio.sleep(3)
            Air.links = lambda a, b: abs(a - b) <= 3 and (a < 6) == (b < 6)
            *_, across = await certify_all([*nodes, doomed], timeout=12)
        assert measure_error(across.frames["0/"], TRUTH, range(6)) < 0.1
        assert across.pending["1/"].startswith("3 members of the team 1/ are reachable, and 5 are")
        assert nodes[0].status()["teams"]["0/"]["has_quorum"]
        assert "no quorum in the team '1/'" in caplog.text
        assert (await nodes[-1].glue()).granted.tolist() == [False] * 6 + [True] * 6

        Air.links = lambda a, b: abs(a - b) <= 3
        await asyncio.sleep(4)
        (digest,) = {(await node.glue()).digest for node in nodes}
        async with running([folders[4]]) as (returned,):
            await asyncio.sleep(3)
            glued = await returned.glue()
    assert (glued.digest, glued.backed) == (digest, True)
    assert measure_error(glued.frames, TRUTH, range(12)) < 0.1
    for order in (folders, folders[::-5]):
        assert main(["glue", *map(str, order)]) == 0
        assert digest.hex() in capsys.readouterr().out


@simulated
async def test_a_used_number_names_the_teams_whose_frames_are_old(tmp_path):
    async with running(make_teams(tmp_path, [range(4)])) as nodes:
        first, *_ = await certify_all(nodes, 4)
        again = await nodes[0].certify_frames(measure(0, 4))
        fresh, *_ = await certify_all(nodes, 4, number=1)
    assert [each.already_decided for each in (first, again, fresh)] == [(), ("0/",), ()]
    assert type(again).from_dict(again.to_dict()).already_decided == ("0/",)


@simulated
async def test_nodes_certify_and_glue_in_the_closed_loop(tmp_path):
    folders = make_teams(tmp_path, THREE)
    run = mock.patch.object(
        TensorEngine, "run_request", autospec=True, side_effect=TensorEngine.run_request
    )
    async with running(folders) as nodes:
        await asyncio.sleep(3)
        with run as requests:
            await certify_all(nodes)
            certified = requests.call_count
            await asyncio.sleep(3)
            glued = [await node.glue() for node in nodes]
    assert requests.call_count > certified > 0
    assert len({each.digest for each in glued}) == 1
    assert glued[0].backed
    assert measure_error(glued[0].frames, TRUTH, range(12)) < 0.1


@simulated
async def test_the_proof_of_a_captured_team_spreads_and_is_stored(tmp_path, capsys):
    members = [range(3), range(1, 4)]
    folders, attacker = make_teams(tmp_path, members), SignedSwarm(members)
    attacker.genesis = Home(folders[0]).swarm.genesis
    attacker.signers = [Home(folder).signer for folder in folders]
    for agent, folder in enumerate(folders):
        with contextlib.closing(Archive(Home(folder).archive)) as archive:
            for each in (attacker.certify(0, turned=[0] * (agent == 0)), attacker.certify(1)):
                archive.add(each.to_labelled(attacker.genesis))
    Air.links = lambda a, b: abs(a - b) == 1
    async with running(folders) as nodes:
        assert len({(await node.glue()).digest for node in nodes}) == 2
        await asyncio.sleep(1)
        assert len({(await node.glue()).digest for node in nodes}) == 1
    async with running(folders[3:]) as (alone,):
        assert (await alone.glue()).omitted == {"0/": "captured"}
    assert main(["glue", str(folders[3])]) == 0
    assert "0/ certified two different values" in capsys.readouterr().err


@simulated
async def test_a_liar_with_outsiders_takes_no_frames_in_a_slot_or_a_stream(tmp_path):
    links = [measure(agent, 4).links for agent in range(3)]
    links.append(dict(zip([0, 1, 2, *range(4, 10)], Rotation.random(9, rng=1), strict=True)))
    evidence = [tmesh.Frames(own, one_sided=True) for own in links]
    async with running(make_teams(tmp_path, [range(4)], agents=10)[:4]) as nodes:
        streams = [node.stream("0/live", hertz=2) for node in nodes]
        for node, stream, own in zip(nodes, streams, evidence, strict=True):
            node.believe("0/frames", own)
            stream.update(own)
        certificate = await nodes[0].decide("0/frames", evidence[0])
        tick = await anext(aiter(streams[0]))
    for frames in (certificate.value, tick.estimate.value):
        assert measure_error(frames, TRUTH, range(3)) < 0.1


@simulated
async def test_old_frames_follow_their_robots_and_never_go_to_a_new_number(tmp_path, capsys):
    old = make_teams(tmp_path, [range(5)])
    new = [old[0], old[4], old[2], old[3]]  # agent 4 fills the gap
    async with running(old) as nodes:
        await certify_all(nodes, 5)
        await change_members(nodes, new)
    async with running(new) as nodes:
        again = await nodes[1].final("0/frames")
        assert (await nodes[1].glue()).omitted == {"0/": "missing"}
    glued = tmesh.glue([again], new[0] / SWARM)
    assert measure_error(glued.frames, TRUTH[[0, 4, 2, 3]], range(4)) < 0.1
    warning = "the frames are of earlier members; other robots now have the numbers 1"
    assert again.warnings == (warning,)
    (tmp_path / "old.cert").write_bytes(again.encoded)
    assert main(["verify", str(tmp_path / "old.cert"), "--swarm", str(new[0] / SWARM)]) == 0
    assert warning in capsys.readouterr().err


@simulated
async def test_frames_from_an_old_lock_are_marked_and_new_ones_are_not(tmp_path, monkeypatch):
    old = make_teams(tmp_path / "old", [range(4)])
    new = [*old[:3], *make_folders(tmp_path / "new", 1)]
    await commit_without_certificate(
        old, "0/frames", [measure(a, 4) for a in range(4)], monkeypatch
    )
    certify_offline(old, new, None)
    async with running(new) as nodes:
        *_, inherited = await decide_all(nodes, "0/frames", None)
        assert "the numbers 3" in inherited.warnings[0]
        assert not (await nodes[3].glue()).granted.any()
        *_, fresh = await certify_all(nodes, 4)
        assert list(fresh.frames) == ["0/"]
        assert (await nodes[3].glue()).granted.all()
    swarm, true = Home(new[0]).swarm, fresh.certificates["0/"]
    assert not true.warnings
    signers = [swarm.geneses[0].find_signer(Home(folder).secret) for folder in old]
    by_old_keys = sign_certificate(swarm.geneses[0], signers, true.slot, true.verdict)
    assert list(tmesh.glue([true, by_old_keys], swarm).rejected) == [1]


@simulated
async def test_bad_calls_are_refused_before_any_slot_opens(tmp_path):
    folders = make_teams(tmp_path / "teams", [range(2)], agents=3)
    async with running([folders[0], folders[2]]) as nodes:
        member, outsider = nodes
        for call, words in [
            (member.certify_frames({"east": 1}), "must be Frames"),
            (member.certify_frames(measure(0)), "a neighbour"),
            (member.certify_frames(None, timeout=0), "timeout"),
            (member.certify_frames(None, "next"), "number"),
            (outsider.certify_frames(None), "agent 2 is in none"),
        ]:
            with pytest.raises(tmesh.InvalidInput, match=words):
                await call
        assert member.status()["open"] == []


def test_the_commands_reach_a_node_through_its_socket(tmp_path, capsys, monkeypatch):
    monkeypatch.setattr("os.fsync", lambda _: None)  # a busy disk would stall the nodes
    Air.links = None
    folders = make_teams(tmp_path, [range(2), range(1, 3)])

    async def call(*words):
        status = await asyncio.to_thread(main, ["node", words[0], str(folders[1]), *words[1:]])
        return status, *capsys.readouterr()

    async def story():
        async with running(folders[:2]) as nodes:
            quarter = Rotation.from_euler("z", 90, degrees=True)
            nodes[0].believe("0/frames", tmesh.Frames({1: quarter.inv()}))
            late = await call("frames", "0=0.7071,0,0,0.7071", "--timeout", "0.1")
            await nodes[1].final("0/frames")
            waiting = await call("decide", "1/pad", "east", "--timeout", "0.1")
            again = await call("frames", "0=1,0,0,0", "--timeout", "0.1")
            assert "round 0 was already decided before this call, in 0/" in again[2]
            return late, waiting, again, await call("glue", "--json", "--resilience", "1")

    *timeouts, (status, printed, notes) = asyncio.run(story())
    for code, _, reason in timeouts:
        assert code == 124
        assert "1 members of the team 1/ are reachable, and 2 are needed" in reason
    assert (status, "no certificate of 1/" in notes) == (1, True)
    assert "only from teams with unchecked frames" in notes  # the team has a single link
    assert json.loads(printed)["local_frames"][1] == pytest.approx([0.707, 0, 0, 0.707], abs=2e-3)
