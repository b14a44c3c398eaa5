"""`tmesh ros` refuses bad arguments with one line, before DDS starts."""

import sys
from pathlib import Path

import pytest

from tmesh import InvalidInput
from tmesh.cli import main
from tmesh_robots.poses.ros.settings import parse_domain


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        ("meet", "not RESOURCE=KIND"),
        ("meet=pose", "the kind of meet"),
        ("pad-3=choice", "not a ROS 2 name"),
        ("a=point a=choice", "named twice"),
        ("a=frames b=frames", "at most one"),
        ("a=point --namespace robot", "not a ROS 2 name"),
        ("a=point --world-frame /map", "leading /"),
        ("a=frames --agent-frame odom", "needs one {}"),
        ("a=map b=map", "at most one"),
        ("a=map --hertz 0", "hertz must be"),
        ("a=map --body-frame {}{}", "more than one"),
        ("a=map --sensor metres=-1", "metres must be"),
        ("a=map --landmark 1,2,3", "NAME=X,Y,Z"),
        ("a=map --landmark p=1,2", "X,Y,Z"),
        ("a=map --landmark p=1,2,nan", "landmark 'p'"),
        ("a=map --landmark p=0,0,0 --landmark p=1,0,0", "once for each"),
        ("a=map --landmark p=0,0,0 --landmark q=1,0,0 --landmark r=2,0,0", "on no line"),
        ("a=map --landmark p=0,0,0 --agent-frame map", "its own parent"),
        ("a=point --landmark p=0,0,0", "the kind map"),
        ("a=map b=trail", "at most one"),
        ("a=map --lead -1", "lead must be"),
        ("a=map --remap /tf=/r0/tf", "FROM:=TO"),
        ("a=map --remap /tf:=tf", "such as /robot0/tf"),
        ("a=map --remap /tff:=/r0/tf", "no topic '/tff'"),
        ("a=map --odometry /odom", "the kind trail"),
        ("a=map --ranges /uwb/{}", "the kind trail"),
        ("a=trail --odometry odom", "not a ROS 2 topic"),
        ("a=trail --ranges /{}/{}/{}", "up to two {}"),
        ("a=trail --radios 7", "NAME=VALUE"),
        ("a=trail --radios 7=turtle", "an agent's number"),
        ("a=trail --step 0", "step must be"),
        ("a=trail --agent-frame base --body-frame base", "needs odometry"),
        ("a=point --tolerance 0", "from 0.01 to 180"),
        ("a=point --max-age 0", "above 0"),
        ("a=point --domain 233", "--domain"),
        ("a=point", "needs cyclonedds: "),
    ],
)
def test_bad_arguments_get_one_line(
    words: str,
    reason: str,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setitem(sys.modules, "cyclonedds", None)
    assert main(["ros", str(tmp_path), *words.split()]) == 2
    [line] = capsys.readouterr().err.splitlines()
    assert reason in line


#: What rclpy 9.1.2 makes of each ROS_DOMAIN_ID.
DOMAINS = {"": 0, "0": 0, "65": 65, "065": 53, "0x10": 16, " 7": 7, "+5": 5, "7x": 7, "1_0": 1}


def test_the_domain_is_read_as_ros_2_reads_it() -> None:
    assert {text: parse_domain(text) for text in DOMAINS} == DOMAINS


@pytest.mark.parametrize("text", ["08", "x", "233", "-1", "9" * 5000])
def test_a_domain_that_ros_2_cannot_join_is_refused(text: str) -> None:
    with pytest.raises(InvalidInput, match="ROS_DOMAIN_ID must be"):
        parse_domain(text)
