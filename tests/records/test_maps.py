"""The sightings of 0.3.0 give its maps: in tables, in scenarios and on its nodes."""

import asyncio
import json
import time
import tomllib
from pathlib import Path

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.records.checks.commands import check_keys, run_fuse, run_tmesh, run_to_json, upgrade
from tests.records.checks.nodes import ask_socket, run_nodes, stream_evidence, track
from tests.records.checks.records import select
from tests.records.releases import V3, inside
from tests.waiting import run_patiently
from tmesh_robots.units import find_units

#: The record lets a newly fused place move this far.
METRES = 0.01

#: The record sets no bound on orientations. This turn moves a place 10 m away by `METRES`.
RADIANS = METRES / 10

#: The sightings of each node, as the control socket takes them.
SIGHTINGS = [V3["evidence"]] + [
    {
        "agents": {name: place for name, place in view.items() if name.isdigit()},
        "landmarks": {name: place for name, place in view.items() if not name.isdigit()},
    }
    for view in V3["views"]
]


def check_pose(pose, released):
    """Compare places, and the quaternions after them if the record has one."""
    assert np.linalg.norm(np.subtract(pose[:3], released[:3])) <= METRES, (pose, released)
    if len(released) > 3:  # the angle between two quaternions ignores the order of components
        turn = Rotation.from_quat(pose[3:]) * Rotation.from_quat(released[3:]).inv()
        assert turn.magnitude() <= RADIANS, (pose, released)


def check_poses(poses, released):
    assert poses.keys() == released.keys()
    for name, pose in poses.items():
        check_pose(pose, released[name])


def check_map(result, released):
    """Check that a newly fused map has the released flags, and nearly the released poses."""
    value = dict(released["value"])
    for group in ("agents", "landmarks"):
        check_poses(result["value"][group], value.pop(group))
    facts = released | {"value": value}
    assert select(result, facts) == facts


def run_scenario(file):
    Path(file).write_text(upgrade(Path(file).read_text(encoding="utf-8")), encoding="utf-8")
    written = tomllib.loads(Path(file).read_text(encoding="utf-8"))
    result = run_to_json(f"run {file} --device model")
    assert (result["agents"], result["disagreements"]) == (written["agents"], 0)
    return result


@pytest.mark.parametrize("arguments", V3["maps"])
@inside(V3)
def test_released_tables_fuse_to_their_released_maps(arguments):
    results = run_fuse(arguments)
    for result, released in zip(results, V3["maps"][arguments], strict=True):
        check_map(result, released)


@pytest.mark.parametrize("file", V3["tum"])
@inside(V3)
def test_released_tables_give_their_released_trajectories(file):
    (arguments,) = [each for each in V3["maps"] if f"--tum {Path(file).parts[0]}" in each]
    run_tmesh(f"fuse {arguments}")
    check_poses({f"{row[0]:g}": row[1:] for row in np.loadtxt(file)}, V3["tum"][file])


@pytest.mark.parametrize("released", V3["align_points"], ids=lambda row: str(row["call"]))
@inside(V3)
def test_aligned_points_keep_their_bits(released):
    points, call = json.loads(Path("evidence/points.json").read_bytes()), released["call"]
    weights = points["weights"] if call["weighted"] else None
    with tmesh.open_core("model", "ecpix5-map") as device:
        fit = find_units(device).align_points(points["a"], points["b"], weights)
    arrays = {"transform": fit.transform.as_matrix()[:, :3], "rms": fit.rms, "gap": fit.gap}
    bits = {name: " ".join(map(float.hex, array.flat)) for name, array in arrays.items()}
    assert bits == released["bits"]


@inside(V3)
def test_the_released_scenario_of_a_file_gives_its_map():
    result, released = run_scenario("map.toml"), V3["map.toml"]
    check_keys("run map.toml", result)
    assert select(result, released["run"]) == released["run"]
    (answer,) = result["answers"]
    check_map(answer, released["answer"])


@inside(V3)
def test_the_released_scenario_of_a_site_is_right_despite_its_liar():
    released = V3["site.toml"]
    assert select(run_scenario("site.toml"), released) == released


@pytest.mark.slow
@inside(V3)
def test_the_released_scenario_of_a_stream_certifies_its_ticks():
    result, released = run_scenario("stream.toml"), V3["stream.toml"]
    check_keys("run stream.toml", result)
    assert select(result, released["run"]) == released["run"]
    assert result["backed"] >= released["least backed"]
    assert result["error"] <= released["most error"]


def stream_sightings(folders):
    return stream_evidence(folders, "map", SIGHTINGS, V3["hertz"]["where"])


@inside(V3)
def test_nodes_stream_a_map_over_their_sockets(folders):
    stream = {"resource": "where", "hertz": V3["hertz"]["where"], "max_age": 60}
    evidence = {"kind": "map", "evidence": SIGHTINGS[0], "time": time.time()}

    async def work():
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
                    check_map(line, V3["stream"])
                    missing.discard(stage)
            check_keys("socket status", await ask_socket(folders[0], "status"))

    run_patiently(work())


@inside(V3)
def test_released_nodes_finish_their_open_map_with_the_stored_sightings(folders):
    """All calls abstain, so the map stems from the journals."""

    async def work():
        async with run_nodes(folders) as nodes:
            calls = (ask_socket(each, "decide", resource="yard", evidence=None) for each in folders)
            for reply in await asyncio.gather(*calls):
                check_map(reply, V3["open"]["result"])
            assert [node.status()["excluded"] for node in nodes] == [[]] * len(nodes)

    run_patiently(work())


@pytest.mark.parametrize("number", [2, 3])
@inside(V3)
def test_released_nodes_decide_a_map_with_their_stored_beliefs(folders, number):
    """The caller abstains, so the map stems from the other nodes' beliefs."""

    async def work():
        async with run_nodes(folders):
            slot = {"resource": "dock", "number": number}
            reply = await ask_socket(folders[0], "decide", evidence=None, **slot)
            check_keys("socket decide", reply)
            check_map(reply, V3["belief"])

    run_patiently(work())
