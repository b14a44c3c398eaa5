"""The bytes of a map's report, as poses/FORMATS.md specifies them, and each field's limits."""

import numpy as np
import pytest

from tests.sw.fusion.builders import shift, turn
from tmesh import InvalidInput, Sensor, Sightings
from tmesh.fusion import check_report, encode_evidence
from tmesh.fusion.encoding import Reader
from tmesh_robots.poses.maps.view import read_view, round_sightings

SENSOR = "3f000000 3e800000 3f000000 40000000 48435000 40000000 3f800000 40000000"
LEVEL, POINT = "7fff 0000 0000 0000", "00000001 00000002 00000003"


def write(agents="00", labels="00", points="", poses="00", noise="00", tail="00 00", sensor=SENSOR):
    return bytes.fromhex(f"80 {sensor} {agents} {labels} {points} {poses} {noise} {tail}")


def test_a_report_has_the_specified_bytes():
    seen = {"pad": (1, -0.0001, 0.00006), 258: shift(0, 0, 2) * turn(np.pi), 1: shift(0)}
    extra = {1: 0.0001, "pad": 2, 258: 0.00004}
    evidence = Sightings(seen, Sensor(0.5, 0.25, None, 2), (0, 0, -9), (1, -1, 0), extra)
    expected = write(
        "02 0001 0102",
        "01 03 706164",
        f"{'00' * 12}  00000000 00000000 00004e20  00002710 ffffffff 00000001",
        f"02  00 {LEVEL}  01 0000 0000 0000 7fff",
        "02  00 00000001  02 00004e20",
        "01 0000 0000 8001  01 0000002710 ffffffd8f0 0000000000",
    )
    assert encode_evidence(evidence, 0) == expected
    assert read_view(Reader(expected[1:])) == round_sightings(evidence)
    assert encode_evidence(Sightings({}, evidence.sensor), 0) == write()


@pytest.mark.parametrize(
    "seen",
    [
        {65535: shift(1e5, -1e5), **dict.fromkeys(range(1, 64), shift(1))},
        {str(name): (0, 0, -1e5) for name in range(64)},
    ],
)
def test_a_report_at_every_limit_is_read_back(seen):
    sensor = Sensor(1e5, 1, 1e5, 90, 2e5, 180, 180, 1e5)
    evidence = Sightings(seen, sensor, None, (5e7, -5e7, 0), dict.fromkeys(seen, 1e5))
    assert read_view(Reader(encode_evidence(evidence, 0)[1:])) == round_sightings(evidence)


TWO = {"agents": "02 0001 0002", "points": POINT * 2}


@pytest.mark.parametrize(
    ("fields", "reason"),
    [
        ({"sensor": "80000000" + SENSOR[8:]}, "negative number"),
        ({"sensor": SENSOR[:-8] + "7fc00000"}, "position_metres"),
        ({"agents": "41"}, "number of agents must be from 0 to 64"),
        ({"agents": "01 0001", "labels": "40"}, "number of landmarks must be from 0 to 63"),
        ({"agents": "02 0001 0001"}, "agents must ascend"),
        ({"labels": "02 0162 0161"}, "landmarks must ascend"),
        ({"labels": "01 0161", "points": "00000000 c46535ff 00000000"}, "±100,000 metres"),
        (TWO | {"poses": "03"}, "number of poses must be from 0 to 2"),
        (TWO | {"poses": "01 02"}, "next pose must be from 0 to 1"),
        (TWO | {"poses": f"02 00 {LEVEL} 00"}, "next pose must be from 1 to 1"),
        (TWO | {"noise": "01 02"}, "next noisy sighting must be from 0 to 1"),
        (TWO | {"noise": "02 00 00000001 00"}, "next noisy sighting must be from 1 to 1"),
        (TWO | {"noise": "01 00 00000000"}, "extra noise must be from 1 to 1000000000"),
        ({"tail": "00 01 746a528801 0000000000 0000000000"}, "±50,000,000 metres"),
    ],
)
def test_a_report_beyond_a_limit_is_refused(fields, reason):
    with pytest.raises(InvalidInput, match=reason):
        check_report(write(**fields), 0, 4)
