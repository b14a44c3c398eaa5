"""Questions fused in batches get every field that they get alone."""

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from tmesh import Attitude, Direction, Frames, InvalidInput, Point, fuse, open_core
from tmesh.fusion.batches import fuse_each


def draw_question(rng: np.random.Generator) -> list:
    """Draw directions or attitudes with abstentions, ties, liars and noise around the tolerance."""
    agents, noise = rng.choice([1, 2, 3, 7, 10, 10, 65]), rng.choice([0, 0.01, 0.05, 0.08, 1])
    errors = rng.normal(0, noise, (agents, 3)) + 2 * (rng.random((agents, 1)) < 0.15)
    rotations = Rotation.random(rng=rng) * Rotation.from_rotvec(errors)
    tolerances = rng.choice([0.01, 8, 8, 8, 15.004, 180], agents)
    if rng.random() < 0.5:
        evidence = list(map(Attitude, rotations, tolerances))
    else:
        evidence = list(map(Direction, rotations.apply([3, 0, 0]), tolerances))
    return [None if rng.random() < 0.1 else entry for entry in evidence]


@pytest.mark.slow
@pytest.mark.parametrize(("config", "faults"), [("ecpix5-tensor", None), ("ecpix5-map", 0)])
def test_batches_give_the_results_of_single_questions(config: str, faults: int | None) -> None:
    rng = np.random.default_rng(64)
    questions = [draw_question(rng) for _ in range(280)]
    with open_core("model", config) as device:
        alone = [fuse(evidence, faults, device) for evidence in questions]
        assert list(fuse_each(questions, faults, device)) == alone
    assert {(fused.value is None, fused.operations["jacobi"] > 2) for fused in alone} == {
        (is_inconclusive, is_long) for is_inconclusive in (False, True) for is_long in (False, True)
    }


def test_other_kinds_mixed_kinds_and_own_frames_keep_their_results() -> None:
    turn = Rotation.from_euler("z", 1)
    frames = fuse([Frames({1: turn}), Frames({0: turn.inv()})]).verdict
    questions = [
        ["east", "west", "east"],
        [Point([1, 2])],
        [None, None],
        [Attitude(turn), Direction([1, 0, 0]), Direction([1, 0.01, 0])],
        [Attitude(turn, frames=frames), Attitude(Rotation.identity(), frames=frames)],
    ]
    with open_core("model") as device:
        assert list(fuse_each(questions, None, device)) == list(map(fuse, questions))


def test_a_refusal_comes_after_the_results_before_it() -> None:
    east = Direction([1, 0, 0])
    with open_core("model") as device:
        results = fuse_each([[east] * 3, [east] * 2, [east] * 3], 2, device)
        assert next(results).witnesses == 3
        with pytest.raises(InvalidInput, match="faults"):
            next(results)
