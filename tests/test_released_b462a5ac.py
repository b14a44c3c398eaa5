"""The two promises of test_released.py for 0.3.0 (b462a5ac), the first with maps and streams.

tests/released/b462a5ac/README.md describes the record.
"""

import asyncio
import contextlib
import importlib.util
import json
import os
import sys
import time
from collections.abc import AsyncIterator
from pathlib import Path
from subprocess import PIPE
from typing import Any

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.test_released import (
    ROOT,
    ask_socket,
    enter_release,
    keeps_name,
    move_to_free_ports,
    run_nodes,
    run_tmesh,
)
from tests.test_released_c4705b8 import (
    check_arguments_and_flags,
    check_keys,
    read_archive,
    read_outputs,
    run_fuse,
    run_scenario,
)
from tests.waiting import PATIENCE, run_patiently
from tmesh.consensus.finality import Certificate
from tmesh.formats import read_evidence
from tmesh.node.members import Swarm

RECORD = ROOT / "tests" / "released" / "b462a5ac"
SURFACE = json.loads((RECORD / "surface.json").read_bytes())
EXPECTED = json.loads((RECORD / "expected.json").read_bytes())

#: The record lets a newly fused place move this far.
METRES = 0.01

#: The record sets no bound on orientations. This turn moves a place 10 m away by `METRES`.
RADIANS = METRES / 10

#: The sightings of each node, as the control socket takes them.
SIGHTINGS = [EXPECTED["evidence"]] + [
    {
        "agents": {name: place for name, place in view.items() if name.isdigit()},
        "landmarks": {name: place for name, place in view.items() if not name.isdigit()},
    }
    for view in EXPECTED["views"]
]


@pytest.fixture(autouse=True)
def release(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    enter_release(RECORD.name, tmp_path, monkeypatch)
    # The users' programs call `python` and `tmesh`.
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent), prepend=os.pathsep)


@pytest.fixture
def folders() -> list[Path]:
    return move_to_free_ports()


def select(actual: Any, released: Any) -> Any:
    """Drop the keys that `released` lacks, at any depth, because additions are allowed."""
    if isinstance(released, dict):
        return {key: select(actual[key], value) for key, value in released.items()}
    if isinstance(released, list):
        return [select(*pair) for pair in zip(actual, released, strict=True)]
    return actual


def check_stored_value(value: Any, released: Any) -> None:
    """Check that each released field of a value is unchanged. Further fields are allowed."""
    assert ({key: value[key] for key in released} if isinstance(value, dict) else value) == released


def check_pose(pose: Any, released: Any) -> None:
    """Compare places, and the quaternions after them if the record has one."""
    assert np.linalg.norm(np.subtract(pose[:3], released[:3])) <= METRES, (pose, released)
    if len(released) > 3:  # the angle between two quaternions ignores the order of components
        turn = Rotation.from_quat(pose[3:]) * Rotation.from_quat(released[3:]).inv()
        assert turn.magnitude() <= RADIANS, (pose, released)


def check_poses(poses: dict[str, Any], released: dict[str, Any]) -> None:
    assert poses.keys() == released.keys()
    for name, pose in poses.items():
        check_pose(pose, released[name])


def check_map(result: Any, released: Any) -> None:
    """Check that a newly fused map has the released flags, and nearly the released poses."""
    value = dict(released["value"])
    for group in ("agents", "landmarks"):
        check_poses(result["value"][group], value.pop(group))
    facts = released | {"value": value}
    assert select(result, facts) == facts


# Programs


@pytest.mark.parametrize("names", ["documented names", "exported names"])
def test_released_names_take_their_released_arguments(names: str) -> None:
    check_names(SURFACE[names])


def check_names(names: dict[str, str | None]) -> None:
    entries = list(names.items())
    if not importlib.util.find_spec("cyclonedds"):  # the release's bridge needed this extra too
        entries = [entry for entry in entries if not entry[0].startswith("tmesh.node.ros.")]
    assert [entry for entry in entries if not keeps_name(*entry)] == []


def test_released_commands_take_their_arguments_and_flags_and_require_no_others() -> None:
    check_arguments_and_flags(SURFACE["commands"])


@pytest.mark.parametrize("arguments", EXPECTED["maps"])
def test_released_tables_fuse_to_their_released_maps(arguments: str) -> None:
    results = run_fuse(arguments, SURFACE)
    for result, released in zip(results, EXPECTED["maps"][arguments], strict=True):
        check_map(result, released)


