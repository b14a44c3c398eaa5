"""Which programs the bridge meets under ROS 2's usual settings, in network namespaces.

Each peer states a landmark, and ends once it has read that landmark from /tf.
"""

import contextlib
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.waiting import PATIENCE

pytest.importorskip("cyclonedds", reason="`make robots` installs cyclonedds")
pytest.importorskip("rosbags", reason="`make robots` installs rosbags")

from .peer import STORE, await_truthy, build_message, build_transform, open_machine, run_bridge

pytestmark = pytest.mark.slow

HERE, TYPE = Path(__file__).parent, "tf2_msgs/msg/TFMessage"
WORDS = "where=map", "--agent-frame=base_link", "--body-frame=base_link", "--hertz=5"
PLACE = [4.0, -2.5, 1.0]


@pytest.fixture(scope="module", params=["cyclone", "fast"])
def program(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> list[str]:
    if request.param == "cyclone":
        return [sys.executable, "-m", "extras.robots.tests.poses.ros.cyclone_peer"]
    if not shutil.which("g++") or not Path("/usr/include/fastrtps/utils/IPLocator.h").exists():
        pytest.skip("needs Debian's g++, libfastrtps-dev and libfastcdr-dev")
    path = tmp_path_factory.mktemp("fast") / "peer"
    source = HERE / "fast_dds_peer.cpp"
    subprocess.run(["g++", source, "-o", path, "-lfastrtps", "-lfastcdr"], check=True)
    return [str(path)]


@pytest.fixture
def machines() -> Iterator[tuple[list[str], list[str]]]:
    """Yield the commands that enter a robot and another machine, which share only a cable."""
    if not all(map(shutil.which, ["unshare", "nsenter", "ip"])):
        pytest.skip("needs unshare, nsenter and ip")
    with (
        open_machine("unshare", "-rn") as (_, robot),
        open_machine(*robot, "unshare", "-n") as (pid, other),
    ):
        cable = f"ip link add name eth0 type veth peer name eth0 netns {pid}"
        if subprocess.run([*robot, *cable.split()]).returncode:
            pytest.skip("the kernel has no veth")
        for host, machine in enumerate([robot, other], 1):
            steps = ["link set lo up", f"address add 10.9.0.{host}/24 dev eth0", "link set eth0 up"]
            script = "\n".join([*steps, "route add default dev eth0"])
            subprocess.run([*machine, "ip", "-batch", "-"], input=script, text=True, check=True)
        yield robot, other


@contextlib.contextmanager
def run_peer(command: list[str], setting: str, landmark: str) -> Iterator[subprocess.Popen]:
    message = build_message("TFMessage", [build_transform("base_link", landmark, 0, PLACE)])
    words = [setting, "/tmesh/where/evidence", STORE.serialize_cdr(message, TYPE).hex(), landmark]
    with subprocess.Popen([*command, *words], stdout=subprocess.PIPE, cwd=HERE.parents[4]) as peer:
        try:
            yield peer
        finally:
            peer.kill()


def check_meeting(command: list[str], setting: str, landmark: str) -> None:
    with run_peer(command, setting, landmark) as peer:
        digits = peer.communicate(timeout=PATIENCE)[0].decode()
    tree = STORE.deserialize_cdr(bytes.fromhex(digits), TYPE).transforms
    [shift] = [t.transform.translation for t in tree if t.child_frame_id.endswith(landmark)]
    assert [shift.x, shift.y, shift.z] == pytest.approx(PLACE, abs=0.001)


def test_the_bridge_meets_localhost_peers_and_no_other_machine(
    lone_node: Path, tmp_path: Path, machines: tuple[list[str], list[str]], program: list[str]
) -> None:
    robot, other = machines
    with (
        run_bridge(lone_node, 0, tmp_path / "log", *WORDS, prefix=robot),
        run_peer([*other, *program], "default", "stranger") as stranger,
        # A local program lets the other machine's multicasts in.
        run_peer([*robot, *program], "default", "neighbour"),
    ):
        for flag in ("off", "on"):
            subprocess.run([*robot, "ip", "link", "set", "lo", "multicast", flag], check=True)
            for setting in ("localhost-only", "localhost-range"):
                check_meeting([*robot, *program], setting, f"{setting}-{flag}")
        assert stranger.poll() is None


def test_the_bridge_on_the_network_meets_default_peers_on_both_machines(
    lone_node: Path, tmp_path: Path, machines: tuple[list[str], list[str]], program: list[str]
) -> None:
    prefix = [*machines[0], "env", "-u", "CYCLONEDDS_URI"]
    with run_bridge(lone_node, 0, tmp_path / "log", *WORDS, "--network", prefix=prefix):
        for number, machine in enumerate(machines):
            check_meeting([*machine, *program], "default", f"machine{number}")


def test_a_bridge_without_any_peer_names_the_likely_causes(
    lone_node: Path, machines: tuple[list[str], list[str]], tmp_path: Path
) -> None:
    with run_bridge(lone_node, 0, log := tmp_path / "log", "go=choice", prefix=machines[0]):
        await_truthy(lambda: "found no ROS 2 program: check --domain" in log.read_text())
