"""`tmesh ros` as a process, between four node processes and a DDS peer on loopback."""

import dataclasses
import json
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.waiting import PATIENCE
from tmesh.consensus.finality import Certificate
from tmesh.consensus.genesis import SectionRules
from tmesh.node.members import Swarm
from tmesh.node.testnet import folders, running

pytest.importorskip("cyclonedds", reason="`make robots` installs cyclonedds")
pytest.importorskip("rosbags", reason="`make robots` installs rosbags")

from tests.ports import find_free_domain, find_free_ports

from .peer import Peer, await_truthy, build_message, run_bridge

pytestmark = pytest.mark.slow

#: The bridged robot is not agent 0, whose frame is the common one. One agent always abstains, so a
#: point, direction or attitude is backed only if the evidence from ROS 2 counted.
ME, WITNESSES, ABSTAINER = 1, (0, 2), 3
OWN_FRAME = "robot1/odom"
KINDS = {"pad": "choice", "wind": "direction", "deck": "attitude", "align": "frames"}
KINDS |= dict.fromkeys(["meet", "asked", "blind", "faulty"], "point")
OWN_FROM_WORLD = Rotation.from_rotvec([[0, 0, 0], [0.3, -0.2, 1.5], [0, 1, -1], [2, 0, 0]])


@dataclasses.dataclass
class Rig:
    homes: list[Path]
    peer: Peer
    log: Path
    domain: int

    def connect_node(self, agent: int) -> tmesh.Client:
        return tmesh.Client(self.homes[agent], timeout=PATIENCE)

    def set_beliefs(self, resource: str, make_evidence: Callable[[int], Any]) -> None:
        self.connect_node(ABSTAINER).believe(resource, None)
        for agent in WITNESSES:
            self.connect_node(agent).believe(resource, make_evidence(agent))

    def publish_until(self, resource: str, output: str, name: str, **inputs: Any) -> Any:
        """Repeat messages by topic, as a sensor does, until the topic `output` has a message."""

        def exchange_messages() -> Any:
            for topic, message in inputs.items():
                self.peer.publish_message(f"/tmesh/{resource}/{topic}", message)
            return self.peer.read_latest(f"/tmesh/{resource}/{output}", name)

        return await_truthy(exchange_messages)

    def request_result(self, resource: str, evidence: Any, number: int = 0) -> Any:
        name, request = evidence.__msgtype__.split("/")[-1], build_message("UInt32", number)
        return self.publish_until(resource, "result", name, evidence=evidence, decide=request)

    def await_transform(self, child: str) -> Any:
        def find_transform() -> Any:
            message = self.peer.read_latest("/tf_static", "TFMessage")
            return message and {tf.child_frame_id: tf for tf in message.transforms}.get(child)

        return await_truthy(find_transform)


@pytest.fixture(scope="module")
def rig(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Rig]:
    place, domain = tmp_path_factory.mktemp("ros"), find_free_domain()
    homes = folders(place, 4, find_free_ports(4), rules=SectionRules(window=PATIENCE))
    log, words = place / "bridge.log", map("=".join, KINDS.items())
    with running(homes) as nodes, run_bridge(homes[ME], domain, log, *words) as bridge:
        yield Rig(homes, Peer(domain), log, domain)
        # The bridge must end with its node. A separate test would start two more processes.
        nodes[homes[ME]].terminate()
        assert bridge.wait(PATIENCE) == 2
    assert log.read_text().splitlines()[-1].startswith(f"tmesh: {homes[ME]}: ")


@pytest.fixture(scope="module")
def frames(rig: Rig) -> Any:
    def measure_links(agent: int) -> dict[int, Rotation]:
        links = OWN_FROM_WORLD[agent] * OWN_FROM_WORLD.inv()
        return {other: links[other] for other in range(4) if other != agent}

    rig.set_beliefs("align", lambda agent: tmesh.Frames(measure_links(agent)))
    transforms, offset = [], build_message("Vector3", 1, 2, 3)
    for other, link in measure_links(ME).items():
        transform = build_message("Transform", offset, build_message("Quaternion", *link.as_quat()))
        header, child = build_header(OWN_FRAME), f"robot{other}/odom"
        transforms.append(build_message("TransformStamped", header, child, transform))
    rig.request_result("align", build_message("TFMessage", transforms))
    return rig.connect_node(0).final("align").verdict


def build_header(frame: str) -> Any:
    return build_message("Header", build_message("Time", 1, 2), frame)


def build_stamped(name: str, frame: str, numbers: Any) -> Any:
    return build_message(f"{name}Stamped", build_header(frame), build_message(name, *numbers))


def read_xyz(message: Any) -> list[float]:
    return [message.x, message.y, message.z]


def read_rotation(quaternion: Any) -> Rotation:
    return Rotation.from_quat([*read_xyz(quaternion), quaternion.w])


def test_weights_tip_a_choice_whose_certificate_verifies(rig: Rig) -> None:
    rig.set_beliefs("pad", {0: "east", 2: {"süd": 0.6, "east": 0.4}}.get)
    weights = build_message("String", '{"süd": 0.99, "east": 0.01}')
    assert rig.request_result("pad", weights, number=7).data == "süd"
    fields = json.loads(rig.publish_until("pad", "certificate", "String").data)
    certificate = Certificate.decode(bytes.fromhex(fields["certificate"]))
    Swarm.load(rig.homes[0] / "swarm.json").verify(certificate)
    assert (certificate.slot.number, certificate.label) == (7, "süd")


