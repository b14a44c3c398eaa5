"""The readers of trails and charts take only canonical bytes, and the recorder makes no others."""

import contextlib
import os

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.fuzz.test_fusion import damage_bytes
from tests.sw.fusion.trails.messages.test_formats import (
    CHART,
    ROWS,
    TAILS,
    encode_tail,
    parse,
    to_value,
)
from tmesh import InvalidInput, Trail, open_device
from tmesh.fusion import Value, collapse, encode_evidence
from tmesh.fusion.plain import describe_value
from tmesh.fusion.reports import decode_report
from tmesh.fusion.trails.sample import record_sample

#: `make fuzz` sets the number of inputs, and a seed.
FUZZ = settings(max_examples=int(os.environ.get("TMESH_FUZZ", "150")))

SWARM = [encode_evidence(trail, author) for author, trail in enumerate(record_sample())]
REPORTS = [SWARM[0], encode_evidence(parse({"antenna": [1, 0, 0], **ROWS}), 0)]
REPORTS += [encode_tail(fields) for fields, _ in TAILS]

TIMES = st.floats(-3, 40) | st.integers(0, 5) | st.floats(-1.4e11, 1.4e11)
METRES = st.floats(-9, 9) | st.floats(-1e5, 1e5)
POINTS, TARGETS = st.tuples(METRES, METRES, METRES), st.integers(1, 20) | st.just("pad")
CALLS = st.one_of(
    st.tuples(st.just("add_odometry"), TIMES, st.tuples(*[METRES | st.floats(-1e6, 1e6)] * 4)),
    st.tuples(st.just("add_range"), TIMES, TARGETS, METRES.map(abs)),
    st.tuples(st.just("add_sighting"), TIMES, TARGETS, POINTS),
    st.tuples(st.just("add_height"), TIMES, METRES),
    st.tuples(st.just("add_position"), TIMES, POINTS),
    st.tuples(st.just("add_anchor"), st.just("pad"), POINTS),
    st.tuples(st.just("add_peer"), TARGETS),
)
JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(max_size=3),
    lambda inner: st.lists(inner, max_size=8) | st.dictionaries(st.just("metres"), inner),
)


@FUZZ
@given(damage_bytes(REPORTS))
def test_a_report_that_decodes_is_canonical(encoded: bytes) -> None:
    try:
        kind, report = decode_report(encoded, 0, len(SWARM))
    except InvalidInput:
        assert encoded not in REPORTS
    else:
        assert kind.name != "trail" or encode_evidence(report.reading, 0) == encoded


@pytest.mark.slow
@settings(max_examples=FUZZ.max_examples // 5 + 1)  # each is a whole fusion
@given(damage_bytes(REPORTS))
def test_a_damaged_report_among_good_ones_gives_a_readable_value(encoded: bytes) -> None:
    reports = dict(enumerate([encoded, *SWARM[1:]]))
    verdict = collapse(reports, len(SWARM), 1, open_device("model")).verdict
    assert Value.decode(verdict.encoded).answer == verdict.answer


@FUZZ
@given(damage_bytes([to_value(CHART).encoded]))
def test_a_chart_that_decodes_is_canonical_and_readable(encoded: bytes) -> None:
    with contextlib.suppress(InvalidInput):
        value = Value.decode(encoded)
        assert value.encoded == encoded
        assert (value.result is None) == (describe_value(value)["value"] is None)


@pytest.mark.slow
@FUZZ
@given(st.lists(CALLS, max_size=30), st.sampled_from([0.01, 0.1, 1, 60]), st.booleans())
def test_each_report_of_the_recorder_passes_the_reader(
    calls: list, step: float, flat: bool
) -> None:
    trail = Trail(flat=flat, antenna=(50, -50, 50), step=step)
    for method, *arguments in calls:
        getattr(trail, method)(*arguments)
    if trail.has_odometry:
        reading = decode_report(encode_evidence(trail, 0), 0, 21)[1].reading
        assert reading.times.tolist() == trail.to_report().times.tolist()


@pytest.mark.slow
@FUZZ
@given(st.sampled_from([*ROWS, "sensor", "drift", "flat", "antenna", "step", "append"]), JSON)
def test_any_json_gives_a_trail_or_one_line(key: str, value: object) -> None:
    try:
        assert isinstance(parse({**ROWS, key: value}), Trail)
    except InvalidInput as error:
        assert "\n" not in str(error)  # noqa: PT017
