"""Simulated sightings have the stated noise, lies have the stated size, and errors are measured."""

import itertools

import numpy as np
import pytest
from scipy.optimize import least_squares
from scipy.spatial.transform import RigidTransform, Rotation

from tmesh.fusion import Sensor
from tmesh_lab.experiments.poses.worlds import World, draw_world
from tmesh_robots.simulation.false_worlds import MAP_LIES
from tmesh_robots.simulation.least_squares import fit_least_squares
from tmesh_robots.simulation.site import Site, Surveyor

EXACT = Sensor(metres=0, range_share=0, bearing_degrees=0, max_range=30)


def list_places(site: Site) -> dict:
    return dict(enumerate(site.poses.translation)) | site.landmarks


def pair_rays(world: World) -> tuple[np.ndarray, np.ndarray]:
    """Return the true ray and the reported one of each sighting, in the site's axes."""
    places, pairs = list_places(world.survey.site), []
    for author, report in enumerate(world.evidence):
        turn = world.truth[author].rotation.as_matrix()
        pairs += [(places[key] - places[author], turn @ ray) for key, ray in report.seen.items()]
    return tuple(np.swapaxes(pairs, 0, 1))


def tell_exactly(lie: str, colluders: range) -> tuple[dict, dict]:
    """Return the true places, and the noise-free rays of each colluder in its own frame."""
    site, rng = draw_world(64, 0).survey.site, np.random.default_rng(0)
    survey = Surveyor(site, EXACT)
    reports = {a: survey.sight_falsely(a, MAP_LIES[lie], colluders, rng).seen for a in colluders}
    return list_places(site), reports


@pytest.mark.parametrize(
    ("sensor", "along", "across"),
    [
        ("round", (0.05, 0.01), (0.05, 0.01)),
        ("camera", (0.03, 0.04), (0.01, 0.004)),
        ("radio", (0.08, 0), (0.02, 0.05)),
    ],
)
def test_a_sensor_errs_as_the_manual_says(sensor: str, along: tuple, across: tuple) -> None:
    true, reported = pair_rays(draw_world(200, 0, sensor))
    distances, ranges = np.linalg.norm([true, reported], axis=2)
    sideways = np.linalg.norm(np.cross(true, reported), axis=1) / ranges
    assert np.std((ranges - distances) / (along[0] + along[1] * distances)) == pytest.approx(
        1, 0.05
    )
    squares = (sideways / (across[0] + across[1] * distances)) ** 2
    assert squares.mean() == pytest.approx(2, 0.06)  # two axes lie across a ray


def test_a_robot_sights_70_percent_of_the_targets_within_30_metres() -> None:
    world = draw_world(256, 1)
    places = np.array([*list_places(world.survey.site).values()])
    assert np.ptp(places, axis=0) == pytest.approx([200, 200, 10], rel=0.03)
    assert len(world.landmarks) == 64
    distances = np.linalg.norm(places[:256, None] - places, axis=2)
    true, _ = pair_rays(world)
    assert np.linalg.norm(true, axis=1).max() <= 30
    assert len(true) / np.sum((distances > 0) & (distances <= 30)) == pytest.approx(0.7, abs=0.02)


def test_a_share_of_the_sightings_has_a_wrong_identity() -> None:
    true, reported = pair_rays(draw_world(200, 2, wrong_identities=0.1))
    assert np.mean(np.linalg.norm(true - reported, axis=1) > 2) == pytest.approx(0.1, abs=0.02)


def test_optional_measurements_match_the_true_pose() -> None:
    world = draw_world(16, 3, measures=("up", "position", "orientations"))
    for pose, report in zip(world.truth, world.evidence, strict=True):
        assert pose.rotation.apply(np.array(report.up)) == pytest.approx([0, 0, 1], abs=0.08)
        assert report.position == pytest.approx(pose.translation, abs=8)
        for agent in report.seen.keys() - world.landmarks.keys():
            miss = world.truth[agent].inv() * pose * report.seen[agent]
            assert np.degrees(miss.rotation.magnitude()) < 10


def move_right_half(places: dict, lie: str) -> dict:
    cx, cy, cz = np.median([places[agent] for agent in range(64)], axis=0)
    cos, sin = np.cos(np.radians(40)), np.sin(np.radians(40))
    move = {
        "slide": lambda x, y, z: (x + 6, y + 6, z),
        "turn": lambda x, y, z: (cos * x - sin * y, sin * x + cos * y, z),
        "fold": lambda x, y, z: (-x, y, -z),
    }[lie.removesuffix("-quietly")]
    centred = {key: place - [cx, cy, cz] for key, place in places.items()}
    return {
        key: np.array(move(*place) if place[0] > 0 else place) for key, place in centred.items()
    }


