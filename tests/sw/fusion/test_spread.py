"""The spread shows how far honest witnesses lie from the value, whatever f liars state."""

import json

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st
from scipy.spatial.transform import Rotation

from tmesh import Attitude, Direction, Point, Sightings, fuse
from tmesh.fusion.reports import encode_evidence
from tmesh.fusion.section import measure_spread

PAIRS = st.tuples(*[st.integers(-(10**9), 10**9)] * 2)


def point_at(degrees: float) -> Direction:
    return Direction(Rotation.from_euler("z", degrees, degrees=True).apply([1, 0, 0]))


def turn_by(degrees: float) -> Attitude:
    return Attitude(Rotation.from_euler("y", degrees + 170, degrees=True))


@given(st.lists(PAIRS, min_size=5, max_size=8), st.lists(PAIRS, max_size=2))
def test_two_liars_neither_inflate_nor_hide_the_spread_of_points(honest: list, lies: list) -> None:
    fused = fuse([Point(point) for point in honest + lies], faults=2)
    gaps = np.sort(np.abs(np.array(honest) - fused.value).max(axis=1))
    assert gaps[-3] <= max(fused.spread) <= gaps[-1]


def test_points_that_scatter_along_different_axes_have_a_spread() -> None:
    assert fuse([Point([0, 0]), Point([100, 0]), Point([0, 70]), None]).spread == (0, 70)


def test_liars_at_the_median_do_not_hide_scattered_points() -> None:
    assert fuse([Point([x]) for x in (-9, -4, 0, 5, 8, 0, 0)], faults=2).spread == (5,)


def test_a_lone_dissenter_shows_only_if_no_liar_is_expected() -> None:
    points = [Point([1, 7])] * 3 + [Point([1, 10])]
    assert [fuse(points, faults).spread for faults in (0, 1)] == [(0, 3), (0, 0)]


def test_too_few_witnesses_still_show_the_spread_of_their_majority() -> None:
    assert fuse([Point([0]), Point([6]), *[None] * 5]).spread == (6,)


def test_the_spread_of_the_greatest_numbers_fits_json() -> None:
    [spread] = fuse([Point([-1.7e308]), Point([1.7e308])]).spread
    assert json.loads(json.dumps(spread, allow_nan=False)) > 1.7e308


@pytest.mark.parametrize("state", [point_at, turn_by])
@pytest.mark.parametrize(
    ("degrees", "spread"), [([-1, 0, 0, 0, 1, 90, 170], 1), ([0, 0, 0, 0, 40, -70, 170], 40)]
)
def test_an_angle_counts_once_over_f_witnesses_reach_it(state, degrees: list, spread: int) -> None:
    fused = fuse([*map(state, degrees)], faults=2)
    assert fused.backed
    assert fused.spread == pytest.approx([spread], abs=0.03)


@pytest.mark.parametrize(
    ("evidence", "spread"),
    [
        ([*"aaaaabc"], 0),
        ([*"aaabbcd"], 1),
        ([{"a": 0.6, "b": 0.4}] * 7, 0),
        ([*"aaaa", *[{"a": 0.4, "b": 0.6}] * 3], 0.2),
    ],
)
def test_a_choice_has_a_spread_if_over_f_prefer_another_label(
    evidence: list, spread: float
) -> None:
    fused = fuse(evidence, faults=2)
    assert (fused.value, fused.backed) == ("a", True)
    assert fused.spread == pytest.approx([spread], abs=1e-4)


def test_a_map_and_an_inconclusive_value_have_no_spread() -> None:
    for evidence in ([Sightings({"pad": [1, 2, 3]})], [*map(point_at, (0, 90, 180))], [None]):
        assert fuse(evidence).spread == ()


@pytest.mark.parametrize(
    ("evidence", "spread"),
    [
        ([Point([0, 0]), Point([3, 1]), Point([7, 3]), Point([99])], (3, 1)),
        ([*map(point_at, (-2, 0, 2)), turn_by(0)], (2,)),
        ([*"aabc"], (1,)),
    ],
)
def test_an_agent_measures_the_spread_from_2f_plus_1_held_reports(evidence: list, spread) -> None:
    verdict = fuse(evidence).verdict
    reports = {author: encode_evidence(entry, author) for author, entry in enumerate(evidence)}
    assert measure_spread(verdict, reports, 4, 1) == pytest.approx(spread, abs=0.03)
    assert measure_spread(verdict, reports | {0: b"", 1: reports[1][:-1]}, 4, 1) == ()
