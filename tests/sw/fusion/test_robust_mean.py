"""Directions and attitudes, judged by SciPy and by floating point."""

import numpy as np
import pytest
from scipy.spatial.transform import Rotation
from scipy.stats import entropy

from tests.sw.fusion.builders import turn_about_z
from tmesh import Attitude, Direction, Frames, InvalidInput, fuse, open_core
from tmesh.fusion import Value, states
from tmesh.fusion.states import compute_entropy_limit, compute_scatter_entropies
from tmesh.simulation.swarm.sensors import draw_noise

EAST = np.array([1.0, 0, 0])


def measure_angle(a: Rotation | np.ndarray, b: Rotation | np.ndarray) -> float:
    if isinstance(a, Rotation):
        return np.degrees((a * b.inv()).magnitude())
    return np.degrees(np.arctan2(np.linalg.norm(np.cross(a, b)), a @ b))


@pytest.fixture(params=["attitude", "direction"])
def report_heading(request: pytest.FixtureRequest):
    """Return a function that makes evidence of either kind for a heading in degrees."""
    if request.param == "attitude":
        return lambda heading, tolerance=8: Attitude(turn_about_z(heading), tolerance)
    return lambda heading, tolerance=8: Direction(turn_about_z(heading).apply(EAST), tolerance)


@pytest.mark.parametrize("config", ["ecpix5-tensor", "ecpix5-map"])
@pytest.mark.parametrize("seed", range(8))
def test_the_result_is_the_mean_of_the_honest_reports(seed: int, config: str) -> None:
    rng, device = np.random.default_rng(seed), open_core("model", config)
    truth = Rotation.random(rng=rng)
    honest = draw_noise(9, 2, rng) * truth
    reports = [*honest, *[truth * turn_about_z(60)] * 4]
    attitude = fuse([Attitude(report) for report in reports], device=device)
    direction = fuse([Direction(report.apply(EAST)) for report in reports], device=device)
    assert attitude.pruned == direction.pruned == (9, 10, 11, 12)
    assert measure_angle(attitude.value, honest.mean()) < 0.02
    assert measure_angle(direction.value, honest.apply(EAST).sum(axis=0)) < 0.02
    spectrum = np.linalg.eigvalsh(honest.as_quat().T @ honest.as_quat() / 9)
    assert attitude.entropy == pytest.approx(entropy(spectrum), abs=20 * device.config.q.lsb)


@pytest.mark.parametrize("length", [5e-324, 1, 1e308])
def test_a_direction_along_any_axis_survives_at_any_length(length: float) -> None:
    for axis in [*np.eye(3), *-np.eye(3)]:
        assert measure_angle(fuse([Direction(length * axis)]).value, axis) < 0.01


def test_equal_reports_agree_at_the_least_tolerance() -> None:
    for rotation in Rotation.random(30, rng=0):
        assert measure_angle(fuse([Attitude(rotation, 0.01)] * 2).value, rotation) < 0.02


def test_reports_on_both_sides_of_a_half_turn_agree(report_heading) -> None:
    for heading in (180, -90):
        fused = fuse([report_heading(heading - 1), report_heading(heading + 1)])
        assert measure_angle(fused.value, fuse([report_heading(heading)]).value) < 0.02


def test_entropy_prunes_the_farthest_report_within_the_tolerance(report_heading) -> None:
    evidence = [report_heading(heading) for heading in (0, 0, 0, -7, 7.9, 90, 0, 7.5, -7)]
    fused = fuse(evidence, trace=True)
    assert {4, 5} <= set(fused.pruned) <= {4, 5, 7}
    steps, entropies = zip(*fused.trace, strict=True)
    assert steps == tuple(range(len(fused.pruned) + 1))
    assert list(entropies) == sorted(entropies, reverse=True)
    assert fused.operations["jacobi"] == len(fused.pruned)


@pytest.mark.parametrize("headings", [(0, 0, 90, 90), (-7, 0, 7, 90, 180)])
def test_no_tight_majority_is_inconclusive(report_heading, headings: tuple[int, ...]) -> None:
    assert fuse([report_heading(heading) for heading in headings]).value is None


@pytest.mark.parametrize("tolerance", [0.01, 180])
def test_a_liar_cannot_set_the_tolerance(report_heading, tolerance: float) -> None:
    assert fuse([report_heading(30, tolerance), *map(report_heading, (0, 1, 2))]).pruned == (0,)


