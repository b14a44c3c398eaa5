"""Small evidence of each kind. Run as a module, it writes docs/fusion-vectors.json from it."""

import itertools
import json
from pathlib import Path

import numpy as np
from scipy.spatial.transform import RigidTransform, Rotation

from tmesh import Attitude, Direction, Frames, Point, Sightings, open_device
from tmesh.core.config import ARITHMETICS, CoreConfig
from tmesh.fusion import collapse, encode_evidence

PATH = Path(__file__).parents[3] / "docs/fusion-vectors.json"


def state_sightings(*, anchored: bool) -> list[Sightings]:
    """Return five views with small errors, in which agent 3 lies about half of what it sees."""
    places = np.array(
        [[0, 0, 0], [9, 1, 2], [2, 8, 1], [10, 9, 3], [5, 4, 6], [5, 3, 0], [14, 2, 1]]
    )
    turns = [Rotation.from_quat([i, 2 - i, i * i, 3]) for i in range(5)]
    views = []
    for i, turn in enumerate(turns):
        seen = {}
        for j, key in enumerate([*range(5), "pad", "mast"]):
            error = np.array([i - j, j % 3, 1]) / 100 + (4 * j if i == 3 and j % 2 == 0 else 0)
            seen[key] = turn.inv().apply(places[j] - places[i]) + error
        del seen[i]
        if anchored and i:
            seen[i - 1] = RigidTransform.from_components(seen[i - 1], turn.inv() * turns[i - 1])
        up, position = turn.inv().apply([0, 0, 1]), 10 * (i == 1) + places[i] + [4e5, 5e6, i / 4]
        views.append(
            Sightings(seen, None, up, position, {"pad": 0.1}) if anchored else Sightings(seen)
        )
    return views


def state_links() -> list[Frames]:
    """Return a complete mesh of five with small errors, in which agents 1 and 3 lie."""
    bodies = [Rotation.from_quat([i, 2 - i, i * i, 3]) for i in range(5)]
    links = [{} for _ in bodies]
    for i, j in itertools.permutations(range(5), 2):
        links[i][j] = Rotation.from_quat([i, -j, 1, 300]) * bodies[i] * bodies[j].inv()
    links[1][3] = links[3][1] = Rotation.identity()
    return [Frames(stated) for stated in links]


EVIDENCE = {
    "choice": ["a", {"a": 1, "b": 2}, "b", None],
    "point": [Point([i / 3, -i]) for i in range(4)],
    "direction": [Direction([50, i**3, -20]) for i in range(4)],
    "attitude": [Attitude(Rotation.from_quat([90, i**3, -40, 70])) for i in range(4)],
    "frames": state_links(),
    "map": state_sightings(anchored=False),
    "anchored map": state_sightings(anchored=True),
}


def compute_vectors() -> dict:
    vectors = {}
    for name, evidence in EVIDENCE.items():
        reports = [encode_evidence(entry, author) for author, entry in enumerate(evidence)]
        vectors[name] = {"faults": 1, "reports": [report.hex() for report in reports]}
        for version in (3,) if "map" in name else ARITHMETICS:
            device = open_device("model", CoreConfig(arithmetic=version))
            verdict = collapse(dict(enumerate(reports)), len(reports), 1, device).verdict
            result = {"value": verdict.encoded.hex(), "digest": verdict.digest.hex()}
            vectors[name][f"arithmetic {version}"] = result
    return vectors


if __name__ == "__main__":
    PATH.write_text(json.dumps(compute_vectors(), indent=1) + "\n", encoding="utf-8")
