"""Maps are right: against the truth, and against least squares by SciPy."""

import dataclasses

import numpy as np
import pytest
from scipy.spatial.transform import RigidTransform, Rotation

import tmesh
from tests.public_data import find_data
from tmesh import Sensor, Sightings, fuse
from tmesh.formats import read_evidence
from tmesh_lab.experiments.poses.public_maps import (
    LEAST_COSTS,
    compute_cost,
    count_right,
    read_scene,
)
from tmesh_lab.experiments.poses.worlds import LIES, draw_world
from tmesh_robots.simulation.least_squares import fit_least_squares

MARKS = {"pad": [4.0, 3.0, 0.0], "mast": [-6.0, 8.0, 5.0], "gate": [9.0, -7.0, 1.0]}
UP = [0, 0, 1]


def draw_poses(count=7, *, flat=False):
    rng = np.random.default_rng(count)
    places = rng.uniform(-12, 12, (count, 3)) * [1, 1, 0 if flat else 0.3]
    yaws = Rotation.from_euler("z", rng.uniform(-3, 3, (count, 1)))
    return RigidTransform.from_components(places, yaws if flat else Rotation.random(count, rng=rng))


def sight(poses, author, keys=None, marks=MARKS):
    """Return the exact points of `keys`, or of everything, in the author's frame."""
    places = dict(enumerate(poses.translation)) | marks
    keys = [key for key in places if key != author] if keys is None else keys
    return {key: poses[author].inv().apply(places[key]) for key in keys}


def sight_all(poses):
    return [Sightings(sight(poses, author)) for author in range(len(poses))]


def assert_poses(value, truth, agents, frame=None, metres=0.003):
    """Compare poses in `frame`, by default that of the lowest of `agents`."""
    assert list(value.poses) == list(agents)
    into = truth[agents[0]].inv() if frame is None else frame
    for agent in agents:
        error = (into * truth[agent]).inv() * value.poses[agent]
        assert np.linalg.norm(error.translation) < metres
        assert error.rotation.magnitude() < metres / 5


def rms(errors):
    return np.sqrt(np.mean(errors**2))


def test_exact_sightings_give_the_true_map_in_the_frame_of_the_lowest_agent():
    truth = draw_poses()
    fused = fuse(sight_all(truth))
    assert_poses(fused.value, truth, range(7))
    assert (fused.backed, fused.contested, fused.ambiguous, fused.pruned) == (
        True,
        False,
        False,
        (),
    )
    assert fused.value.support == dict.fromkeys(range(7), 6) | dict.fromkeys(MARKS, 7)
    own = fused.value.seen_from(3)
    assert_poses(own, truth, range(7), truth[3].inv(), metres=0.005)
    assert own.landmarks["pad"] == pytest.approx(sight(truth, 3)["pad"], abs=0.005)


@pytest.mark.parametrize("sensor", ["round", "camera", "radio"])
@pytest.mark.parametrize("agents", [7, 64])
def test_a_map_is_as_accurate_as_least_squares_from_the_truth(agents, sensor):
    for seed in range(2):
        world = draw_world(agents, seed, sensor)
        fused, site = fuse(world.evidence), world.survey.site
        best = fit_least_squares(dict(enumerate(world.evidence)), site)
        best_errors = site.measure_errors({agent: best[agent] for agent in fused.value.poses})
        assert rms(world.measure_errors(fused.value)) < 1.1 * rms(best_errors)
        assert len(fused.value.poses) >= agents - 1
        assert not fused.contested


def test_an_author_that_cannot_be_placed_costs_the_others_no_sighting():
    pruned = 0
    for seed in range(20):
        evidence = draw_world(7, seed, "radio").evidence
        pruned += len(fuse([*evidence, Sightings({}, evidence[0].sensor)]).pruned)
    assert pruned <= 2  # of 700 sightings, noise alone prunes 0.3


@pytest.mark.slow_cases(lie=["none", "landmarks", "slide", "turn", "fold-quietly"])
@pytest.mark.parametrize("lie", LIES)
def test_nine_colluders_rarely_move_an_honest_robot_and_never_unnoticed(lie):
    off = 0
    for seed in range(6):
        world = draw_world(64, seed, "round", 9, lie, wrong_identities=0.03)
        fused = fuse(world.evidence)
        errors = world.measure_errors(fused.value)
        off += errors.max() > 2
        assert errors.max() <= 2 or fused.contested
        assert len(errors) >= 45
    assert off <= 1


@pytest.mark.long
def test_a_thousand_robots_converge_although_their_map_bends_easily():
    world = draw_world(1000, 0, "radio")
    fused, site = fuse(world.evidence), world.survey.site
    best = fit_least_squares(dict(enumerate(world.evidence)), site)
    best_errors = site.measure_errors({agent: best[agent] for agent in fused.value.poses})
    assert rms(world.measure_errors(fused.value)) < 1.25 * rms(best_errors)


