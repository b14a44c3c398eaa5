"""An engine may lack the commands for frames. It then refuses them, and has all others."""

import dataclasses
import subprocess

import numpy as np
import pytest

import tmesh
from tests.hw.ip.counting_stand_in import Counting
from tests.waiting import PATIENCE
from tmesh.core.config import CONFIGS
from tmesh.core.devices.self_test import list_checks
from tmesh.core.tensor.golden.instructions import LoopRequest, Read
from tmesh_hw.ip import package
from tmesh_sim.small_swarms import measure_frames

CONFIG = dataclasses.replace(CONFIGS["ulx3s-25f-tensor"], tensor_frames=False)
FOR_FRAMES = "SWEEP_ROTATIONS", "PURIFY", "PUT_THRESHOLDS", "WEIGH"


@pytest.mark.slow
def test_its_gateware_passes_the_self_test_and_its_host_refuses_frames():
    with tmesh.open_core("verilator", CONFIG) as core:
        checks = list_checks(core.info.config)
        assert {"TILES", "SWEEP_OPERATORS"} <= {check.name for check in checks}
        assert [check.name for check in checks if not check.run(core).is_right] == []
        qubits = np.tile([2**15, 2**15, 0, 0], (2, 3, 1))
        rotations, links = np.array([[2**16, 0, 0, 0]]), np.array([[1, 0, 0, 0]])
        with pytest.raises(tmesh.NotSupported, match="commands for frames"):
            core.run_request(LoopRequest(qubits, rotations, links, [Read()]))
        fused = tmesh.fuse(measure_frames(4), device=core)
    assert fused.fallback
    assert fused.verdict == tmesh.fuse(measure_frames(4)).verdict


def test_its_header_compiles_without_them(tmp_path, monkeypatch):
    monkeypatch.setattr(package, "Engine", Counting)
    package.write(CONFIG, tmp_path, "e")
    header = (tmp_path / "e.h").read_text("utf-8")
    assert "#define E_TILES " in header
    assert not [name for name in FOR_FRAMES if f"#define E_{name} " in header]
    command = "gcc", "-Wall", "-Werror", "-fsyntax-only", "e.h"
    subprocess.run(command, cwd=tmp_path, check=True, timeout=PATIENCE)


def test_a_wide_engine_always_has_them():
    with pytest.raises(tmesh.InvalidInput, match="tensor_frames must be True"):
        dataclasses.replace(CONFIG, tensor_interval=4)
