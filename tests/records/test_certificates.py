"""Stored certificates, recordings and receipts verify, and say what they said."""

import json
from pathlib import Path

import pytest

from tests.records.checks.commands import check_keys, read_keys, run_for_answer, run_tmesh, verify
from tests.records.checks.frames import to_rotations
from tests.records.checks.gluings import list_certificates, map_teams
from tests.records.checks.records import check_nested, check_stored_value, select
from tests.records.checks.swarms import check_file
from tests.records.checks.votes import describe_verdict
from tests.records.releases import (
    MOVED,
    V1,
    V2,
    V3,
    V4,
    V5,
    V6,
    V7,
    V8,
    V9,
    V10,
    V11,
    V12,
    V13,
    V14,
    each,
    inside,
)
from tmesh.cli.main import main
from tmesh.consensus.finality import Certificate
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.sections.certificate import SlotCertificate
from tmesh.fusion.plain import describe_result
from tmesh.payments import Receipt


def check_first_line(file, released):
    assert run_tmesh(f"verify {file} --swarm testnet/0/swarm.json").splitlines()[0] == released


def check_under_own_swarm(file, case):
    swarm, released = case
    result = json.loads(run_tmesh(f"verify {file} --swarm {swarm} --json"))
    assert {key: result[key] for key in released} == released
    assert Certificate.decode(Path(file).read_bytes()).encoded == Path(file).read_bytes()
    if result["kind"] == "choice":
        check_keys("verify", result)


def check_certificates(file, certificates):
    for result, released in zip(verify(file), certificates, strict=True):
        assert select(result, released) == released
        check_stored_value(result["value"], released["value"])


def check_whole_values(file, released):
    results = verify(file)
    assert select(results, released) == released
    assert [result["value"] for result in results] == [stored["value"] for stored in released]
    if f"verify {file}" in read_keys():
        check_keys(f"verify {file}", results)


def check_verified_frames(file, record):
    answer = run_for_answer(f"verify {file} --swarm swarm.json")
    released = dict(record)
    assert len(answer["warnings"]) == len(released.pop("warnings"))  # their words may change
    for agent, quaternion in released["value"].items():
        assert answer["value"][agent] == pytest.approx(quaternion)
    assert answer["value"].keys() == released.pop("value").keys()
    check_stored_value(answer, released)


def check_any_kind(file, released):
    if released["kind"] == "frames":
        check_verified_frames(file, released)
        return
    (result,) = verify(file)
    result.pop("error", None)
    check_stored_value(result, released)


def check_in_swarms_folder(file, released):
    check_file(file, Path(file).parent.name + "/swarm.json", released)


def check_across_the_move(file, released):
    check_file(file, "testnet/r0/swarm.json", released)


def list_verified(record):
    swarms = record.expected.values()
    return {file: result for swarm in swarms for file, result in swarm["verified"].items()}


#: For each record, the check for its form, and what it says about each file.
FILES = {
    V1: (check_first_line, {"pad.cert": V1["certificate"]}),
    V2: (check_under_own_swarm, V2["certificates"]),
    V3: (check_whole_values, V3["certificates"]),
    **{record: (check_certificates, record["certificates"]) for record in (V4, V5, V6, V7)},
    **{record: (check_verified_frames, record["tmesh verify"]) for record in (V9, V10)},
    V11: (check_any_kind, V11["tmesh verify"]),
    **{record: (check_in_swarms_folder, list_verified(record)) for record in (V13, V14)},
    MOVED: (check_across_the_move, MOVED["verified"]),
}


@each("file", {record: files for record, (_, files) in FILES.items()})
def test_a_file_verifies_whole(record, file, copy):
    check, files = FILES[record]
    check(file, files[file])


@pytest.mark.parametrize("file", V12["receipts"])
@inside(V12)
def test_a_receipt_verifies_and_keeps_its_bytes(file):
    swarm_file, released = V12["receipts"][file]
    stored = Path(file).read_bytes()
    assert Receipt.decode(stored).encoded == stored
    answer = run_for_answer(f"verify {file} --swarm {swarm_file}")
    check_keys("verify", answer)
    check_nested(answer, released | {"receipt": stored.hex()})


@pytest.mark.parametrize("arguments", V12["tmesh verify"])
@inside(V12)
def test_the_command_verify_keeps_its_status_and_its_first_line(arguments, capsys):
    status = main(["verify", *json.loads(arguments)])
    first_line = capsys.readouterr().out.partition("\n")[0]
    released = V12["tmesh verify"][arguments]
    if "land drone 8" in arguments:  # a genuine commit of another name had the status 2
        released = [1, released[1]]
    assert [status, first_line] == released


def verify_run(scenario):
    """Verify the certificate in a run's JSON under its genesis. Return its value and its answer."""
    run = json.loads(Path(f"certificates/{scenario}.json").read_bytes())
    (answer,) = run["answers"]
    certificate = SlotCertificate.decode(bytes.fromhex(answer["certificate"]))
    certificate.verify(Genesis.decode(bytes.fromhex(run["genesis"])))
    return certificate.verdict, answer


@each("scenario", {V6: ["gossip"], V7: ["gossip"], V8: ["hypergraph"]})
def test_the_frames_of_a_run_verify_under_its_genesis(record, scenario, copy):
    value, answer = verify_run(scenario)
    assert value.digest.hex() == record["digest of the run"]
    assert describe_result(value) == answer["value"]


@inside(V11)
def test_the_transaction_of_a_run_verifies_under_its_genesis():
    value, _ = verify_run("run")
    assert describe_verdict(value) == V11["run"]


@each("run", {record: record["runs"] for record in (V9, V10, V11)})
def test_the_certificates_of_teams_verify_under_their_genesis(record, run, copy):
    released = record["runs"][run]
    encoded = Path("certificates", run, "genesis.cbor").read_bytes()
    genesis = Genesis.decode(encoded)
    assert genesis.encoded == encoded
    assert genesis.id.hex() == released["id"]
    assert map_teams(genesis) == released["teams"]
    for data, stored in zip(list_certificates(run), released["certificates"], strict=True):
        certificate = Certificate.decode(data)
        certificate.verify(genesis.keys)
        assert certificate.encoded == data
        assert certificate.slot.resource.decode() == stored["resource"]
        assert certificate.backed == stored["backed"]
        assert certificate.verdict.digest.hex() == stored["digest"]
        assert list(certificate.value) == stored["agents"]
        last_frame = certificate.value[stored["agents"][-1]]
        assert last_frame.approx_equal(to_rotations(stored["last frame"]))
