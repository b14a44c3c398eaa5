"""The stored data and results of 0.9.0 (0dec8ff3), the first with overlapping teams.

tests/released/0dec8ff3/README.md describes the record.
"""

import asyncio
import csv
import json
from pathlib import Path

import numpy as np
import pytest

import tmesh
from tests.compat.checks.commands import check_keys, run_for_answer, run_to_json
from tests.compat.checks.core import SMALL_ENGINE
from tests.compat.checks.exports import check_interface_and_bench
from tests.compat.checks.frames import MIN_SHARE, check_pinned_frames, read_mesh, to_rotations
from tests.compat.checks.nodes import ask_socket, move_to_free_ports, read_archive, run_nodes
from tests.compat.checks.records import (
    GROWTH,
    RELEASED,
    check_stored_value,
    enter_release,
    read_record,
)
from tests.compat.checks.values import (
    check_run_certificates,
    check_verified_frames,
    list_certificates,
    map_teams,
)
from tests.waiting import run_patiently
from tmesh.consensus.teams.glued_frames import GluedFrames
from tmesh.consensus.teams.notice import build_head, decode_notice
from tmesh.consensus.teams.rounds import TeamRound
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.node.members import Swarm

RECORD = RELEASED / "0dec8ff3"
EXPECTED, TRUTH, NOTICES, GLUED = read_record(RECORD, "expected", "truth", "notices", "glued")

#: The other pins have the bits of a retired method, so only the truth judges those gluings.
PINNED_GLUINGS = [call for call in EXPECTED["pinned glue"] if "testnet" in call or "two" in call]


@pytest.fixture(autouse=True)
def release(tmp_path, monkeypatch):
    enter_release(RECORD.name, tmp_path, monkeypatch)


def check_parts(parts, frames, truth, liars, released):
    """Check the agents' counts, and the honest agents' errors after aligning each part."""
    assert np.sum(parts == 0) >= MIN_SHARE * released["frames"]
    assert np.sum(parts >= 0) >= MIN_SHARE * released["in parts"]
    is_honest = ~np.isin(np.arange(len(parts)), liars)
    degrees = [0.0]  # the record's `rms` includes this zero, so that it exists without any frames
    for part in np.unique(parts[is_honest & (parts >= 0)]):
        agents = np.flatnonzero(is_honest & (parts == part))
        gauges = frames[agents].inv() * truth[agents]
        degrees.extend(np.degrees((gauges * gauges.mean().inv()).magnitude()))
    assert np.sqrt(np.mean(np.square(degrees))) <= GROWTH * released["rms"]
    assert max(degrees) <= GROWTH * released["worst"]


def check_found(name, found, released):
    liars = read_mesh(name, "liars") if name == "wall" else []
    check_parts(found.parts, found.local_frames, read_mesh(name, "truth"), liars, released)
    assert found.backed == released["backed"]
    assert (found.granted == (found.parts == 0)).all()
    assert found.frames[found.granted].approx_equal(found.local_frames[found.granted]).all()
    false = read_mesh(name, "false")
    assert found.kept[~false].sum() >= MIN_SHARE * released["true kept"]
    assert (~found.kept[false]).sum() >= MIN_SHARE * released["false pruned"]
    for field in released.keys() & {"parts", "reasons"}:  # only small meshes have them
        assert getattr(found, field).tolist() == released[field]


def check_glued(world, glued, released):
    """Check a gluing in its form as JSON. `world` is a key of truth.json."""
    truth, liars = TRUTH[world]
    parts = np.array(glued["parts"])
    check_parts(parts, to_rotations(glued["local_frames"]), to_rotations(truth), liars, released)
    assert glued["backed"] == released["backed"]
    assert parts.max() + 1 == released["number of parts"]
    assert sorted(set(glued["reasons"])) == released["reasons"]
    assert glued["omitted"] == dict(released["omitted"])
    if "rejected" in released:
        assert sorted(glued["rejected"]) == released["rejected"]
    if "sections" in released:
        for section, stored in zip(glued["sections"], released["sections"], strict=True):
            check_stored_value(section, stored)


def drop_sections(released):
    """Return a gluing's record for a new round, whose teams may certify other values."""
    return {key: value for key, value in released.items() if key != "sections"}


def call_glue(call):
    run, _, form = call.partition(", ")
    files = list_certificates(run)
    options = {}
    match form:
        case "resilience":
            options = {"resilience": 1}
        case "narrow":
            options = {"tolerance_degrees": 4, "number": 0, "resource": "frames", "device": "model"}
        case "two teams":
            files = files[:2]
        case "damaged":
            damaged = bytearray(files[0])
            damaged[-9] ^= 1
            files = [bytes(damaged), *files[1:], list_certificates("forked")[0]]
    return tmesh.glue(files, f"certificates/{run}/genesis.cbor", **options).to_dict()


