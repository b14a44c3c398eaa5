"""The compiled sweeps against the core's command, and against the gossip equation."""

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from tmesh import InvalidInput, bloch, density, open_core
from tmesh.core.tensor.golden import fixed, sweeps
from tmesh.core.tensor.twin.sweeps import run_sweeps


def quantise(numbers: np.ndarray, f: int) -> np.ndarray:
    if np.iscomplexobj(numbers):
        numbers = np.stack([numbers.real, numbers.imag], axis=-1)
    return np.rint(numbers * 2**f).astype(np.int64)


def pair_agents(rotations: Rotation, f: int) -> sweeps.ColouredLinks:
    """Link agent 0 with 1, 2 with 3, and so on."""
    pairs = np.arange(2 * len(rotations)).reshape(-1, 2)
    quaternions = quantise(rotations.as_quat(scalar_first=True), f)
    return sweeps.ColouredLinks(pairs, quaternions, np.zeros(len(pairs), dtype=np.int64))


@pytest.mark.parametrize("f", [8, 14, 16])
@pytest.mark.parametrize("length", [0, 0.5, 1, 1.1])
def test_a_compiled_step_has_the_bits_and_flags_of_evolve(length: float, f: int) -> None:
    pure = density(Rotation.random(4000, rng=f).apply([0, 0, 1]))
    states = quantise(length * pure + (1 - length) * np.eye(2) / 2, f)
    links = pair_agents(Rotation.random(2000, rng=0), f)
    couplings = quantise(np.array([[0.8, 0.6]]), f)
    u = sweeps.build_operators(sweeps.build_exchanges(links.rotations, f), *couplings[0], f)
    expected = fixed.evolve(u, states[0::2], states[1::2], f)
    evolved, saturations = run_sweeps(states[:, None], links, couplings, f)
    assert np.array_equal(evolved.reshape(expected.states.shape), expected.states)
    assert saturations == np.count_nonzero(expected.saturated)


@pytest.mark.parametrize("f", [8, 16])
def test_a_step_with_any_rotation_and_coupling_has_the_bits_of_evolve(f: int) -> None:
    """Each call has one link, since one doubt would send all others down the careful path."""
    rng = np.random.default_rng(f)
    for turn in Rotation.random(200, rng=rng):
        links = pair_agents(Rotation.concatenate([turn]), f)
        links.rotations[:] = links.rotations * rng.uniform(0, 1.99)
        states = quantise(density(rng.uniform(-0.55, 0.55, (2, 3, 3))), f)
        coupling = quantise(rng.uniform(-1.2, 1.2, 2) * [1, rng.random()], f)
        u = sweeps.build_operators(sweeps.build_exchanges(links.rotations, f), *coupling, f)
        expected = fixed.evolve(u, *states, f)
        evolved, saturations = run_sweeps(states, links, coupling[None], f)
        assert np.array_equal(evolved.swapaxes(0, 1), expected.states)
        assert saturations == np.count_nonzero(expected.saturated)


def test_a_step_is_a_partial_swap_in_the_first_agents_frame() -> None:
    vectors = Rotation.random(100, rng=0).apply([0, 0, 0.5])
    turns, cosine, sine = Rotation.random(50, rng=1), 0.8, 0.6
    states, couplings = quantise(density(vectors), 16), quantise(np.array([[cosine, sine]]), 16)
    evolved = open_core("model").run_sweeps(states[:, None], pair_agents(turns, 16), couplings)
    after = bloch(evolved[:, 0] @ [1, 1j] / 2**16)
    a, b = vectors[0::2], turns.apply(vectors[1::2])
    flow = sine**2 * (b - a) - cosine * sine * np.cross(a, b)
    assert after[0::2] == pytest.approx(a + flow, abs=1e-4)
    assert turns.apply(after[1::2]) == pytest.approx(b - flow, abs=1e-4)


def test_a_link_to_an_unknown_agent_is_refused() -> None:
    states, links = np.zeros((1, 1, 2, 2, 2), np.int64), pair_agents(Rotation.identity(1), 16)
    with pytest.raises(InvalidInput, match="links"):
        open_core("model").run_sweeps(states, links, np.array([[1 << 16, 0]]))