def test_seen_poses_place_a_chain_without_common_points():
    truth = draw_poses(12)
    chain = [Sightings({i + 1: truth[i].inv() * truth[i + 1]}) for i in range(11)]
    fused = fuse([*chain, Sightings({})])
    assert_poses(fused.value, truth, range(12), metres=0.02)
    assert not fused.backed
    assert fuse([*chain, Sightings({})], faults=0).backed


def test_two_common_points_fix_a_pose_only_with_up():
    truth = draw_poses(2, flat=True)
    views = [sight(truth, 0, [1]), sight(truth, 1, [0])]
    assert fuse([Sightings(seen) for seen in views]).value is None
    assert_poses(fuse([Sightings(seen, up=UP) for seen in views]).value, truth, range(2))


@pytest.mark.parametrize("count", range(3, 12))
def test_a_noisy_flat_swarm_stays_flat(count):
    truth, rng = draw_poses(count, flat=True), np.random.default_rng(0)
    marks = {name: [x, y, 0] for name, (x, y, _) in MARKS.items()}
    views = [sight(truth, author, marks=marks) for author in range(count)]
    noisy = [{k: rng.normal(p, [0.1, 0.1, 0]) for k, p in seen.items()} for seen in views]
    value = fuse([Sightings(seen, up=UP) for seen in noisy]).value
    assert_poses(value, truth, range(count), metres=0.4)
    assert all(abs(z) < 0.001 for *_, z in (*value.positions.values(), *value.landmarks.values()))


def test_the_majoritys_up_levels_the_map():
    truth = draw_poses()
    ups = truth.rotation.inv().apply(UP)
    ups[3] = -ups[3]
    value = fuse([Sightings(sight(truth, i), up=ups[i]) for i in range(7)]).value
    assert 3 not in value.poses
    heights = [point[2] for point in value.positions.values()]
    assert heights == pytest.approx(truth.translation[:, 2] - truth.translation[0, 2], abs=0.005)


def test_agents_that_are_only_seen_get_a_position_but_no_pose():
    truth = draw_poses()
    evidence = sight_all(truth)
    evidence[2], evidence[5] = None, Sightings(sight(truth, 5, ["pad"]))
    value = fuse(evidence, faults=1).value
    assert_poses(value, truth, [0, 1, 3, 4, 6])
    for agent in (2, 5):
        assert value.positions[agent] == pytest.approx(sight(truth, 0)[agent], abs=0.003)
    with pytest.raises(tmesh.InvalidInput, match="agent 2 has no pose"):
        value.seen_from(2)


def test_an_author_without_a_link_is_placed_against_the_whole_map():
    truth = draw_poses(4)
    views = [sight(truth, i, [*{0, 1, 2} - {i}, name]) for i, name in enumerate(MARKS)]
    fused = fuse([*map(Sightings, views), Sightings(sight(truth, 3, MARKS))], faults=0)
    assert_poses(fused.value, truth, range(4))
    assert fused.links == ((0, 1), (0, 2), (1, 2))


def test_one_wrong_identity_is_pruned_without_making_a_suspect():
    truth = draw_poses()
    evidence = sight_all(truth)
    evidence[4] = Sightings(sight(truth, 4) | {"pad": sight(truth, 4)["mast"]})
    fused = fuse(evidence)
    assert (fused.pruned, fused.value.suspects, fused.contested) == (((4, "pad"),), (), False)
    assert fused.value.support["pad"] == 6
    assert fused.value.landmarks["pad"] == pytest.approx(sight(truth, 0)["pad"], abs=0.003)


@pytest.mark.parametrize("lie", ["scatter", "shift itself"])
def test_a_liar_is_the_only_suspect_and_lies_where_the_others_see_it(lie):
    truth, rng = draw_poses(), np.random.default_rng(0)
    evidence = sight_all(truth)
    shifts = rng.uniform(-20, 20, (9, 3)) if lie == "scatter" else np.full((9, 3), 5)
    seen = sight(truth, 0)
    evidence[0] = Sightings(
        {key: seen[key] + shift for key, shift in zip(seen, shifts, strict=True)}
    )
    fused = fuse(evidence)
    assert_poses(fused.value, truth, range(1, 7))
    assert (fused.value.suspects, fused.contested, fused.backed) == ((0,), True, True)
    assert fused.value.positions[0] == pytest.approx(sight(truth, 1)[0], abs=0.003)


def test_a_liar_gains_little_by_claiming_a_perfect_sensor():
    truth = draw_poses()
    evidence, seen = sight_all(truth), sight(truth, 6)
    evidence[6] = Sightings(seen | {"pad": seen["pad"] + [0.2, 0, 0]}, Sensor(0, 0, 0, 0))
    pad = fuse(evidence).value.landmarks["pad"]
    assert np.linalg.norm(pad - sight(truth, 0)["pad"]) < 0.1