@pytest.mark.parametrize("file", EXPECTED["tum"])
def test_released_tables_give_their_released_trajectories(file: str) -> None:
    (arguments,) = [each for each in EXPECTED["maps"] if f"--tum {Path(file).parts[0]}" in each]
    run_tmesh(f"fuse {arguments}")
    check_poses({f"{row[0]:g}": row[1:] for row in np.loadtxt(file)}, EXPECTED["tum"][file])


@pytest.mark.parametrize("arguments", EXPECTED["fuse"])
def test_released_tables_keep_their_bits_in_arithmetic_3(arguments: str) -> None:
    released = EXPECTED["fuse"][arguments]
    assert select(run_fuse(arguments, SURFACE), released) == released


@pytest.mark.parametrize("kind", EXPECTED["digests"])
def test_released_calls_keep_their_bits_in_arithmetic_3(kind: str) -> None:
    evidence = read_evidence(Path(f"evidence/{kind}.csv")).evidence
    for config, digest in EXPECTED["digests"][kind].items():
        assert tmesh.fuse(evidence, config=config).verdict.digest.hex() == digest


@pytest.mark.parametrize("released", EXPECTED["align_points"], ids=lambda row: str(row["call"]))
def test_aligned_points_keep_their_bits(released: Any) -> None:
    points, call = json.loads(Path("evidence/points.json").read_bytes()), released["call"]
    weights = points["weights"] if call["weighted"] else None
    with tmesh.open_device("model", call["config"]) as device:
        fit = device.align_points(points["a"], points["b"], weights)
    arrays = {"transform": fit.transform.as_matrix()[:, :3], "rms": fit.rms, "gap": fit.gap}
    bits = {name: " ".join(map(float.hex, array.flat)) for name, array in arrays.items()}
    assert bits == released["bits"]


def test_the_released_scenario_of_a_file_gives_its_map() -> None:
    result, released = run_scenario("map.toml", SURFACE), EXPECTED["map.toml"]
    check_keys("run map.toml", result, SURFACE)
    assert select(result, released["run"]) == released["run"]
    (answer,) = result["answers"]
    check_map(answer, released["answer"])


def test_the_released_scenario_of_a_site_is_right_despite_its_liar() -> None:
    released = EXPECTED["site.toml"]
    assert select(run_scenario("site.toml", SURFACE), released) == released


@pytest.mark.slow
def test_the_released_scenario_of_a_stream_certifies_its_ticks() -> None:
    result, released = run_scenario("stream.toml", SURFACE), EXPECTED["stream.toml"]
    check_keys("run stream.toml", result, SURFACE)
    assert select(result, released["run"]) == released["run"]
    assert result["backed"] >= released["least backed"]
    assert result["error"] <= released["most error"]


@pytest.mark.parametrize("name", SURFACE["shipped scenarios"])
def test_shipped_scenarios_keep_their_names(name: str) -> None:
    assert tmesh.Scenario.find(name).question.kind == "map"


@pytest.mark.slow
def test_the_released_campaign_runs_and_has_its_columns() -> None:
    run_tmesh("campaign campaign.toml --output runs.csv --json runs.json --workers 1")
    outputs = read_outputs("runs.json", "runs.csv")
    check_keys("campaign", outputs, SURFACE)
    assert [row["question.sensor"] for row in outputs["csv"]] == ["camera"]


@contextlib.asynccontextmanager
async def track(folder: Path, *updates: Any, **arguments: Any) -> AsyncIterator[AsyncIterator[Any]]:
    """Run the socket's `track` without today's client, and yield an iterator over its ticks."""
    reader, writer = await asyncio.open_unix_connection(folder / "control.sock")
    with contextlib.closing(writer):
        for line in ({"track": arguments}, *updates):
            writer.write(json.dumps(line).encode() + b"\n")
        assert "error" not in json.loads(await reader.readline())
        async with contextlib.aclosing(json.loads(line) async for line in reader) as lines:
            yield lines


@contextlib.asynccontextmanager
async def stream_evidence(
    folders: list[Path], kind: str, evidence: list[Any], hertz: float
) -> AsyncIterator[None]:
    """Let all nodes but the first stream their evidence in `where`."""
    stream = {"resource": "where", "hertz": hertz, "max_age": 60}
    async with contextlib.AsyncExitStack() as stack:
        for folder, seen in zip(folders[1:], evidence[1:], strict=True):
            update = {"kind": kind, "evidence": seen, "time": time.time()}
            await stack.enter_async_context(track(folder, update, **stream))
        yield


def stream_sightings(folders: list[Path]) -> contextlib.AbstractAsyncContextManager[None]:
    return stream_evidence(folders, "map", SIGHTINGS, EXPECTED["hertz"]["where"])


