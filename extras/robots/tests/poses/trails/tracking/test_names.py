"""Each map names its track and its parent, and a recording's links are checked."""

import dataclasses
import functools
import hashlib

import pytest

import tmesh
from extras.robots.tests.poses.trails.worlds import World, collapse_tick
from tmesh.consensus.streams import StreamName, TickCertificate
from tmesh.consensus.streams.lineage import Lineage
from tmesh.fusion import KINDS, Value
from tmesh.support.errors import InvalidCertificate


@functools.cache
def record():
    """Return the reports of four ticks, and their results in a stream."""
    ticks = World(motion="wander", steps=45).replay([30, 35, 37, 40])
    reports, results = [[trail.to_report() for trail in trails] for _, trails, _ in ticks], []
    for own in reports:
        results.append(collapse_tick(own, results[-1].checkpoint if results else b""))
    return reports, results


def test_a_tracked_map_keeps_the_name_and_hashes_the_checkpoint_that_it_continues():
    reports, results = record()
    parents = [hashlib.sha256(fused.checkpoint).hexdigest() for fused in results[:-1]]
    assert [fused.value.parent for fused in results] == [None, *parents]
    assert {fused.value.track for fused in results} == {tmesh.fuse(reports[0]).value.track}


def test_each_acquisition_has_its_own_name_and_a_robot_s_frame_has_none():
    first, second, *_ = record()[0]
    maps = [tmesh.fuse(own, 1).value for own in (first, second, [*first[:4], None])]
    assert len({value.track for value in maps} - {None}) == 3
    assert maps[0].seen_from(0).track is maps[0].in_odometry_of(0).track is None


def list_tracks(verdicts):
    lineage = Lineage()
    for number, verdict in verdicts.items():
        lineage.add(TickCertificate(StreamName.of("poses", 1), 0, number, 0, verdict, 0, b""))
    return [track[2:] for track in lineage.list_tracks()]


def test_a_recording_lists_its_tracks_with_what_it_lacks():
    (reports, results), other = record(), tmesh.fuse(["east"]).verdict
    a, b, c, d = (fused.verdict for fused in results)
    again = collapse_tick(reports[3], b"").verdict
    assert list_tracks({4: d, 1: a, 2: b, 3: c, 5: other}) == [(1, 4, 4, True, 0)]
    assert list_tracks({3: c, 4: d, 9: again}) == [(3, 4, 2, False, 1), (9, 9, 1, True, 0)]


def test_a_parent_must_be_an_earlier_checkpoint_of_the_same_track():
    first, second, *_ = (fused.verdict for fused in record()[1])
    renamed = dataclasses.replace(second.answer, track="ab" * 16)
    for verdicts in (
        {2: first, 1: second},
        {1: first, 2: Value.from_answer(KINDS["trail"], renamed, True)},
    ):
        with pytest.raises(InvalidCertificate, match="no earlier checkpoint of track"):
            list_tracks(verdicts)
