"""The stored data and results of 0.7.0 (ba513708), the first with the tensor engine.

tests/released/ba513708/README.md describes the record.
"""

import contextlib
import json
from pathlib import Path

import numpy as np
import pytest

import tmesh
from tests.compat.checks.commands import check_keys, run_tmesh, run_to_json
from tests.compat.checks.core import call_matrices
from tests.compat.checks.exports import check_export
from tests.compat.checks.frames import check_frames, read_frames
from tests.compat.checks.nodes import check_stored_nodes, move_to_free_ports
from tests.compat.checks.poses import follow_track
from tests.compat.checks.records import RELEASED, enter_release, read_record
from tests.compat.checks.values import check_certificates, check_gossip_certificate, check_meaning
from tmesh.consensus.sections.certificate import SlotCertificate
from tmesh.core.config import core_config
from tmesh.core.devices.golden_engine import EngineModel
from tmesh.core.devices.verilator import VerilatorConnection
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.fusion import Value

RECORD = RELEASED / "ba513708"
EXPECTED, VALUES, ENGINES = read_record(RECORD, "expected", "values", "packets")


@pytest.fixture(autouse=True)
def release(tmp_path, monkeypatch):
    enter_release(RECORD.name, tmp_path, monkeypatch)


# Results that stay


@pytest.mark.parametrize("name", EXPECTED["frames"])
def test_frames_prune_the_false_links_and_fit_the_truth(name):
    for options in EXPECTED["frames"][name]["options"]:
        check_frames(name, EXPECTED["frames"][name], **options)


@pytest.mark.parametrize("arguments", EXPECTED["files"])
def test_tables_of_frames_keep_their_keys_and_their_verdicts(arguments):
    name, output = EXPECTED["files"][arguments], run_to_json(f"fuse {arguments}")
    check_keys("fuse", output)
    (result,), (_, world) = output["results"], read_frames(name)
    assert (result["backed"], result["contested"]) == (True, True)
    assert len(result["value"]) == len(world["truth"])
    assert len(result["pruned"]) == len(world["false"])


@pytest.mark.slow
@pytest.mark.parametrize("arguments", EXPECTED["runs"])
def test_the_gossip_keeps_its_keys_and_is_backed(arguments):
    run_tmesh(f"run {arguments} --json run.json")
    result = json.loads(Path("run.json").read_bytes())
    check_keys("run gossip", result)
    verdict = SlotCertificate.decode(bytes.fromhex(result["answers"][0]["certificate"])).verdict
    assert verdict.backed


@pytest.mark.slow_cases(name=["verilator"])
@pytest.mark.parametrize("name", ["model", "verilator"])
def test_matrix_calls_and_sweeps_keep_their_bits(name):
    with np.load("matrices.npz") as archive:
        stored = dict(archive)
    u, k, a, pairs = (stored[key] for key in ("u", "k", "a", "pairs"))
    fields = "pairs", "rotations", "colours", "weights"
    links = ColouredLinks(*(stored[f"links' {field}"] for field in fields))
    with tmesh.open_core(name, "ulx3s-25f-tensor") as device:
        operands = (stored[key][:12] for key in ("u", "k", "x", "a", "b", "rho"))
        calls = call_matrices(device, *operands) | {
            "one U": [device.evolve_pairs(u[0], a, pairs, 7)],
            "a U for each": [device.evolve_pairs(u, a, pairs, 3)],
            "no unitaries": [device.evolve_pairs(k, a, pairs)],
            "no repeats": [device.evolve_pairs(u[0], a[:4], [[0, 1]], 0)],
            "weights": [device.run_sweeps(stored["qubits"], links, stored["couplings"])],
        }
    for call, results in calls.items():
        for index, result in enumerate(results):
            np.testing.assert_array_equal(result, stored[f"{call} {index}"], call, strict=True)


def check_packets(engine, execute):
    """Send each stored request to `execute`, with the number of words that its reply had."""
    width = ENGINES[engine]["link"] // 32
    for name, request, reply in ENGINES[engine]["packets"]:
        words = np.frombuffer(bytes.fromhex(request), "<u4").reshape(-1, width)
        assert execute(words, len(reply) // 8 // width).tobytes().hex() == reply, name


@pytest.mark.parametrize("engine", ENGINES)
def test_an_engines_model_keeps_its_configuration_and_its_replies(engine):
    config, released = core_config(engine), ENGINES[engine]["config"]
    kept = released.keys() & vars(config).keys() - {"arithmetic"}  # 4 and 5 are one circuit
    assert {key: getattr(config, key) for key in kept} == {key: released[key] for key in kept}
    model = EngineModel(config, digest=1)
    check_packets(engine, lambda request, _: model.execute(request))


@pytest.mark.slow
@pytest.mark.long_cases(engine=["ecpix5-tensor"])
@pytest.mark.parametrize("engine", ENGINES)
def test_an_engines_gateware_keeps_its_replies_ports_and_registers(engine):
    with contextlib.closing(VerilatorConnection(engine)) as device:

        def execute(request, answers):
            return device._exchange(request, np.arange(len(request)) == len(request) - 1, answers)

        check_packets(engine, execute)
    check_export(engine, EXPECTED["verilog"][engine])


# Stored data


@pytest.mark.parametrize("file", EXPECTED["checkpoints"])
def test_released_checkpoints_continue_their_tracks_under_their_names(file):
    world, name, *times = EXPECTED["checkpoints"][file]
    verdict = Value.decode(bytes.fromhex(VALUES[world]["encoded"]))
    previous = tmesh.Fused(verdict, 5, {}, checkpoint=Path(file).read_bytes())
    assert follow_track(world, times, EXPECTED["truth"], previous) == {name}


@pytest.mark.parametrize("name", VALUES)
def test_released_values_keep_their_meaning(name):
    check_meaning(VALUES[name])


def test_released_certificates_and_recordings_verify_whole():
    for file, released in EXPECTED["certificates"].items():
        check_certificates(file, released)
    check_gossip_certificate(EXPECTED["digest of the run"])


@pytest.mark.slow_cases(slot=["site", "attitude"])
@pytest.mark.parametrize("slot", EXPECTED["resources"])
def test_each_released_node_has_its_values_without_help_from_others(slot):
    (certificate,) = EXPECTED["certificates"][f"certificates/{slot}.cert"]
    check_stored_nodes(move_to_free_ports(), EXPECTED, certificate, [], {})
