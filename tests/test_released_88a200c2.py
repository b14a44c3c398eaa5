"""The two promises of test_released.py for 0.6.0 (88a200c2), the first with protection levels.

tests/released/88a200c2/README.md describes the record.
"""

import asyncio
import json
import re
import tomllib
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.test_released import (
    ROOT,
    check_make_targets,
    enter_release,
    move_to_free_ports,
    run_tmesh,
)
from tests.test_released_13e1bd15 import (
    DEGREES,
    check_certificates,
    check_map,
    check_position,
    check_relax_reply,
    read_relax,
)
from tests.test_released_a4464efa import (
    check_levels,
    check_socket_track,
    check_value,
    collapse_reports,
    read_trails,
    run_to_json,
)
from tests.test_released_b462a5ac import (
    check_names,
    check_stored_nodes,
    run_program,
    select,
)
from tests.test_released_c4705b8 import check_arguments_and_flags, check_keys, read_outputs
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.sections.certificate import SlotCertificate
from tmesh.core.config import core_config
from tmesh.core.devices.golden_engine import EngineModel
from tmesh.core.devices.verilator import VerilatorDevice
from tmesh.fusion import Value
from tmesh.fusion.plain import describe_value, parse_evidence, to_plain
from tmesh.simulation.swarm.sensors import frame_errors

RECORD = ROOT / "tests" / "released" / "88a200c2"
SURFACE, EXPECTED, REPORTS, VALUES, PACKETS = (
    json.loads((RECORD / f"{name}.json").read_bytes())
    for name in ("surface", "expected", "reports", "values", "packets")
)
TRUTH = EXPECTED["truth"]

#: The engine of the record's matrices, packets and Verilog.
ENGINE = "ulx3s-tensor"

#: The record lets levels and the errors of frames grow by this factor.
GROWTH = 1.5


