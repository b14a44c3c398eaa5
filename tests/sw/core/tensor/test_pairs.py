"""`evolve_pairs` has the bits of one step after the other, on every device."""

from unittest import mock

import numpy as np
import pytest

from tests.sw.core.devices.test_tuned import draw_operands
from tests.sw.cores import open_modelled, open_named
from tmesh import CoreConfig, InvalidInput, NotSupported, bloch, density
from tmesh.core.devices.software import open_golden, open_model
from tmesh.core.numeric import Q
from tmesh.core.tensor.golden import algebra, fixed
from tmesh.core.tensor.operands.matrices import integers
from tmesh.core.tensor.operands.packing import compress, expand
from tmesh.core.tensor.twin import pairs as tuned
from tmesh.core.tensor.twin.call_plans import plan_call

from .test_tuned_matrices import SWAP, draw_states, draw_unitaries, retarget

LSB = 2.0**-16
CNOT = np.eye(4)[[0, 1, 3, 2]]
UP, DOWN = np.diag([1.0, 0]), np.diag([0, 1.0])


def draw_pairs(rng, states, count):
    return np.array([rng.choice(states, 2, replace=False) for _ in range(count)])


def draw_gates(rng, *shape):
    """Draw unitaries for one qubit."""
    return np.linalg.qr(draw_unitaries(rng, *shape)[..., :2, :2]).Q


def assert_valid(states):
    assert np.all(np.trace(states, axis1=1, axis2=2) == 1)
    assert np.linalg.eigvalsh(states).min() >= -4.001 * LSB


@pytest.mark.parametrize("name", ["float64", "model"])
@pytest.mark.parametrize("is_shared", [False, True])
def test_the_result_is_that_of_evolve_on_each_pair_in_turn(name, is_shared):
    rng, device = np.random.default_rng(0), open_named(name)
    pairs, states = draw_pairs(rng, 20, 44), draw_states(rng, 21, length=0.9)
    u = np.cos(0.3) * np.eye(4) + 1j * np.sin(0.3) * CNOT * rng.choice([-1, 1], (44, 1, 1))
    u = u[[0] * 44] if is_shared else u
    expected, original = device.purify(states, 1), states.copy()
    for operator, (i, j) in [*zip(u, pairs, strict=True)] * 3:
        expected[i], expected[j] = device.evolve(operator, expected[i], expected[j])
    evolved = device.evolve_pairs(u[0] if is_shared else u, states, pairs, repeats=3)
    np.testing.assert_allclose(evolved, expected, rtol=0, atol=1e-14)
    assert np.array_equal(states, original)


@pytest.mark.parametrize("name", ["float64", "model"])
def test_the_first_state_of_a_pair_is_the_left_factor(name):
    device = open_named(name)
    assert np.allclose(device.evolve_pairs(CNOT, [DOWN, UP], [[0, 1]]), [DOWN, DOWN])
    assert np.allclose(device.evolve_pairs(CNOT, [DOWN, UP], [[1, 0]]), [DOWN, UP])


def run_in_turn(operators, states, pairs, repeats, f):
    states, saturated, vanished = expand(states, 2), 0, 0
    for u, pair in [*zip(operators, pairs, strict=True)] * repeats:
        step = fixed.evolve(u, *states[pair], f)
        states[pair] = step.states
        saturated, vanished = saturated + step.saturated, vanished + step.vanished
    return compress(states), saturated, vanished


def draw_extreme_work(f):
    rng = np.random.default_rng(f)
    states = rng.permutation(draw_operands(rng, f, 30, 2, 2, 2)) // 2
    states = np.maximum(states + algebra.dagger(states), 1 - (2 << f))
    return draw_operands(rng, f, 15, 4, 4, 2) // 2, compress(states), draw_pairs(rng, 150, 75), 2


@pytest.mark.parametrize("f", [8, 14, 16])
def test_extreme_integers_get_the_golden_bits_and_counts(f, monkeypatch):
    monkeypatch.setattr(tuned, "STEPS_PER_CALL", 1)
    work = draw_extreme_work(f)
    expected = run_in_turn(*work, f)
    assert min(expected[1:]) > 0
    for kind in (open_golden, open_model):
        np.testing.assert_equal(kind(CoreConfig(f=f))._unit.run_pairs(*work), expected)


@pytest.mark.parametrize("features", ["", "+avx512f"])
def test_the_vectors_of_other_processors_give_the_golden_bits(features, monkeypatch):
    retarget(monkeypatch, features)
    rng, work = np.random.default_rng(0), draw_extreme_work(16)
    np.testing.assert_equal(
        open_model()._unit.run_pairs(*work), open_golden()._unit.run_pairs(*work)
    )
    valid = draw_unitaries(rng, 75), draw_states(rng, 150), *work[2:]
    assert np.array_equal(open_model().evolve_pairs(*valid), open_golden().evolve_pairs(*valid))