def test_vague_and_distant_sightings_give_no_support():
    truth, marks = draw_poses(), MARKS | {"star": [300.0, 0, 0]}
    evidence = [Sightings(sight(truth, i), Sensor(max_range=50)) for i in range(7)]
    evidence[1] = Sightings(sight(truth, 1, marks=marks), extra_metres={"pad": 20})
    fused = fuse(evidence)
    assert (fused.value.support["pad"], fused.value.support["mast"]) == (6, 7)
    assert (fused.pruned, fused.contested) == (((1, "star"),), False)
    assert "star" not in fused.value.landmarks


def test_extra_noise_keeps_a_rough_sighting_from_being_pruned():
    truth = draw_poses()
    evidence, seen = sight_all(truth), sight(truth, 2)
    seen["pad"] += [2, 0, 0]
    for extra, pruned in (({}, ((2, "pad"),)), ({"pad": 0.8}, ())):
        evidence[2] = Sightings(seen, extra_metres=extra)
        assert fuse(evidence).pruned == pruned


def test_a_map_is_backed_by_2f_plus_1_placed_authors():
    evidence = sight_all(draw_poses())
    assert [fuse(evidence[:k] + [None] * (7 - k)).backed for k in (4, 5)] == [False, True]


def test_landmarks_of_authors_outside_the_map_take_no_room_in_it():
    truth, rng = draw_poses(14), np.random.default_rng(0)
    tags = [{f"{author} {k}": rng.normal(0, 3, 3) for k in range(60)} for author in range(20)]
    honest = [sight(truth, i, [(i + 1) % 14, "mast", "gate", "pad"]) | tags[i] for i in range(14)]
    landmarks = fuse([*map(Sightings, honest + tags[14:])]).value.landmarks
    assert set(landmarks) == {"mast", "gate", "pad"}.union(*tags[:14])


def test_a_flood_of_landmarks_leaves_each_author_its_share():
    truth, rng = draw_poses(24), np.random.default_rng(0)
    evidence = sight_all(truth)
    for author in range(1, 24):
        junk = {f"a{author} {k}": rng.normal(0, 9, 3) for k in range(58)}
        evidence[author] = Sightings(
            sight(truth, author, [0, (author + 1) % 24, "mast", "gate"]) | junk
        )
    landmarks = fuse(evidence).value.landmarks
    assert len(landmarks) == 1024
    assert landmarks["pad"] == pytest.approx(sight(truth, 0)["pad"], abs=0.003)


@pytest.mark.parametrize(("split", "ambiguous"), [(5, True), (1, False)])
def test_two_contradictory_links_spoil_a_map_only_if_they_move_over_f_agents(split, ambiguous):
    truth = draw_poses(10)
    groups = [range(10 - split), range(10 - split, 10)]
    views = [
        {j: truth[i].inv() * truth[j] for j in group if j != i} for group in groups for i in group
    ]
    views[0][9] = truth[0].inv() * truth[9]
    views[1][9] = RigidTransform.from_translation([6, 0, 0]) * truth[1].inv() * truth[9]
    fused = fuse([Sightings(seen) for seen in views], faults=2)
    assert (fused.ambiguous, fused.backed, fused.contested) == (ambiguous, not ambiguous, True)
    assert tmesh.fusion.Value.decode(fused.verdict.encoded).ambiguous == ambiguous
    if not ambiguous:
        assert_poses(fused.value, truth, range(9))


def locate(evidence, positions):
    gps = Sensor(position_metres=0.2)
    return [Sightings(e.seen, gps, position=p) for e, p in zip(evidence, positions, strict=True)]


def test_positions_anchor_the_map_and_expose_spoofed_receivers():
    truth, utm = draw_poses(), RigidTransform.from_translation([4e5, 5.6e6, 80])
    positions = (utm * truth).translation
    positions[[1, 4]] += [60, -25, 0]
    fused = fuse(locate(sight_all(truth), positions))
    assert (fused.value.anchored, fused.spoofed, fused.value.suspects) == (True, (1, 4), ())
    assert_poses(fused.value, truth, range(7), utm, metres=0.005)


@pytest.mark.parametrize("flaw", ["too few", "no majority", "a line but for f"])
def test_positions_that_liars_could_turn_anchor_nothing(flaw):
    truth = draw_poses()
    if flaw == "a line but for f":
        places = np.where(np.arange(7)[:, None] < 5, [1, 0, 0], 1) * truth.translation
        truth = RigidTransform.from_components(places, truth.rotation)
    positions = list(truth.translation)
    if flaw == "too few":
        positions[:3] = [None] * 3
    elif flaw == "no majority":
        positions[:4] = np.random.default_rng(0).uniform(-900, 900, (4, 3))
    fused = fuse(locate(sight_all(truth), positions))
    assert (fused.value.anchored, fused.spoofed) == (False, ())
    assert_poses(fused.value, truth, range(7))


