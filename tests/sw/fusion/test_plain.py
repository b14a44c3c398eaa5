"""Rotations in evidence that comes as JSON."""

import pytest

from tmesh.fusion.plain import parse_evidence
from tmesh.support.errors import InvalidInput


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
