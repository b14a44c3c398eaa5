"""Old results never return, and peers that cannot connect are named, with a swarm of one."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

import tmesh
from tests.waiting import PATIENCE

pytest.importorskip("cyclonedds", reason="`make robots` installs cyclonedds")
pytest.importorskip("rosbags", reason="`make robots` installs rosbags")

from cyclonedds.pub import DataWriter
from cyclonedds.qos import Policy
from cyclonedds.sub import DataReader

from tests.ports import find_free_domain

from .peer import LATCHED, Peer, await_truthy, build_message, run_bridge

pytestmark = pytest.mark.slow


class Robot:
    def __init__(self, home: Path) -> None:
        self.home, self.log, self.domain = home, home / "ros.log", find_free_domain()
        self.peer, self.client = Peer(self.domain), tmesh.Client(home, timeout=PATIENCE)

    def run_bridge(self, *words: str) -> Any:
        return run_bridge(self.home, self.domain, self.log, *words)

    def await_line(self, text: str, resource: str = "", request: int = 0) -> None:
        """Wait for a line of the log, and meanwhile repeat a request if `resource` is given."""

        def poll() -> bool:
            if resource:
                message = build_message("UInt32", request)
                self.peer.publish_message(f"/tmesh/{resource}/decide", message)
            return text in self.log.read_text()

        await_truthy(poll)

    def read_latched(self, topic: str, name: str) -> Any:
        """Return what a new subscriber gets."""
        reader = self.peer.open_endpoint(DataReader, topic, name, LATCHED)
        return await_truthy(reader.take)[0].message


@pytest.fixture(scope="module")
def robot(lone_node: Path) -> Robot:
    return Robot(lone_node)


def test_an_old_request_latches_nothing_even_after_a_restart(robot: Robot) -> None:
    with robot.run_bridge("meet=point", "--max-age=0.1"):
        for number in range(70):
            robot.client.decide("meet", tmesh.Point([number, 0, 0]), number)
        robot.await_line("meet #69: result published")
        robot.await_line("meet #1: final, but not after", "meet", 1)
        result = robot.read_latched("/tmesh/meet/result", "PointStamped")
        certificate = robot.read_latched("/tmesh/meet/certificate", "String")
        assert result.point.x == json.loads(certificate.data)["number"] == 69
    with robot.run_bridge("meet=point", "--max-age=0.1"):
        robot.await_line("meet #68: final, but not after", "meet", 68)
        [frame] = robot.read_latched("/tf_static", "TFMessage").transforms
        assert (frame.header, frame.transform.translation.x) == (result.header, 69)
        robot.await_line("meet #69: result published", "meet", 69)
        assert robot.read_latched("/tmesh/meet/result", "PointStamped") == result


def test_a_high_number_blocks_no_later_request_and_a_damaged_file_no_start(robot: Robot) -> None:
    (robot.home / "ros").mkdir(exist_ok=True)
    (robot.home / "ros" / "pad.json").write_text('{"certificate": "00"')
    with robot.run_bridge("pad=choice", "--max-age=600"):
        robot.await_line("pad: last result not restored")
        robot.client.decide("pad", "far", 2**32 - 1)
        robot.await_line("#4294967295: result published")
        robot.client.decide("pad", "late", 7)  # like a certificate that arrives after a partition
        robot.await_line("pad #7: final, but not after")
        assert robot.read_latched("/tmesh/pad/result", "String").data == "far"

        def request() -> bool:
            robot.peer.publish_message("/tmesh/pad/evidence", build_message("String", "near"))
            robot.peer.publish_message("/tmesh/pad/decide", build_message("UInt32", 3))
            return robot.peer.read_latest("/tmesh/pad/result", "String")

        await_truthy(lambda: (result := request()) and result.data == "near")


#: The bridge gets its signal within a finaliser, where Python drops every exception.
SIGNALLED = """
import signal, sys
from tmesh.cli.main import main
from tmesh_robots.poses.ros.dds import Participant

class Garbage:
    def __del__(self):
        signal.raise_signal(signal.SIGTERM)

Participant.await_messages = lambda *_: Garbage()
sys.exit(main(sys.argv[1:]))
"""


def test_a_signal_within_a_finaliser_stops_the_bridge(robot: Robot) -> None:
    words = "ros", robot.home, f"--domain={robot.domain}", "go=choice"
    command = [sys.executable, "-c", SIGNALLED, *words]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE)
    assert (done.returncode, "KeyboardInterrupt" in done.stderr) == (0, True), done.stderr


def test_each_peer_that_cannot_connect_is_logged(robot: Robot) -> None:
    best_effort, deadline = Policy.Reliability.BestEffort, Policy.Deadline(10**9)
    peers = [
        (DataWriter, "/tmesh/go/decide", "UInt32", [best_effort], "QoS differs in reliability"),
        (DataWriter, "/tf_static", "TFMessage", [], "QoS differs in durability"),
        (DataReader, "/tmesh/go/result", "String", [deadline], "QoS differs in deadline"),
        (DataWriter, "/tmesh/go/evidence", "Int32", [], "type is std_msgs/msg/Int32, not std_"),
        (DataReader, "/tmesh/go/certificate", "Int8", [], "type is std_msgs/msg/Int8, not std_"),
    ]
    with robot.run_bridge("go=choice", "where=map"):
        for role, topic, name, policies, reason in peers:
            _endpoint = robot.peer.open_endpoint(role, topic, name, *policies)
            word = "publisher" if role is DataWriter else "subscriber"
            robot.await_line(f"WARNING {topic}: a {word} is not connected, as its {reason}")
