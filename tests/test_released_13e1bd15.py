"""The two promises of test_released.py for 0.4.0 (13e1bd15), the first with trails.

tests/released/13e1bd15/README.md describes the record.
"""

import asyncio
import json
import tomllib
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from scipy.spatial.transform import RigidTransform, Rotation

import tmesh
from tests.test_released import (
    ROOT,
    ask_socket,
    enter_release,
    move_to_free_ports,
    run_nodes,
    run_tmesh,
)
from tests.test_released_b462a5ac import (
    check_names,
    check_stored_nodes,
    check_stored_value,
    run_program,
    select,
    stream_evidence,
    verify,
)
from tests.test_released_c4705b8 import (
    check_arguments_and_flags,
    check_campaign,
    check_keys,
    read_outputs,
    run_fuse,
)
from tests.waiting import run_patiently
from tmesh.core.relax import commands as operands
from tmesh.core.relax.golden.relax import relax
from tmesh.fusion.plain import describe_value, parse_evidence, to_plain
from tmesh.fusion.section import collapse
from tmesh.fusion.value import Value

RECORD = ROOT / "tests" / "released" / "13e1bd15"
SURFACE, EXPECTED, REPORTS, VALUES, AIR = (
    json.loads((RECORD / f"{name}.json").read_bytes())
    for name in ("surface", "expected", "reports", "values", "evidence/air")
)

#: The record lets a newly fused pose lie this far from the truth.
METRES, DEGREES = 0.3, 4


