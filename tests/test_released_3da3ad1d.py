"""The stored data and results of 0.10.0 (3da3ad1d), the first with arithmetic 5.

tests/released/3da3ad1d/README.md describes the record.
"""

import asyncio
import dataclasses
import functools
import json
from pathlib import Path

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.compat.checks.commands import run_for_answer, run_tmesh, run_to_json
from tests.compat.checks.core import SMALL_ENGINE, to_words
from tests.compat.checks.exports import check_interface_and_bench
from tests.compat.checks.frames import to_rotations
from tests.compat.checks.nodes import move_to_free_ports, run_nodes
from tests.compat.checks.records import (
    RELEASED,
    enter_release,
    hash_values,
    read_record,
)
from tests.compat.checks.values import check_run_certificates, check_verified_frames, map_teams
from tests.waiting import run_patiently
from tmesh.consensus.finality import Certificate
from tmesh.core.config import core_config
from tmesh.core.devices.golden_engine import EngineModel
from tmesh.core.tensor.golden import instructions, sized_jacobi
from tmesh.fusion import Value, collapse, encode_evidence
from tmesh.node.members import Swarm
from tmesh.node.storage import records

RECORD = RELEASED / "3da3ad1d"
EXPECTED, PINS, REQUESTS, PACKETS = read_record(RECORD, "expected", "pins", "requests", "packets")

#: CI checks every seventh mesh, and `make long` the others.
LONG_MESHES = [name for number, name in enumerate(PINS) if number % 7]


@pytest.fixture
def release(tmp_path, monkeypatch):
    enter_release(RECORD.name, tmp_path, monkeypatch)


@dataclasses.dataclass
class Mesh:
    agents: int
    tolerance: float
    one_sided: bool
    rows: np.ndarray
    rotations: Rotation

    def list_evidence(self):
        links = [{} for _ in range(self.agents)]
        for (i, j, is_single, _), rotation in zip(self.rows.tolist(), self.rotations, strict=True):
            links[i][j] = rotation
            if not is_single:
                links[j][i] = rotation.inv()
        return [tmesh.Frames(own, self.tolerance, self.one_sided) if own else None for own in links]


@functools.cache
def read_meshes():
    with np.load(RECORD / "meshes.npz") as archive:
        stored = dict(archive)
    meshes = {}
    start = 0
    for name, sizes in zip(stored["names"], stored["sizes"].tolist(), strict=True):
        count, agents, hundredths, one_sided = sizes
        rows = stored["rows"].T[start : start + count]
        rotations = to_rotations(stored["quaternions"].T[start : start + count].astype(float))
        meshes[name] = Mesh(agents, hundredths / 100, bool(one_sided), rows, rotations)
        start += count
    return meshes


def pin_fusion(mesh):
    fused = tmesh.fuse(mesh.list_evidence())
    findings = hash_values(sorted(fused.pruned), sorted(fused.withheld.items()), fused.backed)
    return [fused.verdict.digest.hex()[:16], findings]


def pin_arrays(mesh, option=None):
    """Return the first two pins of `find_frames`. The third depends on SciPy's version."""
    values = {
        "weights": mesh.rows[:, 3],
        "resilience": 1,
        "trusted": np.arange(len(mesh.rows)) == 0,
    }
    found = tmesh.find_frames(
        mesh.rows[:, :2],
        mesh.rotations,
        tolerance_degrees=mesh.tolerance,
        **({option: values[option]} if option else {}),
    )
    frames = [each.as_quat(scalar_first=True) for each in (found.frames, found.local_frames)]
    rounded = np.rint(np.vstack(frames) * 2**20).astype(int)
    return [
        hash_values(found.parts, found.kept, found.reasons, found.ambiguous, found.settled),
        hash_values([max(row.tolist(), (-row).tolist()) for row in rounded]),
    ]


def check_request(device, released):
    program = [
        getattr(instructions, name)(*(np.array(x) if isinstance(x, list) else x for x in arguments))
        for name, *arguments in released["program"]
    ]
    arrays = (np.array(released[key]) for key in ("qubits", "rotations", "links"))
    try:
        reply = device.run_request(instructions.LoopRequest(*arrays, program))
    except tmesh.NotSupported:
        assert released["may fall back"]
        assert device.connection
        return
    assert released["reply"] == {
        "qubits": hash_values(reply.qubits),
        "residuals": hash_values(reply.residuals),
        "steps": reply.steps,
        "saturations": reply.saturations,
    }


# Results that stay


@pytest.mark.long_cases(name=LONG_MESHES)
@pytest.mark.parametrize("name", PINS)
def test_frames_keep_their_bits(name):
    for call, pins in PINS[name].items():
        function, arithmetic, *option = call.split()
        if arithmetic == "5":  # the present method
            compute_pins = pin_fusion if function == "fuse" else pin_arrays
            assert compute_pins(read_meshes()[name], *option) == pins[:2], call


