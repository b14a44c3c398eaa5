"""Fewer fraction bits make the step smaller, and more make long runs of it accurate."""

import numpy as np
import pytest

from tmesh_lab.fpga import formats


def test_the_error_of_a_stalled_pair_is_its_whole_change():
    """A weak swap moves no 10-bit state. Opposite spins should decay by cos 2η in each step."""
    angle, spins = 0.008, np.array([[np.diag([0.75, 0.25]), np.diag([0.25, 0.75])]]) + 0j
    swap = np.cos(angle) * np.eye(4) + 1j * np.sin(angle) * np.eye(4)[[0, 2, 1, 3]]
    (error,) = formats.measure_errors(swap, spins, 500, f=10)
    assert error == pytest.approx(0.25 * (1 - np.cos(2 * angle) ** 500))


@pytest.mark.slow
def test_24_fraction_bits_follow_weak_swaps():
    assert formats.measure_swap_error(24, seed=1) < 1e-4


@pytest.mark.long
def test_12_fraction_bits_save_a_fifth_of_the_luts():
    assert formats.count_step(12)["lut"] <= 0.8 * formats.count_step(16)["lut"]
