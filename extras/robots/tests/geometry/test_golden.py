"""The golden model of the geometry unit. The lab's test_accuracy.py has its errors."""

import hashlib

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from tmesh import InvalidInput, density
from tmesh.core.devices.software import open_golden
from tmesh.core.tensor.golden import bounds
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh_robots.geometry.golden import pauli_sweeps
from tmesh_robots.units import find_units, open_golden_poses

UNITS = find_units(open_golden_poses("ecpix5-map"))
Q, ONE = UNITS.core.config.q, 1 << 16


def quantise(rotations: Rotation) -> np.ndarray:
    return Q.quantise(rotations.as_quat(scalar_first=True))


def project(axes: np.ndarray) -> Rotation:
    """Return the rotations that take the unit axes closest to each agent's `axes`."""
    a = np.concatenate([axes, -axes], axis=1).reshape(-1, 3)
    b = np.tile(np.concatenate([np.eye(3), -np.eye(3)]), (len(axes), 1))
    weights = np.tile([ONE // 6, ONE // 6, ONE // 6 + 2], 2 * len(axes))
    reply = UNITS.run_align(a, Q.quantise(b), weights, 6 * np.arange(len(axes) + 1))
    return Rotation.from_quat(reply.rotation, scalar_first=True)


def test_a_pauli_step_is_the_evolve_of_the_general_blocks() -> None:
    rng, n = np.random.default_rng(0), 300
    pairs, rotations = np.arange(2 * n).reshape(n, 2), quantise(Rotation.random(n, rng=rng))
    links = ColouredLinks(pairs, rotations, np.zeros(n, dtype=int))
    # Multiples of 4 make the density matrices exact.
    axes = 4 * Q.quantise(Rotation.random(6 * n, rng=rng).apply([0.25, 0, 0])).reshape(-1, 3, 3)
    rho = density(Q.value(axes) / 2)
    states = Q.quantise(np.stack([rho.real, rho.imag], axis=-1))
    for angle in (0.1, np.pi / 4, 1.5, -1):
        coupling = Q.quantise([[np.cos(angle), np.sin(angle)]])
        rho = density(Q.value(UNITS.run_pauli_sweeps(axes, links, coupling)) / 2)
        general = open_golden().run_sweeps(states, links, coupling)
        errors = np.stack([rho.real, rho.imag], axis=-1) * ONE - general
        assert np.abs(errors).max() <= bounds.PAULI_STEP
        assert np.abs(general - states).max() > 100 * bounds.PAULI_STEP


@pytest.mark.slow
def test_a_noise_free_chain_of_600_does_not_drift() -> None:
    frames = Rotation.random(600, rng=np.random.default_rng(1))
    first = np.concatenate([np.arange(0, 599, 2), np.arange(1, 599, 2)])
    rotations = quantise(frames[first] * frames[first + 1].inv())
    links = ColouredLinks(np.column_stack([first, first + 1]), rotations, first % 2)
    axes = Q.quantise(frames.as_matrix().swapaxes(1, 2))
    swept = UNITS.run_pauli_sweeps(axes, links, Q.quantise(np.full((1000, 2), 0.5**0.5)))
    assert np.degrees((project(swept) * frames.inv()).magnitude()).max() < 0.02


def test_six_axes_give_their_rotation_within_a_two_hundredth_of_a_degree() -> None:
    rng = np.random.default_rng(2)
    tiny = Rotation.from_rotvec(rng.normal(size=(200, 3)) * 1e-4)
    frames = Rotation.concatenate(
        [Rotation.random(2000, rng=rng), tiny, Rotation.create_group("O")]
    )
    found = project(Q.quantise(frames.as_matrix().swapaxes(1, 2)))
    assert np.degrees((found * frames.inv()).magnitude()).max() < 0.005


def test_overflow_clips_and_is_counted() -> None:
    device = open_golden_poses("ecpix5-map")
    units, large = find_units(device), np.array([[Q.max, 0, 0, 0], [Q.min, 0, 0, 0]])
    assert units.run_compose(large, large[[0, 0]])[:, 0].tolist() == [Q.max, Q.min]
    assert device.saturations == 2
    reply = units.run_align(large[:, :3], large[:, :3], np.full(2, ONE // 2), np.array([0, 2]))
    assert (reply.saturated.tolist(), reply.rotation.any(), device.saturations) == ([True], 0, 3)
    links = ColouredLinks(np.array([[0, 1]]), large[:1], np.array([0]))
    axes = units.run_pauli_sweeps(np.full((2, 3, 3), ONE), links, np.array([[0, ONE]]))
    assert axes.tolist() == [[[Q.max] * 3] * 3, [[Q.min] * 3] * 3]
    assert device.saturations == 3 + 18


def test_the_bits_never_change() -> None:
    """Certificates depend on every bit. The operands need no random generator."""
    numbers = np.arange(1, 4001) ** 3 * 2654435761 % 65521 - 32760
    a, b = numbers[:1200].reshape(2, -1, 3)
    reply = UNITS.run_align(a, b, np.full(200, ONE // 8), 8 * np.arange(26))
    p, q = 2 * numbers[:1600].reshape(2, -1, 4)
    matrices, weights = pauli_sweeps.to_matrices(p, 16), pauli_sweeps.to_weights(q[:, :2], 16)
    mixed = pauli_sweeps.step(a, b, matrices, weights, 16)
    results = [*vars(reply).values(), UNITS.run_compose(p, q), *mixed]
    digest = hashlib.sha256(b"".join(each.astype("<i8").tobytes() for each in results))
    assert digest.hexdigest()[:16] == "824c7fb2fb958f87"


def sweep(pairs=((0, 1),), colours=(0,), axes=(3, 3, 3), rotation=ONE) -> None:
    links = ColouredLinks(np.array(pairs), np.full((len(pairs), 4), rotation), np.array(colours))
    UNITS.run_pauli_sweeps(np.zeros(axes, dtype=int), links, np.array([[ONE, 0]]))


def align(weights=(ONE, ONE), starts=(0, 1, 2), pairs=2) -> None:
    points = np.zeros((pairs, 3), dtype=int)
    UNITS.run_align(points, points, np.array(weights), np.array(starts))


REFUSALS = {
    r"axes must have shape \(m, 3, 3\)": lambda: sweep(axes=(3, 2, 3)),
    "links": lambda: sweep(pairs=[(0, 3)]),
    "rotations holds 131072": lambda: sweep(rotation=2 * ONE),
    "a rotation and a colour": lambda: sweep(colours=(0, 1)),
    "colours must ascend": lambda: sweep([(0, 1), (1, 2)], (1, 0)),
    "name agent 1 twice": lambda: sweep([(0, 1), (1, 2)], (5, 5)),
    "name agent 2 twice": lambda: sweep([(2, 2)]),
    "b must have the shape of a": lambda: UNITS.run_compose([[0] * 4], [[0] * 4] * 2),
    "a must be integers": lambda: UNITS.run_compose([[0.5] * 4], [[0] * 4]),
    "must sum to 65536": lambda: align(weights=(ONE, ONE - 1)),
    "must not be negative": lambda: align((ONE + 1, -1), (0, 2)),
    "starts must run from 0 to 2": lambda: align(starts=(0, 1)),
    "1 to 1024 pairs, not 0": lambda: align(starts=(0, 1, 1, 2)),
    "1 to 1024 pairs, not 2048": lambda: align([32] * 2048, (0, 2048), 2048),
}


@pytest.mark.parametrize(("message", "call"), REFUSALS.items(), ids=REFUSALS)
def test_bad_operands_are_named(message: str, call) -> None:
    with pytest.raises(InvalidInput, match=message):
        call()
