"""The stored certificates of teams glue to the released frames."""

import numpy as np
import pytest

import tmesh
from tests.records.checks.commands import check_keys, run_for_answer
from tests.records.checks.gluings import check_glued, list_certificates
from tests.records.checks.records import check_stored_value
from tests.records.releases import V9, V10, V11, V12, each, inside
from tmesh.consensus.teams.glued_frames import GluedFrames

GLUED = V9.read("glued")

#: The other pins have the bits of a retired method, so only the truth judges those gluings.
PINNED_GLUINGS = [call for call in V9["pinned glue"] if "testnet" in call or "two" in call]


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


@pytest.mark.parametrize("call", V9["glue"])
@inside(V9)
def test_glued_certificates_keep_their_frames_flags_and_reasons(call):
    check_glued(call.partition(", ")[0], call_glue(call), V9["glue"][call])


@pytest.mark.parametrize("arguments", V9["tmesh glue"])
@inside(V9)
def test_the_command_glue_keeps_its_keys_its_status_and_its_frames(arguments):
    released = V9["tmesh glue"][arguments]
    glued = run_for_answer(f"glue {arguments}", released["status"])
    check_glued("testnet" if "testnet" in arguments else "teams", glued, released)
    if released["sections"]:
        check_keys("glue", glued)


@pytest.mark.parametrize("call", PINNED_GLUINGS)
@inside(V9)
def test_a_gluing_keeps_its_digest(call):
    glued = call_glue(call) if call in V9["glue"] else run_for_answer(f"glue {call}")
    assert glued["digest"] == V9["pinned glue"][call]


@pytest.mark.parametrize("arguments", V10["tmesh glue"])
@inside(V10)
def test_stored_rounds_glue_and_contest_no_firm_overlap(arguments):
    """The stored digests are those of a fault: the release contested overlaps in which over f = 3
    agents agree. The record of 87078b20 pins the corrected gluing.
    """
    glued, released = run_for_answer(f"glue {arguments}"), V10["tmesh glue"][arguments]
    ties = [["team0/", "team2/"]] if "ring" in arguments else []  # two agents against two
    assert (glued["backed"], glued["contested"]) == (released["backed"], ties)
    if "--resilience" not in arguments:
        assert not np.delete(glued["parts"], [8, 9]).any()  # the two turned agents


@each("arguments", {V11: V11["tmesh glue"], V12: ["certificates/overlap", "certificates/corridor"]})
def test_a_gluing_keeps_its_bits_and_its_reasons(record, arguments, copy):
    glued = run_for_answer(f"glue {arguments}")
    glued["reasons"] = sorted(set(glued["reasons"]))
    check_stored_value(glued, record["tmesh glue"][arguments])


def test_a_gluing_loads_whole_from_its_json():
    fields = GluedFrames.from_dict(GLUED).to_dict()
    np.testing.assert_allclose(fields["local_frames"], GLUED["local_frames"], atol=1e-12)
    check_stored_value(fields, {key: GLUED[key] for key in GLUED.keys() - {"local_frames"}})
    check_glued("teams", fields, V9["glue"]["teams"])
