"""The readers of trails: a damaged file gives valid evidence, or one line."""

import unicodedata
from pathlib import Path

import pytest
from hypothesis import given, settings

from tests.fuzz.test_tables import RUNS, damage_sample
from tmesh.formats import ReadOptions, read_trails
from tmesh.fusion import check_report, encode_evidence
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.logs.files import find_trails

SPATIAL = " ".join("1" if column == row else "0" for row in range(6) for column in range(row, 6))

TEXTS = {
    "mixed rows": (
        "time,robot,x,y,yaw_rad,target,range,bearing_rad,height,position_x,position_y\n"
        "0,a,0,0,0,,,,1,5,5\n1,a,1,0,1,b,3,,,,\n0,b,0,0,0,a,3,1,,,\n1,b,0,1,0,,,,,,\n"
        "1,b,2,2,,pad,,,,,\n"
    ),
    "alone": "t_ms;x;y;z;qw;qx;qy;qz;target;range\n0;0;0;0;1;0;0;0;;\n900;1;0;2;0;1;0;0;m;2,5\n",
    "flags": (
        "time,x,y,yaw,xy_valid,target,range,min_range,max_range,status\n"
        "0,0,0,0,1,m,3,1,9,ok\n1,1,0,0,0,m,inf,1,9,ok\n2,2,0,0,1,m,4,1,9,lost\n3,2,0,0,1,m,4,1,9,\n"
    ),
    "flat PyFG": (
        "VERTEX_SE2 0 A0 0 0 0\nEDGE_SE2 1 A0 A1 1 0 1 1 0 0 1 0 1\n"
        "EDGE_SE2 2 A1 A2 1 0 0 1 0 0 1 0 1\nEDGE_SE2 1 B0 B1 1 0 0 1 0 0 1 0 1\n"
        "EDGE_RANGE 1 A1 B1 3 1\nEDGE_RANGE 1 L0 B1 3 1\nEDGE_SE2_XY 2 A2 L0 1 2 1 0 1\n"
    ),
    "spatial PyFG": (
        f"EDGE_SE3:QUAT 1 A0 A1 1 0 2 0 0 0 1 {SPATIAL}\nEDGE_SE3_XYZ 1 A1 L0 1 2 3 1 0 0 1 0 1\n"
    ),
}


def check_file(path: Path) -> bool:
    """Tell whether the file loads."""
    try:
        log = find_trails([path], ReadOptions()) or read_trails(path)
        [trails], message = log.replay(log.list_ticks()), " ".join(log.notes)
        log.collect_odometry()
    except InvalidInput as error:
        trails, message = [], str(error)
        assert message.startswith(f"{path}: ")
    assert "Cc" not in map(unicodedata.category, message)
    for author, trail in enumerate(trails):
        check_report(encode_evidence(trail, author), author, len(trails))
    return bool(trails)


@pytest.mark.parametrize("name", TEXTS)
def test_a_damaged_log_of_trails_gives_valid_evidence_or_a_refusal(
    tmp_path: Path, name: str
) -> None:
    (path := tmp_path / "file").write_text(TEXTS[name])
    assert check_file(path)

    @settings(max_examples=RUNS)
    @given(damage_sample(TEXTS[name]))
    def check_damage(data: bytes) -> None:
        path.write_bytes(data)
        check_file(path)

    check_damage()
