"""Vectors and rotations against NumPy and SciPy."""

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from tests.sw.fusion.builders import to_batch, to_scipy
from tmesh.fusion.sheaf import motions

A, B = np.random.default_rng(0).normal(size=(2, 3, 5))
P, Q = Rotation.random(5, rng=1), Rotation.random(5, rng=2)


def test_vectors_combine_as_in_numpy():
    assert np.array_equal(motions.add(A, B), A + B)
    assert np.array_equal(motions.subtract(A, B), A - B)
    assert np.array_equal(motions.scale(A, 3.0), 3 * A)
    assert np.allclose(motions.dot(A, B), (A * B).sum(axis=0))
    assert np.allclose(motions.cross(A, B), np.cross(A, B, axis=0))


def test_rotations_combine_as_in_scipy():
    p, q = to_batch(P), to_batch(Q)
    assert to_scipy(motions.multiply(p, motions.invert(q))).approx_equal(P * Q.inv()).all()
    assert np.allclose(motions.rotate(p, A), P.apply(A.T).T)
    assert np.allclose(motions.normalise(7 * p), p)
    angles = (P * Q.inv()).magnitude()
    assert motions.measure_chord(p, q) == pytest.approx((2 * np.sin(angles / 2)) ** 2)


def test_sums_run_from_left_to_right():
    values = np.array([[1, 1e20, -1e20, 2], [1e20, -1e20, 1, 2]])
    assert motions.sum_all(values).tolist() == [2, 3]
    sums = motions.sum_groups(np.array([1, 1, 1, 0]), values, 3)
    assert sums.tolist() == [[2, 0, 0], [2, 1, 0]]