def test_a_vague_position_far_away_does_not_disturb_the_anchoring():
    truth = draw_poses()
    evidence = locate(sight_all(truth), truth.translation)
    evidence[3] = Sightings(evidence[3].seen, Sensor(position_metres=1e5), position=[3e4, 0, 0])
    assert_poses(fuse(evidence).value, truth, range(7), RigidTransform.identity(), metres=0.005)


@pytest.mark.parametrize("width", [0, 1], ids=["road", "square"])
def test_up_keeps_an_anchored_map_level_against_noisy_and_spoofed_heights(width):
    poses, rng = draw_poses(12), np.random.default_rng(0)
    truth = RigidTransform.from_components(poses.translation * [4, width, 0], poses.rotation)
    positions = rng.normal(truth.translation, 2) + np.outer(np.arange(12) < 3, [0, 0, 15])
    ups = truth.rotation.inv().apply(UP)
    fused = fuse([Sightings(sight(truth, i), None, ups[i], positions[i]) for i in range(12)])
    places = np.array([*fused.value.positions.values()])
    assert (fused.value.anchored, fused.spoofed) == (True, (0, 1, 2))
    assert np.ptp(places[:, 2]) < 0.01
    assert np.abs(places - truth.translation).max() < 3


@pytest.mark.parametrize("lie", ["vague poses", "far landmarks"])
def test_one_liar_with_extreme_noise_or_distances_costs_no_robot_its_place(lie):
    for seed in range(3):
        world, rng = draw_world(64, seed, "radio"), np.random.default_rng(0)
        sensor = dataclasses.replace(world.evidence[0].sensor, max_range=None)
        evidence = [Sightings(report.seen, sensor) for report in world.evidence]
        before = fuse([*evidence[:-1], None], faults=1).value
        if lie == "vague poses":
            turns = Rotation.random(63, rng=rng)
            poses = dict(enumerate(RigidTransform.from_rotation(turns)))
            evidence[63] = Sightings(poses, Sensor(1e4, orientation_degrees=14.5))
        else:
            junk = {f"z{k}": rng.normal(9e4, 10, 3) for k in range(64 - len(evidence[63].seen))}
            evidence[63] = Sightings(evidence[63].seen | junk, Sensor(0, 0, 0, 0))
        fused = fuse(evidence, faults=1)
        assert fused.backed
        assert before.poses.keys() <= fused.value.poses.keys()
        assert world.measure_errors(fused.value).max() < 1.5 * world.measure_errors(before).max()


def test_a_vague_sighting_cannot_win_a_landmark_for_an_accomplice():
    truth = draw_poses()
    evidence, false_pad = sight_all(truth), {"pad": np.add(MARKS["pad"], [0, 0, 10])}
    evidence[5] = Sightings(sight(truth, 5, marks=MARKS | false_pad), Sensor(0, 0, 0, 0))
    evidence[6] = Sightings(sight(truth, 6), extra_metres={"pad": 1000})
    value = fuse(evidence).value
    assert value.landmarks["pad"] == pytest.approx(sight(truth, 0)["pad"], abs=0.003)
    assert value.support["pad"] == 5


def test_robots_with_far_worse_sensors_are_placed_against_the_map():
    truth = draw_poses()
    sensors = [Sensor(0.01, 0, 0.01, 0)] * 4 + [Sensor(0.3, 0, 0.3, 0)] * 3
    fused = fuse([Sightings(sight(truth, i), sensor) for i, sensor in enumerate(sensors)])
    assert_poses(fused.value, truth, range(7))


def test_a_trace_shows_the_entropy_settling_and_changes_no_bit():
    evidence = draw_world(32, 0, "radio").evidence
    traced = fuse(evidence, trace=True)
    assert traced.verdict == fuse(evidence).verdict
    sweeps, entropies = zip(*traced.trace, strict=True)
    assert sweeps == tuple(range(len(sweeps)))
    assert 0 < entropies[-1] < max(entropies)


def test_real_room_scans_with_a_fifth_of_false_links_are_placed_rightly():
    evidence, truth = read_scene(find_data("room-scans"), "hotel1")
    right, wrong = count_right(fuse(evidence).value.poses, truth)
    assert right >= 50
    assert wrong <= 1


@pytest.mark.long
def test_the_intel_graph_reaches_its_certified_minimum():
    path = find_data("g2o-graphs") / "intel.g2o.gz"
    table = read_evidence(path, "map")
    poses = {int(table.names[i]): pose for i, pose in fuse(table.evidence).value.poses.items()}
    assert 0.999 < compute_cost(path, poses) / LEAST_COSTS["intel"] < 1.02
