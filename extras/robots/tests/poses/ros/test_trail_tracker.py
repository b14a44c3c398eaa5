"""Two bridges stream trails in simulated time, and the truth judges what they publish.

Robot 0 has its odometry in a remapped TF, and its peers in frames. Robot 1 has `Odometry`, and
radios with their own numbers in topics. Robots 2 and 3 use `tmesh.Client`.
"""

import collections
import contextlib
import itertools
import math
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import tmesh
from tmesh.node.testnet import folders, running

from .world import CAMERA, LANDMARKS, build_pose, find_body, find_odom, measure_gap, read_pose

pytest.importorskip("cyclonedds", reason="`make robots` installs cyclonedds")
pytest.importorskip("rosbags", reason="`make robots` installs rosbags")

from tests.ports import find_free_domain, find_free_ports

from .peer import (
    CUSTOM,
    LATCHED,
    Peer,
    await_truthy,
    build_message,
    build_odometry,
    build_range,
    build_time,
    build_transform,
    run_bridge,
    stamp_pose,
)

pytestmark = pytest.mark.slow

HERTZ, STEP = 2, 0.05

OPTIONS = ["where=trail", "--use-sim-time", "--step=0.25", "--sensor=position_metres=0.05"]
OWN_OPTIONS = [
    ["--remap=/tf:=/r0/tf", "--remap=/tf_static:=/r0/tf_static"],
    ["--odometry=/odom{}", "--ranges=/uwb/n_{}/n_{}", "--radios=7=0,5=1,4=2,9=3"],
]
RADIOS = [7, 5, 4, 9]


class Simulator:
    """Plays all robots' software. They range to each other, and all but robot 1 see each other."""

    def __init__(self, homes: list[Path], domain: int, stack: contextlib.ExitStack) -> None:
        self.homes, self.peer, self.time, self.has_positions = homes, Peer(domain), 100.0, False
        for agent, own in enumerate(OWN_OPTIONS):
            home, words = homes[agent], [*OPTIONS, *own, f"--namespace=/r{agent}"]
            stack.enter_context(run_bridge(home, domain, home / "ros.log", *words))
        sensor = tmesh.Sensor(position_metres=0.05)
        self.trails = {agent: tmesh.Trail(sensor, step=0.25) for agent in (2, 3)}
        clients = {agent: tmesh.Client(homes[agent]) for agent in self.trails}
        self.streams = {
            a: stack.enter_context(c.stream("where", HERTZ)) for a, c in clients.items()
        }
        # The odometry follows the camera, so the body hangs below it.
        mount = stamp_pose("camera", "robot0/base_link", 0, CAMERA.inv())
        self.peer.publish_message("/r0/tf_static", build_message("TFMessage", [mount]), LATCHED)
        self.heard = collections.defaultdict(list)
        self.odoms = [find_odom(agent) for agent in range(4)]

    def step(self) -> None:
        self.time = time = self.time + STEP
        publish, bodies = self.peer.publish_message, [find_body(a, time) for a in range(4)]
        odometry = [self.odoms[agent].inv() * body for agent, body in enumerate(bodies)]
        publish("/clock", build_message("Clock", build_time(time)))
        camera = stamp_pose("robot0/odom", "camera", time, odometry[0] * CAMERA)
        publish("/r0/tf", build_message("TFMessage", [camera]))
        publish("/odom1", build_odometry("wheels", "base", time, odometry[1]))
        for agent, body in enumerate(bodies):
            for other in {0, 1, 2, 3} - {agent}:
                self.measure(agent, other, body.inv().apply(bodies[other].translation))
            if self.has_positions and agent in self.trails:
                self.trails[agent].add_position(time, body.translation)
            elif self.has_positions:
                header = build_message("Header", build_time(time), "map")
                point = build_message("Point", *body.translation)
                publish(f"/r{agent}/where/position", build_message("PointStamped", header, point))
        for agent, trail in self.trails.items():
            trail.add_odometry(time, odometry[agent])
            self.streams[agent].update(trail, time)
        for topic in ("/r0/tf", "/tf"):
            for message in self.peer.take_new(topic, "TFMessage"):
                for stamped in message.transforms:
                    self.heard[topic, stamped.child_frame_id].append(stamped)

    def measure(self, agent: int, other: int, point: np.ndarray) -> None:
        time, metres, publish = self.time, math.hypot(*point), self.peer.publish_message
        if agent == 0:
            publish("/r0/where/ranges", build_range(f"robot{other}/uwb", time, metres))
            seen = build_transform("camera", f"robot{other}", time, CAMERA.inv().apply(point))
            publish("/r0/where/evidence", build_message("TFMessage", [seen]))
        elif agent == 1:  # each pair has one topic, with either end first
            ends = sorted([RADIOS[agent], RADIOS[other]])
            publish("/uwb/n_{}/n_{}".format(*ends), build_range("", time, metres))
        else:
            self.trails[agent].add_range(time, other, metres)
            self.trails[agent].add_sighting(time, other, point)

    def collect(self, topic: str, child: str, count: int) -> list[Any]:
        """Run until `count` new transforms of a frame have come."""
        heard = self.heard[topic, child]
        heard.clear()
        await_truthy(lambda: self.step() or len(heard) >= count)
        return heard

    def await_pose(self, topic: str) -> Any:
        return await_truthy(
            lambda: self.step() or self.peer.take_new(topic, "PoseWithCovarianceStamped")
        )[-1]

    def read_log(self, agent: int) -> str:
        return (self.homes[agent] / "ros.log").read_text()


