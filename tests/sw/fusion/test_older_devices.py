"""A fusion gives the same bits on an older device, and a bare one uses none."""

from unittest import mock

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.sw.fusion.vectors import EVIDENCE
from tmesh.core.devices.model import GoldenDevice
from tmesh.core.devices.precompile import _ModelledBoard
from tmesh.fusion.batches import fuse_each

TRUTH = Rotation.random(5, rng=0)
PAIRS = np.transpose(np.triu_indices(5, 1))
ROTATIONS = TRUTH[PAIRS[:, 0]] * TRUTH[PAIRS[:, 1]].inv()


def open_older_board():
    board = _ModelledBoard("ulx3s-25f-tensor")
    board._client.loop = None  # as if IDENTIFY lacked that bit
    return board


def test_frames_keep_their_bits_on_a_board_without_the_closed_loop():
    found = tmesh.find_frames(PAIRS, ROTATIONS, device=open_older_board())
    assert found.frames.approx_equal(TRUTH * TRUTH[0].inv(), 0.1, degrees=True).all()
    assert (found.frames.as_quat() == tmesh.find_frames(PAIRS, ROTATIONS).frames.as_quat()).all()
    assert found.host_operations["kronecker"] > 0


@pytest.mark.parametrize("config", ["ulx3s-tensor", "narrow"])
def test_the_host_computes_in_place_of_a_core_with_another_eigensolver_or_format(config):
    device = GoldenDevice(config)
    device.name = "board"
    found = tmesh.find_frames(PAIRS, ROTATIONS, device=device)
    assert (found.frames.as_quat() == tmesh.find_frames(PAIRS, ROTATIONS).frames.as_quat()).all()
    attitudes = EVIDENCE["attitude"]
    alone = tmesh.fuse(attitudes, device=device)
    assert alone.verdict == tmesh.fuse(attitudes).verdict
    assert list(fuse_each([attitudes] * 2, None, device)) == [alone] * 2
    for result in found, alone:
        assert result.host_operations == result.operations
        assert any(result.operations.values())


@pytest.mark.parametrize(
    "call",
    [
        lambda: tmesh.fuse(["east", "west", "east"]),
        lambda: tmesh.fuse([tmesh.Point([1]), "east", None]),
        lambda: tmesh.run(tmesh.Scenario(device="model", question={"kind": "point"})),
        lambda: tmesh.open_device("reference"),
        lambda: tmesh.fuse([tmesh.Direction([0, 0, 1])]),
    ],
    ids=["labels", "mixture", "scenario", "float64", "directions"],
)
def test_a_bare_call_warns_of_no_older_engine(call):
    with mock.patch("tmesh.core.tiers._log_once") as warn:
        call()
    assert not warn.called
