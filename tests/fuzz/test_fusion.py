"""The decoders of reports and values raise only `InvalidInput`, and a collapse raises nothing."""

import contextlib
import os

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from scipy.spatial.transform import Rotation

from tmesh import Attitude, Direction, Frames, InvalidInput, Point, Transaction, open_core
from tmesh.fusion import Value, check_report, collapse, early_value, encode_evidence

#: `make fuzz` sets the number of inputs, and a seed.
FUZZ = settings(max_examples=int(os.environ.get("TMESH_FUZZ", "150")))

AGENTS, FAULTS = 4, 1
TURN = Rotation.from_rotvec([0.3, -1, 2])
RAY = "7fff 0123 8001 0000"

REPORTS = [
    encode_evidence(evidence, 0)
    for evidence in (
        {"east": 0.7, "süd": 0.3},
        Point([47.3, -8.5]),
        Direction([1, -2, 3]),
        Attitude(TURN),
        Transaction("pay", 0.7),
        Frames({1: TURN, 2: TURN.inv(), 3: TURN}, one_sided=True),
    )
]
VALUES = [
    bytes.fromhex(value)
    for value in (
        "01 01 02 6f6b",
        "82 01 02 6f6b 02",
        "02 00 01 bff0000000000000",
        f"03 01 01 {'ab' * 32} 01 8001 0000 0001",
        f"04 01 00 01 {RAY}",
        f"05 01 02 00 {RAY} ac02 {RAY} 02 0001 0102",
    )
]


@st.composite
def damage_bytes(draw: st.DrawFn, originals: list[bytes]) -> bytes:
    """Overwrite, insert or delete a few bytes of a valid input."""
    data = bytearray(draw(st.sampled_from(originals)))
    for patch in draw(st.lists(st.binary(max_size=3), max_size=3)):
        start = draw(st.integers(0, len(data)))
        data[start : start + draw(st.sampled_from([len(patch), 0, 1]))] = patch
    return bytes(data)


@pytest.mark.slow
@FUZZ
@given(damage_bytes(REPORTS) | st.binary())
def test_a_report_is_a_witness_exactly_if_it_passes_the_check(report: bytes) -> None:
    witnesses = 0
    with contextlib.suppress(InvalidInput):
        check_report(report, 0, AGENTS)
        witnesses = int(report != b"")
    fused = collapse({0: report}, AGENTS, FAULTS, open_core("model"))
    assert fused.witnesses == witnesses
    assert Value.decode(fused.verdict.encoded) == fused.verdict
    assert early_value(dict.fromkeys(range(AGENTS), report), AGENTS, FAULTS) is None or witnesses


@FUZZ
@given(damage_bytes(VALUES) | st.binary())
def test_a_value_that_decodes_is_canonical_and_readable(encoded: bytes) -> None:
    try:
        value = Value.decode(encoded)
    except InvalidInput:
        assert encoded not in VALUES
    else:
        assert value.encoded == encoded
        assert value.result is None or value.kind
