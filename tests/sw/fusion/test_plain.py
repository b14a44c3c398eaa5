"""Evidence and results as JSON."""

import pytest
from scipy.spatial.transform import Rotation

from tmesh import Attitude, Choice, Direction, Frames, Point, fuse
from tmesh.fusion import Value, encode_evidence
from tmesh.fusion.plain import describe_evidence, describe_value, parse_evidence
from tmesh.support.errors import InvalidInput

TURN = Rotation.from_quat([-0.5, 0.5, -0.5, -0.5])
QUATERNION = [0.5, 0.5, -0.5, 0.5]
FRAMES = "05 01 01 00 7fff 7fff 0000 0000 00".replace(" ", "")
COMMON = Value.decode(bytes.fromhex(FRAMES))


def test_a_quaternion_with_two_decimals_has_its_scalar_first() -> None:
    attitude = parse_evidence({"kind": "attitude", "evidence": [0.71, 0, 0, 0.71]})
    assert attitude.rotation.apply([1, 2, 3]) == pytest.approx([-2, 1, 3])


def test_frames_have_a_rotation_for_each_neighbours_number() -> None:
    frames = parse_evidence({"kind": "frames", "evidence": {"12": [0.71, 0.71, 0, 0]}})
    assert (list(frames.links), frames.one_sided) == ([12], False)
    assert frames.links[12].apply([1, 2, 3]) == pytest.approx([1, -3, 2])


@pytest.mark.parametrize("numbers", [[0, 0, 0, 0], [1, 0, 0], [0, 0, 1, 90], [1e308] * 4])
def test_a_quaternion_needs_four_numbers_of_length_1(numbers: list[int]) -> None:
    with pytest.raises(InvalidInput, match="quaternion"):
        parse_evidence({"kind": "attitude", "evidence": numbers})


@pytest.mark.parametrize(
    ("evidence", "plain"),
    [
        (None, {"evidence": None}),
        ("a", {"evidence": {"a": 1}}),
        (Choice({"a": 2, "e\u0301": 1}), {"evidence": {"a": 2, "\u00e9": 1}}),
        ({"a": 2, "e\u0301": 1}, {"evidence": {"a": 2, "e\u0301": 1}}),
        (Point([1, 2]), {"kind": "point", "evidence": [1, 2]}),
        (
            Direction([0, 2, 0], 3, COMMON),
            {"kind": "direction", "evidence": [0, 2, 0], "tolerance_degrees": 3, "frames": FRAMES},
        ),
        (
            Attitude(TURN, 3, COMMON),
            {"kind": "attitude", "evidence": QUATERNION, "tolerance_degrees": 3, "frames": FRAMES},
        ),
        (
            Frames({7: TURN}, 3, True),
            {
                "kind": "frames",
                "evidence": {"7": QUATERNION},
                "tolerance_degrees": 3,
                "one_sided": True,
            },
        ),
    ],
)
def test_evidence_has_a_json_form_that_gives_the_same_report(evidence, plain: dict) -> None:
    assert describe_evidence(evidence) == plain
    assert encode_evidence(parse_evidence(plain), 0) == encode_evidence(evidence, 0)


@pytest.mark.parametrize(("evidence", "plain"), [("a", "a"), (Point([1, 2]), [1, 2])])
def test_a_value_has_its_kind_its_result_and_three_flags(evidence, plain) -> None:
    flags = {"backed": True, "contested": False, "ambiguous": False}
    verdict = fuse([evidence]).verdict
    assert describe_value(verdict) == {"kind": verdict.kind, "value": plain, **flags}


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"kind": "point", "evidence": [1], "frames": FRAMES}, "not the kind point"),
        ({"kind": "direction", "evidence": [1, 0, 0], "frames": "east"}, "not the `verdict`"),
        ({"kind": "attitude", "evidence": "level"}, "evidence must"),
        ({"kind": "frames", "evidence": ["1"]}, "each neighbour's number"),
        ({"kind": "frames", "evidence": {"one": QUATERNION}}, "each neighbour's number"),
        ({"kind": "frames", "evidence": {"000000001": QUATERNION}}, "each neighbour's number"),
    ],
)
def test_bad_fields_are_named(fields: dict, message: str) -> None:
    with pytest.raises(InvalidInput, match=message):
        parse_evidence(fields)