@pytest.fixture(scope="module")
def simulator(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Simulator]:
    homes = folders(tmp_path_factory.mktemp("trails"), 4, find_free_ports(4))
    with running(homes), contextlib.ExitStack() as stack:
        simulator = Simulator(homes, find_free_domain(), stack)
        await_truthy(lambda: "no pose" in simulator.read_log(0))
        simulator.collect("/tf", "r1/where/robot0", 40)
        yield simulator


def read_time(stamped: Any) -> float:
    return stamped.header.stamp.sec + stamped.header.stamp.nanosec / 1e9


def read_estimate(message: Any) -> Any:
    place, turn = message.pose.pose.position, message.pose.pose.orientation
    xyz, xyzw = [place.x, place.y, place.z], [turn.x, turn.y, turn.z, turn.w]
    return read_pose(build_transform("", "", 0, xyz, xyzw))


@pytest.mark.parametrize(
    ("agent", "topic", "odom"), [(0, "/r0/tf", "robot0/odom"), (1, "/tf", "wheels")]
)
def test_a_neighbour_is_below_the_odometry_where_it_will_be(
    simulator: Simulator, agent: int, topic: str, odom: str
) -> None:
    heard = simulator.collect(topic, f"r{agent}/where/robot3", 20)
    assert {stamped.header.frame_id for stamped in heard} == {odom}
    assert read_time(heard[-1]) > simulator.time
    gaps = [measure_gap(find_odom(agent) * read_pose(t), find_body(3, read_time(t))) for t in heard]
    assert np.median(gaps) < 0.2  # the neighbour moves 0.3 m within the lead alone


def test_a_neighbours_pose_has_a_covariance(simulator: Simulator) -> None:
    message = simulator.await_pose("/r0/where/robot2/pose")
    assert message.header.frame_id == "robot0/odom"
    assert (
        measure_gap(find_odom(0) * read_estimate(message), find_body(2, read_time(message))) < 0.2
    )
    assert np.linalg.eigvalsh(message.pose.covariance.reshape(6, 6)).min() > 0


def test_a_neighbours_pose_lies_within_its_published_levels(simulator: Simulator) -> None:
    topics, poses, levels = "/r0/where/robot2", {}, {}

    def find_pairs() -> set[float]:
        simulator.step()
        take = simulator.peer.take_new
        poses.update({read_time(m): m for m in take(f"{topics}/pose", "PoseWithCovarianceStamped")})
        levels.update({read_time(m): m for m in take(f"{topics}/protection", "Vector3Stamped")})
        return poses.keys() & levels.keys()

    time = max(await_truthy(find_pairs))
    estimate, level = find_odom(0) * read_estimate(poses[time]), levels[time].vector
    x, y, z = estimate.translation - find_body(2, time).translation
    assert (math.hypot(x, y) < level.x, abs(z) < level.y, 0 < level.z < math.pi) == (True,) * 3


def test_positions_give_the_odometry_a_parent(simulator: Simulator) -> None:
    assert not simulator.heard["/tf", "wheels"]
    simulator.has_positions = True
    fix = simulator.collect("/tf", "wheels", 20)[-1]
    assert fix.header.frame_id == "map"
    assert measure_gap(read_pose(fix), find_odom(1)) < 0.2
    message = simulator.await_pose("/r1/where/pose")
    assert message.header.frame_id == "map"
    assert measure_gap(read_estimate(message), find_body(1, read_time(message))) < 0.2


def test_the_log_and_a_topic_announce_the_track(simulator: Simulator) -> None:
    def find_logged() -> str | None:
        simulator.step()
        message = simulator.peer.read_latest("/r0/where/track", "String")
        is_logged = message and f"now on track {message.data}" in simulator.read_log(0)
        return message.data if is_logged else None

    assert len(bytes.fromhex(await_truthy(find_logged))) == 16


def test_the_log_says_once_why_the_robot_has_no_pose(simulator: Simulator) -> None:
    simulator.collect("/r0/tf", "r0/where/robot3", 1)
    before, after = simulator.read_log(0).split("this robot has a pose", 1)
    assert before.count("no pose: TF has no present transform from 'robot0/odom'") == 1
    assert "mixed" not in before + after