def test_nodes_stream_a_map_over_their_sockets(folders: list[Path]) -> None:
    stream = {"resource": "where", "hertz": EXPECTED["hertz"]["where"], "max_age": 60}
    evidence = {"kind": "map", "evidence": SIGHTINGS[0], "time": time.time()}

    async def work() -> None:
        async with (
            run_nodes(folders),
            stream_sightings(folders),
            track(folders[0], **stream, **evidence) as lines,
        ):
            missing = {"estimate", "final"}
            while missing:
                line = await anext(lines)
                # A tick may be dropped, or close before every robot has opened it.
                if line.get("value", {}).get("support", {}).get("landmarks") == {"pad": 4}:
                    stage = "final" if line["final"] else "estimate"
                    check_keys(f"socket track, {stage}", line, SURFACE)
                    check_map(line, EXPECTED["stream"])
                    missing.discard(stage)
            check_keys("socket status", await ask_socket(folders[0], "status"), SURFACE)

    run_patiently(work())


def test_socket_commands_take_each_released_argument(folders: list[Path]) -> None:
    quaternion = [1, 0, 0, 0]
    frames = tmesh.fuse(read_evidence(Path("evidence/frames.csv")).evidence).verdict.encoded.hex()
    forms = [
        {"kind": "attitude", "evidence": quaternion, "tolerance_degrees": 5, "frames": frames},
        {"kind": "frames", "evidence": {"1": quaternion}, "one_sided": True},
    ]
    options = {
        "believe": {"resource": "new", "max_age": 60, "numbers": [0, 1]},
        "track": {"resource": "new", "max_age": 60, "hertz": 5, "time": time.time()},
    }

    async def work() -> None:
        async with run_nodes(folders[:1]):
            for command, released in SURFACE["socket commands"].items():
                calls = [options[command] | form for form in forms]
                assert set(released.replace("=", "").split()) == set().union(*calls)
                for arguments in calls:
                    assert await ask_socket(folders[0], command, **arguments) == {}

    run_patiently(work())


async def run_program(command: str) -> list[Any]:
    """Run a program of the record in a new process, and parse each line of its output."""
    interpreter = "sh" if command.split()[0].endswith(".sh") else sys.executable
    words = f"programs/{command}".split()
    process = await asyncio.create_subprocess_exec(interpreter, *words, stdout=PIPE)
    try:
        output, _ = await asyncio.wait_for(process.communicate(), PATIENCE)
    finally:
        if process.returncode is None:
            process.kill()
            await process.wait()
    assert process.returncode == 0
    return [json.loads(line) for line in output.splitlines()]


@pytest.mark.slow
@pytest.mark.parametrize("command", EXPECTED["programs"])
def test_released_programs_print_their_released_results(command: str) -> None:
    (result,), released = asyncio.run(run_program(command)), EXPECTED["programs"][command]
    assert result.keys() == released.keys()
    for key, value in released.items():
        if key in ("flags", "left out", "support"):
            assert result[key] == value
        else:
            check_pose(result[key], value)


def find_bound(resource: str) -> int:
    """Return the highest tick that any released node may have signed in a stream."""
    return max(bounds[resource] for bounds in EXPECTED["bounds"].values())


@pytest.mark.slow
def test_the_released_program_streams_a_point_among_its_nodes(folders: list[Path]) -> None:
    (result,) = asyncio.run(run_program(f"node_stream.py {' '.join(map(str, folders))}"))
    assert result["value"] == [12, 4.5]
    assert result["number"] > find_bound("meet")


async def run_robot(program: str, folders: list[Path]) -> list[Any]:
    """Run a program as robot 0 of a streaming swarm. It records to new.ticks."""
    async with run_nodes(folders), stream_sightings(folders):
        return await run_program(f"{program} {folders[0]} new.ticks")


@pytest.mark.slow
def test_the_released_client_streams_and_records_a_map(folders: list[Path]) -> None:
    (result,) = run_patiently(run_robot("client_stream.py", folders))
    check_pose(result["pad"], EXPECTED["stream"]["value"]["landmarks"]["pad"])
    assert result["number"] > find_bound("where")
    assert result["number"] in [tick["number"] for tick in verify("new.ticks")]


@pytest.mark.slow
def test_the_released_shell_script_streams_and_verifies_a_map(folders: list[Path]) -> None:
    ticks = run_patiently(run_robot("track.sh", folders))
    assert min(tick["number"] for tick in ticks) > find_bound("where")
    best = max(ticks, key=lambda tick: tick["value"]["support"]["landmarks"].get("pad", 0))
    check_map(best, EXPECTED["stream"])


# Stored data


def verify(file: str) -> list[Any]:
    output = run_tmesh(f"verify {file} --swarm swarm.json --json")
    return [json.loads(line) for line in output.splitlines()]