@pytest.fixture(autouse=True)
def release(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    enter_release(RECORD.name, tmp_path, monkeypatch)


@pytest.fixture
def folders() -> list[Path]:
    return move_to_free_ports()


def to_transform(pose: Any) -> RigidTransform:
    return RigidTransform.from_components(pose[:3], Rotation.from_quat(pose[3:], scalar_first=True))


def check_position(position: Any, truth: Any) -> None:
    assert np.linalg.norm(np.subtract(position, truth), axis=-1).max() <= METRES, (position, truth)


def check_pose(pose: RigidTransform, truth: Any) -> None:
    check_position(pose.translation, truth[:3])
    assert np.degrees((pose.inv() * to_transform(truth)).rotation.magnitude()) <= DEGREES


def check_map(value: Any, truth: Any, in_world: bool = False, absent: str = "") -> None:
    """Compare a map with the truth, after aligning its first robot if its frame is arbitrary."""
    names = [name for name in truth["poses"] if name != absent]
    assert value["anchored"] == truth["anchored"]
    assert value["times"] == dict.fromkeys(names, truth["time"])
    frame = RigidTransform.identity()
    if not (in_world or truth["anchored"]):
        first = names[0]
        frame = to_transform(truth["poses"][first]) * to_transform(value["agents"][first]).inv()
    for name in names:
        corrected = to_transform(value["corrections"][name]) * to_transform(truth["odometry"][name])
        for pose in (to_transform(value["agents"][name]), corrected):
            check_pose(frame * pose, truth["poses"][name])
        assert np.shape(value["covariances"][name]) == (4, 4)
    assert value["landmarks"].keys() == truth["landmarks"].keys()
    for name, position in truth["landmarks"].items():
        check_position(frame.apply(value["landmarks"][name]), position)


def check_world(result: Any, world: str) -> None:
    released = EXPECTED["worlds"][world]
    assert {key: result[key] for key in released} == released
    check_map(result["value"], EXPECTED["truth"][world])


def fuse_plain(trails: list[Any]) -> Any:
    """Fuse trails that have the form of the control socket."""
    evidence = [parse_evidence({"kind": "trail", "evidence": trail}) for trail in trails]
    return describe_value(tmesh.fuse(evidence).verdict)


# Programs


@pytest.mark.parametrize("names", ["documented names", "exported names"])
def test_released_names_take_their_released_arguments(names: str) -> None:
    check_names(SURFACE[names])


def test_released_commands_take_their_arguments_and_flags_and_require_no_others() -> None:
    check_arguments_and_flags(SURFACE["commands"])


@pytest.mark.parametrize("name", EXPECTED["defaults"])
def test_noise_models_keep_their_defaults(name: str) -> None:
    check_defaults(name, EXPECTED["defaults"][name])


def check_defaults(name: str, released: dict[str, Any]) -> None:
    model = getattr(tmesh, name)()
    assert {key: getattr(model, key) for key in released} == released


@pytest.mark.parametrize("name", EXPECTED["configs"])
def test_released_configurations_keep_their_capacity(name: str) -> None:
    check_capacity(name, EXPECTED["configs"][name])


def check_capacity(config: str, released: dict[str, int]) -> None:
    with tmesh.open_device("model", config) as device:
        for key, capacity in released.items():
            assert getattr(device.config, key) >= capacity


@pytest.mark.parametrize("world", EXPECTED["worlds"])
def test_trails_in_the_sockets_form_fuse_to_the_truth(world: str) -> None:
    check_world(fuse_plain(json.loads(Path(f"evidence/{world}.json").read_bytes())), world)


def test_the_socket_takes_the_snapshot_of_a_released_client() -> None:
    _, *others = json.loads(Path("evidence/anchored.json").read_bytes())
    check_world(fuse_plain([{"report": EXPECTED["report of the socket"]}, *others]), "anchored")


@pytest.mark.parametrize("arguments", EXPECTED["files"], ids=lambda words: words.split()[0])
def test_released_logs_fuse_to_the_truth(arguments: str) -> None:
    results, released = run_fuse(arguments, SURFACE), EXPECTED["files"][arguments]
    assert [result["group"] for result in results] == released["groups"]
    assert {key: results[-1][key] for key in released["last"]} == released["last"]
    truth = EXPECTED["truth"][released["truth"]]
    check_map(results[-1]["value"], truth, released["in world"])
    if "--tum ways" in arguments:
        check_keys("fuse", read_outputs("fused.json", "fused.csv"), SURFACE)
        for name, pose in truth["poses"].items():
            (file,) = Path("ways").glob(f"{name}.*")
            time, x, y, z, *vector, scalar = np.loadtxt(file, ndmin=2)[-1]
            assert time == truth["time"]
            check_pose(to_transform([x, y, z, scalar, *vector]), pose)


@pytest.mark.parametrize("file", EXPECTED["relax"])
def test_relax_keeps_its_bits(file: str) -> None:
    check_relax(file)


def read_relax(file: str) -> tuple[operands.RelaxCall, dict[str, Any]]:
    """Return a stored call, and the file's arrays, which include its results."""
    with np.load(file) as archive:
        stored = dict(archive)
    *tables, schedule = (stored[name] for name in ("BODY", "LINK", "ROW", "SWEEP"))
    arguments = operands.Framework(*tables), stored["start"], stored["silenced"], schedule
    noisy, seed = bool(stored["noisy"]), int(stored.get("seed", 0))
    exempt = stored.get("exempt", np.zeros(len(stored["LINK"]), np.bool_))
    return operands.RelaxCall(*arguments, noisy, seed, exempt), stored


def check_relax_reply(reply: operands.RelaxReply, stored: dict[str, Any]) -> None:
    for name in ("coordinates", "losses", "saturated"):
        np.testing.assert_array_equal(getattr(reply, name), stored[name])


def check_relax(file: str, config: tmesh.CoreConfig | None = None) -> None:
    """Run stored operands on the golden model and on `model`, and compare the results' bits."""
    call, stored = read_relax(file)
    *arguments, noisy, seed, exempt = call[:7]
    with tmesh.open_device("model", config) as device:
        fast = device.run_relax(*arguments, noisy=noisy, seed=seed, exempt=exempt)
    for reply in (relax(*arguments, noisy & ~exempt, seed), fast):
        check_relax_reply(reply, stored)


@pytest.mark.parametrize("lines", SURFACE["scenario values"])
def test_scenarios_take_each_released_value(lines: str) -> None:
    check_scenario_lines(lines)


def check_scenario_lines(lines: str) -> None:
    text = f'agents = 8\nquestion.kind = "trail"\n{lines}'
    assert tmesh.Scenario(**tomllib.loads(text)).question.kind == "trail"


@pytest.mark.slow
@pytest.mark.parametrize("file", ["flight.toml", "stream.toml"])
def test_released_scenarios_give_their_released_results(file: str) -> None:
    run_tmesh(f"run {file} --json run.json")
    result = json.loads(Path("run.json").read_bytes())
    check_keys(f"run {file}", result, SURFACE)
    assert select(result, EXPECTED[file]) == EXPECTED[file]


@pytest.mark.long
def test_the_released_program_fuses_its_trails() -> None:
    (result,), released = asyncio.run(run_program("fuse.py")), EXPECTED["programs"]["fuse.py"]
    check_position(result["place"], released["place"])
    assert (result["shape"], result["lost"]) == (released["shape"], released["lost"])


@pytest.mark.long
def test_the_released_program_replays_its_log() -> None:
    command = "replay.py evidence/floor.csv"
    (path,) = asyncio.run(run_program(command))
    check_position(path, EXPECTED["programs"][command])


async def run_robot(command: str, folders: list[Path]) -> list[Any]:
    """Run a program as robot 0 of a swarm that streams its trails."""
    async with run_nodes(folders), stream_evidence(folders, "trail", AIR, hertz=1):
        return await run_program(command)


@pytest.mark.long
def test_the_released_client_streams_and_records_its_trail(folders: list[Path]) -> None:
    (result,) = run_patiently(run_robot(f"client_stream.py {folders[0]} new.ticks", folders))
    check_position([result["slot"], result["tick"]], EXPECTED["truth"]["air"]["poses"]["2"][:3])
    assert result["number"] > EXPECTED["bounds"]["0"]["where"]
    assert result["number"] in [tick["number"] for tick in verify("new.ticks")]


@pytest.mark.slow
def test_the_released_program_appends_rows_over_the_socket(folders: list[Path]) -> None:
    lines = run_patiently(run_robot(f"socket_stream.py {folders[0]}", folders))
    for stage, line in zip(("estimate", "final"), lines, strict=True):
        check_keys(f"socket track, {stage}", line, SURFACE)
        check_world(line, "air")


# Stored data


def collapse_stored(name: str) -> Any:
    reports = dict(enumerate(map(bytes.fromhex, REPORTS[name])))
    with tmesh.open_device("model") as device:
        return describe_value(collapse(reports, len(reports), 1, device).verdict)


@pytest.mark.parametrize("world", EXPECTED["worlds"])
def test_released_reports_fuse_to_the_truth(world: str) -> None:
    check_world(collapse_stored(world), world)


def test_released_sightings_of_one_tags_pose_link_their_authors() -> None:
    poses = collapse_stored("tag")["value"]["agents"]
    assert [len(pose) for pose in poses.values()] == [7] * len(REPORTS["tag"])


@pytest.mark.parametrize("name", VALUES)
def test_released_values_keep_their_meaning(name: str) -> None:
    check_encoded_value(VALUES[name])


def check_encoded_value(released: dict[str, Any]) -> None:
    value = Value.decode(bytes.fromhex(released["encoded"]))
    result = describe_value(value) | {"encoded": value.encoded.hex(), "digest": value.digest.hex()}
    check_stored_value(to_plain(value.result), released["value"])
    check_stored_value(result, {key: released[key] for key in released.keys() - {"value"}})


@pytest.mark.parametrize("file", EXPECTED["certificates"])
def test_released_certificates_and_recordings_verify_whole(file: str) -> None:
    check_certificates(file, EXPECTED["certificates"][file])


def check_certificates(file: str, certificates: list[Any]) -> None:
    for result, released in zip(verify(file), certificates, strict=True):
        assert select(result, released) == released
        check_stored_value(result["value"], released["value"])


@pytest.mark.slow
def test_the_released_campaign_opens_its_store_and_runs_again() -> None:
    check_campaign(EXPECTED, SURFACE)


def test_each_released_node_has_its_map_and_bounds_without_help_from_others(
    folders: list[Path],
) -> None:
    (site,) = EXPECTED["certificates"]["certificates/site.cert"]
    check_stored_nodes(folders, EXPECTED, site, list(map(str, EXPECTED["open"])), {"where": 1})


def test_released_nodes_decide_with_their_stored_trails(folders: list[Path]) -> None:
    """The callers abstain, so the maps stem from journals and beliefs."""

    async def work() -> None:
        async with run_nodes(folders) as nodes:
            yard = await ask_socket(folders[1], "decide", resource="yard", evidence=None)
            check_keys("socket decide", yard, SURFACE)
            check_world(yard, "air")
            dock = await ask_socket(folders[0], "decide", resource="dock", evidence=None)
            check_map(dock["value"], EXPECTED["truth"]["anchored"], absent="0")
            assert [node.status()["excluded"] for node in nodes] == [[]] * len(nodes)

    run_patiently(work())
