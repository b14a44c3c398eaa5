"""Two bridges in one domain publish a stream of maps, in simulated time and with a liar.

Robot 0 states sightings on its topic, and robot 1 on /tf. Robots 2 and 3 use `tmesh.Client`.
"""

import collections
import contextlib
import json
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import tmesh
from tests.waiting import PATIENCE
from tmesh.consensus.streams import TickCertificate
from tmesh.node.members import Swarm
from tmesh.node.testnet import folders, running

from .world import CAMERA, LANDMARKS, find_body, find_odom, measure_gap, read_pose, see_points

pytest.importorskip("cyclonedds", reason="`make robots` installs cyclonedds")
pytest.importorskip("rosbags", reason="`make robots` installs rosbags")

from tests.ports import find_free_domain, find_free_ports

from .peer import (
    LATCHED,
    Peer,
    await_truthy,
    build_message,
    build_time,
    build_transform,
    run_bridge,
    stamp_pose,
)

pytestmark = pytest.mark.slow

HERTZ, STEP, BRIDGED, LIAR = 5, 0.01, (0, 1), 3

#: The seconds by which sightings lag the clock. A robot moves 0.6 m in them.
LATENCY = 0.6

OPTIONS = ["where=map", f"--hertz={HERTZ}", "--use-sim-time"]
OPTIONS += [f"--landmark={name}={x},{y},{z}" for name, (x, y, z) in list(LANDMARKS.items())[:3]]


class Simulator:
    """Plays all robots' software, and listens to /tf."""

    def __init__(self, homes: list[Path], domain: int, stack: contextlib.ExitStack) -> None:
        self.homes, self.domain, self.peer, self.time = homes, domain, Peer(domain), 100.0
        self.stack = stack
        self.bridges = [stack.enter_context(self.run_bridge(agent)) for agent in BRIDGED]
        self.streams = {
            agent: stack.enter_context(tmesh.Client(homes[agent]).stream("where", HERTZ))
            for agent in (2, LIAR)
        }
        cameras = [stamp_pose(f"robot{a}/base_link", f"camera{a}", 0, CAMERA) for a in BRIDGED]
        self.peer.publish_message("/tf_static", build_message("TFMessage", cameras), LATCHED)
        self.heard: list[Any] = []

    def run_bridge(self, agent: int, lead: float = 0) -> Any:
        """Without a lead, each tree has the time of its evidence, and so can meet the truth."""
        home, words = self.homes[agent], [*OPTIONS, f"--namespace=/r{agent}", f"--lead={lead}"]
        return run_bridge(home, self.domain, home / "ros.log", *words)

    def publish(self, topic: str, transforms: list[Any]) -> None:
        self.peer.publish_message(topic, build_message("TFMessage", transforms))

    def step(self) -> None:
        self.time += STEP
        self.peer.publish_message("/clock", build_message("Clock", build_time(self.time)))
        then = self.time - LATENCY + STEP / 3
        for agent in BRIDGED:
            for time in (self.time - LATENCY, self.time):
                pose = find_odom(agent).inv() * find_body(agent, time)
                frames = f"robot{agent}/odom", f"robot{agent}/base_link"
                self.publish("/tf", [stamp_pose(*frames, time, pose)])
            prefix, seen = "r1/where/seen/" if agent else "", []
            for key, point in see_points(agent, then).items():
                child = prefix + (key if key in LANDMARKS else f"robot{key}")
                xyz = CAMERA.inv().apply(point)
                seen.append(build_transform(f"camera{agent}", child, then, xyz))
            self.publish("/tf" if agent else "/r0/where/evidence", seen)
        lies = {key: point + 3 for key, point in see_points(LIAR, then).items() if key != "mast"}
        self.streams[2].update(tmesh.Sightings(see_points(2, then)), then)
        self.streams[LIAR].update(tmesh.Sightings(lies | {"ghost": [1, 2, 3]}), then + 1000)

    def collect_trees(self, agent: int, count: int) -> list[dict[str, Any]]:
        """Run until a bridge has published `count` trees in which robots 0 to 2 have poses."""
        trees, prefix = [], f"r{agent}/where/"

        def listen() -> bool:
            self.step()
            for message in self.peer.take_new("/tf", "TFMessage"):
                self.heard += message.transforms
                tree = {t.child_frame_id.removeprefix(prefix): t for t in message.transforms}
                robots = [tree.get(f"robot{a}") for a in range(3)]
                if all(robot and robot.transform.rotation.x for robot in robots):
                    trees.append(tree)
            return len(trees) >= count

        self.peer.take_new("/tf", "TFMessage")
        await_truthy(listen)
        return trees


@pytest.fixture(scope="module")
def simulator(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Simulator]:
    homes = folders(tmp_path_factory.mktemp("maps"), 4, find_free_ports(4))
    with running(homes), contextlib.ExitStack() as stack:
        yield Simulator(homes, find_free_domain(), stack)


def read_time(stamped: Any) -> float:
    return stamped.header.stamp.sec + stamped.header.stamp.nanosec / 1e9


def check_trees(trees: list[dict[str, Any]], agent: int) -> None:
    """Compare with the truth at each stamp. A busy machine may spread the times within a tick."""
    errors, odom = [], f"robot{agent}/odom"
    for tree in trees:
        time = read_time(tree["robot0"])
        gaps = [measure_gap(read_pose(tree[f"robot{a}"]), find_body(a, time)) for a in range(3)]
        gaps.append(measure_gap(read_pose(tree[odom]), find_odom(agent)))
        pad = read_pose(tree["landmarks/pad"]).translation
        errors.append(max(*gaps, np.linalg.norm(pad - LANDMARKS["pad"])))
        assert "landmarks/ghost" not in tree
    assert np.median(errors) < 0.1
    assert np.all(np.diff([read_time(tree["robot0"]) for tree in trees]) > 0)