@pytest.mark.parametrize("f", [8, 16])
def test_each_step_near_the_limit_of_clipping_gets_the_golden_bits(f):
    """Each call has one step, since one doubt would send all others down the careful path."""
    rng, q, pair = np.random.default_rng(f), Q(2, f), np.array([[0, 1]])
    for _ in range(300):
        gain = rng.choice([0.9, 1, 1.2, 1.4])
        u = np.eye(4)[rng.permutation(4)] * gain * 1j ** rng.integers(4)
        states = rng.integers(-2, 3, (2, 4))
        states[[0, 1], rng.integers(2, size=2)] += round(2**f / max(gain, 1) ** 0.5) - 1
        states[:, 2:] <<= f // 2 - 2
        work = integers(u[None], q), states, pair, 1, f
        np.testing.assert_equal(tuned.run_pairs(*work), run_in_turn(*work))


def test_an_engine_runs_all_pairs_in_one_exchange():
    rng, engine = np.random.default_rng(0), open_modelled()
    work = draw_unitaries(rng, 5), draw_states(rng, 6), [[0, 1], [1, 2], [3, 4], [5, 4], [0, 3]], 3
    client = engine.connection.client
    with mock.patch.object(client, "_exchange", wraps=client._exchange) as exchange:
        assert np.array_equal(engine.evolve_pairs(*work), open_model().evolve_pairs(*work))
    assert exchange.call_count == 1


def test_a_core_without_the_command_refuses():
    with pytest.raises(NotSupported, match="no tensor unit"):
        open_model("ulx3s-25f-trail").evolve_pairs(SWAP, [UP, DOWN], [[0, 1]])


@pytest.mark.parametrize("name", ["float64", "model"])
def test_a_call_without_steps_returns_new_rounded_states(name):
    states, device = draw_states(np.random.default_rng(0), 3), open_named(name)
    for u, pairs, repeats in [
        (SWAP, [], 10**30),
        (np.zeros((0, 4, 4)), [], 1),
        (SWAP, [[0, 1]], 0),
    ]:
        evolved = device.evolve_pairs(u, states, pairs, repeats)
        assert np.abs(evolved - states).max() <= LSB
        assert not np.shares_memory(evolved, states)
    assert device.evolve_pairs(SWAP, states[:0], []).shape == (0, 2, 2)


@pytest.mark.parametrize("name", ["float64", "model"])
@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        ((SWAP, [UP, UP], [[0, 1], [1, 1]]), "pairs: row 1 pairs state 1 with itself"),
        ((SWAP, [UP, UP], [[0, 1], [-1, 0]]), r"pairs\[1\]: states are numbered 0 to 1, not -1"),
        ((SWAP, UP, [[0, 1]]), r"states must have shape \(n, 2, 2\), not \(2, 2\)"),
        (([SWAP] * 3, [UP, UP], [[0, 1]] * 2), r"u must .* or \(2, 4, 4\) .*, not \(3, 4, 4\)"),
        (([SWAP, 2 * SWAP], [UP, UP], [[0, 1]] * 2), r"u\[1\] must have a spectral norm"),
        ((SWAP, [UP, UP, 2 * UP], [[0, 1]], 0), r"states\[2\] must have trace 1, not 2"),
    ],
)
def test_a_bad_argument_is_named(name, arguments, error):
    with pytest.raises(InvalidInput, match=error):
        open_named(name).evolve_pairs(*arguments)


@pytest.mark.parametrize("name", ["float64", "model"])
def test_a_weight_that_vanishes_in_a_late_repeat_names_its_pair(name):
    """Swaps move one state along a chain by a place in each repeat. A filter waits at its end."""
    pairs = [*([k, k + 1] for k in range(6)), [0, 7]]
    work = [*[SWAP] * 6, np.kron(UP, np.eye(2))], [*[UP] * 6, DOWN, UP], pairs
    assert np.allclose(open_named(name).evolve_pairs(*work, 5)[1], DOWN)
    for repeats in (6, 37):
        with pytest.raises(InvalidInput, match=r"u: the weight 0 of pair \[6\] is below 2⁻⁸"):
            open_named(name).evolve_pairs(*work, repeats)


