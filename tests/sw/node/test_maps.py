"""Real nodes certify a map that matches the world that their robots saw."""

import asyncio
import itertools
import json
import shlex

import numpy as np
import pytest
from scipy.spatial.transform import RigidTransform, Rotation

import tmesh
from tests.sw.node.handover.test_handover import change_members
from tmesh.cli import main
from tmesh.fusion import collapse
from tmesh.node.home import SETTINGS, SWARM
from tmesh.node.members import Swarm

from .swarms import decide_all, make_folders, make_swarm, running, simulated
from .test_control import serving


class World:
    """Robots and landmarks within 30 m. Each robot sights all of them, with 3 cm of noise."""

    def __init__(self, robots, landmarks=("pad", "mast")):
        self.rng = rng = np.random.default_rng(robots)
        places = rng.uniform(-15, 15, (robots, 3))
        self.poses = RigidTransform.from_components(places, Rotation.random(robots, rng=rng))
        self.points = dict(enumerate(places)) | {n: rng.uniform(-15, 15, 3) for n in landmarks}

    def sight(self, agent, keys=None):
        keys = [key for key in keys or self.points if key != agent]
        points = self.poses[agent].inv().apply([self.points[key] for key in keys])
        return tmesh.Sightings(dict(zip(keys, self.rng.normal(points, 0.03), strict=True)))

    def check(self, value, agent, keys):
        """Check that the map shows an agent the true places."""
        view, into = value.seen_from(agent), self.poses[agent].inv()
        for key in keys:
            found = (view.landmarks if isinstance(key, str) else view.positions)[key]
            assert found == pytest.approx(into.apply(self.points[key]), abs=0.3), key


@simulated
async def test_a_map_withstands_a_liar_a_restart_and_a_dead_neighbour(tmp_path):
    world, folders = World(7), make_swarm(tmp_path, 7)
    lie = tmesh.Sightings({key: 0.6 * point for key, point in world.sight(1).seen.items()})
    async with running(folders[2:4]) as early:  # too few for a quorum
        early[0].believe("where", world.sight(2))
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(early[1].decide("where", world.sight(3)), 5)
        assert not (await early[0].provisional("where")).verdict.backed
    async with running([*folders[:2], *folders[4:6]]) as others, running(folders[2:4]) as early:
        # The restarted robots 2 and 3 state nothing now, and robot 6 never starts.
        stated = [world.sight(0), lie, world.sight(4), world.sight(5), None, None]
        first, *rest = await decide_all([*others, *early], "where", stated)
    assert {certificate.verdict for certificate in rest} == {first.verdict}
    assert (first.label, first.backed, first.contested, first.ambiguous) == (
        "map",
        True,
        True,
        False,
    )
    assert (first.value.suspects, first.value.support["pad"]) == ((1,), 5)
    assert first.value.poses.keys() - {1} == {0, 2, 3, 4, 5}
    world.check(first.value, 3, world.points)
    Swarm.load(folders[6] / SWARM).verify(first)


@simulated
async def test_a_node_catches_up_on_a_map_with_hundreds_of_the_longest_names(tmp_path):
    names = [[f"{agent}/{n}".ljust(64, "x") for n in range(53)] for agent in range(11)]
    world, folders = World(12, itertools.chain(*names)), make_swarm(tmp_path, 12)
    async with running(folders[:11]) as nodes:
        stated = [world.sight(agent, [*range(12), *names[agent]]) for agent in range(11)]
        first, *_ = await decide_all(nodes, "where", stated)
        async with running(folders[11:]) as (late,):
            fetched = await late.final("where")
    assert (fetched.verdict, len(fetched.value.landmarks)) == (first.verdict, 11 * 53)
    world.check(fetched.value, 0, world.points)


