"""A robot states a point on a ROS 2 topic, and reads the swarm's point from another.

The program starts four nodes, and `tmesh ros` beside the first. It then plays that robot's ROS 2
software over DDS on loopback, so it runs without ROS 2. `make robots` installs DDS.
"""

import argparse
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import tmesh
from tmesh.node.testnet import folders, running
from tmesh.support.errors import TMeshError
from tmesh.support.extras import suggest_install

try:
    from tmesh.node.ros.dds import Participant, take_messages
    from tmesh.node.ros.messages import Header, Point, PointStamped, Time, UInt32
except ModuleNotFoundError as error:
    sys.exit(f"this example needs {error.name}: {suggest_install('ros')}")

OWN_POINT = [12.0, 4.5, 30.0]
OTHER_POINTS = [[12.2, 4.4, 30.1], [11.9, 4.6, 29.8], [500.0, 500.0, 500.0]]  # the last is a lie


def request_point(domain: int) -> PointStamped:
    """Use the topics as a ROS 2 node would."""
    dds = Participant(domain)
    results = dds.create_reader("/tmesh/meet/result", PointStamped)
    evidence = dds.create_writer("/tmesh/meet/evidence", PointStamped)
    requests = dds.create_writer("/tmesh/meet/decide", UInt32)
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        # The bridge may still be starting. Repeating a request is harmless: a slot has one value.
        evidence.write(PointStamped(Header(Time(0, 0), "map"), Point(*OWN_POINT)))
        requests.write(UInt32(0))
        dds.await_messages(seconds=0.2)
        if arrived := take_messages(results):
            return arrived[-1]
    sys.exit("the bridge published no result")


def run_swarm(port: int, domain: int) -> PointStamped:
    with tempfile.TemporaryDirectory() as place, running(folders(Path(place), 4, port)) as nodes:
        robot, *others = nodes
        for folder, point in zip(others, OTHER_POINTS, strict=True):
            tmesh.Client(folder).believe("meet", tmesh.Point(point))
        command = [sys.executable, "-m", "tmesh", "ros", robot, "meet=point", f"--domain={domain}"]
        with subprocess.Popen(command) as bridge:
            try:
                return request_point(domain)
            finally:
                bridge.terminate()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", type=int, default=7310, help="the first of four UDP ports")
    parser.add_argument("--domain", type=int, default=77, help="a ROS 2 domain that no robot uses")
    options = parser.parse_args()
    try:
        result = run_swarm(options.port, options.domain)
    except TMeshError as error:
        sys.exit(f"{parser.prog}: {error}")
    print(f"the swarm meets at {result.point} in the frame {result.header.frame_id}")
