"""`model` repeats a fusion that a core refuses, with the same bits, and the result says so."""

import dataclasses
import re
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.sw.consensus.teams.sections import SignedSwarm
from tests.sw.cores import open_modelled
from tests.sw.fusion.vectors import EVIDENCE
from tests.sw.modelled_board import ModelledBoard
from tmesh.core.config import CONFIGS
from tmesh.core.isa.commands import Command
from tmesh.fusion import fallback
from tmesh.fusion.batches import fuse_each

EXAMPLES = Path(__file__).parents[3] / "examples"

TRUTH = Rotation.random(5, rng=0)
PAIRS = np.transpose(np.triu_indices(5, 1))
ROTATIONS = TRUTH[PAIRS[:, 0]] * TRUTH[PAIRS[:, 1]].inv()

#: It holds the frames of two agents.
TINY = dataclasses.replace(CONFIGS["ulx3s-25f-tensor"], tensor_states=8, link=64)
COARSE = dataclasses.replace(CONFIGS["ecpix5-map"], f=14)


@pytest.fixture(autouse=True)
def _forget_warnings():
    fallback._log_once.cache_clear()


@pytest.mark.parametrize(
    ("kind", "config", "cause"),
    [
        ("frames", TINY, "capacity"),
        ("frames", "ecpix5-map", "unsupported"),
        ("transaction", "ecpix5-trail", "unsupported"),
        ("attitude", "ecpix5-trail", "unsupported"),
        ("attitude", COARSE, "unsupported"),
        ("map", "ulx3s-25f-tensor", "unsupported"),
        ("attitude", "ecpix5-map", ""),
        ("transaction", "ulx3s-25f-tensor", ""),
        ("point", "ulx3s-25f-trail", ""),
    ],
)
def test_a_refused_fusion_keeps_its_bits_and_is_credited_to_the_host(kind, config, cause, caplog):
    core, expected = open_modelled(config), tmesh.fuse(EVIDENCE[kind])
    for _ in range(2):
        fused = tmesh.fuse(EVIDENCE[kind], device=core)
        assert (fused.verdict, fused.operations) == (expected.verdict, expected.operations)
        assert fused.fallback == cause
        assert fused.host_operations == {k: n * bool(cause) for k, n in fused.operations.items()}
    assert len(caplog.messages) == caplog.text.count("`model` fuses in its place") == bool(cause)


@pytest.mark.parametrize("config", [TINY, "ecpix5-map"], ids=["too small", "no tensor unit"])
def test_frames_from_arrays_and_from_teams_fall_back_too(config):
    core = open_modelled(config)
    found = tmesh.find_frames(PAIRS, ROTATIONS, device=core)
    assert found.frames.approx_equal(TRUTH * TRUTH[0].inv(), 0.1, degrees=True).all()
    assert found.host_operations == found.operations
    swarm = SignedSwarm([range(12), range(4, 16), range(8, 20)])
    glued = tmesh.glue(swarm.certify_all(), swarm.genesis, device=core)
    assert glued.digest == tmesh.glue(swarm.certify_all(), swarm.genesis).digest
    assert glued.granted.all()


def test_a_batch_of_questions_falls_back_as_each_would():
    core, attitudes = open_modelled("ecpix5-trail"), EVIDENCE["attitude"]
    batch = list(fuse_each([attitudes] * 2, None, core))
    assert batch == [tmesh.fuse(attitudes, device=core)] * 2
    assert [fused.fallback for fused in batch] == ["unsupported"] * 2


@pytest.mark.parametrize("config", CONFIGS)
def test_model_fuses_any_kind_in_any_design_without_a_fallback(config, caplog):
    fused = tmesh.fuse(EVIDENCE["transaction"], config=config)
    assert (fused, fused.fallback) == (tmesh.fuse(EVIDENCE["transaction"]), "")
    assert not caplog.records


def test_a_cores_tolerance_checks_no_call_of_a_fusion():
    with tmesh.open_core(tolerance=1e-12) as core:
        fused = tmesh.fuse(EVIDENCE["transaction"], device=core)
        with pytest.raises(tmesh.ToleranceExceeded):
            core.entropy(np.diag([0.3, 0.7]))
    assert fused == tmesh.fuse(EVIDENCE["transaction"])


def run_beside(config, *arguments):
    """Run a command on a board of this configuration, and return its standard error."""
    with ModelledBoard(config) as board:
        command = [sys.executable, "-m", "tmesh", *arguments, "--device", board.device]
        return subprocess.run(command, capture_output=True, text=True, check=True).stderr


@pytest.mark.slow
@pytest.mark.parametrize("options", [[], ["--resilience", "0"]])
def test_the_command_fuse_tells_a_fallback_once_with_its_cause(options):
    notes = run_beside(TINY, "fuse", EXAMPLES / "protocol/headings.csv", *options)
    (note,) = (line for line in notes.splitlines() if "model" in line)
    assert re.search(r"computed (\S+) of \1 operations .* too small", note)


@pytest.mark.slow
def test_a_stream_tells_that_model_fuses_it(tmp_path):
    scenario = tmp_path / "stream.toml"
    scenario.write_text('agents = 4\nhertz = 2\nseconds = 2\nquestion.kind = "attitude"', "utf-8")
    assert "lacks a unit, so `model` fuses" in run_beside("ecpix5-trail", "run", scenario)


def spoil_results(command, reply):
    if command not in (Command.IDENTIFY, Command.COUNTER):
        reply[2:] ^= 1 << 13


@pytest.mark.parametrize("fault", [None, spoil_results], ids=["honest", "false"])
def test_model_counts_if_an_ethernet_board_differs(fault, caplog):
    certificates = SignedSwarm([range(5), range(2, 7)])

    def compute(core):
        fused = [tmesh.fuse(EVIDENCE[kind], device=core) for kind in ("transaction", "attitude")]
        found = tmesh.find_frames(PAIRS, ROTATIONS, device=core)
        glued = tmesh.glue(certificates.certify_all(), certificates.genesis, device=core)
        values = [each.verdict for each in fused], found.frames.as_quat().tolist(), glued.digest
        return values, {each.fallback for each in (*fused, found, glued)}

    with ModelledBoard("ecpix5-tensor") as board, tmesh.open_core(board.device) as core:
        board.fault = fault
        values, causes = compute(core)
    assert values == compute(tmesh.open_core())[0]
    assert causes - {"capacity"} == {"mismatch" if fault else ""}  # a false flag means an overflow
    assert ("wrong result" in caplog.text) == bool(fault)
