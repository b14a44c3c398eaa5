"""Aircraft over Switzerland decide by radio, while they move and links come and go.

The tracks are from the package `traffic` (MIT): pip install --no-deps traffic. Nothing else of it
is used.
"""

import gzip
import itertools
import json
import tempfile
from importlib.metadata import distribution
from pathlib import Path

import numpy as np

import tmesh

#: Ten minutes from 2018-08-01 12:30 UTC, in steps of 30 s; the range of a radio in km.
START, STEPS, STEP, RANGE = 1_533_126_600, 21, 30, 120

tracks: dict[str, list[tuple[float, float, float]]] = {}
file = distribution("traffic").locate_file("traffic/data/samples/collections/switzerland.json.gz")
for point in json.loads(gzip.decompress(Path(str(file)).read_bytes())):
    east, north = 76.0 * point["longitude"], 111.2 * point["latitude"]  # km, near 47° north
    tracks.setdefault(point["icao24"], []).append((point["timestamp"] / 1000, east, north))

times = START + STEP * np.arange(STEPS)
places = []  # of the aircraft with a complete track
for track in tracks.values():
    known, east, north = np.array(sorted(track)).T
    near = np.abs(known[:, None] - times).min(axis=0)
    if near.max() <= 2 * STEP:
        places.append([np.interp(times, known, east), np.interp(times, known, north)])
apart = np.linalg.norm(np.array(places)[:, None] - np.array(places), axis=2)  # (n, n, times)
linked = apart < RANGE

with tempfile.TemporaryDirectory() as folder:
    edges = Path(folder) / "links.csv"
    pairs = list(itertools.combinations(range(len(places)), 2))
    rows = [f"{STEP * t},{a},{b}" for t in range(STEPS) for a, b in pairs if linked[a, b, t]]
    edges.write_text("\n".join(["time,source,target", *rows]), encoding="utf-8")
    scenario = tmesh.Scenario(
        agents=len(places),
        edges=str(edges),
        channel="lora",
        decisions=3,
        successive=True,
        byzantine={"stubborn": 2},
        device="model",
    )
    result = tmesh.run(scenario)

changes = np.count_nonzero(linked[:, :, 1:] != linked[:, :, :-1]) // 2
print(f"{len(places)} aircraft, {changes} links came or went")
print(f"{result.decided:.0%} of the certificates after {result.seconds:.0f} s")
print(f"excluded: {[one.agent for one in result.suspects if one.proven_by]}")
