"""Each step of a tick returns its result, and leaves its arguments as they were."""

import pickle

import pytest

import tmesh
from extras.robots.tests.poses.trails.worlds import World
from tmesh_robots.poses.trails.tracking import tick
from tmesh_robots.sim.engine_cycles import CountingDevice
from tmesh_robots.units import find_units

STEPS = ("predict", "build_graph", "update", "assess", "join_nodes")


@pytest.mark.parametrize("sensors", [("ranges", "heights"), ("ranges", "anchors")])
def test_no_step_changes_its_arguments(sensors, monkeypatch):
    called = set()

    def watch(step):
        def run(*arguments):
            data = [each for each in arguments if not isinstance(each, tick.PoseCore)]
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


def test_a_tick_gives_the_same_bits_whatever_ran_before():
    """Ticks share the unpacked checkpoint, the random signs, the noise and the backbone."""
    world, results, seen = World(1, sensors=("ranges", "heights"), steps=45), [None], []
    for _, trails, _ in world.replay(range(29, 45, 2)):
        seen.append([trail.to_report() for trail in trails])
        results.append(tmesh.fuse(seen[-1], previous=results[-1]))
    for n in [*range(1, len(seen)), 1, 4, 1, 2, 2, 7, 4]:
        again, expected = tmesh.fuse(seen[n], previous=results[n]), results[n + 1]
        assert (again.verdict, again.checkpoint) == (expected.verdict, expected.checkpoint)


def test_a_tick_takes_two_exchanges_and_the_twins_share_the_rows_of_the_bank(monkeypatch):
    engine, batches = CountingDevice("ecpix5-trail"), []
    units = find_units(engine)
    run_batch = units.run_relax_batch
    monkeypatch.setattr(
        units, "run_relax_batch", lambda calls: batches.append(calls) or run_batch(calls)
    )
    ticks = World(2, sensors=("ranges", "heights"), steps=45).replay(range(29, 45))
    fused = tmesh.fuse(next(ticks)[1])
    for _, trails, _ in ticks:
        before, fused = engine.exchanges, tmesh.fuse(trails, None, engine, previous=fused)
        assert engine.exchanges - before == 2
    advancing = [calls for calls in batches if len(calls) == 3]
    assert len(advancing) == 3
    for _, bank, twins in advancing:
        assert twins.framework is bank.framework