# Results that stay


@pytest.mark.parametrize("call", EXPECTED["find_frames"])
def test_arrays_of_links_keep_their_parts_flags_and_reasons(call):
    name, *words = call.split(", ")
    options = {}
    for word in words:
        option, _, number = word.partition("=")
        options[option] = int(number) if number else read_mesh(name, option)
    found = tmesh.find_frames(read_mesh(name, "pairs"), read_mesh(name, "links"), **options)
    check_found(name, found, EXPECTED["find_frames"][call])


@pytest.mark.parametrize("name", EXPECTED["pinned frames"])
def test_frames_of_wide_meshes_keep_their_bits(name):
    check_pinned_frames(name, EXPECTED["pinned frames"][name])


@pytest.mark.parametrize("arguments", EXPECTED["tmesh fuse"])
def test_files_of_links_keep_their_keys_parts_and_frames(arguments):
    released = EXPECTED["tmesh fuse"][arguments]
    output = run_to_json(f"fuse {arguments} --output new.csv")
    (result,) = output["results"]
    assert result["backed"] == released["backed"]
    truth = read_mesh(Path(arguments.split()[0]).stem, "truth")
    agents = [*map(str, range(len(truth)))]
    parts = dict.fromkeys(result["value"], 0)
    frames = result["value"]
    if "resilience" in released:
        rows = [*csv.DictReader(Path("new.csv").read_text("utf-8").splitlines())]
        check_keys("fuse", {"json": output, "csv": rows})
        assert [row["part"] for row in rows] == released["part in the CSV"]
        for key in "resilience", "parts", "withheld":
            assert result[key] == released[key]
        parts = {agent: part for agent, part in result["parts"].items() if part is not None}
        frames = result["local_frames"]
    rotations = to_rotations([frames.get(agent) or [1, 0, 0, 0] for agent in agents])
    check_parts(
        np.array([parts.get(agent, -1) for agent in agents]), rotations, truth, [], released
    )


@pytest.mark.slow_cases(name=["verilator"])
@pytest.mark.parametrize("name", ["model", "verilator"])
def test_a_plan_keeps_its_bits_and_follows_overwritten_rotations(name):
    with np.load("sweeps.npz") as archive:
        stored = dict(archive)
    links = ColouredLinks(stored["pairs"], stored["rotations"], stored["colours"])
    with tmesh.open_core(name, SMALL_ENGINE) as device:
        plan = device.plan_sweeps(5, links)
        first = device.run_plan(plan, stored["qubits"], stored["couplings"])
        links.rotations[:] = links.rotations[::-1]
        second = device.run_plan(plan, first, stored["couplings"])
    assert [first.tolist(), second.tolist()] == EXPECTED["run_plan"]


@pytest.mark.parametrize("call", EXPECTED["glue"])
def test_glued_certificates_keep_their_frames_flags_and_reasons(call):
    check_glued(call.partition(", ")[0], call_glue(call), EXPECTED["glue"][call])


@pytest.mark.parametrize("arguments", EXPECTED["tmesh glue"])
def test_the_command_glue_keeps_its_keys_its_status_and_its_frames(arguments):
    released = EXPECTED["tmesh glue"][arguments]
    glued = run_for_answer(f"glue {arguments}", released["status"])
    check_glued("testnet" if "testnet" in arguments else "teams", glued, released)
    if released["sections"]:
        check_keys("glue", glued)


@pytest.mark.parametrize("call", PINNED_GLUINGS)
def test_glued_frames_keep_their_bits(call):
    glued = call_glue(call) if call in EXPECTED["glue"] else run_for_answer(f"glue {call}")
    assert glued["digest"] == EXPECTED["pinned glue"][call]


@pytest.mark.slow
@pytest.mark.parametrize(("run", "scenario"), [("teams", "teams"), ("forked", "forked.toml")])
def test_released_scenarios_keep_their_keys_and_write_certificates_that_glue(run, scenario):
    result = run_to_json(f"run {scenario} --device model --certificates new")
    if run == "teams":
        check_keys("run teams", result)
    check_glued(run, result["glued"], drop_sections(EXPECTED["glue"][run]))
    assert run_for_answer("glue new")["digest"] == result["glued"]["digest"]


@pytest.mark.slow
@pytest.mark.parametrize("name", EXPECTED["blocks"])
def test_an_export_keeps_its_interface_and_passes_its_released_bench(name):
    check_interface_and_bench(name, EXPECTED["blocks"][name])


# Stored data


@pytest.mark.parametrize("run", EXPECTED["runs"])
def test_the_certificates_of_a_run_verify_under_its_genesis(run):
    check_run_certificates(run, EXPECTED["runs"][run])


