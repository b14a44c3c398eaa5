"""The two promises of test_released.py for 0.8.0 (6b80fc9b), the first with `find_frames`.

tests/released/6b80fc9b/README.md describes the record.
"""

import asyncio
import dataclasses
import json
import pickle
import re
import shlex
import shutil
import subprocess
from pathlib import Path

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.test_released import ROOT, enter_release, run_tmesh
from tests.test_released_13e1bd15 import check_position
from tests.test_released_88a200c2 import (
    GROWTH,
    check_gossip_certificate,
    check_module,
    follow_track,
)
from tests.test_released_a4464efa import run_to_json
from tests.test_released_b462a5ac import check_names, run_program
from tests.test_released_ba513708 import check_meaning
from tests.test_released_c4705b8 import check_arguments_and_flags, check_keys
from tmesh.consensus.sections.certificate import SlotCertificate
from tmesh.core.config import core_config
from tmesh.core.devices.golden_engine import EngineModel
from tmesh.fusion import Value

RECORD = ROOT / "tests" / "released" / "6b80fc9b"
SURFACE, EXPECTED, VALUES = (
    json.loads((RECORD / f"{name}.json").read_bytes()) for name in ("surface", "expected", "values")
)
EXPORTS = EXPECTED["blocks"] | EXPECTED["engines"]
SMALL_ENGINE = "ulx3s-25f-tensor"

#: The record lets each count of frames or links shrink to this share.
MIN_SHARE = 0.97


@pytest.fixture(autouse=True)
def release(tmp_path, monkeypatch):
    enter_release(RECORD.name, tmp_path, monkeypatch)


def read_mesh(name, field):
    with np.load("meshes.npz") as archive:
        array = archive[f"{name} {field}"]
    return Rotation.from_quat(array, scalar_first=True) if field in ("links", "truth") else array


def list_evidence(name):
    links = [{} for _ in range(len(read_mesh(name, "truth")))]
    for (i, j), link in zip(read_mesh(name, "pairs"), read_mesh(name, "links"), strict=True):
        links[i][j] = link
        links[j][i] = link.inv()
    return [*map(tmesh.Frames, links)]


def check_accuracy(name, agents, frames, released):
    gauges = frames.inv() * read_mesh(name, "truth")[agents]
    degrees = np.degrees((gauges * gauges.mean().inv()).magnitude())
    assert len(degrees) >= MIN_SHARE * released["frames"]
    assert np.sqrt(np.mean(degrees**2)) <= GROWTH * released["rms"]
    assert degrees.max() <= GROWTH * released["worst"]


def check_arrays(name, result, released):
    check_accuracy(name, result.granted, result.frames[result.granted], released)
    for flag in "backed", "settled", "ambiguous":
        assert getattr(result, flag) == released[flag]
    false = read_mesh(name, "false")
    assert np.delete(result.kept, false).sum() >= MIN_SHARE * released["true kept"]
    assert (~result.kept[false]).sum() >= MIN_SHARE * released["false pruned"]
    for agent, reason in released["reasons"].items():
        assert result.reasons[int(agent)] == reason
    assert released["blocks"].keys() <= result.operations.keys() & result.host_operations.keys()


def check_fused(name, fused, released):
    check_accuracy(name, [*fused.value], Rotation.concatenate([*fused.value.values()]), released)
    for flag in "backed", "settled", "corrected":
        assert getattr(fused, flag) == released[flag]
    for agent, reason in released["withheld"].items():
        assert fused.withheld[int(agent)] == reason


def export_module(name, released):
    run_tmesh(f"verilog {shlex.join(released['words'])} --name {name} --folder {name}")
    return Path(name, f"{name}.v")


def run_tool(command):
    return subprocess.check_output(command.split(), text=True)


# Programs


@pytest.mark.parametrize("names", ["documented names", "exported names"])
def test_released_names_take_their_released_arguments(names):
    check_names(SURFACE[names])


def test_released_commands_keep_their_flags_and_choices():
    check_arguments_and_flags(SURFACE["commands"])
    for command, choices in SURFACE["listed in the help"].items():
        text = run_tmesh(f"{command.removeprefix('tmesh')} --help")
        assert [word for word in choices if word not in text] == []


@pytest.mark.parametrize("call", EXPECTED["find_frames"])
def test_arrays_of_links_keep_their_frames_flags_and_reasons(call):
    name, _, form = call.partition(", ")
    pairs = read_mesh(name, "pairs")
    links = read_mesh(name, "links")
    match form:
        case "":
            result = tmesh.find_frames(pairs, links)
        case "matrices":
            result = tmesh.find_frames(pairs.tolist(), links.as_matrix())
        case "reversed":
            result = tmesh.find_frames(pairs[:, ::-1], links.inv())
        case "weights":
            result = tmesh.find_frames(pairs, links, read_mesh(name, "weights"), 12)
        case "small engine":
            with tmesh.open_device("model", SMALL_ENGINE) as device:
                result = tmesh.find_frames(pairs, links, device=device)
    check_arrays(name, result, EXPECTED["find_frames"][call])


@pytest.mark.filterwarnings("ignore:the frames are those of arithmetic 4")
@pytest.mark.parametrize("call", EXPECTED["fuse"])
def test_evidence_keeps_its_frames_flags_and_reasons(call):
    name, _, bare = call.partition(", ")
    fused = tmesh.fuse(list_evidence(name), arithmetic=None if bare else 4)
    check_fused(name, fused, EXPECTED["fuse"][call])