def test_long_runs_on_pure_states_give_valid_states():
    rng, device, repeats = np.random.default_rng(0), open_model(), 100_000
    product, turns = np.kron(*draw_gates(rng, 2)), draw_gates(rng, 2)
    lossy = [0.3 * product, np.kron(*turns * [1, 0.7]), (np.eye(4) + SWAP) / 2]
    u, states = [np.eye(4), SWAP, product, CNOT, *lossy], draw_states(rng, 14, length=1)
    pairs = np.arange(14).reshape(-1, 2)
    evolved = device.evolve_pairs(u, states, pairs, repeats)
    assert_valid(evolved)
    assert device.saturations == 0
    assert np.abs(evolved[:4] - states[:4]).max() < 4 * LSB
    shrunk = device.evolve_pairs(product, states, pairs, 1000)
    assert np.linalg.norm(bloch(shrunk), axis=1).min() > 1 - 1000 * LSB


def test_a_run_that_amplifies_rounding_gives_valid_states_and_is_counted():
    """CNOT in both directions squares the length of |+⟩|+⟩ at each step, here in turned bases."""
    turns, device = draw_gates(np.random.default_rng(0), 100), open_model()
    bases = np.array([np.kron(turn, turn) for turn in turns]).repeat(2, axis=0)
    states = (turns @ density([1, 0, 0]) @ turns.conj().mT).repeat(2, axis=0)
    pairs = np.column_stack([np.arange(200), np.arange(200) ^ 1])
    with mock.patch.object(unit := device._unit, "run_pairs", wraps=unit.run_pairs) as run:
        assert_valid(device.evolve_pairs(bases @ CNOT @ bases.conj().mT, states, pairs, 50))
    assert unit.run_pairs(*run.call_args.args)[2], "no weight vanished"
    assert device.saturations


@pytest.mark.parametrize("kind", [open_golden, open_model])
def test_a_state_that_ends_far_outside_the_ball_is_counted(kind):
    """The length of the second state multiplies that of the first, without any overflow."""
    device, states = kind(), density([[1, 0, 0], [1.004, 0, 0]])
    assert_valid(device.evolve_pairs(CNOT, states, [[0, 1]], 10))
    assert device.saturations == 1


def build_swaps(*angles):
    return [np.cos(angle) * np.eye(4) - 1j * np.sin(angle) * SWAP for angle in angles]


@pytest.mark.parametrize("angle", [0.019, 0.03, 0.3])
def test_swaps_follow_the_collision_model(angle):
    evolved = open_model().evolve_pairs(build_swaps(angle), [UP, DOWN], [[0, 1]], 4096)
    assert evolved[0, 1, 1] == pytest.approx((1 - np.cos(2 * angle) ** 4096) / 2, abs=4096 * LSB)


#: For each pattern of zeros, a function that draws operators with it.
PATTERNED = {
    "swap": lambda rng, count: np.array(build_swaps(*rng.uniform(-3, 3, count))),
    "exchange": lambda rng, count: (
        np.exp(1j * rng.uniform(0, 6, (count, 4, 1))) * build_swaps(*rng.uniform(-3, 3, count))
    ),
    "dense": draw_unitaries,
}


@pytest.mark.slow_cases(features=["+avx512f"])
@pytest.mark.parametrize("features", [None, "+avx512f"])
@pytest.mark.parametrize("pattern", PATTERNED)
def test_the_kernels_that_skip_zeros_give_the_golden_bits(pattern, features, monkeypatch):
    if features:
        retarget(monkeypatch, features)
    rng = np.random.default_rng(0)
    u, pairs = PATTERNED[pattern](rng, 90), draw_pairs(rng, 40, 90)
    assert tuned.choose_pattern(u.reshape(-1, 16).view(float)) == pattern
    for states in draw_states(rng, 40), [UP] * 20 + [DOWN] * 20:  # the second ones clip
        for operators in u, u[0]:
            work = operators, states, pairs, 12
            np.testing.assert_equal(
                *(core().evolve_pairs(*work) for core in (open_model, open_golden))
            )


@pytest.mark.parametrize("seed", range(20))
def test_a_short_sweep_in_one_kernel_gives_the_golden_bits_or_gives_up(seed):
    rng = np.random.default_rng(seed)
    states, count = draw_states(rng, rng.integers(2, 50), length=0.99), rng.integers(1, 70)
    u, pairs = draw_unitaries(rng, *[count] * (seed % 2)), draw_pairs(rng, len(states), count)
    states[0], states[1] = UP, states[1] * 1.004
    work = u * rng.uniform(0.3, 1), states, pairs, seed % 3 + 1

    def run_pass(*operands):
        plan = plan_call("evolve_pairs", work[3:], [x.shape for x in operands], Q(2, 16))
        evolved = np.empty_like(states)
        return None if plan.kernel(*operands, evolved, plan.marks) else evolved

    assert run_pass(*work[:3]).tobytes() == open_golden().evolve_pairs(*work).tobytes()
    for factor in np.nan, 1.01, 0.01:
        assert run_pass(u * factor, states, pairs) is None
    states[-1] *= 1.1
    assert run_pass(*work[:3]) is None