@pytest.fixture(autouse=True)
def release(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    enter_release(RECORD.name, tmp_path, monkeypatch)


@pytest.fixture
def folders() -> list[Path]:
    return move_to_free_ports()


def check_tick(fused: tmesh.Fused, truth: Any) -> None:
    """Check a map's honest robots against the truth, and their levels against the release's."""
    result = describe_value(fused.verdict)
    assert (result["backed"], result["ambiguous"]) == (True, False)
    if len(truth["honest"]) == len(truth["poses"]):
        check_map(result["value"], truth)
    honest = {robot: truth["poses"][robot] for robot in truth["honest"]}
    levels, errors = check_levels(fused.value, truth | {"poses": honest})
    check_position(errors[:, :3], 0)
    assert np.degrees(abs(errors[:, 3])).max() <= DEGREES
    assert (levels <= GROWTH * np.array(truth["greatest levels"])).all()


def follow_track(
    world: str, times: list[int], fused: tmesh.Fused | None = None, truth: Any = TRUTH
) -> set[str]:
    """Fuse and check a world's trails at each of `times`, and return the names of the tracks."""
    tracks = set()
    for end in times:
        fields = [{"kind": "trail", "evidence": trail} for trail in read_trails(world, end)]
        fused = tmesh.fuse([*map(parse_evidence, fields)], faults=1, previous=fused)
        check_tick(fused, truth[f"{world} {end}"])
        tracks.add(fused.value.track)
    return tracks


def read_frames(name: str) -> tuple[list[tmesh.Frames], Any]:
    """Return each agent's evidence, and the file that it stems from."""
    world = json.loads(Path(f"evidence/{name}.json").read_bytes())
    links = (
        {int(peer): Rotation.from_quat(turn, scalar_first=True) for peer, turn in seen.items()}
        for seen in world["links"]
    )
    return [tmesh.Frames(own, one_sided=world.get("one_sided", False)) for own in links], world


# Programs


@pytest.mark.parametrize("names", ["documented names", "exported names"])
def test_released_names_take_their_released_arguments(names: str) -> None:
    check_names(SURFACE[names])


def test_released_commands_take_their_arguments_and_flags_and_require_no_others() -> None:
    check_arguments_and_flags(SURFACE["commands"])


@pytest.mark.parametrize("command", SURFACE["listed in the help"])
def test_the_help_lists_each_released_choice(command: str) -> None:
    text = re.sub(r"-\s+", "-", run_tmesh(f"{command.removeprefix('tmesh')} --help"))
    assert [word for word in SURFACE["listed in the help"][command] if word not in text] == []


def test_make_knows_the_released_targets() -> None:
    check_make_targets(SURFACE["make"])


@pytest.mark.parametrize("line", SURFACE["scenario values"])
def test_scenarios_take_each_released_value(line: str) -> None:
    text = f'agents = 8\nquestion.kind = "frames"\n{line}'
    assert tmesh.Scenario(**tomllib.loads(text)).question.kind == "frames"


@pytest.mark.long
@pytest.mark.parametrize("world", EXPECTED["times"])
def test_trails_keep_one_track_within_their_levels(world: str) -> None:
    assert len(follow_track(world, EXPECTED["times"][world])) == 1


@pytest.mark.slow
@pytest.mark.parametrize("arguments", EXPECTED["files"], ids=lambda words: words.split()[0])
def test_released_logs_fuse_to_the_truth_under_the_released_titles(arguments: str) -> None:
    run_tmesh(f"fuse {arguments} --json fused.json --output fused.csv")
    outputs, released = read_outputs("fused.json", "fused.csv"), EXPECTED["files"][arguments]
    check_keys("fuse", outputs, SURFACE)
    assert list(outputs["csv"][0])[: len(EXPECTED["titles"])] == EXPECTED["titles"]
    last = outputs["json"]["results"][-1]
    assert select(last, released) == released
    check_map(last["value"], TRUTH[f"mission {last['value']['times']['0']:.0f}"])


@pytest.mark.parametrize("name", EXPECTED["frames"])
def test_frames_prune_the_false_links_and_fit_the_truth(name: str) -> None:
    check_frames(name, EXPECTED["frames"][name])


def check_frames(name: str, released: Any, **options: Any) -> None:
    evidence, world = read_frames(name)
    fused = tmesh.fuse(evidence, **options)
    assert {flag: getattr(fused, flag) for flag in released["flags"]} == released["flags"]
    assert [*map(list, fused.pruned)] == sorted(world["false"])
    truth = Rotation.from_quat(world["truth"], scalar_first=True).inv()
    assert fused.value.keys() >= set(world["honest"])
    assert frame_errors(fused.value, truth, world["honest"]).max() <= GROWTH * released["degrees"]


@pytest.mark.slow_cases(name=["four", "twenty"])
@pytest.mark.parametrize("name", EXPECTED["frames"])
def test_frames_keep_their_bits_in_each_released_arithmetic(name: str) -> None:
    evidence, _ = read_frames(name)
    for arithmetic, digest in EXPECTED["frames"][name]["digests"].items():
        assert tmesh.fuse(evidence, arithmetic=int(arithmetic)).verdict.digest.hex() == digest


@pytest.mark.parametrize("arguments", EXPECTED["pinned files"])
def test_tables_of_frames_keep_their_bits(arguments: str) -> None:
    (result,) = run_to_json(f"fuse {arguments}")["results"]
    assert result["digest"] == EXPECTED["pinned files"][arguments]


@pytest.mark.slow
@pytest.mark.parametrize("arguments", EXPECTED["gossip"])
def test_the_gossip_gives_its_released_results(arguments: str) -> None:
    result, released = run_to_json(f"run {arguments}"), EXPECTED["gossip"][arguments]
    check_keys("run gossip", result, SURFACE)
    assert select(result, released["figures"]) == released["figures"]
    assert result["answers"][0]["worst_error"] <= released["most degrees"]


def test_the_gossip_keeps_its_digest_on_the_released_engine() -> None:
    (answer,) = run_to_json(f"run gossip --device model --config {ENGINE}")["answers"]
    certificate = SlotCertificate.decode(bytes.fromhex(answer["certificate"]))
    assert certificate.verdict.digest.hex() == EXPECTED["digest of the run"]


@pytest.mark.slow
def test_the_mission_has_its_released_keys_and_breaks_no_level() -> None:
    result = run_to_json(f"run {EXPECTED['mission']}")
    check_keys("run mission", result, SURFACE)
    assert (result["disagreements"], result["logbook"]["protection"]["broken"]) == (0, 0)


@pytest.mark.slow
@pytest.mark.parametrize("command", EXPECTED["programs"])
def test_released_programs_print_their_released_results(command: str) -> None:
    (result,), released = asyncio.run(run_program(command)), dict(EXPECTED["programs"][command])
    check_position(result.pop("position"), released.pop("position"))
    assert result == released


@pytest.mark.slow
def test_the_socket_tracks_under_its_released_keys(folders: list[Path]) -> None:
    check_socket_track(folders, SURFACE, TRUTH["mission 1029"])


def test_the_released_engine_keeps_its_configuration() -> None:
    config, released = core_config(ENGINE), EXPECTED["config"]
    assert {key: getattr(config, key) for key in released} == released


@pytest.mark.long_cases(name=["verilator"])
@pytest.mark.parametrize("name", ["model", "verilator"])
def test_matrix_calls_keep_their_bits(name: str) -> None:
    with np.load("matrices.npz") as archive:
        stored = dict(archive)
    operands = [stored.pop(operand) for operand in ("u", "k", "x", "a", "b", "rho")]
    with tmesh.open_device(name, ENGINE) as device:
        calls = call_matrices(device, *operands)
    for key, released in stored.items():
        call, index = key.split()
        np.testing.assert_array_equal(calls[call][int(index)], released, key, strict=True)


def call_matrices(device, u, k, x, a, b, rho):
    return {
        "kron": [device.kron(a, b)],
        "conjugate": [device.conjugate(u, x)],
        "partial_trace": [device.partial_trace(x), device.partial_trace(x, keep=1)],
        "evolve": [*device.evolve(u, a, b), *device.evolve(k, a, b, weight=True)],
        "eigh": [*device.eigh(x), *device.eigh(a)],
        "eigvalsh": [device.eigvalsh(x)],
        "entropy": [*map(device.entropy, (rho, a)), device.entropy(rho, diagonal=True)],
    }


def test_relax_keeps_its_bits_in_a_batch() -> None:
    calls, results = zip(*map(read_relax, EXPECTED["relax"]), strict=True)
    with tmesh.open_device("model") as device:
        for reply, released in zip(device.run_relax_batch(calls), results, strict=True):
            check_relax_reply(reply, released)


def check_packets(execute: Callable[[Any, int], Any], build: int) -> None:
    """Send each stored request to `execute`, with the number of words that its reply had."""
    old, new = (digest.to_bytes(16, "little") for digest in (int(EXPECTED["build"], 16), build))
    for packet in PACKETS:
        request = np.frombuffer(bytes.fromhex(packet["request"]), "<u4").reshape(-1, 1)
        released = bytes.fromhex(packet["reply"]).replace(old, new)
        assert execute(request, len(released) // 4).tobytes() == released, packet["name"]


def test_the_engines_model_gives_the_released_replies() -> None:
    engine = EngineModel(core_config(ENGINE), digest=1)
    check_packets(lambda request, _: engine.execute(request), build=1)


@pytest.mark.slow
def test_the_gateware_gives_the_released_replies() -> None:
    with VerilatorDevice(ENGINE) as device:

        def execute(request: Any, answers: int) -> Any:
            return device._exchange(request, np.arange(len(request)) == len(request) - 1, answers)

        check_packets(execute, int(device.info.digest, 16))


@pytest.mark.long
def test_the_exported_engine_keeps_its_files_ports_and_registers() -> None:
    check_export(ENGINE, EXPECTED["verilog"])


def check_export(engine: str, released: Any) -> None:
    run_tmesh(f"verilog --config {engine} --folder ip")
    check_module(Path(f"ip/tmesh_{engine.replace('-', '_')}.v"), released)


def check_module(module: Path, released: Any) -> None:
    assert released["files"].keys() <= {path.name for path in module.parent.iterdir()}
    verilog, header = (module.with_suffix(end).read_text(encoding="utf-8") for end in (".v", ".h"))
    declared = re.findall(r"^  (input|output) (?:\[(\d+):0\] )?(\w+);", verilog, re.MULTILINE)
    ports = {name: [direction, int(top or 0) + 1] for direction, top, name in declared}
    assert ports == released["ports"]
    assert released["definitions"].items() <= set(re.findall(r"#define (\w+) (\w+)", header))


# Stored data


@pytest.mark.parametrize("file", EXPECTED["checkpoints"])
def test_released_checkpoints_continue_their_tracks_under_their_names(file: str) -> None:
    world, name, *times = EXPECTED["checkpoints"][file]
    verdict = Value.decode(bytes.fromhex(next(VALUES[n] for n in VALUES if world in n)["encoded"]))
    witnesses = len(verdict.result.poses)
    previous = tmesh.Fused(verdict, witnesses, {}, checkpoint=Path(file).read_bytes())
    assert follow_track(world, times, previous) == {name}


@pytest.mark.parametrize("name", REPORTS)
def test_released_checkpoints_and_reports_continue_a_track_together(name: str) -> None:
    in_value = bytes.fromhex(VALUES["mission 1044"]["checkpoint"])
    for checkpoint in {Path("checkpoints/mission.bin").read_bytes(), in_value}:
        fused = collapse_reports(REPORTS[name], checkpoint)
        check_tick(fused, TRUTH[name])
        assert fused.value.track == VALUES["mission 1044"]["track"]


@pytest.mark.parametrize("name", VALUES)
def test_released_values_keep_their_meaning(name: str) -> None:
    check_tracked_value(dict(VALUES[name]))


def check_tracked_value(released: dict[str, Any]) -> None:
    assert Value.decode(bytes.fromhex(released["encoded"])).track == released.pop("track")
    fields = released["value"] = dict(released["value"])
    fields["protection"] = {  # the record has each robot's levels as a list
        robot: dict(zip(("horizontal", "vertical", "heading"), levels, strict=True))
        for robot, levels in fields["protection"].items()
    }
    check_value(released)


@pytest.mark.parametrize("file", EXPECTED["certificates"])
def test_released_certificates_and_recordings_verify_whole(file: str) -> None:
    check_certificates(file, EXPECTED["certificates"][file])


def test_the_certificate_of_the_gossip_verifies_under_its_genesis() -> None:
    check_gossip_certificate(EXPECTED["digest of the run"])


def check_gossip_certificate(digest: str, scenario: str = "gossip") -> None:
    run = json.loads(Path(f"certificates/{scenario}.json").read_bytes())
    (answer,) = run["answers"]
    certificate = SlotCertificate.decode(bytes.fromhex(answer["certificate"]))
    certificate.verify(Genesis.decode(bytes.fromhex(run["genesis"])))
    assert certificate.verdict.digest.hex() == digest
    assert to_plain(certificate.verdict.result) == answer["value"]


@pytest.mark.slow_cases(slot=["site"])
@pytest.mark.parametrize("slot", ["frames", "site"])
def test_each_released_node_has_its_values_and_bounds_without_help_from_others(
    folders: list[Path], slot: str
) -> None:
    (certificate,) = EXPECTED["certificates"][f"certificates/{slot}.cert"]
    check_stored_nodes(folders, EXPECTED, certificate, [], {"where": 2}, exact=False)
