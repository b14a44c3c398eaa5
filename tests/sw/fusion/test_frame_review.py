"""A bare `tmesh.fuse` corrects wrong frames, keeps right ones, and explains missing ones."""

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.sw.fusion.builders import state_links, state_yaws
from tests.sw.fusion.density.meshes import measure_links
from tmesh_lab.experiments.frame_cases import MESHES, MeshTrial


def test_wrong_frames_of_the_default_are_replaced_unless_the_caller_chose(caplog):
    trial = MeshTrial(MESHES["grid of 64, 5 % random"](4003))
    for choice in {"arithmetic": 1}, {"config": "default"}, {"device": "model"}:
        assert trial.measure_errors(tmesh.fuse(trial.evidence, **choice).value).max() > 8
    assert all(record.name == "tmesh.tiers" for record in caplog.records)  # once in a process
    fused = tmesh.fuse(trial.evidence)
    assert (fused.corrected, fused.backed) == (True, True)
    assert trial.measure_errors(fused.value).max() < 8
    assert "arithmetic 4" in caplog.text
    assert tmesh.fuse(trial.evidence, trace=True).stages.triangles is not None


def test_right_frames_keep_their_digest_although_they_are_contested():
    evidence = MESHES["5, 1 deceive-one"](0).to_evidence()
    fused = tmesh.fuse(evidence)
    assert (fused.contested, fused.corrected) == (True, False)
    assert fused == tmesh.fuse(evidence, arithmetic=1)


@pytest.mark.parametrize("arithmetic", [None, 3, 4])
def test_each_agent_without_a_frame_has_a_reason(arithmetic):
    evidence = state_yaws(dict.fromkeys([(0, 1), (1, 2), (0, 2), (3, 4)], 0))
    fused = tmesh.fuse(
        [*evidence, tmesh.Frames({0: Rotation.identity()}), None], arithmetic=arithmetic
    )
    assert fused.withheld == {3: "disconnected", 4: "disconnected", 5: "unmatched", 6: "unlinked"}


def test_the_default_names_a_frame_that_it_has_guessed(caplog):
    yaws = {(i, j): 0 for j in range(5) for i in range(j)} | {(0, 5): 0, (1, 5): 90}
    assert tmesh.fuse(state_yaws(yaws)).doubted == (5,)
    assert "those of 5" in caplog.text


def test_a_result_is_not_backed_if_its_own_check_doubts_most_frames():
    false = [(i + k, j + k) for i, j in ((150, 450), (50, 250)) for k in range(0, 25, 5)]
    pairs = np.array([*((i, i + 1) for i in range(599)), (0, 599), *false])
    rotations, _ = measure_links(pairs, np.repeat([0, 180], [600, 10]), 0.05, flat=True)
    fused = tmesh.fuse(state_links(pairs, rotations))
    assert len(fused.doubted) > 300
    assert not fused.backed
