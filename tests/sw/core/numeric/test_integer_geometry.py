"""Integer series, quaternions and plane rotations against floating point."""

import math

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import quaternions, series
from tmesh.core.tensor.golden import cordic


@pytest.mark.parametrize("name", ["cos", "exp", "log"])
def test_series_meet_the_maths_library(name: str) -> None:
    for x in (2**-30, 0.3, 1, 2, math.pi):
        result = getattr(series, name)(int(x * series.ONE)) / series.ONE
        assert result == pytest.approx(getattr(math, name)(x), abs=1e-13)


def test_quaternions_compose_and_turn_like_scipys() -> None:
    a, b = np.random.default_rng(0).integers(-(2**32), 2**32, (2, 100, 4))
    first, second = (Rotation.from_quat(q, scalar_first=True) for q in (a, b))
    a, b = quaternions.normalise(a), quaternions.normalise(b)
    product = (first * second).as_quat(scalar_first=True) * quaternions.ONE
    assert quaternions.multiply(a, b) == pytest.approx(product, abs=4)
    assert quaternions.rotate_vectors(a, b[:, 1:]) == pytest.approx(first.apply(b[:, 1:]), abs=6)


def test_a_zero_quaternion_normalises_to_the_identity() -> None:
    assert tuple(quaternions.normalise(np.zeros((1, 4), np.int64))[0]) == quaternions.IDENTITY


def test_cordic_turns_operands_in_fortran_order() -> None:
    x, y = (np.full((2, 3), length, order="F") for length in (30_000, 40_000))
    lengths, _ = cordic.vector(x, y, cordic.CordicFormat(16))
    assert lengths == pytest.approx(50_000, abs=8)
