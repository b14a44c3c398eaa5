"""A robot states its sightings on a ROS 2 topic, and finds in TF a pad that only others can see.

The program starts four nodes, and `tmesh ros` beside the first. It then plays that robot's ROS 2
software over DDS on loopback, so it runs without ROS 2. `make robots` installs DDS.
"""

import argparse
import contextlib
import subprocess
import sys
import tempfile
import time

import numpy as np

import tmesh
from tmesh.node.testnet import folders, running
from tmesh.support.errors import TMeshError
from tmesh.support.extras import suggest_install

try:
    from tmesh_robots.poses.ros import messages as msg
    from tmesh_robots.poses.ros.dds import Participant, take_messages
except ModuleNotFoundError as error:
    sys.exit(f"this example needs {error.name}: {suggest_install('ros')}")

PLACES = np.array([[1, 2, 0], [8, 0, 0], [8, 8, 0], [0, 8, 0]])
LANDMARKS = {"mast": [2, 5, 4], "gate": [7, 1, 0], "tree": [6, 9, 2]}
PAD, FALSE_PAD = [12, 4.5, 0], [-20, 0, 0]

#: This robot has no odometry, so its body is the top of its own TF tree.
OPTIONS = ["where=map", "--agent-frame=base_link", "--body-frame=base_link"]
OPTIONS += [f"--landmark={name}={x},{y},{z}" for name, (x, y, z) in LANDMARKS.items()]


def build_sighting(name: str, point: np.ndarray) -> msg.TransformStamped:
    header = msg.Header(msg.Time(0, 0), "base_link")  # the stamp 0 means now
    transform = msg.Transform(msg.Vector3(*point), msg.Quaternion(0, 0, 0, 1))
    return msg.TransformStamped(header, name, transform)


def find_pad(domain: int) -> msg.TransformStamped:
    """Use the topics as a ROS 2 node would."""
    dds = Participant(domain)
    tf = dds.create_reader("/tf", msg.TFMessage)
    evidence = dds.create_writer("/tmesh/where/evidence", msg.TFMessage)
    sightings = [build_sighting(name, point - PLACES[0]) for name, point in LANDMARKS.items()]
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        evidence.write(msg.TFMessage(sightings))
        dds.await_messages(seconds=0.1)
        for message in take_messages(tf):
            tree = {stamped.child_frame_id: stamped for stamped in message.transforms}
            if pad := tree.get("tmesh/where/landmarks/pad"):
                return pad
    sys.exit("the bridge published no pad")


def run_swarm(port: int, domain: int) -> msg.TransformStamped:
    with contextlib.ExitStack() as stack:
        homes = folders(stack.enter_context(tempfile.TemporaryDirectory()), 4, port)
        stack.enter_context(running(homes))
        for agent, pad in [(1, PAD), (2, PAD), (3, FALSE_PAD)]:
            stream = tmesh.Client(homes[agent]).stream("where", hertz=10, max_age=60)
            seen = {key: point - PLACES[agent] for key, point in (LANDMARKS | {"pad": pad}).items()}
            stack.enter_context(stream).update(tmesh.Sightings(seen))
        command = [sys.executable, "-m", "tmesh", "ros", homes[0], f"--domain={domain}", *OPTIONS]
        stack.callback(stack.enter_context(subprocess.Popen(command)).terminate)
        return find_pad(domain)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", type=int, default=7310, help="the first of four UDP ports")
    parser.add_argument("--domain", type=int, default=77, help="a ROS 2 domain that no robot uses")
    options = parser.parse_args()
    try:
        pad = run_swarm(options.port, options.domain)
    except TMeshError as error:
        sys.exit(f"{parser.prog}: {error}")
    place = ", ".join(f"{axis}={at:z.2f}" for axis, at in vars(pad.transform.translation).items())
    print(f"the pad is at {place} in the frame {pad.header.frame_id}")
