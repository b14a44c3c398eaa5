"""The two promises of test_released.py for 0.5.0 (a4464efa), the first with tracking and anchors.

tests/released/a4464efa/README.md describes the record.
"""

import asyncio
import functools
import json
import operator
import time
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import numpy as np
import pytest

import tmesh
from tests.test_released import (
    ROOT,
    ask_socket,
    enter_release,
    move_to_free_ports,
    run_nodes,
    run_tmesh,
)
from tests.test_released_13e1bd15 import (
    check_capacity,
    check_certificates,
    check_defaults,
    check_encoded_value,
    check_map,
    check_position,
    check_relax,
    check_scenario_lines,
    fuse_plain,
    to_transform,
)
from tests.test_released_b462a5ac import (
    check_names,
    check_stored_nodes,
    run_program,
    select,
    stream_evidence,
    track,
    verify,
)
from tests.test_released_c4705b8 import check_arguments_and_flags, check_keys
from tests.waiting import run_patiently
from tmesh.consensus.streams import TickCertificate
from tmesh.fusion import Value, collapse
from tmesh.fusion.plain import describe_evidence, describe_value, parse_evidence
from tmesh.poses.trails.messages.encoded_map import TrailMap
from tmesh.simulation.poses.tracks import align_poses, split_errors

RECORD = ROOT / "tests" / "released" / "a4464efa"
SURFACE, EXPECTED, REPORTS, VALUES, CALIBRATION = (
    json.loads((RECORD / f"{name}.json").read_bytes())
    for name in ("surface", "expected", "reports", "values", "calibration")
)
TRUTH = EXPECTED["truth"]