def test_the_tree_follows_resets_of_both_odometries(simulator: Simulator) -> None:
    for agent in (1, 3):
        simulator.odoms[agent] = build_pose([20, 9 * agent, 0], [0, 0, agent + 1])
    reset_time = simulator.time
    await_truthy(lambda: read_time(simulator.await_pose("/r1/where/robot3/pose")) > reset_time)
    simulator.step()  # this takes the transforms from before the reset
    heard = simulator.collect("/tf", "r1/where/robot3", 40)
    poses = {read_time(each): simulator.odoms[1] * read_pose(each) for each in heard}
    assert np.median([measure_gap(pose, find_body(3, t)) for t, pose in poses.items()]) < 0.2


def test_one_robot_among_surveyed_anchors_gets_its_pose_within_the_alert_limit(
    lone_node: Path, tmp_path: Path
) -> None:
    anchors, table = dict(enumerate(LANDMARKS.values())), tmp_path / "anchors.csv"
    table.write_text(
        "id,x,y,z\n" + "".join(f"{n},{x},{y},{z}\n" for n, (x, y, z) in anchors.items())
    )
    peer, times = Peer(domain := find_free_domain()), itertools.count(100, 2 * STEP)

    def step() -> list[Any]:
        publish, body = peer.publish_message, find_body(0, time := next(times))
        publish("/clock", build_message("Clock", build_time(time)))
        publish("/odom", build_odometry("odom", "base", time, find_odom(0).inv() * body))
        for name, point in anchors.items():  # the anchor 0 is not the agent 0
            metres = math.dist(body.translation, point)
            publish("/tmesh/where/ranges", build_range(str(name), time, metres))
        return peer.take_new("/tmesh/where/pose", "PoseWithCovarianceStamped")

    words = ["where=trail", "--use-sim-time", "--max-age=10", "--odometry=/odom"]
    words += [f"--anchors={table}", "--sensor=metres=0.03,range_share=0", "--drift=scale=0.02"]
    with run_bridge(
        lone_node, domain, log := tmp_path / "strict.log", *words, "--alert-limit=0.01"
    ):
        await_truthy(lambda: step() or "m exceeds --alert-limit 0.01" in log.read_text())
        assert "where: no pose: its horizontal protection level" in log.read_text()
        assert "has a pose" not in log.read_text()
    with run_bridge(lone_node, domain, tmp_path / "ros.log", *words, "--alert-limit=5"):
        message = [await_truthy(step) for _ in range(4)][-1][-1]
    assert message.header.frame_id == "map"
    assert measure_gap(read_estimate(message), find_body(0, read_time(message))) < 0.2
    assert 0 < message.pose.covariance[0] < 0.2**2


def test_a_custom_message_and_poses_in_utm_place_a_robot_with_its_antenna(
    lone_node: Path, tmp_path: Path
) -> None:
    anchors, table = dict(enumerate(LANDMARKS.values(), 0x6E50)), tmp_path / "anchors.csv"
    table.write_text(
        "id,x,y,z\n" + "".join(f"{n:#x},{x},{y},{z}\n" for n, (x, y, z) in anchors.items())
    )
    for name, text in CUSTOM.items():
        (tmp_path / f"{name}.msg").write_text(text)
    peer, times = Peer(domain := find_free_domain()), itertools.count(100, 2 * STEP)
    into_utm = build_pose([465_000, 5_247_000, 0], [0, 0, 1])

    def step() -> list[Any]:
        publish, body = peer.publish_message, find_body(0, time := next(times))
        publish("/clock", build_message("Clock", build_time(time)))
        odometry = build_odometry("utm", "", time, into_utm * body)
        publish("/pose", build_message("PoseStamped", odometry.header, odometry.pose.pose))
        antenna = body.apply([0.4, 0, 0])
        nodes = [build_message("Echo", n, math.dist(antenna, p)) for n, p in anchors.items()]
        publish("/uwb", build_message("Echoes", np.zeros(3, np.float32), nodes))
        trees = peer.take_new("/tf", "TFMessage")
        return [each for tree in trees for each in tree.transforms if each.child_frame_id == "utm"]

    words = ["site=trail", "--use-sim-time", "--max-age=10", "--odometry=/pose", "--ranges=/uwb"]
    words += [f"--anchors={table}", f"--msg={tmp_path}", "--antenna=0.4,0,0"]
    with run_bridge(lone_node, domain, tmp_path / "ros.log", *words):
        fix = [await_truthy(step) for _ in range(60)][-1][-1]
    body = find_body(0, read_time(fix))
    assert measure_gap(read_pose(fix) * into_utm * body, body) < 0.3
