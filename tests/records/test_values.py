"""Stored values and messages keep their bytes and their meaning."""

import json

import numpy as np
import pytest

import tmesh
from tests.records.checks.records import check_stored_value
from tests.records.checks.votes import describe_verdict
from tests.records.releases import V4, V5, V6, V7, V8, V9, V11, each
from tmesh.consensus.teams.notice import build_head, decode_notice
from tmesh.consensus.teams.rounds import TeamRound
from tmesh.fusion import Value, check_report, encode_evidence
from tmesh.fusion.plain import describe_result, describe_value

NOTICES = V9.read("notices")


def check_encoded_value(released):
    value = Value.decode(bytes.fromhex(released["encoded"]))
    result = describe_value(value) | {"encoded": value.encoded.hex(), "digest": value.digest.hex()}
    check_stored_value(describe_result(value), released["value"])
    check_stored_value(result, {key: released[key] for key in released.keys() - {"value"}})


def check_checkpointed_value(released):
    value = Value.decode(bytes.fromhex(released["encoded"]))
    assert value.checkpoint.hex() == released.pop("checkpoint")
    for pair, covariance in released.pop("relative covariances").items():
        decoded = value.result.relative_covariance(*map(int, pair.split()))
        np.testing.assert_allclose(decoded, covariance, rtol=1e-9, atol=1e-15)
    check_encoded_value(released)


def check_tracked_value(released):
    assert Value.decode(bytes.fromhex(released["encoded"])).track == released.pop("track")
    fields = released["value"] = dict(released["value"])
    fields["protection"] = {  # the record has each robot's levels as a list
        robot: dict(zip(("horizontal", "vertical", "heading"), levels, strict=True))
        for robot, levels in fields["protection"].items()
    }
    check_checkpointed_value(released)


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


def check_inner_checkpoint(released):
    """Check a value whose record has its checkpoint only within the value's bytes."""
    checkpoint = (Value.decode(bytes.fromhex(released["encoded"])).checkpoint or b"").hex()
    assert checkpoint in released["encoded"]
    check_meaning(released | {"checkpoint": checkpoint})


#: The check for the form in which each record describes a value.
CHECKS = {
    V4: check_encoded_value,
    V5: check_checkpointed_value,
    V6: check_tracked_value,
    V7: check_meaning,
    V8: check_inner_checkpoint,
}


@each("name", {record: record.read("values") for record in CHECKS})
def test_a_value_keeps_its_meaning(record, name):
    CHECKS[record](dict(record.read("values")[name]))


def test_values_of_transactions_keep_their_meaning():
    for encoded, released in V11["values"].items():
        value = Value.decode(bytes.fromhex(encoded))
        assert (value.encoded.hex(), describe_verdict(value)) == (encoded, released)


def test_reports_of_transactions_keep_their_bytes():
    for name, belief, report in V11["reports"]:
        assert encode_evidence(tmesh.Transaction(name, belief), 0).hex() == report
    for report in V11["false reports"]:
        with pytest.raises(tmesh.InvalidInput):
            check_report(bytes.fromhex(report), 0, 4)


@pytest.mark.parametrize("name", NOTICES)
def test_released_notices_keep_their_fields_and_their_bytes(name):
    message, released = NOTICES[name]
    head = build_head(TeamRound(b"frames", 0))
    notice = decode_notice(bytes.fromhex(message)[len(head) :], teams=10)
    assert (head + notice.encode()).hex() == message
    fields = json.dumps({field: getattr(notice, field) for field in released}, default=bytes.hex)
    assert json.loads(fields) == released