@simulated
async def test_a_change_of_members_ends_sightings_and_marks_the_old_map(tmp_path):
    world, old = World(4), make_swarm(tmp_path / "old")
    new = [*old[:3], *make_folders(tmp_path / "new", 1)]
    async with running(old) as nodes:
        for agent, node in enumerate(nodes):
            node.believe("where", world.sight(agent))
        before = await nodes[0].decide("where", world.sight(0))
        await change_members(nodes, new)
    async with running(new) as nodes:
        kept = await nodes[3].decide("where", None)
        with pytest.raises(TimeoutError):  # the other robots no longer believe anything
            await asyncio.wait_for(nodes[3].decide("where", world.sight(3), 1), 60)
    assert (before.backed, before.warnings, kept.verdict) == (True, (), before.verdict)
    assert kept.warnings == ("the map is of earlier members; other robots now have the numbers 3",)


@pytest.mark.parametrize("board", ["ecpix5-tensor", "ecpix5-map"])
@simulated
async def test_a_board_fuses_what_it_can_and_the_model_the_rest(tmp_path, monkeypatch, board):
    folders = make_folders(tmp_path, 2)
    cards = [str(folder / "member.json") for folder in folders]
    options = ["--output", str(tmp_path / SWARM)]
    assert main(["genesis", *cards, *options]) == 0
    for folder in folders:
        (folder / SWARM).write_bytes((tmp_path / SWARM).read_bytes())
    settings = folders[0] / SETTINGS
    settings.write_text(settings.read_text().replace('device = "model"', 'device = "serial:b"'))
    device, cores = tmesh.open_core("model", board), []

    def note_core(reports, agents, faults, core, **tracking):
        cores.append(core)
        return collapse(reports, agents, faults, core, **tracking)

    monkeypatch.setattr("tmesh.node.accelerator.open_core", lambda *_, timeout: device)
    monkeypatch.setattr("tmesh.node.collapser.collapse", note_core)
    world, turn = World(2, ["pad", "mast", "gate"]), Rotation.from_rotvec([0.3, -0.5, 0.9])
    links = [tmesh.Frames({1: turn}), tmesh.Frames({0: turn.inv()})]
    async with running(folders) as nodes:
        nodes.sort(key=lambda node: node.agent)
        for number, stated in enumerate([[world.sight(0), world.sight(1)], links]):
            cores.clear()
            verdicts = {each.verdict for each in await decide_all(nodes, "r", stated, number)}
            assert verdicts == {tmesh.fuse(stated).verdict}
            assert device in cores


def test_commands_and_clients_decide_a_map_and_verify_it(tmp_path, capsys):
    """The second robot stands 4 m ahead of the first, and is turned by 90° about z."""
    first, second = folders = make_swarm(tmp_path, 2)
    proof = tmp_path / "map.cert"

    def run(*words, status=0):
        assert main(list(map(str, words))) == status
        return capsys.readouterr()

    with serving(folders) as clients:
        options = "--kind", "map", "--up", "0,0,1", "--sensor", "metres=0.02"
        run("node", "believe", second, "where", "0=0,4,0", "the pad=3,0,-1", *options)
        own = "1=4,0,0,0.7071,0,0,0.7071", "the pad=4,3,-1", "--certificate", proof
        shown = run("node", "decide", first, "where", *own, *options).out
        again = clients[0].decide(
            "where", tmesh.Sightings({1: [4, 0, 0], "the pad": [4, 3, -1]}), 1
        )
        for words, cause in [
            ("--kind map 0=1,2,3", "agent 0 cannot see itself"),
            ("--kind map 2=1,2,3", "a seen agent must be"),
            ("--kind map pad=1,2", "landmark 'pad' must be x, y and z"),
            ("--kind map 1 2 3", "'1' is not TARGET=x,y,z"),
            ("--kind point 1 2 --position 1,2,3", "--position needs --kind map"),
        ]:
            assert cause in run("node", "decide", first, "bad", *words.split(), status=2).err
    places = dict(word.split("=") for word in shlex.split(shown))
    value = json.loads(run("verify", proof, "--swarm", first / SWARM, "--json").out)["value"]
    for name, truth in {"1": [4, 0, 0, 0.7071, 0, 0, 0.7071], "the pad": [4, 3, -1]}.items():
        assert np.array(places[name].split(","), float) == pytest.approx(truth, abs=0.01)
        assert (value["agents"] | value["landmarks"])[name] == pytest.approx(truth, abs=0.01)
    assert again.value.seen_from(1).landmarks["the pad"] == pytest.approx([3, 0, -1], abs=0.01)
