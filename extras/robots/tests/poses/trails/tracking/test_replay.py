"""Liars gain no majority in the blocks that a tick replays."""

import dataclasses

import tmesh
from extras.robots.tests.poses.trails.worlds import World, mark_wrong
from tmesh.fusion import collapse, encode_evidence
from tmesh_robots.poses.trails.frontend.backlog import TrailBacklog

ROBOTS, FAULTS, LIARS, RETURN = 7, 2, (5, 6), 120


def test_liars_that_return_with_one_honest_robot_cannot_blur_the_track_by_their_backlogs():
    world, backlogs = World(0, ROBOTS, steps=RETURN), [*map(TrailBacklog, range(ROBOTS))]
    device, checkpoint = tmesh.open_core("model", "ecpix5-trail"), b""
    for now, trails, truth in world.replay(range(30, RETURN + 1, 5)):
        reports = dict(enumerate(trail.to_report() for trail in trails))
        for robot, report in reports.items():
            vague = dataclasses.replace(report, sensor=tmesh.Sensor(1000, height_metres=1000))
            backlogs[robot].add(vague if robot in LIARS else report)
        if now == RETURN:
            reports = {
                i: backlogs[i].attach(reports[i], checkpoint, 4000) for i in (0, 1, 4, *LIARS)
            }
        elif now > 45:  # robot 4 is away, and the liars feign the same
            reports = {i: reports[i] for i in range(4)}
        encoded = {author: encode_evidence(report, author) for author, report in reports.items()}
        fused = collapse(encoded, ROBOTS, FAULTS, device, checkpoint=checkpoint)
        checkpoint, honest = fused.checkpoint, truth[: LIARS[0]]
    assert fused.value.tracked
    assert fused.value.poses.keys() >= {0, 1}
    assert not mark_wrong(*world.measure_errors(fused, honest)).any()
