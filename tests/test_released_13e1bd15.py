"""The stored data and results of 0.4.0 (13e1bd15), the first with trails.

tests/released/13e1bd15/README.md describes the record.
"""

import json
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import tmesh
from tests.compat.checks.commands import (
    check_campaign,
    check_keys,
    read_outputs,
    run_fuse,
    run_tmesh,
)
from tests.compat.checks.core import check_capacity
from tests.compat.checks.nodes import ask_socket, check_stored_nodes, move_to_free_ports, run_nodes
from tests.compat.checks.poses import (
    check_defaults,
    check_map,
    check_pose,
    fuse_plain,
    to_transform,
)
from tests.compat.checks.records import RELEASED, enter_release, read_record, select
from tests.compat.checks.relax import check_relax
from tests.compat.checks.values import check_certificates, check_encoded_value
from tests.waiting import run_patiently
from tmesh.fusion.plain import describe_value
from tmesh.fusion.section import collapse

RECORD = RELEASED / "13e1bd15"
EXPECTED, REPORTS, VALUES = read_record(RECORD, "expected", "reports", "values")


@pytest.fixture(autouse=True)
def release(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    enter_release(RECORD.name, tmp_path, monkeypatch)


@pytest.fixture
def folders() -> list[Path]:
    return move_to_free_ports()


def check_world(result: Any, world: str) -> None:
    released = EXPECTED["worlds"][world]
    assert {key: result[key] for key in released} == released
    check_map(result["value"], EXPECTED["truth"][world])


# Results that stay


@pytest.mark.parametrize("name", EXPECTED["defaults"])
def test_noise_models_keep_their_defaults(name: str) -> None:
    check_defaults(name, EXPECTED["defaults"][name])


@pytest.mark.parametrize("name", [name for name in EXPECTED["configs"] if name != "default"])
def test_released_configurations_keep_their_capacity(name: str) -> None:
    check_capacity(name, EXPECTED["configs"][name])


@pytest.mark.parametrize("world", EXPECTED["worlds"])
def test_trails_in_the_sockets_form_fuse_to_the_truth(world: str) -> None:
    check_world(fuse_plain(json.loads(Path(f"evidence/{world}.json").read_bytes())), world)


def test_the_socket_takes_the_snapshot_of_a_released_client() -> None:
    _, *others = json.loads(Path("evidence/anchored.json").read_bytes())
    check_world(fuse_plain([{"report": EXPECTED["report of the socket"]}, *others]), "anchored")


@pytest.mark.parametrize("arguments", EXPECTED["files"], ids=lambda words: words.split()[0])
def test_released_logs_fuse_to_the_truth(arguments: str) -> None:
    results, released = run_fuse(arguments), EXPECTED["files"][arguments]
    assert [result["group"] for result in results] == released["groups"]
    assert {key: results[-1][key] for key in released["last"]} == released["last"]
    truth = EXPECTED["truth"][released["truth"]]
    check_map(results[-1]["value"], truth, released["in world"])
    if "--tum ways" in arguments:
        check_keys("fuse", read_outputs("fused.json", "fused.csv"))
        for name, pose in truth["poses"].items():
            (file,) = Path("ways").glob(f"{name}.*")
            time, x, y, z, *vector, scalar = np.loadtxt(file, ndmin=2)[-1]
            assert time == truth["time"]
            check_pose(to_transform([x, y, z, scalar, *vector]), pose)


@pytest.mark.parametrize("file", EXPECTED["relax"])
def test_relax_keeps_its_bits(file: str) -> None:
    check_relax(file)


@pytest.mark.slow
@pytest.mark.parametrize("file", ["flight.toml", "stream.toml"])
def test_released_scenarios_give_their_released_results(file: str) -> None:
    run_tmesh(f"run {file} --json run.json")
    result = json.loads(Path("run.json").read_bytes())
    check_keys(f"run {file}", result)
    assert select(result, EXPECTED[file]) == EXPECTED[file]


# Stored data


def collapse_stored(name: str) -> Any:
    reports = dict(enumerate(map(bytes.fromhex, REPORTS[name])))
    with tmesh.open_core("model") as device:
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


@pytest.mark.parametrize("file", EXPECTED["certificates"])
def test_released_certificates_and_recordings_verify_whole(file: str) -> None:
    check_certificates(file, EXPECTED["certificates"][file])


@pytest.mark.slow
def test_the_released_campaign_opens_its_store_and_runs_again() -> None:
    check_campaign(EXPECTED)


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
            check_keys("socket decide", yard)
            check_world(yard, "air")
            dock = await ask_socket(folders[0], "decide", resource="dock", evidence=None)
            check_map(dock["value"], EXPECTED["truth"]["anchored"], absent="0")
            assert [node.status()["excluded"] for node in nodes] == [[]] * len(nodes)

    run_patiently(work())