@pytest.mark.parametrize("file", EXPECTED["certificates"])
def test_released_certificates_and_recordings_verify_whole(file: str) -> None:
    results, released = verify(file), EXPECTED["certificates"][file]
    assert select(results, released) == released
    assert [result["value"] for result in results] == [each["value"] for each in released]
    if f"verify {file}" in SURFACE["json"]:
        check_keys(f"verify {file}", results, SURFACE)


def test_each_released_node_has_its_map_and_bounds_without_help_from_others(
    folders: list[Path],
) -> None:
    (site,) = EXPECTED["certificates"]["certificates/map.cert"]
    check_stored_nodes(folders, EXPECTED, site, EXPECTED["open"]["nodes"], EXPECTED["hertz"])


def check_stored_nodes(
    folders: list[Path],
    expected: Any,
    site: Any,
    open_nodes: list[str],
    hertz: dict[str, float],
    exact: bool = True,
) -> None:
    """Start each node alone, and check its certificate `site`, its open slot and its bounds.

    Unless the record's bounds are `exact`, the nodes may have stored higher ones.
    """

    async def check_node(folder: Path, stored: list[bytes]) -> None:
        async with run_nodes([folder]) as (node,):
            status = node.status()
            assert (status["swarm"], status["certificates"]) == (expected["swarm"], len(stored))
            unfinished = ["yard"] if folder.name in open_nodes else []
            assert [row["decision"] for row in status["open"]] == unfinished
            reply = await ask_socket(folder, "final", resource=site["resource"])
            assert reply["verdict"] == site["verdict"]
            check_stored_value(reply["value"], site["value"])
            certificate = Certificate.decode(bytes.fromhex(reply["certificate"]))
            assert certificate.encoded in stored
            Swarm.load(Path("swarm.json")).verify(certificate)

    async def check_bounds(folder: Path) -> None:
        async with run_nodes([folder]) as (node,):
            for resource, bound in expected["bounds"][folder.name].items():
                with node.stream(resource, hertz[resource]) as stream:
                    stream.update(tmesh.Point([1, 2]))
                    number = (await anext(aiter(stream))).number
                    assert number == bound + 1 if exact else number > bound

    for folder in folders:
        stored = sorted(read_archive(folder))
        for _ in range(2):  # the first start may rewrite files
            run_patiently(check_node(folder, stored))
        if hertz:
            run_patiently(check_bounds(folder))
        assert sorted(read_archive(folder)) == stored


def test_released_nodes_finish_their_open_map_with_the_stored_sightings(
    folders: list[Path],
) -> None:
    """All calls abstain, so the map stems from the journals."""

    async def work() -> None:
        async with run_nodes(folders) as nodes:
            calls = (ask_socket(each, "decide", resource="yard", evidence=None) for each in folders)
            for reply in await asyncio.gather(*calls):
                check_map(reply, EXPECTED["open"]["result"])
            assert [node.status()["excluded"] for node in nodes] == [[]] * len(nodes)

    run_patiently(work())


@pytest.mark.parametrize("number", [2, 3])
def test_released_nodes_decide_a_map_with_their_stored_beliefs(
    folders: list[Path], number: int
) -> None:
    """The caller abstains, so the map stems from the other nodes' beliefs."""

    async def work() -> None:
        async with run_nodes(folders):
            slot = {"resource": "dock", "number": number}
            reply = await ask_socket(folders[0], "decide", evidence=None, **slot)
            check_keys("socket decide", reply, SURFACE)
            check_map(reply, EXPECTED["belief"])

    run_patiently(work())


@pytest.mark.parametrize(
    ("resource", "number"),
    [
        pytest.param("gate", 0, id="expired"),
        pytest.param("dock", 1, id="before its numbers"),
        pytest.param("dock", 4, id="after its numbers"),
    ],
)
def test_stored_beliefs_keep_their_limits(folders: list[Path], resource: str, number: int) -> None:
    """A node asks its user only if no belief applies."""

    async def work() -> None:
        async with run_nodes(folders) as nodes:
            # The open map ends first, or `questions` might announce that one.
            await asyncio.gather(*(node.decide("yard", None) for node in nodes))
            question = asyncio.create_task(ask_socket(folders[2], "questions"))
            await ask_socket(folders[2], "status")  # by now the node has also read `questions`
            slot = {"resource": resource, "number": number}
            decision = asyncio.create_task(
                ask_socket(folders[0], "decide", evidence="open", **slot)
            )
            assert select(await question, slot) == slot
            assert (await decision)["value"] == "open"

    run_patiently(work())
