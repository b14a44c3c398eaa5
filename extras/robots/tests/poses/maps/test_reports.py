"""Bad sightings get one clear line, and no report can break a map's collapse."""

import json

import numpy as np
import pytest
from scipy.spatial.transform import RigidTransform, Rotation

from tests.sw.fusion.vectors import EVIDENCE
from tmesh import InvalidInput, Sensor, Sightings, fuse, open_core
from tmesh.fusion import Value, check_report, collapse, encode_evidence
from tmesh.fusion.encoding import Reader
from tmesh.fusion.plain import describe_evidence, describe_result, describe_value, parse_evidence
from tmesh_robots.poses.maps.view import encode_view, read_view

POINT, POSE = (1, 2, 3), RigidTransform.identity()
FAR_POSE = RigidTransform.from_translation([0, 0, 1e6])


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: Sightings([POINT]), "seen must be a dict"),
        (lambda: Sightings({1.0: POINT}), "an agent in seen must be an integer"),
        (lambda: Sightings({-1: POINT}), "an agent in seen must be from 0 to 65535"),
        (lambda: Sightings({1: FAR_POSE}), "agent 1 must lie within ±100,000 metres"),
        (lambda: Sensor(up_degrees="1"), "up_degrees must be"),
        (lambda: Sightings({1: (1, 2)}), "sighting of agent 1 must be x, y and z"),
        (lambda: Sightings({"pad": (1, 2, np.nan)}), "sighting of landmark 'pad'"),
        (lambda: Sightings({1: (1e6, 0, 0)}), "agent 1 must lie within ±100,000 metres"),
        (lambda: Sightings({1: Rotation.identity()}), "sighting of agent 1"),
        (lambda: Sightings({1: RigidTransform.identity(2)}), "a single pose"),
        (lambda: Sightings({"é": POINT, "e\u0301": POINT}), "two spellings"),
        (lambda: Sightings(dict.fromkeys(range(65), POINT)), "at most 64 entries, not 65"),
        (lambda: Sightings({}, extra_metres={"pad": 1}), "'pad', which is not seen"),
        (lambda: Sightings({1: POINT}, extra_metres={1: -1}), "extra_metres of agent 1"),
        (lambda: Sightings({}, up=(0, 0, 0)), "up must have a length"),
        (lambda: Sightings({}, position=(1e9, 0, 0)), "position must lie within"),
        (lambda: Sightings({}, sensor="camera"), "sensor must be a Sensor"),
        (lambda: Sensor(metres=-1), "metres must be from 0"),
        (lambda: Sensor(max_range=0), "max_range must be from"),
        (lambda: fuse([Sightings({}), Sightings({1: POINT})]), "agent 1 cannot see itself"),
        (
            lambda: fuse([Sightings({2: POINT}), None]),
            "of agent 0: a seen agent must be from 0 to 1",
        ),
    ],
)
def test_bad_evidence_is_named_in_one_line(make, message):
    with pytest.raises(InvalidInput, match=message) as refusal:
        make()
    assert "\n" not in str(refusal.value)


def test_checked_points_cannot_change():
    point = np.ones(3)
    evidence = Sightings({"pad": point})
    point[0] = np.nan
    with pytest.raises(ValueError, match="read-only"):
        evidence.seen["pad"][1] = np.nan
    assert evidence.seen["pad"].tolist() == [1, 1, 1]


@pytest.mark.parametrize("config", ["ulx3s-25f-tensor", "ecpix5-trail"])
def test_the_collapse_computes_a_map_on_the_model_for_any_other_design(config):
    reports = {i: encode_evidence(entry, i) for i, entry in enumerate(EVIDENCE["map"])}
    fused = collapse(reports, 5, 1, open_core("model", config))
    assert fused.verdict == fuse(EVIDENCE["map"]).verdict


def test_sightings_survive_json_and_keep_an_agent_apart_from_its_namesake():
    for evidence in (EVIDENCE["anchored map"][2], Sightings({3: POINT, "3": (4, 5, 6)})):
        again = parse_evidence(json.loads(json.dumps(describe_evidence(evidence))))
        assert encode_evidence(again, 2) == encode_evidence(evidence, 2)
    fused = fuse(EVIDENCE["anchored map"])
    plain = json.loads(json.dumps(describe_value(fused.verdict)))["value"]
    assert plain["agents"]["2"][:3] == fused.value.positions[2].tolist()
    assert plain["support"]["landmarks"]["pad"] == fused.value.support["pad"]


