"""A simulator's stamps count, although they keep no pace with the recorder's clock."""

from pathlib import Path

import numpy as np
import pytest

from extras.robots.tests.poses.bags.recordings import START, make_pose, write_bag
from tmesh.formats import read_log
from tmesh_robots.poses.logs.clocks import LogClock

#: The recorder's seconds at each second of the simulation.
SIMULATORS = {
    "slow": lambda t: 2 * t,
    "fast": lambda t: t / 10,
    "uneven": lambda t: np.interp(t, [0, 20, 40, 60], [0, 60, 65, 85]),
    "paused": lambda t: t + 300 * (t > 10),
}


def record(wall, start: float, end: float, hertz: float, epoch: float = 100) -> list:
    """Return the times of receipt and the stamps of a topic that loses some messages."""
    rng, times = np.random.default_rng(3), np.arange(start, end, 1 / hertz)
    times = times[rng.random(len(times)) < 0.8]
    pairs = zip(START + wall(times) + rng.uniform(0, 0.01, len(times)), epoch + times, strict=True)
    return [(round(received * 1e9), round(stamp * 1e9)) for received, stamp in pairs]


def list_times(sources: dict, name: str) -> list[float]:
    clock = LogClock(sources)
    return [clock.choose_time(name, *sample) / 1e6 for sample in sources[name]]


@pytest.mark.parametrize("epoch", [0, START])
@pytest.mark.parametrize("simulator", SIMULATORS)
def test_late_robots_and_topics_without_stamps_get_a_simulators_times(simulator, epoch) -> None:
    spans = {"early": (0.5, 35, 5), "late": (25, 60, 20), "last": (45, 60, 1), "bare": (1, 59, 2)}
    true = {name: record(SIMULATORS[simulator], *span, epoch) for name, span in spans.items()}
    sources = true | {"bare": [(received, 0) for received, _ in true["bare"]]}
    for name, samples in true.items():
        stamps = [stamp / 1e9 for _, stamp in samples]
        assert list_times(sources, name) == pytest.approx(stamps, abs=0.4 * (name == "bare") + 1e-5)
    [note] = LogClock(sources).notes
    assert "simulator" in note


def test_a_driver_may_repeat_its_stamp_through_a_pause() -> None:
    def pause(samples: list) -> list:
        return [(at, min(stamp, max(stamp - 20 * 10**9, 110 * 10**9))) for at, stamp in samples]

    sources = {"odometry": pause(record(lambda t: t, 0, 60, 4))}
    sources["ranges"] = pause(record(lambda t: t, 40, 60, 2))
    assert list_times(sources, "ranges") == [stamp / 1e9 for _, stamp in sources["ranges"]]


@pytest.mark.parametrize("fault", ["another clock", "a reset", "a leap", "a table without stamps"])
def test_the_recorders_times_count_unless_all_follow_one_clock(fault: str) -> None:
    own, other = (record(SIMULATORS["slow"], start, 60, 5) for start in (0, 20))
    jump = {"a reset": -30, "a leap": 30}.get(fault, 0) * 10**9
    own, other = ([(at, s + jump * (s > 140e9)) for at, s in each] for each in (own, other))
    if fault == "another clock":
        other = [(at, stamp - 5 * 10**9) for at, stamp in other]
    sources = {"own": own, "other": [] if "table" in fault else other}
    assert list_times(sources, "own") == pytest.approx([at / 1e9 for at, _ in own], abs=1e-5)


@pytest.mark.parametrize("step", [-1.1, 1.1])
def test_a_step_of_all_stamps_is_no_simulator(step: float) -> None:
    sources = {}
    for hertz in (2, 5):
        samples = record(lambda t: t, 0, 60, hertz)
        sources[str(hertz)] = [(at, s + round(step * 1e9) * (s > 130e9)) for at, s in samples]
    assert list_times(sources, "5") == pytest.approx([at / 1e9 for at, _ in samples], abs=1e-5)


def test_a_delay_that_lasts_moves_no_topic_without_stamps() -> None:
    delayed = record(lambda t: t + 2 * (t > 20), 0, 60, 5, START)
    bare = [(at, 0) for at, _ in record(lambda t: t, 0, 60, 2)]
    times = list_times({"delayed": delayed, "bare": bare}, "bare")
    assert times == pytest.approx([at / 1e9 for at, _ in bare], abs=0.02)


def test_the_instants_of_a_paused_simulation_are_its_stamps(tmp_path: Path) -> None:
    messages = [
        make_pose(f"/{n}", t, [t, 0, 0], lag=t + 50 * (t > 3))
        for n in range(2)
        for t in range(6 * n, 12)
    ]
    questions = read_log(write_bag(tmp_path / "run", messages))
    assert [int(question.group["time"]) - START for question in questions] == [*range(12)]