@pytest.mark.slow_cases(name=["square"])
@pytest.mark.parametrize("name", EXPECTED["pinned frames"])
def test_frames_of_wide_meshes_keep_their_bits(name):
    check_pinned_frames(name, EXPECTED["pinned frames"][name])


def check_pinned_frames(name, digest):
    evidence = list_evidence(name)
    for config in None, SMALL_ENGINE:
        assert tmesh.fuse(evidence, arithmetic=4, config=config).verdict.digest.hex() == digest


@pytest.mark.parametrize("arguments", EXPECTED["tmesh fuse"])
def test_a_table_of_links_keeps_its_keys_and_its_frames(arguments):
    output = run_to_json(f"fuse {arguments} --output new.csv")
    check_keys("fuse", output, SURFACE)
    (result,) = output["results"]
    frames = Rotation.from_quat([*result["value"].values()], scalar_first=True)
    check_accuracy(
        "uneven", [*map(int, result["value"])], frames, EXPECTED["tmesh fuse"][arguments]
    )
    assert result["backed"]


@pytest.mark.slow
@pytest.mark.parametrize("axes", EXPECTED["axes"])
def test_stated_axes_give_the_true_positions(axes):
    output = run_to_json(f"fuse evidence/odometry.csv evidence/ranges.csv --frame 0 --axes {axes}")
    for robot, position in EXPECTED["axes"][axes].items():
        check_position(output["results"][-1]["value"]["agents"][robot][:3], position)


@pytest.mark.slow
def test_the_hypergraph_keeps_its_keys_and_its_digest():
    result = run_to_json("run hypergraph --device model")
    check_keys("run hypergraph", result, SURFACE)
    verdict = SlotCertificate.decode(bytes.fromhex(result["answers"][0]["certificate"])).verdict
    assert verdict.digest.hex() == EXPECTED["digest of the run"]


@pytest.mark.slow
def test_the_released_python_program_prints_the_true_angles():
    (result,) = asyncio.run(run_program("triangle.py"))
    assert result["backed"]
    assert result["degrees"] == pytest.approx(EXPECTED["triangle.py"]["degrees"], abs=0.05)


@pytest.mark.slow
def test_the_released_c_program_swaps_two_qubits():
    released = EXPECTED["swap.c"]
    export_module("engine", EXPORTS["engine"])
    run_tool("gcc -std=c99 -Wall -Werror -Iengine programs/swap.c -o swap")
    assert run_tool("./swap").split() == released["packets"]
    assert [*map(int, run_tool(f"./swap {released['replies'][-1]}").split())] == released["numbers"]


@pytest.mark.slow
@pytest.mark.long_cases(name=["jacobi", "kria"])
@pytest.mark.parametrize("name", EXPORTS)
def test_an_export_keeps_its_interface_and_passes_its_released_bench(name):
    check_interface_and_bench(name, EXPORTS[name])


def check_interface_and_bench(name, released):
    module = export_module(name, released)
    check_module(module, released)
    header = module.with_suffix(".h").read_text("utf-8")
    for struct, fields in released["structs"].items():
        body = re.search(rf"{{([^{{]*)}} {struct};", header)[1]
        assert re.findall(r"(\w+ \w+(?:\[\d+\])+);", body) == fields
    if (bench := Path(f"benches/{name}.tb.v")).exists():
        if not shutil.which("iverilog"):
            pytest.skip("iverilog is not on PATH")
        run_tool(f"iverilog -o bench {bench} {module}")
        assert "PASS" in run_tool("vvp bench")


# Stored data


def test_released_packets_keep_their_replies():
    released = EXPECTED["swap.c"]
    model = EngineModel(core_config(SMALL_ENGINE))
    for packet, reply in zip(released["packets"], released["replies"], strict=True):
        words = np.frombuffer(bytes.fromhex(packet), "<u4").reshape(-1, 1)
        assert model.execute(words).tobytes().hex() == reply


@pytest.mark.parametrize("name", VALUES)
def test_released_values_keep_their_meaning(name):
    released = VALUES[name]
    # The record has the checkpoint only within its value. The last test checks its meaning.
    checkpoint = (Value.decode(bytes.fromhex(released["encoded"])).checkpoint or b"").hex()
    assert checkpoint in released["encoded"]
    check_meaning(released | {"checkpoint": checkpoint})


def test_the_certificate_of_the_hypergraph_verifies_under_its_genesis():
    check_gossip_certificate(EXPECTED["digest of the run"], "hypergraph")


def test_pickled_results_load_with_all_fields():
    arrays, fused = pickle.loads(Path("parts.pickle").read_bytes())
    for result in arrays, fused:
        assert [f.name for f in dataclasses.fields(result) if not hasattr(result, f.name)] == []
    check_arrays("parts", arrays, EXPECTED["find_frames"]["parts"])
    check_fused("parts", fused, EXPECTED["fuse"]["parts"])
    assert fused.verdict.digest.hex() == VALUES["parts"]["digest"]


def test_the_released_checkpoint_continues_its_track_under_its_name():
    released = VALUES["young track"]
    value = Value.decode(bytes.fromhex(released["encoded"]))
    previous = tmesh.Fused(value, 0, {}, checkpoint=value.checkpoint)
    truth = {f"rovers {time}": poses for time, poses in EXPECTED["truth"].items()}
    truth["rovers 1015"] = truth["rovers 1015"] | {"max level": np.inf}  # only the record bounds it
    times = EXPECTED["checkpoints"]["young track"]
    assert follow_track("rovers", times, previous, truth) == {released["track"]}
