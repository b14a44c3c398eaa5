"""The stored data and results of 0.8.0 (6b80fc9b), the first with `find_frames`.

tests/released/6b80fc9b/README.md describes the record.
"""

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.compat.checks.commands import check_keys, run_to_json
from tests.compat.checks.core import SMALL_ENGINE
from tests.compat.checks.exports import check_interface_and_bench
from tests.compat.checks.frames import MIN_SHARE, check_pinned_frames, list_evidence, read_mesh
from tests.compat.checks.poses import check_position, follow_track
from tests.compat.checks.records import GROWTH, RELEASED, enter_release, read_record
from tests.compat.checks.values import check_gossip_certificate, check_meaning
from tmesh.consensus.sections.certificate import SlotCertificate
from tmesh.core.config import core_config
from tmesh.core.devices.golden_engine import EngineModel
from tmesh.fusion import Value

RECORD = RELEASED / "6b80fc9b"
EXPECTED, VALUES = read_record(RECORD, "expected", "values")
EXPORTS = EXPECTED["blocks"] | EXPECTED["engines"]


@pytest.fixture(autouse=True)
def release(tmp_path, monkeypatch):
    enter_release(RECORD.name, tmp_path, monkeypatch)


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
    for flag in "backed", "settled":
        assert getattr(fused, flag) == released[flag]
    for agent, reason in released["withheld"].items():
        assert fused.withheld[int(agent)] == reason


# Results that stay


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
            with tmesh.open_core("model", SMALL_ENGINE) as device:
                result = tmesh.find_frames(pairs, links, device=device)
    check_arrays(name, result, EXPECTED["find_frames"][call])


@pytest.mark.parametrize("call", EXPECTED["fuse"])
def test_evidence_keeps_its_frames_flags_and_reasons(call):
    name = call.partition(", ")[0]
    fused = tmesh.fuse(list_evidence(name))
    check_fused(name, fused, EXPECTED["fuse"][call])


@pytest.mark.slow_cases(name=["square"])
@pytest.mark.parametrize("name", EXPECTED["pinned frames"])
def test_frames_of_wide_meshes_keep_their_bits(name):
    check_pinned_frames(name, EXPECTED["pinned frames"][name])


@pytest.mark.parametrize("arguments", EXPECTED["tmesh fuse"])
def test_a_table_of_links_keeps_its_keys_and_its_frames(arguments):
    output = run_to_json(f"fuse {arguments} --output new.csv")
    check_keys("fuse", output)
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
    check_keys("run hypergraph", result)
    verdict = SlotCertificate.decode(bytes.fromhex(result["answers"][0]["certificate"])).verdict
    assert verdict.digest.hex() == EXPECTED["digest of the run"]


@pytest.mark.slow
@pytest.mark.long_cases(name=["jacobi", "kria"])
@pytest.mark.parametrize("name", EXPORTS)
def test_an_export_keeps_its_interface_and_passes_its_released_bench(name):
    check_interface_and_bench(name, EXPORTS[name])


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


def test_the_released_checkpoint_continues_its_track_under_its_name():
    released = VALUES["young track"]
    value = Value.decode(bytes.fromhex(released["encoded"]))
    previous = tmesh.Fused(value, 0, {}, checkpoint=value.checkpoint)
    truth = {f"rovers {time}": poses for time, poses in EXPECTED["truth"].items()}
    truth["rovers 1015"] = truth["rovers 1015"] | {"max level": np.inf}  # only the record bounds it
    times = EXPECTED["checkpoints"]["young track"]
    assert follow_track("rovers", times, truth, previous) == {released["track"]}