@pytest.fixture(autouse=True)
def release(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    enter_release(RECORD.name, tmp_path, monkeypatch)


@pytest.fixture
def folders() -> list[Path]:
    return move_to_free_ports()


def read_trails(world: str, end: float) -> list[Any]:
    """Read each robot's trail up to the time `end`, in the form of the control socket."""
    trails = json.loads(Path(f"evidence/{world}.json").read_bytes())
    for trail in trails:
        for key in trail.keys() & {"odometry", "ranges", "heights"}:
            trail[key] = [row for row in trail[key] if row[0] <= end]
    return trails


def check_result(result: Any, truth: str, tracked: bool) -> None:
    flags = {"backed": True, "contested": False, "ambiguous": False, "reasons": {}}
    assert {key: result[key] for key in flags} == flags
    assert result["value"]["tracked"] == tracked
    check_map(result["value"], TRUTH[truth])


def check_levels(value: TrailMap, truth: Any) -> tuple[Any, Any]:
    """Check that the robots' levels cover their errors once the map fits the truth. Return both."""
    robots = [*map(int, truth["poses"])]
    assert value.protected == 1
    true = [to_transform(pose) for pose in truth["poses"].values()]
    ours, theirs = (
        np.array([[*pose.translation, pose.rotation.as_euler("ZYX")[0]] for pose in poses])
        for poses in ([value.poses[robot] for robot in robots], true)
    )
    errors = (ours if truth["anchored"] else align_poses(ours[None], theirs[None])[0]) - theirs
    errors[:, 3] = np.angle(np.exp(1j * errors[:, 3]))
    levels = np.array([value.protection[robot] for robot in robots])
    assert (split_errors(errors) <= levels).all()
    assert levels[:, 0].max() < truth.get("max level", 5)  # the robots are about that far apart
    return levels, errors


def check_track(world: str, times: list[int], fused: tmesh.Fused | None = None) -> None:
    """Fuse a world's trails at each of `times`, and continue from `fused` if it is given."""
    for end in times:
        fields = [{"kind": "trail", "evidence": trail} for trail in read_trails(world, end)]
        tracked = fused is not None
        fused = tmesh.fuse([*map(parse_evidence, fields)], faults=1, previous=fused)
        check_result(describe_value(fused.verdict), f"{world} {end}", tracked)
        check_levels(fused.value, TRUTH[f"{world} {end}"])


def run_to_json(arguments: str) -> Any:
    """Run a command, check its picture if it draws one, and return its JSON."""
    run_tmesh(f"{arguments} --json result.json")
    if picture := arguments.partition("--picture ")[2]:
        assert ElementTree.parse(picture.split()[0]).getroot().tag.endswith("svg")
    return json.loads(Path("result.json").read_bytes())


def check_yard(arguments: str) -> None:
    """Fuse the log of the yard, and compare its last map with the truth."""
    document, truth = run_to_json(f"fuse {arguments}"), TRUTH["yard"]
    check_keys("fuse", document, SURFACE)
    last = document["results"][-1]
    assert select(last, EXPECTED["last result"]) == EXPECTED["last result"]
    if "numbered.csv" in arguments:  # this table calls the anchors 10 to 13
        anchors = {str(number): at for number, at in enumerate(truth["landmarks"].values(), 10)}
        truth = truth | {"landmarks": anchors}
    check_map(last["value"], truth)


# Programs


@pytest.mark.parametrize("names", ["documented names", "exported names"])
def test_released_names_take_their_released_arguments(names: str) -> None:
    check_names(SURFACE[names])


def test_released_commands_take_their_arguments_and_flags_and_require_no_others() -> None:
    check_arguments_and_flags(SURFACE["commands"])


@pytest.mark.parametrize("name", EXPECTED["defaults"])
def test_noise_models_keep_their_defaults(name: str) -> None:
    check_defaults(name, EXPECTED["defaults"][name])


@pytest.mark.parametrize("name", EXPECTED["configs"])
def test_released_configurations_keep_their_capacity(name: str) -> None:
    check_capacity(name, EXPECTED["configs"][name])


@pytest.mark.parametrize("file", EXPECTED["relax"])
def test_relax_keeps_its_bits_with_any_number_of_lanes(file: str) -> None:
    for config in (None, tmesh.CoreConfig(**EXPECTED["own config"])):
        check_relax(file, config)


@pytest.mark.parametrize("world", EXPECTED["times"])
def test_trails_in_the_sockets_form_track_the_truth(world: str) -> None:
    check_track(world, EXPECTED["times"][world])


def test_a_trail_tells_when_its_odometry_jumped() -> None:
    *_, last = read_trails("anchors", EXPECTED["times"]["anchors"][0])
    trail = parse_evidence({"kind": "trail", "evidence": last})
    assert isinstance(trail, tmesh.Trail)
    assert trail.reset_time == pytest.approx(EXPECTED["jump"])


def test_the_socket_takes_the_snapshot_of_a_released_client() -> None:
    _, *others = read_trails("anchors", 1039)
    result = fuse_plain([{"report": EXPECTED["report of the socket"]}, *others])
    check_result(result, "anchors 1039", tracked=False)


@pytest.mark.long
@pytest.mark.parametrize(
    "arguments",
    [
        pytest.param(words, id=str(index), marks=[pytest.mark.slow] * (0 < index < 4))
        for index, words in enumerate(EXPECTED["files"])
    ],
)
def test_released_logs_fuse_to_the_truth(arguments: str) -> None:
    check_yard(f"{arguments} {EXPECTED['noise']}")


def test_posed_targets_are_agents_or_landmarks_as_the_flag_says() -> None:
    for role in ("agents", "landmarks"):
        (result,) = run_to_json(f"fuse evidence/posed.csv --posed-targets {role}")["results"]
        assert ("echo" in result["value"]["landmarks"]) == (role == "landmarks")


@pytest.mark.long
def test_calibration_finds_the_scales_and_the_noise_of_the_released_log() -> None:
    document = run_to_json(f"fuse {EXPECTED['calibrate']['log']} --calibrate")
    check_keys("fuse --calibrate", document, SURFACE)
    for key, (least, most) in EXPECTED["calibrate"]["bounds"].items():
        estimate = functools.reduce(operator.getitem, key.split("."), document["calibration"])
        assert least <= estimate <= most, key


@pytest.mark.parametrize("lines", SURFACE["scenario values"])
def test_scenarios_take_each_released_value(lines: str) -> None:
    check_scenario_lines(f"hertz = 1\n{lines}")


@pytest.mark.long
@pytest.mark.parametrize("arguments", EXPECTED["runs"], ids=lambda words: words.split()[0])
def test_released_missions_give_their_released_results(arguments: str) -> None:
    result, released = run_to_json(f"run {arguments}"), EXPECTED["runs"][arguments]
    check_keys("run of a mission", result, SURFACE)
    assert select(result, released["figures"]) == released["figures"]
    assert result["logbook"]["published"] >= released["least published"]


@pytest.mark.long
@pytest.mark.parametrize("command", EXPECTED["programs"], ids=lambda words: words.split()[0])
def test_released_programs_print_their_released_results(command: str) -> None:
    (result,), released = asyncio.run(run_program(command)), dict(EXPECTED["programs"][command])
    check_position(result.pop("position"), released.pop("position"))
    assert result == released


@pytest.mark.slow
def test_the_released_client_streams_and_records_its_trail(folders: list[Path]) -> None:
    """The trails end before the formation, in which a new stream would find no poses."""
    trails = read_trails("mission", 1029)
    Path("evidence/mission.json").write_text(json.dumps(trails), encoding="utf-8")

    async def work() -> list[Any]:
        async with run_nodes(folders), stream_evidence(folders, "trail", trails, hertz=2):
            return await run_program(f"client_stream.py {folders[0]} new.ticks")

    (result,) = run_patiently(work())
    observer, _, other, _ = TRUTH["mission 1029"]["poses"].values()
    check_position(result["position"], to_transform(observer).inv().apply(other[:3]))
    assert result["shape"] == [4, 4]
    assert result["number"] > EXPECTED["bounds"]["0"]["where"]
    assert result["number"] in [tick["number"] for tick in verify("new.ticks")]


@pytest.mark.slow
def test_the_socket_tracks_under_its_released_keys(folders: list[Path]) -> None:
    check_socket_track(folders, SURFACE, TRUTH["mission 1029"])


def check_socket_track(folders: list[Path], surface: Any, truth: Any) -> None:
    """Stream the start of the mission, and check the keys and the map of both stages of a tick."""
    trails = read_trails("mission", 1029)
    update = {"kind": "trail", "evidence": trails[0], "time": time.time()}

    async def work() -> None:
        async with (
            run_nodes(folders),
            stream_evidence(folders, "trail", trails, hertz=2),
            track(folders[0], update, resource="where", hertz=2, max_age=60) as lines,
        ):
            missing = {"estimate", "final"}
            while missing:
                line = await anext(lines)
                # A tick may be dropped, or close before every robot has opened it.
                if line.get("backed") and len(line["value"]["corrections"]) == len(trails):
                    stage = "final" if line["final"] else "estimate"
                    check_keys(f"socket track, {stage}", line, surface)
                    check_map(line["value"], truth)
                    missing.discard(stage)

    run_patiently(work())


# Stored data


def collapse_reports(stored: list[str], checkpoint: bytes | None) -> tmesh.Fused:
    reports = dict(enumerate(map(bytes.fromhex, stored)))
    with tmesh.open_device("model") as device:
        return collapse(reports, len(reports), 1, device, checkpoint=checkpoint)


@pytest.mark.parametrize("world", EXPECTED["times"])
def test_released_reports_acquire_and_track_the_truth(world: str) -> None:
    checkpoint = b""
    for name in (name for name in REPORTS if name.startswith(world)):
        fused = collapse_reports(REPORTS[name], checkpoint)
        check_result(describe_value(fused.verdict), name, tracked=bool(checkpoint))
        checkpoint = fused.checkpoint


@pytest.mark.parametrize("file", EXPECTED["checkpoints"])
def test_released_checkpoints_continue_their_tracks(file: str) -> None:
    world, *times = EXPECTED["checkpoints"][file]
    verdict = Value.decode(bytes.fromhex(next(VALUES[n] for n in VALUES if world in n)["encoded"]))
    witnesses = len(verdict.result.poses)
    previous = tmesh.Fused(verdict, witnesses, {}, checkpoint=Path(file).read_bytes())
    check_track(world, times, previous)


def test_released_checkpoints_and_reports_continue_a_track_together() -> None:
    in_value = bytes.fromhex(VALUES["mission 1064"]["checkpoint"])
    for checkpoint in (Path("checkpoints/mission.bin").read_bytes(), in_value):
        verdict = collapse_reports(REPORTS["mission 1069"], checkpoint).verdict
        check_result(describe_value(verdict), "mission 1069", tracked=True)
        check_levels(verdict.result, TRUTH["mission 1069"])


@pytest.mark.parametrize("name", VALUES)
def test_released_values_keep_their_meaning(name: str) -> None:
    check_value(dict(VALUES[name]))


def check_value(released: dict[str, Any]) -> None:
    value = Value.decode(bytes.fromhex(released["encoded"]))
    assert value.checkpoint.hex() == released.pop("checkpoint")
    for pair, covariance in released.pop("relative covariances").items():
        decoded = value.result.relative_covariance(*map(int, pair.split()))
        np.testing.assert_allclose(decoded, covariance, rtol=1e-9, atol=1e-15)
    check_encoded_value(released)


def test_the_released_calibration_still_fits_its_log() -> None:
    check_yard(f"{EXPECTED['calibrate']['log']} {CALIBRATION['options']}")
    sensor, drift = tmesh.Sensor(**CALIBRATION["sensor"]), tmesh.Drift(**CALIBRATION["drift"])
    names: dict[str, Any] = {"tmesh": tmesh}
    exec(CALIBRATION["python"], names)
    trails = names["trail"], tmesh.Trail(sensor, drift=drift, step=CALIBRATION["step"], flat=True)
    for trail in trails:
        trail.add_odometry(0, (0, 0, 0))
    assert describe_evidence(trails[0]) == describe_evidence(trails[1])


@pytest.mark.parametrize("file", EXPECTED["certificates"])
def test_released_certificates_and_recordings_verify_whole(file: str) -> None:
    check_certificates(file, EXPECTED["certificates"][file])


def test_the_released_recording_keeps_its_checkpoints() -> None:
    lines = Path("certificates/where.ticks").read_text(encoding="utf-8").split()
    checkpoints = [TickCertificate.decode(bytes.fromhex(line)).verdict.checkpoint for line in lines]
    assert [*map(len, checkpoints)] == EXPECTED["checkpoint bytes"]
    verdict = collapse_reports(REPORTS["mission 1069"], checkpoints[-1]).verdict
    check_result(describe_value(verdict), "mission 1069", tracked=True)


def test_each_released_node_has_its_map_and_bounds_without_help_from_others(
    folders: list[Path],
) -> None:
    (site,) = EXPECTED["certificates"]["certificates/site.cert"]
    check_stored_nodes(folders, EXPECTED, site, EXPECTED["open"], {"where": 2})


def test_released_nodes_decide_with_their_stored_trails(folders: list[Path]) -> None:
    """The callers abstain, so the maps stem from journals and beliefs."""

    async def work() -> None:
        async with run_nodes(folders) as nodes:
            yard = await ask_socket(folders[1], "decide", resource="yard", evidence=None)
            check_result(yard, "anchors 1039", tracked=False)
            dock = await ask_socket(folders[0], "decide", resource="dock", evidence=None)
            check_map(dock["value"], TRUTH["anchors 1039"], absent="0")
            assert [node.status()["excluded"] for node in nodes] == [[]] * len(nodes)

    run_patiently(work())
