"""The stored data and results of 0.5.0 (a4464efa), the first with tracking and anchors.

tests/released/a4464efa/README.md describes the record.
"""

import functools
import operator
from pathlib import Path
from typing import Any

import pytest

import tmesh
from tests.compat.checks.commands import check_keys, run_to_json
from tests.compat.checks.core import check_capacity
from tests.compat.checks.nodes import ask_socket, check_stored_nodes, move_to_free_ports, run_nodes
from tests.compat.checks.poses import (
    check_defaults,
    check_levels,
    check_map,
    check_socket_track,
    collapse_reports,
    fuse_plain,
    read_trails,
)
from tests.compat.checks.records import RELEASED, enter_release, read_record, select
from tests.compat.checks.relax import check_relax
from tests.compat.checks.values import check_certificates, check_value
from tests.waiting import run_patiently
from tmesh.consensus.streams import TickCertificate
from tmesh.fusion import Value
from tmesh.fusion.plain import describe_evidence, describe_value, parse_evidence

RECORD = RELEASED / "a4464efa"
EXPECTED, REPORTS, VALUES, CALIBRATION = read_record(
    RECORD, "expected", "reports", "values", "calibration"
)
TRUTH = EXPECTED["truth"]


@pytest.fixture(autouse=True)
def release(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    enter_release(RECORD.name, tmp_path, monkeypatch)


@pytest.fixture
def folders() -> list[Path]:
    return move_to_free_ports()


def check_result(result: Any, truth: str, tracked: bool) -> None:
    flags = {"backed": True, "contested": False, "ambiguous": False, "reasons": {}}
    assert {key: result[key] for key in flags} == flags
    assert result["value"]["tracked"] == tracked
    check_map(result["value"], TRUTH[truth])


def check_track(world: str, times: list[int], fused: tmesh.Fused | None = None) -> None:
    """Fuse a world's trails at each of `times`, and continue from `fused` if it is given."""
    for end in times:
        fields = [{"kind": "trail", "evidence": trail} for trail in read_trails(world, end)]
        tracked = fused is not None
        fused = tmesh.fuse([*map(parse_evidence, fields)], faults=1, previous=fused)
        check_result(describe_value(fused.verdict), f"{world} {end}", tracked)
        check_levels(fused.value, TRUTH[f"{world} {end}"])


def check_yard(arguments: str) -> None:
    """Fuse the log of the yard, and compare its last map with the truth."""
    # These robots also drive sideways, so their travel does not tell the unit of the table's yaw.
    angles = "--angles radians" if "odometry.csv" in arguments else ""
    document, truth = run_to_json(f"fuse {arguments} {angles}"), TRUTH["yard"]
    check_keys("fuse", document)
    last = document["results"][-1]
    assert select(last, EXPECTED["last result"]) == EXPECTED["last result"]
    if "numbered.csv" in arguments:  # this table calls the anchors 10 to 13
        anchors = {str(number): at for number, at in enumerate(truth["landmarks"].values(), 10)}
        truth = truth | {"landmarks": anchors}
    check_map(last["value"], truth)


# Results that stay


@pytest.mark.parametrize("name", EXPECTED["defaults"])
def test_noise_models_keep_their_defaults(name: str) -> None:
    check_defaults(name, EXPECTED["defaults"][name])


@pytest.mark.parametrize("name", EXPECTED["configs"])
def test_released_configurations_keep_their_capacity(name: str) -> None:
    check_capacity(name, EXPECTED["configs"][name])


@pytest.mark.parametrize("file", EXPECTED["relax"])
def test_relax_keeps_its_bits_with_any_number_of_lanes(file: str) -> None:
    own = {key: size for key, size in EXPECTED["own config"].items() if key.startswith("relax")}
    for config in (None, tmesh.CoreConfig(**own)):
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
    document = run_to_json(f"fuse {EXPECTED['calibrate']['log']} --angles radians --calibrate")
    check_keys("fuse --calibrate", document)
    for key, (least, most) in EXPECTED["calibrate"]["bounds"].items():
        estimate = functools.reduce(operator.getitem, key.split("."), document["calibration"])
        assert least <= estimate <= most, key


@pytest.mark.long
@pytest.mark.parametrize("arguments", EXPECTED["runs"], ids=lambda words: words.split()[0])
def test_released_missions_give_their_released_results(arguments: str) -> None:
    result, released = run_to_json(f"run {arguments}"), EXPECTED["runs"][arguments]
    check_keys("run of a mission", result)
    assert select(result, released["figures"]) == released["figures"]
    assert result["logbook"]["published"] >= released["least published"]


@pytest.mark.slow
def test_the_socket_tracks_under_its_released_keys(folders: list[Path]) -> None:
    check_socket_track(folders, TRUTH["mission 1029"])


# Stored data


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
