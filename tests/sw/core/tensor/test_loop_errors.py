"""Purify and weigh keep their error bounds, and the limits that their docstrings state."""

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from tmesh.core.tensor.golden import bounds, purify, weigh
from tmesh.core.tensor.golden.purify import HALF, UNIT
from tmesh_lab.experiments.loop_accuracy import (
    measure_purify,
    measure_weigh,
    pack_frames,
    unpack_frames,
)

FRAMES = Rotation.random(200, np.random.default_rng(0)).as_matrix()


def purify_frames(vectors):
    qubits, saturated = purify.purify(pack_frames(vectors))
    return unpack_frames(qubits), saturated


@pytest.mark.parametrize("length", [0.125, 0.25, 0.5, 1, 2.3])
def test_purify_squares_the_state_within_its_bound(length):
    error = measure_purify(np.random.default_rng(1), 2000, length, length)
    assert 0.5 < error <= bounds.purify_frame(length)


def test_a_residual_is_the_squared_chord_within_its_bound():
    assert 0.5 < measure_weigh(np.random.default_rng(2), 300) <= bounds.WEIGH


def test_the_skew_of_a_near_frame_falls_to_second_order():
    skewed = FRAMES + np.random.default_rng(3).uniform(-0.03, 0.03, FRAMES.shape)
    before, after = (np.ptp(np.linalg.svd(x).S, axis=1) for x in (skewed, purify_frames(skewed)[0]))
    assert np.all(after < before**2 / 2 + 4 / UNIT)


@pytest.mark.parametrize(("length", "is_flagged"), [(0.577, False), (0.578, True)])
def test_the_flag_rises_with_the_length_of_the_bloch_vectors(length, is_flagged):
    assert np.all(purify_frames(4 * length * FRAMES)[1] == is_flagged)


def test_only_a_flagged_agent_has_a_number_that_clips(monkeypatch):
    """A frame has the longest cross products, and a single component the longest vector."""
    clips, round_sums = [], purify._round_sums

    def note_clips(sums):
        numbers, clipped = round_sums(sums)
        clips.append(clipped.any())
        return numbers, clipped

    monkeypatch.setattr(purify, "_round_sums", note_clips)
    lengths = np.arange(0, 2.309, 1 / UNIT)[:, None, None]
    for shape in np.eye(3), np.diag([3**0.5, 0, 0]):
        purify_frames(lengths * shape)
    assert clips
    assert not any(clips)


@pytest.mark.parametrize(("length", "least", "most"), [(1 / 512, 0.45, 0.5), (1 / 200, 0.98, 1.02)])
def test_short_vectors_grow_at_most_256_fold(length, least, most):
    assert least < purify_frames(length * np.eye(3)[None])[0][0, 0, 0] < most


@pytest.mark.parametrize("vectors", [np.zeros((3, 3)), -np.eye(3)])
def test_a_mixed_agent_and_a_mirrored_frame_end_maximally_mixed(vectors):
    assert np.all(purify.purify(pack_frames(vectors[None]))[0] == [HALF, HALF, 0, 0])


def test_the_greatest_residual_fits_its_two_numbers():
    own = np.full((1, 3, 4), 2**17 - 1)
    residuals, saturated = weigh.measure_residuals(own, ~own)
    assert (residuals.tolist(), saturated.tolist()) == ([9 * 2**32], [True])
    assert weigh.join_residuals(weigh.split_residuals(residuals)) == residuals
