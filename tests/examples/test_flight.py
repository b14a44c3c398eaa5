"""The flight by ranges, judged against the simulator's truth. It needs `make robots`."""

import importlib
import runpy
import signal
import sys
from pathlib import Path
from types import ModuleType

import numpy as np
import pandas as pd
import pytest
from scipy.spatial.distance import pdist

import tmesh
from tests.ports import find_free_ports
from tests.public_data import find_data

EXAMPLES = Path(__file__).parents[2] / "examples"

#: The formation, and the steps in a second.
ANGLES, HEIGHTS = np.linspace(0, 2 * np.pi, 8)[:7], [4.8, 3.4, 2.0, 2.7, 4.1, 5.5, 6.2]
HEPTAGON = np.column_stack([3.5 * np.cos(ANGLES), 3.5 * np.sin(ANGLES), HEIGHTS])
RATE = 50


@pytest.fixture
def mission(monkeypatch: pytest.MonkeyPatch) -> ModuleType:
    pytest.importorskip("mujoco", reason="`make robots` installs MuJoCo")
    monkeypatch.syspath_prepend(EXAMPLES / "robots")
    return importlib.import_module("flight.mission")


class LocalFusion:
    """Stands in for the nodes. From the second `blind_from` on, no map is backed."""

    def __init__(self, blind_from: float = np.inf) -> None:
        self.results, self._living, self._blind_from = [], set(range(7)), blind_from

    def submit(self, trails: list[tmesh.Trail]) -> None:
        if len(self.results) < self._blind_from:
            evidence = [trails[drone] if drone in self._living else None for drone in range(7)]
            previous = self.results[-1] if self.results else None
            self.results.append(tmesh.fuse(evidence, faults=2, previous=previous))

    def collect(self) -> dict[int, tmesh.TrailMap | None]:
        is_usable = len(self.results) < self._blind_from and self.results[-1].backed
        return dict.fromkeys(self._living, self.results[-1].value if is_usable else None)

    def kill(self, drone: int) -> None:
        self._living.remove(drone)


def measure_miss(track: np.ndarray) -> float:
    """Return the greatest distance of an honest drone with a node from its corner, after 40 s.

    Kabsch's method lays the heptagon on the drones, without a reflection.
    """
    misses = []
    for step in range(40 * RATE, len(track)):
        members = [0, 1, 2, 3, 5, 6] if step <= 50 * RATE else [0, 1, 3, 5, 6]
        places, corners = track[step, members], HEPTAGON[members]
        a, b = (points[:, :2] - points[:, :2].mean(axis=0) for points in (places, corners))
        u, _, v = np.linalg.svd(b.T @ a)
        flat = a - b @ u @ np.diag([1, np.linalg.det(u @ v)]) @ v
        misses.append(np.hypot(np.hypot(*flat.T), places[:, 2] - corners[:, 2]).max())
    return max(misses)


@pytest.mark.slow
def test_real_nodes_hold_the_formation_despite_the_liar_and_the_kill(
    mission, monkeypatch, tmp_path, capsys
) -> None:
    from PIL import Image

    fly, flights, path = mission.fly, [], tmp_path / "new/flight.gif"

    def watch_flight(nodes, seed: int) -> np.ndarray:
        track = fly(nodes, seed)
        flights.append((track, [process.poll() for process in nodes.processes]))
        return track

    monkeypatch.setattr(mission, "fly", watch_flight)
    options = ["--seed=1", f"--port={find_free_ports(7)}", f"--animation={path}"]
    monkeypatch.setattr(sys, "argv", ["flight", *options])
    runpy.run_path(str(EXAMPLES / "robots/fly_by_ranges.py"), run_name="__main__")
    [(track, statuses)] = flights
    assert statuses == [None, None, -signal.SIGKILL, None, None, None, None]
    assert measure_miss(track) < 0.5
    assert f"at most {measure_miss(track):.2f} m from its spot" in capsys.readouterr().out
    with Image.open(path) as animation:
        assert animation.n_frames > 50
    assert min(pdist(places).min() for places in track) > 0.52, "two drones could touch"
    diagonals = (track[40 * RATE :, 0, :2] - track[40 * RATE :, 3, :2]) @ [1, 1j]
    assert np.ptp(np.unwrap(np.angle(diagonals))) < 0.5, "the formation spins"
    heights, climbs = track[:, 2, 2], RATE * np.diff(track[:, 2, 2])
    assert heights[50 * RATE] > 1.5
    assert heights[-1] < 0.06, "the drone without a node has not landed"
    assert climbs.min() > -0.8, "its touchdown was hard"


@pytest.mark.long
def test_the_maps_prune_only_links_of_the_liar(mission) -> None:
    misses = []
    for seed in 2, 3, 4:
        misses.append(measure_miss(mission.fly(fusion := LocalFusion(), seed=seed)))
        pruned = [link for fused in fusion.results[30:50] for link in fused.pruned]
        assert all(fused.pruned or 4 in fused.reasons for fused in fusion.results[30:50])
        assert all(4 in link for link in pruned)
    assert np.median(misses) < 0.5
    assert max(misses) < 0.65


@pytest.mark.long
def test_any_flight_keeps_the_bounds_of_its_page(mission) -> None:
    """These seeds had no part in choosing the bounds. `pytest -s` prints the errors."""
    misses = [measure_miss(mission.fly(LocalFusion(), seed=seed)) for seed in range(300, 320)]
    print(np.round(sorted(misses), 2))
    assert np.median(misses) < 0.7
    assert max(misses) < 2


@pytest.mark.slow
def test_odometry_alone_loses_the_formation(mission) -> None:
    track = mission.fly(LocalFusion(blind_from=40), seed=2)
    assert measure_miss(track[: 41 * RATE]) < 0.5 < measure_miss(track)


def describe_errors(pairs: list[np.ndarray]) -> np.ndarray:
    """Return figures of the pairs' offsets, and of their errors around those, at about 7 Hz."""
    offsets, rests = [pair.mean() for pair in pairs], [pair - pair.mean() for pair in pairs]
    rest = np.concatenate(rests)
    memory = [np.mean(rest[lag:] * rest[:-lag]) / rest.var() for lag in (1, 7)]
    return np.array(
        [np.mean(offsets), np.std(offsets), rest.std(), *np.quantile(rest, [0.1, 0.99]), *memory]
    )


def test_the_simulated_radios_err_as_those_of_turku() -> None:
    six = pd.read_csv(find_data("turku-ranges/errors.csv.gz"))
    seven = pd.read_csv(find_data("turku-ranges/seven.csv.gz"))
    rays = seven[["ax", "ay", "az"]].to_numpy() - seven[["bx", "by", "bz"]].to_numpy()
    seven["error"] = seven["range"] - np.linalg.norm(rays, axis=1)
    groups = [*six.groupby(["node1", "node2"]), *seven.groupby(["a", "b"])]
    recorded = describe_errors([group["error"].to_numpy() for _, group in groups])

    radios = runpy.run_path(str(EXAMPLES / "robots/flight/radios.py"))["Radios"]
    swarm = radios(80, np.random.default_rng(0))
    errors = np.array([swarm.draw_errors()[np.triu_indices(80, 1)] for _ in range(600)])
    assert describe_errors(list(errors.T)) == pytest.approx(recorded, rel=0.2)
