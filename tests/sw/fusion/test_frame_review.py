"""A bare `tmesh.fuse` withholds the frames that it would have to guess, and says why."""

import numpy as np
from scipy.spatial.transform import Rotation

import tmesh
from tests.sw.fusion.builders import state_links, state_yaws
from tests.sw.fusion.density.meshes import measure_links
from tmesh_lab.experiments.frame_cases import MESHES, MeshTrial


def test_a_grid_with_false_links_gets_true_frames():
    trial = MeshTrial(MESHES["grid of 64, 5 % random"](4003))
    fused = tmesh.fuse(trial.evidence)
    assert fused.backed
    assert trial.measure_errors(fused.value).max() < 8


def test_each_agent_without_a_frame_has_a_reason():
    evidence = state_yaws(dict.fromkeys([(0, 1), (1, 2), (0, 2), (3, 4)], 0))
    fused = tmesh.fuse([*evidence, tmesh.Frames({0: Rotation.identity()}), None])
    assert fused.withheld == {3: "disconnected", 4: "disconnected", 5: "unmatched", 6: "unlinked"}


def test_a_frame_that_two_links_dispute_is_withheld():
    yaws = {(i, j): 0 for j in range(5) for i in range(j)} | {(0, 5): 0, (1, 5): 90}
    assert tmesh.fuse(state_yaws(yaws)).withheld == {5: "disputed"}


def test_a_result_is_not_backed_if_most_frames_are_in_doubt():
    false = [(i + k, j + k) for i, j in ((150, 450), (50, 250)) for k in range(0, 25, 5)]
    pairs = np.array([*((i, i + 1) for i in range(599)), (0, 599), *false])
    rotations, _ = measure_links(pairs, np.repeat([0, 180], [600, 10]), 0.05, flat=True)
    fused = tmesh.fuse(state_links(pairs, rotations))
    assert len(fused.withheld) > 300
    assert not fused.backed