@pytest.mark.parametrize("lie", ["slide", "turn", "fold", "fold-quietly"])
def test_colluders_report_one_false_world(lie: str) -> None:
    places, reports = tell_exactly(lie, range(21))
    false, worst = move_right_half(places, lie), 0.0
    for author, seen in reports.items():
        rays = seen | {author: np.zeros(3)}
        for one, other in itertools.combinations(rays, 2):
            distance = np.linalg.norm(rays[one] - rays[other])
            assert distance == pytest.approx(np.linalg.norm(false[one] - false[other]))
            worst = max(worst, abs(distance - np.linalg.norm(places[one] - places[other])))
    assert worst > 5


def test_a_fold_sights_all_that_is_near_and_a_quiet_one_only_colluders_across() -> None:
    places, loud = tell_exactly("fold", range(21))
    false, middle = move_right_half(places, "fold"), np.median([places[a][0] for a in range(64)])
    for author, seen in tell_exactly("fold-quietly", range(21))[1].items():
        near = {key for key in false if 0 < np.linalg.norm(false[key] - false[author]) <= 30}
        assert loud[author].keys() == near
        across = {key for key in near if (places[key][0] > middle) != (places[author][0] > middle)}
        assert seen.keys() & across == across & set(range(21))


def test_the_subtle_lies_move_landmarks_and_raise_sightings() -> None:
    true, reported = pair_rays(world := draw_world(100, 4, liars=100, lie="landmarks"))
    is_mark = np.array([isinstance(key, str) for report in world.evidence for key in report.seen])
    assert (reported - true)[is_mark].mean(axis=0) == pytest.approx([8, 0, 0], abs=0.1)
    assert np.abs(reported - true)[~is_mark].max() < 2
    true, reported = pair_rays(draw_world(100, 4, liars=100, lie="bend"))
    sigmas = 0.05 + 0.01 * np.linalg.norm(true, axis=1, keepdims=True)
    assert ((reported - true) / sigmas).mean(axis=0) == pytest.approx([0, 0, 2], abs=0.1)


def test_the_variants_of_a_report_differ_and_repeat() -> None:
    world = draw_world(16, 5, liars=3, lie="fold")
    first, again = (
        [np.array([*report.seen.values()]).tobytes() for report in variants]
        for variants in map(world.draw_variants, [world.colluders[0]] * 2)
    )
    assert first == again
    assert len(set(first)) == 12


def test_errors_ignore_a_rigid_motion_but_not_a_mirror() -> None:
    site = draw_world(64, 6).survey.site
    motion = RigidTransform.from_components([5, -70, 2], Rotation.from_rotvec([1, 2, 0.5]))
    moved = motion.apply(site.poses.translation)
    assert site.measure_errors(dict(enumerate(moved))).max() < 1e-9
    assert site.measure_errors(dict(enumerate(-moved))).max() > 5
    moved[9] += [0, 3, 0]
    assert site.measure_errors(dict(enumerate(moved)))[9] == pytest.approx(3, abs=0.3)


def test_the_baseline_finds_the_optimum_that_scipy_finds() -> None:
    world = draw_world(6, 7, liars=1, lie="landmarks", measures=("up", "position"))
    true = list_places(site := world.survey.site)

    def list_residuals(unknowns: np.ndarray) -> np.ndarray:
        turns, places = np.split(unknowns.reshape(-1, 3), [6])
        fitted, residuals = dict(zip(true, places, strict=True)), []
        for author, report in enumerate(world.evidence):
            into_body = Rotation.from_rotvec(turns[author]).as_matrix().T
            residuals += [*(into_body[:, 2] - report.up) / np.radians(1)]
            residuals += [*(fitted[author] - report.position) / 2]
            for key, seen in report.seen.items():
                ray = into_body @ (fitted[key] - fitted[author])
                length, measured, distance = np.linalg.norm(
                    [ray, seen, true[key] - true[author]], axis=1
                )
                misses = [length - measured, *distance * (ray / length - seen / measured)]
                residuals += [miss / (0.05 + 0.01 * distance) for miss in misses]
        return np.array(residuals)

    start = np.concatenate([world.truth.rotation.as_rotvec(), [*true.values()]]).ravel()
    optimum = least_squares(list_residuals, start, method="lm", ftol=1e-12).x.reshape(-1, 3)[6:]
    fitted = fit_least_squares(dict(enumerate(world.evidence)), site)
    assert np.array([*fitted.values()]) == pytest.approx(optimum, abs=0.01)
    assert np.abs(optimum - [*true.values()]).max() > 0.5