@pytest.mark.parametrize("file", EXPECTED["tmesh verify"])
def test_certificates_verify_across_a_change_of_members(file):
    check_verified_frames(file, EXPECTED["tmesh verify"][file])


@pytest.mark.parametrize("name", NOTICES)
def test_released_notices_keep_their_fields_and_their_bytes(name):
    message, released = NOTICES[name]
    head = build_head(TeamRound(b"frames", 0))
    notice = decode_notice(bytes.fromhex(message)[len(head) :], teams=10)
    assert (head + notice.encode()).hex() == message
    fields = json.dumps({field: getattr(notice, field) for field in released}, default=bytes.hex)
    assert json.loads(fields) == released


def check_stored_gluing(glued):
    fields = glued.to_dict()
    np.testing.assert_allclose(fields["local_frames"], GLUED["local_frames"], atol=1e-12)
    check_stored_value(fields, {key: GLUED[key] for key in GLUED.keys() - {"local_frames"}})
    check_glued("teams", fields, EXPECTED["glue"]["teams"])


def test_a_gluing_loads_whole_from_its_json():
    check_stored_gluing(GluedFrames.from_dict(GLUED))


def test_each_swarm_file_has_both_geneses_and_the_present_teams():
    for path in Path("swarm.json"), *Path("testnet").glob("*/swarm.json"):
        swarm = Swarm.load(path)
        assert sorted(genesis.id.hex() for genesis in swarm.geneses) == sorted(EXPECTED["swarms"])
        assert swarm.genesis.id.hex() == EXPECTED["swarms"][-1]
        assert map_teams(swarm.genesis) == EXPECTED["teams"]


@pytest.mark.parametrize("name", EXPECTED["agents"])
def test_a_node_finds_its_certificates_and_the_captured_team_in_its_own_files(name):
    move_to_free_ports()
    folder = Path("testnet", name)
    stored = sorted(read_archive(folder))

    async def check_node():
        async with run_nodes([folder]) as (node,):
            status = node.status()
            assert status["agent"] == EXPECTED["agents"][name]
            assert status["swarm"] == EXPECTED["swarms"][-1]
            assert status["certificates"] == len(stored)
            for number, released in enumerate(EXPECTED["node's glue"]):
                check_glued("testnet", (await node.glue(number)).to_dict(), released)

    for _ in range(2):  # the first start may rewrite files
        run_patiently(check_node())
    assert sorted(read_archive(folder)) == stored


@pytest.mark.slow
def test_the_six_nodes_certify_and_glue_a_new_round():
    """Agent 0 uses the commands, agent 1 the socket, and the others the library."""
    move_to_free_ports()
    folders = [
        Path("testnet", name) for name in sorted(EXPECTED["agents"], key=EXPECTED["agents"].get)
    ]
    truth = to_rotations(TRUTH["testnet"][0])
    links = [{j: truth[i] * truth[j].inv() for j in range(6) if j != i} for i in range(6)]
    typed, sent = (
        {j: link.as_quat(scalar_first=True).tolist() for j, link in own.items()}
        for own in links[:2]
    )
    words = " ".join(f"{j}={','.join(map(str, link))}" for j, link in typed.items())

    def run_command(arguments):
        return asyncio.to_thread(run_for_answer, f"node {arguments} --number 2")

    async def work():
        async with run_nodes(folders) as nodes:
            printed, answered, *results = await asyncio.gather(
                run_command(f"frames {folders[0]} {words}"),
                ask_socket(folders[1], "certify_frames", kind="frames", evidence=sent, number=2),
                *(node.certify_frames(tmesh.Frames(links[node.agent]), 2) for node in nodes[2:]),
            )
            check_keys("socket node frames", printed)
            check_keys("socket certify_frames", answered)
            for agent, result in enumerate([printed, answered, *(r.to_dict() for r in results)]):
                teams = {prefix for prefix, team in EXPECTED["teams"].items() if agent in team}
                assert result["certificates"].keys() == teams
            for node in nodes:
                while (await node.glue(2)).omitted:  # `run_nodes` limits this wait for the relay
                    await asyncio.sleep(0.02)
            gluings = [
                await run_command(f"glue {folders[0]}"),
                await ask_socket(folders[1], "glue", number=2),
                *[(await node.glue(2)).to_dict() for node in nodes[2:]],
            ]
            check_keys("socket node glue", gluings[0])
            check_keys("socket glue", gluings[1])
            check_keys("socket status", await ask_socket(folders[0], "status"))
            assert len({glued["digest"] for glued in gluings}) == 1
            check_glued("testnet", gluings[0], drop_sections(EXPECTED["node's glue"][0]))

    run_patiently(work())
