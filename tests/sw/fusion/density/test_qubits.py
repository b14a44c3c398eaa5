"""Frames as qubits and back, against SciPy."""

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from tests.sw.fusion.builders import open_core, to_batch, to_scipy
from tmesh.core.tensor.operands.packing import compress, expand
from tmesh.fusion.density.gossip.qubits import LENGTH, encode_frames, read_frames, rescale_qubits

PAULI = np.array([[[0, 1], [1, 0]], [[0, -1j], [1j, 0]], [[1, 0], [0, -1]]])


def to_vectors(qubits):
    return np.einsum("...ab,kba->...k", expand(qubits, 2) @ [1, 1j] / 2**16, PAULI).real


def to_qubits(vectors):
    rho = (np.eye(2) + np.einsum("...k,kab->...ab", vectors, PAULI)) / 2
    return compress(np.rint(np.stack([rho.real, rho.imag], axis=-1) * 2**16).astype(np.int64))


def test_the_bloch_vectors_are_the_common_axes_as_the_agent_sees_them():
    frames = Rotation.random(20, rng=0)
    vectors = to_vectors(encode_frames(to_batch(frames), 16))
    assert vectors == pytest.approx(LENGTH * frames.as_matrix(), abs=2**-15)


@pytest.mark.parametrize("length", [0.4, 0.01])
def test_a_frame_solves_wahbas_problem_for_vectors_of_any_length(length):
    rng = np.random.default_rng(1)
    vectors = Rotation.random(50, rng=rng).as_matrix() + rng.normal(0, 0.2, (50, 3, 3))
    qubits = to_qubits(length * vectors)
    frames = to_scipy(read_frames(qubits, open_core("ecpix5-tensor")))
    for frame, seen in zip(frames, to_vectors(qubits), strict=True):
        assert frame.approx_equal(Rotation.align_vectors(np.eye(3), seen)[0], atol=2e-3)


def test_rescaling_gives_the_longest_vector_the_full_length_and_keeps_zeros():
    qubits = to_qubits(np.random.default_rng(2).normal(0, 0.01, (9, 3, 3)))
    before = to_vectors(qubits)
    expected = before * LENGTH / np.linalg.norm(before, axis=-1).max()
    assert to_vectors(rescale_qubits(qubits, 16)) == pytest.approx(expected, abs=2**-15)
    assert not to_vectors(rescale_qubits(to_qubits(0 * before), 16)).any()