@pytest.mark.parametrize("size", [2, 4])
@pytest.mark.parametrize("degrees", [0.01, 1, 8, 45, 180])
def test_the_entropy_limit_is_that_of_even_scatter(degrees: float, size: int) -> None:
    outside = np.sin(np.radians(degrees) / 4) ** 2
    expected = max(entropy([1 - outside, *[outside / (size - 1)] * (size - 1)]), 0.001)
    limit = compute_entropy_limit(round(100 * degrees), size, 16)
    assert limit == pytest.approx(expected * 2**16, abs=1)


def test_agents_report_and_read_in_their_own_frames() -> None:
    *bodies, deck = Rotation.random(4, rng=1)
    links = [{j: bodies[i] * bodies[j].inv() for j in range(3) if j != i} for i in range(3)]
    frames = fuse([*map(Frames, links), None]).verdict
    direction = fuse([Direction(body.apply(EAST), frames=frames) for body in bodies]).verdict
    attitude = fuse([Attitude(body * deck, frames=frames) for body in bodies]).verdict
    for agent, body in enumerate(bodies):
        assert measure_angle(direction.in_frame(frames, agent), body.apply(EAST)) < 0.1
        assert measure_angle(attitude.in_frame(frames, agent), body * deck) < 0.1

    assert fuse([Direction(EAST, frames=frames), Direction(EAST)]).witnesses == 1
    with pytest.raises(InvalidInput, match="agent 3 has no frame"):
        fuse([Direction(EAST, frames=frames)] * 4)
    with pytest.raises(InvalidInput, match="was not decided in the frames"):
        fuse([Direction(EAST)]).verdict.in_frame(frames, 0)
    with pytest.raises(InvalidInput, match="choice cannot be read in another frame"):
        fuse(["a"]).verdict.in_frame(frames, 0)


@pytest.mark.parametrize(("heading", "pruned"), [(7.99, ()), (8.01, (8,))])
def test_the_cluster_ends_at_the_tolerance(report_heading, heading: float, pruned: tuple) -> None:
    fused = fuse([*[report_heading(0)] * 8, report_heading(heading)])
    assert (fused.pruned, fused.trace) == (pruned, ())
    assert (fused.contested, fused.ambiguous) == (False, False)


def test_pruning_ends_at_a_bare_majority(report_heading) -> None:
    fused = fuse([report_heading(heading) for heading in (-7.9, -7.9, 0, 7.9, 7.9, 90, 180)])
    assert (fused.value, len(fused.pruned)) == (None, 3)
    assert Value.decode(fused.verdict.encoded) == fused.verdict


def test_a_trace_starts_with_the_entropy_of_all_reports(report_heading) -> None:
    fused = fuse([report_heading(heading) for heading in (0, 0, 0, 180)], trace=True)
    assert np.allclose(fused.trace, [(0, entropy([3, 1])), (1, 0)], atol=1e-3)
    fused = fuse([report_heading(heading) for heading in (-3, 3)], trace=True)
    assert fused.trace == ((0, fused.entropy),)


def test_a_direction_is_a_unit_vector() -> None:
    assert fuse([Direction([3, -4, 12])]).value == pytest.approx([3 / 13, -4 / 13, 12 / 13], 1e-3)


def test_an_inconclusive_value_stays_so_in_each_frame() -> None:
    frames = fuse([Frames({1 - author: Rotation.identity()}) for author in range(2)])
    split = fuse([Direction(sign * EAST, frames=frames) for sign in (1, -1)]).verdict
    assert split.in_frame(frames, 1) is fuse([None]).verdict.in_frame(frames, 1) is None


def test_the_phase_of_an_eigenvector_does_not_change_its_direction_or_rotation() -> None:
    def to_kets(amplitudes: list[complex]) -> np.ndarray:
        ket = 2**16 * np.exp(0.7j) * np.array([amplitudes])
        return np.rint(np.stack([ket.real, ket.imag], axis=-1)).astype(np.int64)

    direction = states.to_directions(to_kets([0.8, 0.6j]))[0] / 2**30
    assert direction == pytest.approx([0, 0.96, 0.28], abs=1e-4)
    rotation = states.to_rotations(to_kets([0, 0.8, -0.6, 0]))[0] / 2**30
    assert rotation == pytest.approx([0, 0.8, -0.6, 0], abs=1e-4)


def test_rotations_that_scatter_evenly_have_at_most_the_entropy_of_four_equal_states() -> None:
    expected = [0.001, entropy([0.97, 0.01, 0.01, 0.01]), np.log(4)]
    entropies = compute_scatter_entropies(np.array([0, 0.12, 99]), 16)
    assert entropies / 2**16 == pytest.approx(expected, abs=1e-4)
