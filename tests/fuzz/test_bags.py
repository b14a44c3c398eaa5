"""The readers of bags: a damaged or cut file gives valid evidence, or one line."""

import unicodedata
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from scipy.spatial.transform import RigidTransform

from extras.robots.tests.poses.bags.recordings import (
    CUSTOM,
    Message,
    make_pose,
    make_transforms,
    write_bag,
)
from extras.robots.tests.poses.bags.test_bag_trails import (
    NODES,
    make_nodes,
    make_odometry,
    make_range,
    make_tree,
)
from tests.fuzz.test_logs import check_file
from tests.fuzz.test_tables import RUNS, damage_sample
from tmesh.formats import ReadOptions, read_trails
from tmesh.fusion import check_report, encode_evidence
from tmesh.support.errors import InvalidInput

FUZZ = settings(max_examples=RUNS)

STEP = RigidTransform.from_translation([1, 2, 3])

MESSAGES = [
    *(make_pose(f"/{n}/pose", t, [n, t, 0]) for n in range(2) for t in range(2)),
    Message("/vote", "std_msgs/msg/String", 0, {"data": '{"east": 1}'}),
    make_transforms("/a/seen", 0, "eye", {"b": STEP, "pad": STEP}),
    make_transforms("/b/seen", 1, "b", {"eye": STEP}),
    make_transforms("/tf_static", 0, "uav0/base_link", {"eye": STEP}),
    *(m for n in range(3) for m in make_odometry(f"/uav{n}/odom", n, f"uav{n}/")[:2]),
    *(m for n in range(2) for m in make_tree("/tf", n, f"uav{n}/")[:3]),
    make_range("/uav0/uwb", 0, 3, "uav1"),
    make_range("/uav0/height", 0, 2),
    *make_nodes()[:2],
]

OPTIONS = [
    *(ReadOptions(kind=kind, every=1, ignore=["frame_id"]) for kind in ("point", "attitude")),
    *(ReadOptions(kind=kind, every=1) for kind in ("choice", "map", "frames")),
    ReadOptions(),
    ReadOptions(agent_frame="{}/odom"),
    ReadOptions(**NODES),
]


def check_bag(path: Path, options: ReadOptions) -> bool:
    """Tell whether the bag loads. A log of trails that loads must also replay."""
    if options.every:
        return check_file(path, options)
    try:
        log = read_trails(path, options)
        message = " ".join(log.notes)
    except InvalidInput as error:
        log, message = None, str(error)
        files = path, *path.parent.glob("*.msg")
        is_option = message.startswith("--radios names")  # the damage may hide a robot
        assert is_option or message.startswith(tuple(f"{file}: " for file in files))
    assert "Cc" not in map(unicodedata.category, message)
    if log is None:
        return False
    for author, trail in enumerate(next(log.replay(log.list_ticks()))):
        check_report(encode_evidence(trail, author), author, len(log.names))
    return True


@pytest.mark.parametrize("form", ["ros1", "ros1 lz4", "sqlite3", "mcap", "mcap message"])
def test_a_damaged_bag_gives_valid_evidence_or_a_refusal(tmp_path: Path, form: str) -> None:
    path = write_bag(tmp_path / "log.bag", MESSAGES, form)
    path = next(path.glob("log*")) if path.is_dir() else path
    data = path.read_bytes()
    assert all(check_bag(path, options) for options in OPTIONS)
    # Most bytes of a small bag are padding or definitions, so the damage keeps near the rest.
    places = [n for n, byte in enumerate(data) if byte and min(data[n : n + 8]) < 9]

    @FUZZ
    @given(
        st.dictionaries(st.sampled_from(places), st.binary(min_size=1, max_size=4), max_size=3),
        st.none() | st.integers(0, len(data)),
        st.sampled_from([0, 5000]),
        st.sampled_from(OPTIONS),
    )
    def check_damage(changes: dict[int, bytes], cut: int | None, zeros: int, options) -> None:
        damaged = bytearray(data)
        for place, new in changes.items():
            damaged[place : place + len(new)] = new
        path.write_bytes(damaged[:cut] + bytes(zeros))
        check_bag(path, options)

    check_damage()


def test_a_damaged_definition_gives_valid_evidence_or_a_refusal(tmp_path: Path) -> None:
    path, file = write_bag(tmp_path / "log", MESSAGES), tmp_path / "Nodes.msg"
    (tmp_path / "Node.msg").write_text(CUSTOM["Node"])
    file.write_text(CUSTOM["Nodes"])
    options = ReadOptions(msg=[tmp_path], **NODES)
    assert check_bag(path, options)

    @FUZZ
    @given(damage_sample(CUSTOM["Nodes"]))
    def check_damage(data: bytes) -> None:
        file.write_bytes(data)
        check_bag(path, options)

    check_damage()
