"""The collapse of a map on a few robots: who gets a pose, who backs it, and the diagnostics."""

import dataclasses

import numpy as np
import pytest
from scipy.stats import entropy

from extras.robots.tests.poses.maps.builders import ROUND
from tests.sw.fusion.builders import look, scatter, shift, stand_at, turn
from tmesh import Sensor, Sightings, fuse
from tmesh_robots.poses.maps import mapping
from tmesh_robots.poses.maps.gluing import Layout

MARKS = {"a": (9, 0, 0), "b": (0, 9, 0), "c": (0, 0, 9), "d": (-9, 0, 0)}


def fuse_views(views, faults=0, **options):
    stated = [Sightings(view, ROUND) if isinstance(view, dict) else view for view in views]
    return fuse(stated, faults, **options)


def test_a_lone_witness_is_the_map_and_its_keys_ascend():
    fused = fuse_views([None, {"pad": (1, 2, 3), 0: (4, 0, 0)}])
    assert (list(fused.value.poses), fused.backed, fused.links) == ([1], True, ())
    assert list(fused.value.support.items()) == [(0, 1), (1, 0), ("pad", 1)]
    assert fused.value.landmarks["pad"].tolist() == [1, 2, 3]


def test_the_only_witness_that_sees_anything_is_the_map():
    fused = fuse_views([{}, {0: (4, 0, 0), 2: (0, 3, 0)}, {}], 1)
    assert (list(fused.value.poses), fused.backed) == ([1], False)
    assert fused.value.positions[2].tolist() == [0, 3, 0]


def test_two_witnesses_without_a_link_give_no_map():
    fused = fuse_views([{"a": (1, 0, 0)}, {"b": (1, 0, 0)}])
    assert (fused.kind, fused.value, fused.backed, fused.contested) == ("map", None, False, False)


def test_the_map_covers_the_largest_group_and_other_links_do_not_contest_it():
    fused = fuse_views([{1: shift(1)}, {}, None, {4: shift(2)}, {5: shift(3)}, {}])
    assert (list(fused.value.positions), fused.links) == ([3, 4, 5], ((3, 4), (4, 5)))
    assert (fused.contested, fused.pruned, fused.trace, fused.spoofed) == (False, (), (), ())
    assert fused.value.anchored is False


def test_a_pruned_link_contests_a_map_without_a_suspect():
    truth = scatter(5)
    views = [{j: truth[i].inv() * truth[j] for j in range(i)} for i in range(5)]
    views[3][1] = views[3][1] * turn(1)
    fused = fuse_views(views, 1)
    assert (fused.pruned, fused.value.suspects, len(fused.links)) == (((3, 1),), (), 9)
    assert (fused.contested, fused.ambiguous, fused.backed) == (True, False, True)


def test_sightings_beyond_the_range_are_listed_in_order_among_the_pruned():
    sensor = dataclasses.replace(ROUND, max_range=40)
    views = [*look(scatter(4), MARKS), None]
    views[1]["a"] = views[1]["a"] + 5
    views[0]["star"] = views[1][4] = views[2]["star"] = (0, 0, 41)
    fused = fuse_views([view and Sightings(view, sensor) for view in views])
    assert fused.pruned == ((0, "star"), (1, 4), (1, "a"), (2, "star"))
    assert (fused.contested, fused.value.suspects) == (False, ())


def test_too_short_a_range_gives_no_map_and_lists_the_lost_sightings():
    fused = fuse([Sightings({1 - author: shift(9)}, Sensor(max_range=1)) for author in range(2)])
    assert (fused.value, fused.pruned) == (None, ((0, 1), (1, 0)))


@pytest.mark.parametrize(("flaw", "backed"), [(None, True), ("vague", False), ("suspect", False)])
def test_each_of_the_2f_plus_1_backers_is_precise_and_no_suspect(flaw, backed):
    views = look(stand_at(*scatter(5).translation), MARKS)
    if flaw == "vague":
        views[4] = Sightings(views[4], ROUND, extra_metres=dict.fromkeys(views[4], 1.3))
    elif flaw == "suspect":
        views[4] |= {name: views[4][name] + 9 for name in "abc"}
    fused = fuse_views(views, 2)
    assert (len(fused.value.poses), fused.backed) == (5, backed)
    assert fused.value.suspects == (4,) * (flaw == "suspect")


def test_seen_poses_back_a_map_only_if_no_author_alone_holds_another():
    assert fuse_views([{1: shift(1), 2: shift(0, 1)}, {2: shift(-1, 1)}, {}], 1).backed
    assert not fuse_views([{1: shift(1)}, {2: shift(1)}, {}], 1).backed


