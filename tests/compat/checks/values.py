"""Checks that stored values and certificates keep their bytes and their meaning."""

import json
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from tests.compat.checks.commands import run_for_answer, verify
from tests.compat.checks.frames import to_rotations
from tests.compat.checks.records import check_stored_value, select
from tmesh.consensus.finality import Certificate
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.sections.certificate import SlotCertificate
from tmesh.fusion import Value
from tmesh.fusion.plain import describe_result, describe_value


def check_encoded_value(released: dict[str, Any]) -> None:
    value = Value.decode(bytes.fromhex(released["encoded"]))
    result = describe_value(value) | {"encoded": value.encoded.hex(), "digest": value.digest.hex()}
    check_stored_value(describe_result(value), released["value"])
    check_stored_value(result, {key: released[key] for key in released.keys() - {"value"}})


def check_certificates(file: str, certificates: list[Any]) -> None:
    for result, released in zip(verify(file), certificates, strict=True):
        assert select(result, released) == released
        check_stored_value(result["value"], released["value"])


def check_value(released: dict[str, Any]) -> None:
    value = Value.decode(bytes.fromhex(released["encoded"]))
    assert value.checkpoint.hex() == released.pop("checkpoint")
    for pair, covariance in released.pop("relative covariances").items():
        decoded = value.result.relative_covariance(*map(int, pair.split()))
        np.testing.assert_allclose(decoded, covariance, rtol=1e-9, atol=1e-15)
    check_encoded_value(released)


def check_tracked_value(released: dict[str, Any]) -> None:
    assert Value.decode(bytes.fromhex(released["encoded"])).track == released.pop("track")
    fields = released["value"] = dict(released["value"])
    fields["protection"] = {  # the record has each robot's levels as a list
        robot: dict(zip(("horizontal", "vertical", "heading"), levels, strict=True))
        for robot, levels in fields["protection"].items()
    }
    check_value(released)


def check_gossip_certificate(digest: str, scenario: str = "gossip") -> None:
    run = json.loads(Path(f"certificates/{scenario}.json").read_bytes())
    (answer,) = run["answers"]
    certificate = SlotCertificate.decode(bytes.fromhex(answer["certificate"]))
    certificate.verify(Genesis.decode(bytes.fromhex(run["genesis"])))
    assert certificate.verdict.digest.hex() == digest
    assert describe_result(certificate.verdict) == answer["value"]


def check_meaning(released):
    if released["kind"] == "trail":
        check_tracked_value(released | {"relative covariances": {}})
        return
    value = Value.decode(bytes.fromhex(released["encoded"]))
    assert value.digest.hex() == released["digest"]
    for flag in "backed", "contested", "ambiguous":
        assert getattr(value, flag) == released[flag]
    assert list(value.result or ()) == [agent for agent, *_ in released["frames"]]
    for agent, *quaternion in released["frames"]:
        assert abs(value.result[agent].as_quat(scalar_first=True) @ quaternion) == pytest.approx(1)


def map_teams(genesis):
    return {team.prefix: list(team.agents) for team in genesis.teams}


def check_run_certificates(run, released):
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


def check_verified_frames(file, record):
    answer = run_for_answer(f"verify {file} --swarm swarm.json")
    released = dict(record)
    assert len(answer["warnings"]) == len(released.pop("warnings"))  # their words may change
    for agent, quaternion in released["value"].items():
        assert answer["value"][agent] == pytest.approx(quaternion)
    assert answer["value"].keys() == released.pop("value").keys()
    check_stored_value(answer, released)


def list_certificates(run):
    return [path.read_bytes() for path in sorted(Path("certificates", run).glob("*.cert"))]
