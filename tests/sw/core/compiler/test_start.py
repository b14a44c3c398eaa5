"""A new process computes under any usual setting of Numba, and with any state of the cache."""

import os
import shutil
import subprocess
import sys
from pathlib import Path
from unittest import mock

import numpy as np
import pytest

from tmesh.core.compiler import emitting, loading
from tmesh.core.tensor.twin.compose import compose
from tmesh.support import machine_code

MATRIX_CALLS = """
device = tmesh.open_core("model")
for count in (1, 300):
    a, u = tmesh.density([[0, 0, 1]] * count * 2), [np.eye(4)] * count
    x = device.conjugate(u, device.kron(*device.evolve(u[0], a[::2], a[1::2])))
    a = device.evolve_pairs(u, a, np.arange(2 * count).reshape(-1, 2), 200)
    device.eigh(x), device.eigvalsh(a), device.entropy(x), device.purity(device.partial_trace(x))
"""

REQUEST = """
from tmesh.core.devices.self_test import list_checks
device = tmesh.open_core("model", "ecpix5-tensor")
[weigh] = [check for check in list_checks(device.config) if check.name == "WEIGH"]
assert weigh.run(device).is_right
"""


PREAMBLE = "import sys, numpy as np, tmesh\n"


def run_python(program, **settings):
    command = [sys.executable, "-c", PREAMBLE + program]
    done = subprocess.run(command, env=os.environ | settings, capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (0, "")


def test_matrix_calls_do_not_load_numba():
    run_python(f"{MATRIX_CALLS}assert 'numba' not in sys.modules")


#: Five agents with a false link and a repeated row.
FRAMES = """
from scipy.spatial.transform import Rotation
pairs = [(0, 1), *zip(*np.triu_indices(5, 1))]
turns = Rotation.from_rotvec([(0.01 * i, 0.004 * j, i + j == 7) for i, j in pairs])
solve = lambda: tmesh.find_frames(pairs, turns, resilience=1)
first = solve()
assert first.backed and first.kept.tolist() == [True] * 10 + [False]
assert "numba" not in sys.modules
from tmesh.support.compiled import stop_interpreting
stop_interpreting()
assert solve().frames.as_quat().tobytes() == first.frames.as_quat().tobytes()
assert "numba" in sys.modules
"""


def test_a_small_mesh_gets_the_compiled_bits_without_loading_numba():
    run_python(FRAMES)


@pytest.mark.long
def test_a_filled_cache_has_the_kernels_of_all_matrix_calls(tmp_path):
    fill = "from tmesh.core.devices.precompile import *; compile_matrix_kernels()"
    run_python(fill, NUMBA_CACHE_DIR=str(tmp_path))
    filled = set(tmp_path.rglob("*.code"))
    run_python(MATRIX_CALLS + REQUEST, NUMBA_CACHE_DIR=str(tmp_path))
    assert filled
    assert set(tmp_path.rglob("*.code")) == filled


@pytest.mark.slow
def test_settings_for_a_users_own_numba_code_leave_the_kernels_and_their_cache_alone(tmp_path):
    program = """
import numba
from tmesh_robots.units import find_units
points = np.eye(3)
assert find_units(tmesh.open_core("model")).align_points(points, points).gap > 0.1
assert numba.config.DISABLE_JIT and numba.config.CACHE_LOCATOR_CLASSES
"""
    settings = {"NUMBA_DISABLE_JIT": "1", "NUMBA_CACHE_LOCATOR_CLASSES": "IPythonCacheLocator"}
    run_python(program, TMESH_CACHE=str(tmp_path), NUMBA_CACHE_DIR="", **settings)
    assert list(tmp_path.rglob("*.nbc"))


@pytest.fixture
def restart(tmp_path, monkeypatch):
    monkeypatch.setenv("NUMBA_CACHE_DIR", str(tmp_path / "cache"))
    monkeypatch.setattr(machine_code, "failures", [])

    def restart():
        """Forget all kernels, multiply the quaternions i and j, and tell whether that compiled."""
        monkeypatch.setattr(loading, "functions", {})
        _, i, j, k = np.eye(4, dtype=int)[:, None] << 16
        compiler = mock.Mock(wraps=machine_code._compile_module)
        with mock.patch.object(machine_code, "_compile_module", compiler):
            assert np.array_equal(compose(i, j, 16)[0], k)
        return compiler.called

    return restart


def test_the_cache_serves_a_kernel_unless_its_file_is_damaged(restart, tmp_path):
    assert [restart(), restart()] == [True, False]
    [path] = tmp_path.rglob("*.code")
    path.write_bytes(path.read_bytes()[:-100])
    assert [restart(), restart()] == [True, False]


def test_the_cache_notices_a_change_of_a_formula(restart, tmp_path, monkeypatch):
    tuned = shutil.copytree(Path(emitting.__file__).parent, tmp_path / "core" / "tuned")
    monkeypatch.setattr(emitting, "locate_sources", lambda *names: [tuned])
    monkeypatch.setattr(emitting, "_SOURCES", emitting._hash_sources())
    assert [restart(), restart()] == [True, False]
    (tuned / "formulas.py").write_text("SLACK = 1")
    shutil.rmtree(tmp_path / "cache")
    assert [restart(), restart()] == [True, True], (
        "a running program stores nothing after an update"
    )
    monkeypatch.setattr(emitting, "_SOURCES", emitting._hash_sources())
    assert [restart(), restart()] == [True, False]
    monkeypatch.setattr(emitting, "_SOURCES", "of another formula")
    assert restart()


def test_a_cache_that_cannot_be_written_is_reported_once(restart, tmp_path, caplog):
    (tmp_path / "cache").touch()
    assert [restart(), restart()] == [True, True]
    [message] = caplog.messages
    assert "without a cache" in message