@pytest.mark.parametrize(("observers", "placed"), [(2, True), (3, False)])
def test_an_author_that_over_f_others_see_elsewhere_loses_its_pose(observers, placed):
    """All see the poses of lower robots. The observers see the last one 20 m higher."""
    truth = scatter(7)
    views = [{j: truth[i].inv() * truth[j] for j in range(i)} for i in range(7)]
    for i in range(observers):
        views[i][6] = truth[i].inv().apply(truth.translation[6] + [0, 0, 20])
    fused = fuse_views(views, 2)
    assert (6 in fused.value.poses, fused.value.suspects) == (placed, () if placed else (6,))


@pytest.mark.parametrize(("faults", "winner"), [(2, 9), (1, 20)])
def test_suspects_lose_the_vote_on_a_landmark_unless_they_are_over_f(faults, winner):
    truth = stand_at((0, 0, 0), *scatter(6).translation)
    views = look(truth, MARKS)
    views[0]["pad"] = (9, 9, 0)
    for liar in (5, 6):
        views[liar] |= {name: views[liar][name] + 4 * liar for name in "abc"}
        views[liar]["pad"] = [20, 9, 0] - truth.translation[liar]
    value = fuse_views(views, faults).value
    assert value.suspects == (5, 6)
    assert value.landmarks["pad"] == pytest.approx([winner, 9, 0], abs=0.01)


@pytest.mark.parametrize("degrees", [0.1, 2, 10, 14])
def test_a_pose_needs_less_entropy_than_a_scatter_of_four_deviations(monkeypatch, degrees):
    """A rotation that scatters by θ² leaves θ²/12 in each of three small eigenvalues."""
    outside = 18 * np.radians(degrees) ** 2 / 12
    limit = max(entropy([1 - 3 * outside, *[outside] * 3]), 0.001) * 2**16
    monkeypatch.setattr(mapping, "measure_entropies", lambda *_: limit * np.array([0.99, 1.02, 0]))
    sensor = Sensor(orientation_degrees=degrees)
    views = [{1: shift(5)}, {2: shift(0, 5)}, {}]
    fused = fuse([Sightings(seen, sensor) for seen in views], 1)
    assert (list(fused.value.poses), list(fused.value.positions)) == ([0, 2], [0, 1, 2])
    assert not fused.backed


def test_the_entropy_is_the_mean_over_the_linked_authors(monkeypatch):
    monkeypatch.setattr(mapping, "measure_entropies", lambda *_: np.array([30, 50, 0]))
    assert fuse_views([{1: shift(5)}, {}, {}]).entropy == 40 / 2**16


def test_an_author_whose_links_the_fit_prunes_gets_no_pose(monkeypatch):
    settle = Layout.settle

    def settle_apart(layout, *, soft):
        settle(layout, soft=soft)
        layout.poses.positions[0, 2] += 0 if soft else 9

    monkeypatch.setattr(Layout, "settle", settle_apart)
    fused = fuse_views([{1: shift(5)}, {2: shift(5)}, {}])
    assert (list(fused.value.poses), fused.links, fused.contested) == ([0, 1], ((0, 1),), True)


@pytest.mark.parametrize(("loner", "softs"), [([], [True, False]), ([{}], [True, True, False])])
def test_each_rough_map_settles_softly_and_only_the_last_steps_prune(monkeypatch, loner, softs):
    calls, settle = [], Layout.settle
    monkeypatch.setattr(
        Layout, "settle", lambda layout, soft: calls.append(soft) or settle(layout, soft=soft)
    )
    fuse_views([{1: shift(5)}, {}, *loner])
    assert calls == softs


def test_no_granted_pose_gives_no_map(monkeypatch):
    monkeypatch.setattr(mapping, "measure_entropies", lambda *_: np.full(2, 2**16))
    views = {1: shift(5), "star": (0, 0, 99)}, {}
    fused = fuse([Sightings(seen, Sensor(max_range=9)) for seen in views])
    assert (fused.value, fused.backed, fused.pruned) == (None, False, ((0, "star"),))


@pytest.mark.parametrize("edge", [-5e7, 5e7])
def test_an_anchored_map_ends_at_the_edge_of_the_format(edge):
    truth = stand_at((0, 0, 0), (0, 50, 0), (0, 0, 50))
    views = look(truth, {"pad": (np.sign(edge) * 9, 0, 0)})
    places = np.add(truth.translation, [edge, 0, 0])
    value = fuse(list(map(Sightings, views, [ROUND] * 3, [None] * 3, places))).value
    assert (value.anchored, value.landmarks["pad"][0]) == (True, edge)
    own = value.seen_from(1)
    assert own.anchored is False
    assert own.positions[2] == pytest.approx([0, -50, 50], abs=0.02)
