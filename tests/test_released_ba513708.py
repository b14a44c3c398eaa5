"""The two promises of test_released.py for 0.7.0 (ba513708), the first with the tensor engine.

tests/released/ba513708/README.md describes the record.
"""

import asyncio
import json
import re
import tomllib
from pathlib import Path

import numpy as np
import pytest

import tmesh
from tests.test_released import (
    ROOT,
    check_make_targets,
    enter_release,
    move_to_free_ports,
    run_tmesh,
)
from tests.test_released_13e1bd15 import check_certificates
from tests.test_released_88a200c2 import (
    call_matrices,
    check_export,
    check_frames,
    check_gossip_certificate,
    check_tracked_value,
    follow_track,
    read_frames,
)
from tests.test_released_a4464efa import run_to_json
from tests.test_released_b462a5ac import check_names, check_stored_nodes, run_program
from tests.test_released_c4705b8 import check_arguments_and_flags, check_keys
from tmesh.consensus.sections.certificate import SlotCertificate
from tmesh.core.config import core_config
from tmesh.core.devices.golden_engine import EngineModel
from tmesh.core.devices.verilator import VerilatorDevice
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.fusion import Value

RECORD = ROOT / "tests" / "released" / "ba513708"
SURFACE, EXPECTED, VALUES, ENGINES = (
    json.loads((RECORD / f"{name}.json").read_bytes())
    for name in ("surface", "expected", "values", "packets")
)


@pytest.fixture(autouse=True)
def release(tmp_path, monkeypatch):
    enter_release(RECORD.name, tmp_path, monkeypatch)


# Programs


@pytest.mark.parametrize("names", ["documented names", "exported names"])
def test_released_names_take_their_released_arguments(names):
    check_names(SURFACE[names])


def test_released_commands_targets_and_scenario_values_remain():
    check_commands_and_scenarios(SURFACE)


def check_commands_and_scenarios(surface):
    check_arguments_and_flags(surface["commands"])
    check_make_targets(surface["make"])
    for command, choices in surface["listed in the help"].items():
        text = re.sub(r"-\s+", "-", run_tmesh(f"{command.removeprefix('tmesh')} --help"))
        assert [word for word in choices if word not in text] == []
    for line in surface["scenario values"]:
        text = f'agents = 8\nquestion.kind = "frames"\n{line}'
        assert tmesh.Scenario(**tomllib.loads(text)).agents == 8


@pytest.mark.parametrize("name", EXPECTED["frames"])
def test_frames_prune_the_false_links_and_fit_the_truth(name):
    for options in EXPECTED["frames"][name]["options"]:
        check_frames(name, EXPECTED["frames"][name], **options)


@pytest.mark.parametrize("name", EXPECTED["pinned frames"])
def test_frames_of_small_meshes_keep_their_bits(name):
    fused = tmesh.fuse(read_frames(name)[0], arithmetic=4)
    assert fused.verdict.digest.hex() == EXPECTED["pinned frames"][name]


@pytest.mark.parametrize("arguments", EXPECTED["files"])
def test_tables_of_frames_keep_their_keys_and_their_verdicts(arguments):
    name, output = EXPECTED["files"][arguments], run_to_json(f"fuse {arguments}")
    check_keys("fuse", output, SURFACE)
    (result,), (_, world) = output["results"], read_frames(name)
    assert (result["backed"], result["contested"]) == (True, True)
    assert len(result["value"]) == len(world["truth"])
    assert len(result["pruned"]) == len(world["false"])


@pytest.mark.slow
@pytest.mark.parametrize("arguments", EXPECTED["runs"])
def test_the_gossip_keeps_its_keys_and_its_digest(arguments):
    run_tmesh(f"run {arguments} --json run.json")
    result = json.loads(Path("run.json").read_bytes())
    check_keys("run gossip", result, SURFACE)
    verdict = SlotCertificate.decode(bytes.fromhex(result["answers"][0]["certificate"])).verdict
    assert verdict.backed
    if "--set" not in arguments:
        assert verdict.digest.hex() == EXPECTED["digest of the run"]


@pytest.mark.slow
@pytest.mark.parametrize("command", EXPECTED["programs"])
def test_released_programs_print_their_released_results(command):
    assert asyncio.run(run_program(command)) == [EXPECTED["programs"][command]]


@pytest.mark.slow_cases(name=["verilator"])
@pytest.mark.parametrize("name", ["model", "verilator"])
def test_matrix_calls_and_sweeps_keep_their_bits(name):
    with np.load("matrices.npz") as archive:
        stored = dict(archive)
    u, k, a, pairs = (stored[key] for key in ("u", "k", "a", "pairs"))
    fields = "pairs", "rotations", "colours", "weights"
    links = ColouredLinks(*(stored[f"links' {field}"] for field in fields))
    with tmesh.open_device(name, "ulx3s-25f-tensor") as device:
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
    assert {key: getattr(config, key) for key in released} == released
    model = EngineModel(config, digest=1)
    check_packets(engine, lambda request, _: model.execute(request))


@pytest.mark.slow
@pytest.mark.long_cases(engine=["ecpix5-tensor"])
@pytest.mark.parametrize("engine", ENGINES)
def test_an_engines_gateware_keeps_its_replies_ports_and_registers(engine):
    with VerilatorDevice(engine) as device:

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
    assert follow_track(world, times, previous, EXPECTED["truth"]) == {name}


@pytest.mark.parametrize("name", VALUES)
def test_released_values_keep_their_meaning(name):
    check_meaning(VALUES[name])


def check_meaning(released):
    if released["kind"] == "trail":
        check_tracked_value(released | {"relative covariances": {}})
        return
    value = Value.decode(bytes.fromhex(released["encoded"]))
    assert value.digest.hex() == released["digest"]
    for flag in "backed", "contested", "ambiguous":
        assert getattr(value, flag) == released[flag]
    assert list(value.result or ()) == [agent for agent, *_ in released["frames"]]
    for agent, *quaternion in released["frames"]:
        assert abs(value.result[agent].as_quat(scalar_first=True) @ quaternion) == pytest.approx(1)


def test_released_certificates_and_recordings_verify_whole():
    for file, released in EXPECTED["certificates"].items():
        check_certificates(file, released)
    check_gossip_certificate(EXPECTED["digest of the run"])


@pytest.mark.slow_cases(slot=["site", "attitude"])
@pytest.mark.parametrize("slot", EXPECTED["resources"])
def test_each_released_node_has_its_values_without_help_from_others(slot):
    (certificate,) = EXPECTED["certificates"][f"certificates/{slot}.cert"]
    check_stored_nodes(move_to_free_ports(), EXPECTED, certificate, [], {})