@pytest.mark.long_cases(device_name=["verilator"])
@pytest.mark.parametrize("device_name", ["model", "verilator"])
def test_a_nodes_collapse_and_released_requests_keep_their_bits(device_name):
    with tmesh.open_core(device_name, SMALL_ENGINE) as device:
        for name in EXPECTED["on engines"]:
            mesh = read_meshes()[name]
            reports = {i: encode_evidence(own, i) for i, own in enumerate(mesh.list_evidence())}
            fused = collapse(reports, mesh.agents, (mesh.agents - 1) // 3, device)
            value = fused.verdict
            if value.unchecked:  # that release had no such flag, and called the frames backed
                value = Value.decode(b"\5\1" + value.encoded[2:-1])
            assert value.digest.hex()[:16] == PINS[name]["fuse 5"][0]
        for request in REQUESTS.values():
            check_request(device, request)


@pytest.mark.long_cases(size=range(4, 9))
@pytest.mark.parametrize("size", range(2, 9))
def test_spectra_of_any_size_keep_their_bits(size):
    with np.load(RECORD / "matrices.npz") as archive:
        matrices = archive[str(size)]
    for f in range(8, 21):
        for vectors in True, False:
            spectrum = sized_jacobi.eigh(matrices >> 20 - f, f, vectors=vectors)
            pin = EXPECTED["eigh"][f"n={size} f={f} vectors={json.dumps(vectors)}"]
            assert hash_values(spectrum.values, spectrum.vectors, spectrum.saturated) == pin


@pytest.mark.parametrize("arguments", EXPECTED["tmesh fuse"])
def test_a_file_of_links_keeps_its_digest(arguments, release):
    (result,) = run_to_json(f"fuse {arguments}")["results"]
    assert result["digest"] == EXPECTED["tmesh fuse"][arguments]


@pytest.mark.parametrize("arguments", EXPECTED["tmesh glue"])
def test_stored_rounds_glue_and_contest_no_firm_overlap(arguments, release):
    """The stored digests are those of a fault: the release contested overlaps in which over f = 3
    agents agree. The record of 87078b20 pins the corrected gluing.
    """
    glued, released = run_for_answer(f"glue {arguments}"), EXPECTED["tmesh glue"][arguments]
    ties = [["team0/", "team2/"]] if "ring" in arguments else []  # two agents against two
    assert (glued["backed"], glued["contested"]) == (released["backed"], ties)
    if "--resilience" not in arguments:
        assert not np.delete(glued["parts"], [8, 9]).any()  # the two turned agents


def test_the_released_graph_gives_the_released_team(release):
    released = Swarm.load(Path("swarm.json")).genesis
    Path("swarm.json").unlink()
    cards = " ".join(map(str, sorted(Path("testnet").glob("*/member.json"))))
    run_tmesh(f"genesis {cards} --links graph.json")
    genesis = Swarm.load(Path("swarm.json")).genesis
    assert map_teams(genesis) == map_teams(released)
    assert genesis.sections.arithmetic == 5


@pytest.mark.long
@pytest.mark.parametrize("name", EXPECTED["blocks"])
def test_an_export_keeps_its_interface_and_passes_its_released_bench(name, release):
    check_interface_and_bench(name, EXPECTED["blocks"][name])


# Stored data


@pytest.mark.parametrize("config", PACKETS)
def test_released_packets_keep_their_replies(config):
    model = EngineModel(core_config(config))
    for command, packet, reply in PACKETS[config]["packets"]:
        words = to_words(packet, PACKETS[config]["link"])
        assert model.execute(words).tobytes().hex() == reply, command


@pytest.mark.parametrize("run", EXPECTED["runs"])
def test_the_certificates_of_a_run_verify_under_its_genesis(run, release):
    check_run_certificates(run, EXPECTED["runs"][run])


@pytest.mark.parametrize("file", EXPECTED["tmesh verify"])
def test_the_certificates_of_nodes_verify(file, release):
    check_verified_frames(file, EXPECTED["tmesh verify"][file])


@pytest.mark.parametrize("name", EXPECTED["journals"])
def test_a_journal_keeps_its_records(name, release):
    (path,) = Path("testnet", name).glob("*.journal")
    stored = [record.hex() for record in records.stored(path)]
    assert hash_values(stored) == EXPECTED["journals"][name]


@pytest.mark.slow
def test_the_nodes_know_their_old_round_alone_and_certify_a_new_one_together(release):
    move_to_free_ports()
    folders = sorted(Path("testnet").iterdir())
    evidence = read_meshes()[EXPECTED["on nodes"]].list_evidence()
    stored = Certificate.decode(Path("certificates/round0.cert").read_bytes())

    async def work():
        for folder in folders:
            async with run_nodes([folder]) as (node,):
                assert node.status()["swarm"] == EXPECTED["swarm"]
                old = await node.certify_frames(evidence[node.agent], 0)
                assert list(old.already_decided) == ["team0/"]
                assert old.certificates["team0/"].verdict == stored.verdict
        async with run_nodes(folders) as nodes:
            calls = (node.certify_frames(evidence[node.agent], 2) for node in nodes)
            for new in await asyncio.gather(*calls):
                digest = new.certificates["team0/"].verdict.digest
                assert digest.hex()[:16] == PINS[EXPECTED["on nodes"]]["fuse 5"][0]

    run_patiently(work())