def test_two_bridges_make_one_true_tree(simulator: Simulator) -> None:
    for agent in BRIDGED:
        check_trees(simulator.collect_trees(agent, 9), agent)
    parents = collections.defaultdict(set)
    for stamped in simulator.heard:
        parents[stamped.child_frame_id].add(stamped.header.frame_id)
    assert all(len(names) == 1 for names in parents.values())
    assert set().union(*parents.values()) - set(parents) == {"map", "camera1"}  # that is static
    ours = [stamped for stamped in simulator.heard if stamped.header.frame_id == "map"]
    assert len({(stamped.child_frame_id, read_time(stamped)) for stamped in ours}) == len(ours)


def test_each_tick_has_its_certificate(simulator: Simulator) -> None:
    simulator.collect_trees(0, 1)
    message = await_truthy(lambda: simulator.peer.read_latest("/r0/where/certificate", "String"))
    certificate = TickCertificate.decode(bytes.fromhex(json.loads(message.data)["certificate"]))
    certificate.verify(Swarm.load(simulator.homes[2] / "swarm.json").geneses)
    assert certificate.time <= simulator.time - LATENCY + STEP


def test_the_tree_follows_a_clock_that_starts_again(simulator: Simulator) -> None:
    simulator.collect_trees(0, 1)
    simulator.time = 50.0
    await_truthy(lambda: read_time(simulator.collect_trees(0, 1)[0]["robot0"]) < 90)
    check_trees(simulator.collect_trees(0, 7), 0)


def test_a_restarted_bridge_finds_the_same_frames(simulator: Simulator) -> None:
    simulator.bridges[1].kill()
    simulator.bridges[1] = simulator.stack.enter_context(simulator.run_bridge(1))
    check_trees(simulator.collect_trees(1, 7), 1)


def test_a_tree_with_a_lead_lies_ahead_of_the_newest_odometry(simulator: Simulator) -> None:
    simulator.bridges[1].kill()
    simulator.bridges[1] = simulator.stack.enter_context(simulator.run_bridge(1, lead=0.3))
    [*_, tree] = simulator.collect_trees(1, 7)
    assert all(simulator.time < read_time(t) < simulator.time + 0.31 for t in tree.values())
    assert measure_gap(read_pose(tree["robot1/odom"]), find_odom(1)) < 0.1
    assert "--lead 0 gives" in (simulator.homes[1] / "ros.log").read_text()


def test_the_bridge_leaves_odometry_to_another_localiser(simulator: Simulator) -> None:
    def is_left_out() -> bool:
        fix = build_transform("map", "robot0/odom", simulator.time, [0, 0, 0])
        simulator.publish("/tf", [fix])
        return "robot0/odom" not in simulator.collect_trees(0, 1)[0]

    await_truthy(is_left_out)
    assert "another program publishes its parent" in (simulator.homes[0] / "ros.log").read_text()
    simulator.time += 10
    await_truthy(lambda: "robot0/odom" in simulator.collect_trees(0, 1)[0])


def test_the_tree_goes_on_across_a_change_of_members(simulator: Simulator) -> None:
    swarm = Swarm.load(simulator.homes[0] / "swarm.json")
    rules = swarm.sections.model_copy(update={"window": 7.0})
    proposal = swarm.successor(swarm.members, rules=rules).model_dump_json()
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda home: tmesh.Client(home, PATIENCE).amend(proposal), simulator.homes))
    simulator.time += 3  # earlier ticks cannot pass for new ones
    start = simulator.time - LATENCY

    def is_new() -> bool:
        trees = simulator.collect_trees(0, 1)
        assert all("robot0/odom" in tree for tree in trees)
        return read_time(trees[0]["robot0"]) > start

    await_truthy(is_new)
    check_trees(simulator.collect_trees(0, 7), 0)


def test_the_tree_goes_on_when_the_robot_gets_another_number(tmp_path: Path) -> None:
    homes = folders(tmp_path, 2, find_free_ports(2))
    domain, log = find_free_domain(), tmp_path / "log"
    swarm, peer = Swarm.load(homes[0] / "swarm.json"), Peer(domain)
    proposal = swarm.successor(swarm.members[1:]).model_dump_json()
    frames = "--agent-frame=base{}", "--body-frame=base{}"

    def find_pad() -> Any:
        sightings = [build_transform(f"base{a}", "pad", 0, [4 + a, 2, 1]) for a in (0, 1)]
        peer.publish_message("/tmesh/where/evidence", build_message("TFMessage", sightings))
        tree = {
            t.child_frame_id: t for m in peer.take_new("/tf", "TFMessage") for t in m.transforms
        }
        return "tmesh/where/robot0" in tree and tree.get("tmesh/where/landmarks/pad")

    with running(homes), run_bridge(homes[1], domain, log, "where=map", *frames):
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda home: tmesh.Client(home, PATIENCE).amend(proposal), homes))
        pad = await_truthy(find_pad)
    assert pad.header.frame_id == "base0"
    assert read_pose(pad).translation == pytest.approx([4, 2, 1], abs=0.001)
    assert "this robot is now agent 0, with the odometry 'base0'" in log.read_text()
