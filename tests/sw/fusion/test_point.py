"""Points, judged by sorting."""

import numpy as np
from hypothesis import given
from hypothesis import strategies as st

from tmesh import Point, fuse

NUMBERS = st.floats(allow_nan=False, allow_infinity=False)


@given(st.lists(st.tuples(NUMBERS, NUMBERS), min_size=1, max_size=9))
def test_the_result_is_the_exact_lower_median(points: list[tuple[float, float]]) -> None:
    median = np.sort(points, axis=0)[(len(points) - 1) // 2]
    assert fuse([Point(point) for point in points]).value.tolist() == median.tolist()


def test_both_zeros_give_one_value() -> None:
    assert fuse([Point([-0.0])]).verdict == fuse([Point([0])]).verdict
    assert not np.signbit(fuse([Point([-0.0])]).value).any()


def test_backing_takes_2f_plus_1_witnesses_of_one_dimension() -> None:
    place = Point([47.376_887_123, 8.541_694_456])
    assert fuse([place, place, place, None]).backed
    assert not fuse([place, place, Point([1]), None]).backed
