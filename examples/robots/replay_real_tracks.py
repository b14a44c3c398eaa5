"""Aircraft over Switzerland agree on a point by a slow radio, while their links come and go.

The tracks are real, and give the mesh. The radio, the measurements and two liars are simulated.
The data is in Xavier Olive's package `traffic` (MIT): pip install --no-deps traffic==2.13
"""

import gzip
import json
import sys
import tempfile
from importlib.metadata import PackageNotFoundError, distribution
from pathlib import Path

import numpy as np

import tmesh

START, STEP = 1_533_126_600, 10  # 2018-08-01 12:30 UTC, and seconds between two meshes
TIMES = STEP * np.arange(61)
RANGE_KM = 120


def read_places() -> np.ndarray:
    """Return east and north in km of each aircraft with a complete track, (times, aircraft, 2)."""
    try:
        folder = Path(distribution("traffic").locate_file("traffic/data/samples/collections"))
    except PackageNotFoundError:
        sys.exit("this example needs its data: pip install --no-deps traffic==2.13")
    tracks = {}
    for row in json.loads(gzip.decompress((folder / "switzerland.json.gz").read_bytes())):
        east, north = 76.0 * row["longitude"], 111.2 * row["latitude"]  # km, near 47° north
        tracks.setdefault(row["icao24"], []).append((row["timestamp"] / 1000 - START, east, north))
    places = []
    for track in tracks.values():
        times, east, north = np.array(sorted(track)).T
        if np.abs(times[:, None] - TIMES).min(axis=0).max() <= 60:
            places.append([np.interp(TIMES, times, east), np.interp(TIMES, times, north)])
    return np.transpose(places, (2, 0, 1))


places = read_places()
distances = np.linalg.norm(places[:, :, None] - places[:, None], axis=-1)
linked = np.triu(distances < RANGE_KM, k=1)  # (times, aircraft, aircraft)

with tempfile.TemporaryDirectory() as folder:
    edges = Path(folder, "links.csv")
    rows = [f"{TIMES[step]},{source},{target}" for step, source, target in np.argwhere(linked)]
    edges.write_text("\n".join(["time,source,target", *rows]), encoding="utf-8")
    scenario = tmesh.Scenario(
        agents=places.shape[1],
        edges=str(edges),
        channel="lora",
        question={"kind": "point", "noise": 2, "lie": 60},  # in metres
        byzantine={"evidence": 2},
        device="model",
    )
    result = tmesh.run(scenario, seed=0)
[answer] = result.answers

changes = np.count_nonzero(np.diff(linked[result.seconds >= TIMES], axis=0))
mean = np.mean([point.coordinates for point in answer.stated.values()], axis=0)
print(f"{scenario.agents} aircraft decide in {result.seconds:.0f} s; {changes} links come or go")
print(f"error of the certified point: {answer.error:.1f} m")
print(f"error of the plain mean: {np.linalg.norm(mean - answer.truth):.1f} m")
