"""The stored data and results of 0.3.0 (b462a5ac), the first with maps and streams.

tests/released/b462a5ac/README.md describes the record.
"""

import asyncio
import contextlib
import json
import time
import tomllib
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.compat.checks.commands import (
    check_fused_table,
    check_keys,
    read_keys,
    read_outputs,
    run_fuse,
    run_tmesh,
    run_to_json,
    verify,
)
from tests.compat.checks.nodes import (
    ask_socket,
    check_stored_nodes,
    move_to_free_ports,
    run_nodes,
    stream_evidence,
    track,
)
from tests.compat.checks.records import RELEASED, enter_release, read_record, select
from tests.waiting import run_patiently
from tmesh.formats import read_evidence
from tmesh_robots.units import find_units

RECORD = RELEASED / "b462a5ac"
(EXPECTED,) = read_record(RECORD, "expected")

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


@pytest.fixture
def folders() -> list[Path]:
    return move_to_free_ports()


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


def run_scenario(file: str) -> Any:
    written = tomllib.loads(Path(file).read_text(encoding="utf-8"))
    result = run_to_json(f"run {file} --device model")
    assert (result["agents"], result["disagreements"]) == (written["agents"], 0)
    return result


# Results that stay


@pytest.mark.parametrize("arguments", EXPECTED["maps"])
def test_released_tables_fuse_to_their_released_maps(arguments: str) -> None:
    results = run_fuse(arguments)
    for result, released in zip(results, EXPECTED["maps"][arguments], strict=True):
        check_map(result, released)


@pytest.mark.parametrize("file", EXPECTED["tum"])
def test_released_tables_give_their_released_trajectories(file: str) -> None:
    (arguments,) = [each for each in EXPECTED["maps"] if f"--tum {Path(file).parts[0]}" in each]
    run_tmesh(f"fuse {arguments}")
    check_poses({f"{row[0]:g}": row[1:] for row in np.loadtxt(file)}, EXPECTED["tum"][file])


@pytest.mark.parametrize("arguments", EXPECTED["fuse"])
def test_released_tables_keep_their_findings_and_bits(arguments: str) -> None:
    words = arguments.removesuffix(" --arithmetic 3")
    check_fused_table(words, EXPECTED["fuse"][arguments], retired={"frames", "graph"})


@pytest.mark.parametrize("kind", [kind for kind in EXPECTED["digests"] if kind != "frames"])
def test_released_calls_keep_their_bits(kind: str) -> None:
    evidence = read_evidence(Path(f"evidence/{kind}.csv")).evidence
    for config, digest in EXPECTED["digests"][kind].items():
        assert tmesh.fuse(evidence, config=config).verdict.digest.hex() == digest


@pytest.mark.parametrize("released", EXPECTED["align_points"], ids=lambda row: str(row["call"]))
def test_aligned_points_keep_their_bits(released: Any) -> None:
    points, call = json.loads(Path("evidence/points.json").read_bytes()), released["call"]
    weights = points["weights"] if call["weighted"] else None
    with tmesh.open_core("model", "ecpix5-map") as device:
        fit = find_units(device).align_points(points["a"], points["b"], weights)
    arrays = {"transform": fit.transform.as_matrix()[:, :3], "rms": fit.rms, "gap": fit.gap}
    bits = {name: " ".join(map(float.hex, array.flat)) for name, array in arrays.items()}
    assert bits == released["bits"]


def test_the_released_scenario_of_a_file_gives_its_map() -> None:
    result, released = run_scenario("map.toml"), EXPECTED["map.toml"]
    check_keys("run map.toml", result)
    assert select(result, released["run"]) == released["run"]
    (answer,) = result["answers"]
    check_map(answer, released["answer"])


def test_the_released_scenario_of_a_site_is_right_despite_its_liar() -> None:
    released = EXPECTED["site.toml"]
    assert select(run_scenario("site.toml"), released) == released


@pytest.mark.slow
def test_the_released_scenario_of_a_stream_certifies_its_ticks() -> None:
    result, released = run_scenario("stream.toml"), EXPECTED["stream.toml"]
    check_keys("run stream.toml", result)
    assert select(result, released["run"]) == released["run"]
    assert result["backed"] >= released["least backed"]
    assert result["error"] <= released["most error"]


@pytest.mark.slow
def test_the_released_campaign_runs_and_has_its_columns() -> None:
    run_tmesh("campaign campaign.toml --output runs.csv --json runs.json --workers 1")
    outputs = read_outputs("runs.json", "runs.csv")
    check_keys("campaign", outputs)
    assert [row["question.sensor"] for row in outputs["csv"]] == ["camera"]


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
                    check_keys(f"socket track, {stage}", line)
                    check_map(line, EXPECTED["stream"])
                    missing.discard(stage)
            check_keys("socket status", await ask_socket(folders[0], "status"))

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
            for command, arguments in options.items():
                for form in forms:
                    assert await ask_socket(folders[0], command, **arguments, **form) == {}

    run_patiently(work())


# Stored data


@pytest.mark.parametrize("file", EXPECTED["certificates"])
def test_released_certificates_and_recordings_verify_whole(file: str) -> None:
    results, released = verify(file), EXPECTED["certificates"][file]
    assert select(results, released) == released
    assert [result["value"] for result in results] == [each["value"] for each in released]
    if f"verify {file}" in read_keys():
        check_keys(f"verify {file}", results)


def test_each_released_node_has_its_map_and_bounds_without_help_from_others(
    folders: list[Path],
) -> None:
    (site,) = EXPECTED["certificates"]["certificates/map.cert"]
    check_stored_nodes(folders, EXPECTED, site, EXPECTED["open"]["nodes"], EXPECTED["hertz"])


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
            check_keys("socket decide", reply)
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
            await ask_socket(folders[2], "decide", evidence="open", **slot)  # a second witness
            assert (await decision)["value"] == "open"

    run_patiently(work())
