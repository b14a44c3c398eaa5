"""No signed report makes the collapse raise, take long, or lose the honest robots' accuracy."""

import dataclasses
import functools

import numpy as np
import pytest

from tmesh import Drift, Sensor, fuse, open_core
from tmesh.fusion import Value, check_report, collapse, encode_evidence
from tmesh_robots.poses.trails.messages import report
from tmesh_robots.poses.trails.messages.report_bytes import round_noise
from tmesh_robots.simulation.false_ranges import falsify
from tmesh_robots.simulation.false_reports import FLOODS, flood_reports
from tmesh_robots.simulation.flights import draw_flight
from tmesh_robots.simulation.geometry import turn_about_z
from tmesh_robots.simulation.scores import score_map

FLIGHT = draw_flight(7, 2, heights=True, gps=1.0)


@functools.cache
def list_reports():
    return [trail.to_report() for trail in FLIGHT.to_trails()]


def draw_report(rng, author, agents):
    """Draw a valid report whose numbers are zero, at their bounds, or of any size between."""

    def draw(most, *shape, least=None):
        sizes = rng.choice([0, most, 3000, 2 ** rng.uniform(0, np.log2(most))])
        numbers = rng.uniform(-1, 1, shape) if rng.random() < 0.7 else rng.choice([-1, 1], shape)
        return (
            np.rint(numbers * sizes).astype(np.int64).clip(-most if least is None else least, most)
        )

    def draw_table(*sizes):
        return np.argwhere(rng.random(sizes) < rng.choice([0, 0.1, 1]))

    def draw_noise(most):
        return float(rng.choice([0, 1e-30, 0.05, 0.05, most]))

    count, flat = rng.choice([1, 2, 30, 32]), rng.random() < 0.3
    times = (
        1000 * np.arange(count) if rng.random() < 0.7 else np.unique(draw(report.MAX_TIME, count))
    )
    count, level = len(times), [1, 1, not flat]
    keys = [*(agent for agent in range(agents) if agent != author), *"abcdefghijklmnop"]
    targets = tuple(key for key in keys if rng.random() < 0.7)[: rng.choice([0, 3, 16, 16])]
    ways, turns = abs(draw(report.MAX_WAY, 2, count)) * (np.arange(count) > 0)
    seen, high, fixed = draw_table(len(targets), count), draw_table(count), draw_table(count)
    sensor = Sensor(
        *map(draw_noise, (1e5, 1, 1e5, 90)),
        **{name: draw_noise(1e5) for name in ("position_metres", "bias_metres", "height_metres")},
    )
    vectors = draw(report.MAX_LENGTH, len(seen), 3) * level
    return report.TrailReport(
        *round_noise(sensor, Drift(*map(draw_noise, (100, 180, 100)))),
        flat,
        times,
        (draw(report.MAX_LENGTH // 2, count, 3) + draw(report.MAX_POINT // 2, 3)) * level,
        draw(report.MAX_ANTENNA, count, 3) * level,
        ways,
        turns,
        list_reports()[0].orientation,
        targets,
        frozenset(targets),
        draw(report.MAX_LENGTH, len(targets), count, least=report.NO_RANGE),
        np.hstack([seen, draw(report.MAX_STEP // 2, len(seen), 1), vectors]),
        np.hstack([high, draw(report.MAX_LENGTH, len(high), 1)])[: 0 if flat else None],
        np.hstack([fixed, draw(report.MAX_POSITION, len(fixed), 3) * level]),
    )


def collapse_reports(reports, faults):
    encoded = {author: encode_evidence(entry, author) for author, entry in enumerate(reports)}
    for author, data in encoded.items():
        check_report(data, author, len(reports))
    fused = collapse(encoded, len(reports), faults, open_core("model"))
    assert Value.decode(fused.verdict.encoded) == fused.verdict
    return fused


@pytest.mark.slow_cases(seed=range(25, 150))
@pytest.mark.parametrize("seed", range(150))
def test_any_reports_give_a_value_within_the_bound_of_work(seed):
    rng = np.random.default_rng(seed)
    agents = int(rng.integers(1, 5))
    reports = [draw_report(rng, author, agents) for author in range(agents)]
    fused = collapse_reports(reports, int(rng.integers(agents)))
    assert set(fused.reasons) | set(fused.value.poses if fused.value else ()) == set(range(agents))
    # extras/robots/docs/method.md states this bound.
    sweeps, rows = 4900 + 350 * np.sqrt(17 * agents + 2), 2200 * agents
    assert fused.operations["mac"] <= 32 * sweeps * rows


@pytest.mark.slow_cases(seed=range(4, 30))
@pytest.mark.parametrize("seed", range(30))
def test_two_authors_of_any_reports_leave_the_others_their_poses(seed):
    rng = np.random.default_rng(seed)
    reports = [*list_reports()[:5], draw_report(rng, 5, 7), draw_report(rng, 6, 7)]
    fused = collapse_reports(reports, 2)
    score = score_map(fused.value, FLIGHT.truth[:, -1], range(5))
    assert len(score.placed) == 5
    assert score.worst < 0.4
    assert set(fused.value.suspects) <= {5, 6}


@pytest.mark.slow_cases(agents=[16, 64])
@pytest.mark.parametrize("flood", FLOODS)
@pytest.mark.parametrize("agents", [7, 16, 64])
def test_colluders_with_full_reports_cause_less_than_three_times_the_steps(agents, flood):
    flight, faults = draw_flight(agents, 1), (agents - 1) // 3
    liars = range(agents - faults, agents)
    lying = [trail.to_report() for trail in falsify(flight, liars, "scatter", 1).to_trails()]
    flooded = collapse_reports(flood_reports(lying, liars, flood, 1), faults)
    assert flooded.operations["mac"] < 2.5 * fuse(flight.to_trails()).operations["mac"]


def test_long_faked_ranges_to_most_robots_cause_less_than_three_times_the_steps():
    flight = draw_flight(7, 0, neighbours=3)
    lying = np.isin(range(7), np.argsort(-flight.links.sum(axis=1))[:2])
    ranges = flight.ranges + 200 * (lying | lying[:, None])[..., None]
    steps = fuse(dataclasses.replace(flight, ranges=ranges).to_trails()).operations["mac"]
    assert steps < 2.5 * fuse(flight.to_trails()).operations["mac"]


def test_a_lone_camera_among_radios_keeps_enough_rows_to_place_its_landmarks():
    trails, places = FLIGHT.to_trails(), np.random.default_rng(0).uniform(0, 9, (10, 3))
    for t, pose in enumerate(FLIGHT.truth[0]):
        seen = turn_about_z(places - pose[:3], -pose[3])
        for name, point in zip("abcdefghij", seen, strict=True):
            trails[0].add_sighting(t, name, point)
    landmarks = fuse(trails).value.seen_from(0).landmarks
    np.testing.assert_allclose([*landmarks.values()], seen, atol=0.2)


def test_a_liar_cannot_coarsen_the_unit_of_length():
    reports = [*list_reports()]
    ranges, points = reports[6].ranges * 5000, reports[6].points.copy()
    points[0] += 90_000_000
    reports[6] = dataclasses.replace(reports[6], ranges=ranges, points=points)
    score = score_map(fuse(reports, 1).value, FLIGHT.truth[:, -1], range(6))
    assert len(score.placed) == 6
    assert score.error < 0.15
