"""The readers of trails and charts take only canonical bytes, and the recorder makes no others."""

import contextlib
import dataclasses
import functools
import os

import numpy as np
import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from extras.robots.tests.poses.trails.messages.test_formats import (
    CHART,
    ROWS,
    TAILS,
    encode_tail,
    parse,
    to_value,
    write_checkpoint,
    write_value,
)
from tests.fuzz.test_fusion import damage_bytes
from tmesh import InvalidInput, Trail, open_core
from tmesh.fusion import Value, collapse, encode_evidence
from tmesh.fusion.plain import describe_value
from tmesh.fusion.reports import decode_report
from tmesh_robots.poses.trails.messages.checkpoint import Checkpoint, decode_checkpoint
from tmesh_robots.poses.trails.sample import record_sample
from tmesh_robots.simulation.flights import draw_flight

#: `make fuzz` sets the number of inputs, and a seed.
FUZZ = settings(max_examples=int(os.environ.get("TMESH_FUZZ", "150")))

SWARM = [encode_evidence(trail, author) for author, trail in enumerate(record_sample())]
REPORTS = [SWARM[0], encode_evidence(parse({"antenna": [1, 0, 0], **ROWS}), 0)]
REPORTS += [encode_tail(fields) for fields, _ in TAILS]
TRACKED_VALUE = write_value(first=0x16, checkpoint=write_checkpoint())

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
    verdict = collapse(reports, len(SWARM), 1, open_core("model")).verdict
    assert Value.decode(verdict.encoded).answer == verdict.answer


@FUZZ
@given(damage_bytes([to_value(CHART).encoded, write_value(), TRACKED_VALUE]))
def test_a_chart_that_decodes_is_canonical_and_readable(encoded: bytes) -> None:
    with contextlib.suppress(InvalidInput):
        value = Value.decode(encoded)
        assert value.encoded == encoded
        assert (value.result is None) == (describe_value(value)["value"] is None)


@FUZZ
@given(damage_bytes([write_checkpoint(0), write_checkpoint(1)]))
def test_a_checkpoint_that_decodes_is_canonical(encoded: bytes) -> None:
    with contextlib.suppress(InvalidInput):
        assert decode_checkpoint(encoded).encode() == encoded


@functools.cache
def record_ticks(is_anchored: bool) -> tuple[Checkpoint, list[dict[int, bytes]]]:
    """Return the checkpoint of five drones, and their reports in the next two ticks."""
    flight, ticks = draw_flight(5, 1, seconds=42, heights=True), []
    anchors = {"a": [-9, -9, 0], "b": [9, -9, 6], "c": [9, 9, 0], "d": [-9, 9, 6]}
    for second, trails in enumerate(flight.replay()):
        for trail, truth in zip(trails, flight.truth[:, second, :3], strict=True):
            for name, point in anchors.items() if is_anchored else ():
                trail.add_anchor(name, point)
                trail.add_range(second, name, np.linalg.norm(truth - point))
        if second in (29, 35, 41):
            ticks.append({agent: encode_evidence(own, agent) for agent, own in enumerate(trails)})
    first = collapse(ticks[0], 5, 1, open_core("model"), checkpoint=b"")
    return decode_checkpoint(first.checkpoint), ticks[1:]


def distort_checkpoint(checkpoint: Checkpoint, rng: np.random.Generator) -> bytes:
    """Put extreme or random numbers into some fields, as far as the reader allows them."""
    tables = {"nodes": checkpoint.nodes.copy(), "edges": checkpoint.edges.copy()}
    greatest = {"status": 3, "reason": 5, "ends": len(checkpoint.keys) - 1}
    share = rng.choice([0.1, 0.3, 1])
    for name, field in [(name, own[name]) for own in tables.values() for name in own.dtype.names]:
        if rng.random() < share:
            bounds = (np.finfo if field.dtype.kind == "f" else np.iinfo)(field.dtype)
            low, high = int(bounds.min), greatest.get(name, int(bounds.max))
            extreme = rng.choice([low, 0, 1, high], field.shape)
            numbers = extreme if rng.random() < 0.5 else rng.integers(low, high, field.shape)
            marked = rng.random(field.shape) < rng.choice([0.1, 1])
            field[marked] = numbers[marked]
    head = {"count": rng.choice([0, (1 << 32) - 1]), "misfit": rng.choice([0, (1 << 16) - 1])}
    head |= {flag: not getattr(checkpoint, flag) for flag in ("flat", "anchored", "backed")}
    changes = {name: int(number) for name, number in head.items() if rng.random() < share / 2}
    return dataclasses.replace(checkpoint, **tables, **changes).encode()


@pytest.mark.slow
@settings(max_examples=FUZZ.max_examples // 3 + 1)  # each is two ticks
@example(8, False, 0)  # the robots' odometry is far beyond its range
@example(18, False, 1)  # and so is the floor's level
@example(4, False, 0)  # the checkpoint has the last number
@example(12, False, 1)  # the difference of two odometers overflows
@given(st.integers(0, 1 << 32), st.booleans(), st.integers(0, 1))
def test_ticks_from_any_checkpoint_that_decodes_give_values_without_a_warning(
    seed: int, is_anchored: bool, faults: int
) -> None:
    original, ticks = record_ticks(is_anchored)
    checkpoint = distort_checkpoint(original, np.random.default_rng(seed))
    for reports in ticks:
        fused = collapse(reports, 5, faults, open_core("model"), checkpoint=checkpoint)
        assert Value.decode(fused.verdict.encoded).answer == fused.verdict.answer
        checkpoint = fused.checkpoint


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
