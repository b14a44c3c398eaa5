"""A swarm without teams certifies frames as one team, from words or from a table of links."""

import asyncio
import json
import shutil
from pathlib import Path

import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.sw.consensus.teams.sections import measure_error
from tmesh.cli import main
from tmesh.node.health import explain_wait
from tmesh.node.home import CARD, Home
from tmesh.node.member_names import MemberNames

from .swarms import Air, decide_all, make_swarm, read_cards, running, simulated
from .test_teams import TRUTH, certify_all

LINKS = Path(__file__).parents[3] / "examples/protocol/testnet_links.csv"


@simulated
async def test_all_members_certify_and_glue_as_one_team(tmp_path, capsys):
    folders = make_swarm(tmp_path)
    async with running(folders) as nodes:
        assert (await nodes[0].glue()).omitted == {"": "missing"}
        await decide_all(nodes, "pad", "east")
        first, *_ = await certify_all(nodes, 4)
        glued = await nodes[3].glue()
    for frames in (first.frames[""], glued.frames):
        assert measure_error(frames, TRUTH, range(4)) < 0.1
    assert main(["glue", str(folders[1])]) == 0
    assert glued.digest.hex() in capsys.readouterr().out


@simulated
async def test_a_restarted_node_counts_in_its_first_round(tmp_path):
    *folders, last = make_swarm(tmp_path)
    async with running(folders) as others:
        for number in (0, 2, 4):
            await certify_all(others, 4, number=number)
            async with tmesh.Node(last) as node:
                *_, own = await certify_all([*others, node], 4, number=number + 1)
            assert (3 in own.frames[""], own.certificates[""].late) == (True, False)


@simulated
async def test_each_way_to_decide_shows_in_the_counters(tmp_path):
    async with running(make_swarm(tmp_path, 1)) as (node,):
        await node.decide("pad", "east")
        await node.decide("pad", "east", "next")
        await node.certify_frames(tmesh.Frames({}))
        with pytest.raises(tmesh.InvalidInput):
            await node.decide("pad", {"east": -1})
        with node.stream("live", hertz=1) as stream:
            stream.update("east")
            assert await (await anext(aiter(stream))).certificate()
        status = node.status()
    assert [status[key] for key in ("decided", "certified_ticks", "dropped_ticks")] == [3, 1, 0]


def test_a_member_goes_by_its_number_its_address_or_its_card(tmp_path):
    folders = make_swarm(tmp_path, 3)
    shutil.copy(folders[1] / CARD, tmp_path / "bravo.json")
    shutil.copy(folders[1] / CARD, tmp_path / "2.json")
    (tmp_path / "other.json").write_text("[]")
    Home.create(tmp_path / "stranger", "127.0.0.1:9")
    names = MemberNames(folders[0])
    address = read_cards(folders)[2].address
    assert [names.find_agent(name) for name in ("0", "bravo", address)] == [0, 1, 2]
    assert names.number_links({"2": "a", "bravo": "b"}) == {"2": "a", "1": "b"}
    for name, words in [("127.0.0.1", "0 and 2"), ("2", "1 and 2"), ("stranger", "no member")]:
        with pytest.raises(tmesh.InvalidInput, match=words):
            names.find_agent(name)
    with pytest.raises(tmesh.InvalidInput, match="the same neighbour"):
        names.number_links({"1": "a", "bravo": "b"})


def test_one_command_reports_a_table_for_all_nodes_of_a_folder(tmp_path, capsys, monkeypatch):
    monkeypatch.setattr("os.fsync", lambda _: None)  # a busy disk would stall the nodes
    Air.links = None
    folders = make_swarm(tmp_path, 5, window=60)
    shutil.copy(folders[0] / CARD, tmp_path / "alpha.json")
    (tmp_path / "own.csv").write_text("source,target,yaw_deg\n1,alpha,180\n")

    async def call(*words):
        assert await asyncio.to_thread(main, ["node", *map(str, words)]) == 0

    async def story():
        async with running(folders) as nodes:
            await call("frames", tmp_path, "--links", LINKS)
            await call("glue", folders[0], "--json")
            glued = json.loads(capsys.readouterr().out.splitlines()[-1])

            address = read_cards(folders)[1].address
            for node in nodes[2:]:
                node.believe("frames", None)
            await asyncio.gather(
                call("frames", folders[0], f"{address}=0,0,0,1", "--number", 1),
                call("frames", folders[1], "--links", tmp_path / "own.csv", "--number", 1),
            )
            return glued, (await nodes[0].final("frames", 1)).value

    glued, pair = asyncio.run(story())
    frames = Rotation.from_quat(glued["local_frames"], scalar_first=True)
    assert frames.as_rotvec(degrees=True)[:, 2] == pytest.approx([0, 30, -45, 90, 120], abs=1.5)
    assert (pair[0] * pair[1].inv()).magnitude() == pytest.approx(3.14, abs=0.01)


@pytest.mark.parametrize(("misfits", "cause"), [([2], "more evidence"), ([2, 3], "`multicast`")])
def test_a_wait_is_blamed_on_multicast_only_if_that_costs_the_quorum(misfits, cause):
    status = {"quorum": 3, "reachable": 4, "has_quorum": True, "multicast_differs": misfits}
    assert cause in explain_wait(status)


def test_two_cards_with_one_address_are_refused_for_that(tmp_path, capsys, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name, port in zip("abc", (7400, 7401, 7401), strict=True):
        Home.create(tmp_path / name, f"127.0.0.1:{port}")
    Path("links.csv").write_text("source,target\na,b\nb,c\n")
    assert main(["genesis", *(f"{name}/{CARD}" for name in "abc"), "--links", "links.csv"]) == 2
    assert "two members have '127.0.0.1:7401'" in capsys.readouterr().err
