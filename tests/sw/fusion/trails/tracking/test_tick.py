"""Each step of a tick returns its result, and leaves its arguments as they were."""

import pickle

import pytest

import tmesh
from tests.sw.fusion.trails.worlds import World
from tmesh.fusion.trails.tracking import tick

STEPS = ("predict", "build_graph", "update", "assess", "drop_contradicted", "join_nodes")


@pytest.mark.parametrize("sensors", [("ranges", "heights"), ("ranges", "anchors")])
def test_no_step_changes_its_arguments(sensors, monkeypatch):
    called = set()

    def watch(step):
        def run(*arguments):
            data = [each for each in arguments if not isinstance(each, tick.CountingCore)]
            before, result = pickle.dumps(data), step(*arguments)
            assert pickle.dumps(data) == before, step.__name__
            called.add(step.__name__)
            return result

        return run

    for name in STEPS:
        monkeypatch.setattr(tick, name, watch(getattr(tick, name)))
    drift, fused = tmesh.Drift(scale=0.05), None
    world = World(0, sensors=sensors, drift=drift, steps=70, mishap="reboot", span=(32, 35))
    for _, trails, _ in world.replay(range(29, 70, 6)):
        fused = tmesh.fuse(trails, previous=fused)
    assert called == set(STEPS)
    assert len(fused.value.poses) == world.robots