@pytest.mark.parametrize("name", ["map", "anchored map"])
def test_a_value_s_json_has_the_poses_that_scipy_gives(name):
    fused = fuse([*EVIDENCE[name][:-1], None])  # the last agent is only seen
    plain, wanted = describe_value(fused.verdict)["value"], describe_result(fused.verdict)
    assert {len(place) for place in wanted["agents"].values()} == {3, 7}
    wanted["agents"] = {a: pytest.approx(at, abs=1e-12) for a, at in wanted["agents"].items()}
    assert plain == wanted
    assert describe_value(fuse([Sightings({}), Sightings({})]).verdict)["value"] is None


def mutate(data, rng):
    changed = bytearray(data)
    changed[rng.integers(1, len(data))] = rng.choice([0, 1, 0x7F, 0x80, 0xFF, rng.integers(256)])
    return bytes(changed[: None if rng.random() < 0.9 else rng.integers(1, len(data))])


def test_changed_bytes_are_refused_or_are_the_only_encoding_of_what_they_say():
    rng, accepted = np.random.default_rng(0), 0
    report = encode_evidence(EVIDENCE["anchored map"][2], 2)
    value = fuse(EVIDENCE["anchored map"]).verdict.encoded
    for _ in range(2000):
        try:
            check_report(changed := mutate(report, rng), 2, 5)
            assert encode_view(read_view(Reader(changed[1:]))) == changed[1:]
            assert Value.decode(changed := mutate(value, rng)).encoded == changed
            accepted += 1
        except InvalidInput:
            pass
    assert 200 < accepted < 1800


def draw_hostile_swarm(rng):
    """Draw degenerate worlds of any scale, with extreme sensors and with liars."""
    agents, scale = int(rng.choice([1, 2, 3, 4, 7, 12])), 10.0 ** rng.integers(-4, 5)
    places = scale * rng.normal(size=(agents + 4, 3)) * rng.choice([0, 1e-4, 1, 1], 3)
    turns = Rotation.random(agents, rng=rng)
    sees, lies, has_pose, has_up, has_position = rng.choice([0, 0.3, 0.7, 1], 5)

    def draw_extreme(most):
        return most * rng.choice([0, 1e-30, 1e-6, 1e-3, 0.02, 1])

    def draw_sensor():
        noise = [draw_extreme(most) for most in (1e5, 1, 1e5, 90, 180, 180, 1e5)]
        return Sensor(*noise[:4], rng.choice([None, 0.001, 0.001 + 3 * scale]), *noise[4:])

    common, evidence = draw_sensor() if rng.random() < 0.5 else Sensor(scale / 100), []
    for author, turn in enumerate(turns):
        is_liar, seen = rng.random() < lies / 2, {}
        for target in np.flatnonzero(rng.random(len(places)) < 0.3 + sees).tolist():
            point = turn.inv().apply(places[target] - places[author])
            if is_liar and rng.random() < 0.5:
                point = rng.choice([0, 1e5, -1e5, scale], 3)
            point = np.clip(point, -1e5, 1e5)
            if rng.random() < has_pose:
                point = RigidTransform.from_components(point, turn.inv() * turns[target % agents])
            seen[target if target < agents else str(target)] = point
        seen.pop(author, None)
        up = rng.normal(size=3) if is_liar else turn.inv().apply([0, 0, 1])
        position = rng.choice([5e7, -5e7, 0], 3) if is_liar else places[author] + 4e7
        evidence.append(
            Sightings(
                seen,
                draw_sensor() if is_liar else common,
                up if rng.random() < has_up else None,
                position if rng.random() < has_position else None,
                {key: draw_extreme(1e5) for key in seen if rng.random() < 0.1},
            )
        )
    return evidence


@pytest.mark.long
def test_no_legal_report_makes_the_collapse_raise_or_warn():
    device, maps = open_core("model"), 0
    for seed in range(200):
        rng = np.random.default_rng(seed)
        evidence = draw_hostile_swarm(rng)
        reports = {author: encode_evidence(entry, author) for author, entry in enumerate(evidence)}
        faults = int(rng.integers(len(reports))) // 2
        fused = collapse(reports, len(reports), faults, device)
        assert (
            Value.decode(fused.verdict.encoded) == fused.verdict == fuse(evidence, faults).verdict
        )
        maps += fused.value is not None
    assert maps > 50


def test_one_landmark_that_everybody_sees_keeps_the_work_linear():
    seen = {"a": (9, 0, 0), "b": (0, 9, 0), "c": (0, 0, 9)}
    fused = fuse([Sightings(seen)] * 400)
    assert len(fused.value.poses) == 400
    assert len(fused.links) <= 12 * 400
