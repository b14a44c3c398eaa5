"""Glue real depth scans of a room into one map, although many of their matches are false.

The scans are from SUN3D (Xiao, Owens and Torralba), and the matches from 3DMatch (Zeng et al.).
extras/robots/docs/measured.md says where to get the two files.
"""

import argparse
import sys
from pathlib import Path

import numpy as np
from scipy.spatial.transform import RigidTransform

import tmesh
from tmesh.formats.text import read_text


def read_poses(path: Path) -> dict[tuple[int, int], RigidTransform]:
    """Read records of i, j, the number of scans, and the 4×4 pose of scan j in the frame of i."""
    try:
        records = np.array(read_text(path).split(), dtype=float).reshape(-1, 19)
        poses = RigidTransform.from_matrix(records[:, 3:].reshape(-1, 4, 4))
    except tmesh.InvalidInput as error:
        sys.exit(str(error))
    except ValueError:
        sys.exit(f"{path}: it is no log of 3DMatch")
    if not len(records):
        sys.exit(f"{path}: it is empty")
    return {(int(i), int(j)): pose for (i, j), pose in zip(records[:, :2], poses, strict=True)}


def agree(first: RigidTransform, second: RigidTransform) -> bool:
    error = first.inv() * second
    return np.linalg.norm(error.translation) < 0.3 and np.degrees(error.rotation.magnitude()) < 15


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("matches", type=Path, help="3dmatch.log, with the measured poses")
parser.add_argument("reference", type=Path, help="gt.log, with the true poses")
options = parser.parse_args()
matches, reference = read_poses(options.matches), read_poses(options.reference)

# Each scan is an agent, which sights the poses of the scans that it was matched with.
views = [{} for _ in range(1 + max(map(max, matches)))]
for (i, j), pose in matches.items():
    views[i][j] = pose
sensor = tmesh.Sensor(metres=0.07, range_share=0, bearing_degrees=0, orientation_degrees=2.3)
fused = tmesh.fuse([tmesh.Sightings(view, sensor) for view in views])

poses = fused.value.poses
mapped = {(i, j): poses[i].inv() * poses[j] for i, j in reference if i in poses and j in poses}
print(f"scans placed: {len(poses)} of {len(views)}")
print(f"matches pruned: {len(fused.pruned)} of {len(matches)}")
for name, estimates in {"matches": matches, "map": mapped}.items():
    right = sum(agree(estimates[pair], reference[pair]) for pair in reference.keys() & estimates)
    print(f"true poses in the {name}: {right} of {len(reference)}")