def test_a_point_is_the_median_and_joins_the_common_frame_in_tf(rig: Rig, frames: Any) -> None:
    points = [[1, 20, -3], [2.5, 10, -9], [900, 30, -5]]
    rig.set_beliefs("meet", lambda agent: tmesh.Point(points[agent]))
    result = rig.request_result("meet", build_stamped("Point", "map", points[ME]))
    point, common = rig.await_transform("tmesh/meet"), rig.await_transform("tmesh/align")
    median = np.median(points, axis=0).tolist()
    assert read_xyz(result.point) == read_xyz(point.transform.translation) == median
    assert result.header.frame_id == point.header.frame_id == "map"
    assert common.header.frame_id == OWN_FRAME
    assert read_rotation(common.transform.rotation).approx_equal(OWN_FROM_WORLD[ME], atol=0.01)


def test_a_direction_goes_in_and_out_in_the_robots_frame(rig: Rig, frames: Any) -> None:
    winds = OWN_FROM_WORLD.apply([0.6, 0.8, 0])
    rig.set_beliefs("wind", lambda agent: tmesh.Direction(winds[agent], frames=frames))
    result = rig.request_result("wind", build_stamped("Vector3", OWN_FRAME, 5 * winds[ME]))
    assert result.header.frame_id == OWN_FRAME
    assert read_xyz(result.vector) == pytest.approx(winds[ME], abs=0.01)


def test_an_attitude_goes_in_and_out_in_the_robots_frame(rig: Rig, frames: Any) -> None:
    decks = OWN_FROM_WORLD * Rotation.from_rotvec([0.1, 0.7, -0.4])
    rig.set_beliefs("deck", lambda agent: tmesh.Attitude(decks[agent], frames=frames))
    result = rig.request_result("deck", build_stamped("Quaternion", OWN_FRAME, decks[ME].as_quat()))
    assert read_rotation(result.quaternion).approx_equal(decks[ME], atol=0.01)


def test_the_bridge_answers_another_members_question(rig: Rig) -> None:
    rig.set_beliefs("asked", lambda agent: tmesh.Point([agent] * 3))
    with ThreadPoolExecutor() as pool:
        call = pool.submit(rig.connect_node(0).decide, "asked", tmesh.Point([0, 0, 0]))
        evidence = build_stamped("Point", "map", [1, 1, 1])
        result = rig.publish_until("asked", "result", "PointStamped", evidence=evidence)
    assert read_xyz(result.point) == call.result().value.tolist() == [1, 1, 1]


def test_bad_evidence_is_logged_and_an_unbacked_value_is_withheld(rig: Rig) -> None:
    rig.set_beliefs("faulty", lambda agent: tmesh.Point([agent] * 3))
    evidence, request = build_stamped("Point", "camera", [1, 1, 1]), build_message("UInt32", 0)
    reply = rig.publish_until("faulty", "certificate", "String", evidence=evidence, decide=request)
    assert not json.loads(reply.data)["backed"]
    log = rig.log.read_text()
    assert "faulty: evidence dropped: frame_id must be 'map', not 'camera'" in log
    assert "faulty #0: no fresh evidence" in log
    assert "faulty #0: no result: the value is not backed: too few witnesses" in log


def test_the_evidence_of_a_silent_sensor_expires(rig: Rig) -> None:
    rig.set_beliefs("blind", lambda agent: tmesh.Point([agent] * 3))
    rig.request_result("blind", build_stamped("Point", "map", [1, 1, 1]))
    numbers = iter(range(1, 10_000))

    def decide_next_slot() -> bool:
        number = next(numbers)
        rig.peer.publish_message("/tmesh/blind/decide", build_message("UInt32", number))
        return not rig.connect_node(0).final("blind", number).verdict.backed

    await_truthy(decide_next_slot)


def test_a_restarted_bridge_keeps_its_frames_and_fetches_newer_ones(rig: Rig) -> None:
    words, log = ("axes=frames", "gust=direction", "--namespace=/again"), rig.log.with_stem("again")

    def decide_frames(turns: Rotation, number: int) -> Any:
        for agent in range(4):
            links = {other: turns[agent] * turns[other].inv() for other in {0, 1, 2, 3} - {agent}}
            rig.connect_node(agent).answer("axes", tmesh.Frames(links), number)
        return rig.connect_node(3).decide("axes", tmesh.Frames(links), number).verdict

    def check_direction(turns: Rotation, frames: Any, number: int) -> None:
        gusts = turns.apply([0.6, 0.8, 0])
        rig.set_beliefs("gust", lambda agent: tmesh.Direction(gusts[agent], frames=frames))

        def exchange_messages() -> bool:
            evidence = build_stamped("Vector3", OWN_FRAME, gusts[ME])
            rig.peer.publish_message("/again/gust/evidence", evidence)
            rig.peer.publish_message("/again/gust/decide", build_message("UInt32", number))
            result = rig.peer.read_latest("/again/gust/result", "Vector3Stamped")
            return result and read_xyz(result.vector) == pytest.approx(gusts[ME], abs=0.01)

        await_truthy(exchange_messages)

    with run_bridge(rig.homes[ME], rig.domain, log, *words):
        frames = decide_frames(OWN_FROM_WORLD, 0)
        await_truthy(lambda: "axes #0: result published" in log.read_text())
    with run_bridge(rig.homes[ME], rig.domain, log, *words):
        check_direction(OWN_FROM_WORLD, frames, 0)
    drifted = OWN_FROM_WORLD[[0, 2, 3, 1]]
    frames = decide_frames(drifted, 1)
    with run_bridge(rig.homes[ME], rig.domain, log, *words):
        await_truthy(lambda: "axes #1: result published" in log.read_text())
        check_direction(drifted, frames, 1)
