"""A bare call keeps its work on an older device, and warns only of an engine that it uses."""

from unittest import mock

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tmesh.core.devices import TensorCore
from tmesh.core.devices.precompile import _ModelledBoard

TRUTH = Rotation.random(5, rng=0)


class OwnCore(TensorCore):
    """A program's own device, which has only the calls of 0.9.0."""

    name = "own"

    def __init__(self):
        super().__init__("ulx3s-25f-tensor")
        model = tmesh.open_device("model", self.config)
        self.has_command = model.has_command
        self.run_command = model.run_command
        self.run_compose = model.run_compose
        self.plan_sweeps = model.plan_sweeps
        self.run_plan = model.run_plan


def open_older_board():
    board = _ModelledBoard("ulx3s-25f-tensor")
    board._client.loop = None  # as if IDENTIFY lacked that bit
    return board


@pytest.mark.parametrize("open_device", [OwnCore, open_older_board])
def test_frames_stay_on_a_device_without_the_closed_loop(open_device):
    i, j = np.triu_indices(5, 1)
    solution = tmesh.find_frames(np.c_[i, j], TRUTH[i] * TRUTH[j].inv(), device=open_device())
    assert solution.frames.approx_equal(TRUTH * TRUTH[0].inv(), 0.1, degrees=True).all()
    assert solution.operations["kronecker"] > solution.host_operations["kronecker"] == 0


@pytest.mark.parametrize(
    ("call", "warns"),
    [
        (lambda: tmesh.fuse(["east", "west", "east"]), False),
        (lambda: tmesh.fuse([tmesh.Point([1]), "east", None]), False),
        (lambda: tmesh.run(tmesh.Scenario(device="model", question={"kind": "point"})), False),
        (lambda: tmesh.open_device("reference"), False),
        (lambda: tmesh.fuse([tmesh.Direction([0, 0, 1])]), True),
    ],
    ids=["labels", "mixture", "scenario", "float64", "directions"],
)
def test_only_a_call_that_uses_an_older_engine_warns_of_it(call, warns):
    with mock.patch("tmesh.core.tiers._log_once") as warn:
        call()
    assert warn.called == warns
