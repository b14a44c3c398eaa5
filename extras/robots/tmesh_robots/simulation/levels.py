"""Judges the honest drones' protection levels by the truth."""

from typing import Any, NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh_robots.poses.trails.messages.encoded_map import Chart, ProtectionLevel
from tmesh_robots.simulation.tracks import (
    measure_aligned,
    read_levels,
    read_poses,
    split_errors,
    subtract_poses,
)


class LevelScore(NamedTuple):
    """How many honest poses have protection levels, how large those are, and how many fail."""

    poses: int
    with_levels: int
    broken: int  #: the poses with any error beyond its level
    median: ProtectionLevel | None

    def to_dict(self) -> dict[str, Any]:
        """Return the fields and the share of the poses with levels, as JSON values."""
        share = self.with_levels / self.poses if self.poses else None
        return self._asdict() | {"median": self.median and self.median._asdict(), "share": share}


def compare_levels(
    chart: Chart, truth: FloatArray, honest: BoolArray
) -> tuple[FloatArray, FloatArray]:
    """Return the `honest` drones' levels (drones, 3), and the errors that they should bound.

    `truth` has the shape (drones, 4). The errors count after alignment, unless the map is anchored.
    """
    poses = np.where(honest[:, None], read_poses(chart, len(honest))[0], np.nan)
    measure = subtract_poses if chart.anchored else measure_aligned
    levels = np.where(honest[:, None], read_levels(chart, len(honest)), np.nan)
    return levels, split_errors(measure(poses[None], truth[None])[0])


def score_levels(levels: FloatArray, errors: FloatArray) -> LevelScore:
    """Summarise results (..., 3) of `compare_levels`. A pose counts if it has an error."""
    has_pose = np.isfinite(errors[..., 0])
    stated = levels[has_pose & np.isfinite(levels[..., 0])]
    median = ProtectionLevel(*np.median(stated, axis=0).tolist()) if len(stated) else None
    broken = (errors > levels).any(axis=-1)
    return LevelScore(int(has_pose.sum()), len(stated), int(broken.sum()), median)
