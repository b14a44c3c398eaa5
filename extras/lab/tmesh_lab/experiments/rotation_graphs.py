"""Public graphs of relative rotations, clean and with false loop closures."""

import dataclasses
from collections.abc import Sequence
from pathlib import Path
from typing import Self

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion import FoundFrames, find_frames
from tmesh.fusion.rays import DEFAULT_TOLERANCE_DEGREES
from tmesh.support.errors import InvalidInput
from tmesh_lab.experiments.wide_meshes import measure_distances

#: A backed frame of a graph with false loop closures is *off* beyond so many degrees.
OFF_DEGREES = 15

#: The tolerances of graphs whose noise is too great for the default.
_TOLERANCES = {"torus3d": 20}


@dataclasses.dataclass(frozen=True)
class RotationGraph:
    """A graph without false links, and its frames by least squares."""

    name: str
    pairs: IntArray
    rotations: Rotation
    reference: Rotation
    weights: FloatArray | None
    weighted_reference: Rotation
    trusted: BoolArray | None = None

    @classmethod
    def read(cls, path: Path) -> Self:
        """Read an .npz with pairs, quaternions and reference, and perhaps information."""
        try:
            with np.load(path) as arrays:
                given = dict(arrays)
            turns = given["quaternions"], given["reference"]
            rotations, reference = map(Rotation.from_quat, turns)
            weighted = Rotation.from_quat(given.get("weighted_reference", turns[1]))
            pairs, weights = given["pairs"].astype(np.int64), given.get("information")
        except (OSError, ValueError, KeyError) as error:
            raise InvalidInput(f"{path}: no graph of rotations ({error})") from None
        return cls(path.stem, pairs, rotations, reference, weights, weighted)

    @property
    def tolerance(self) -> float:
        """The tolerance in degrees that suits the graph's noise."""
        return _TOLERANCES.get(self.name, DEFAULT_TOLERANCE_DEGREES)

    def find_frames(self, weights: FloatArray | None = None) -> FoundFrames:
        """Run `tmesh.find_frames` with the graph's tolerance."""
        return find_frames(
            self.pairs, self.rotations, weights, self.tolerance, trusted=self.trusted
        )

    def add_false_closures(self, seed: int) -> Self:
        """Add a random link between random agents for every tenth cycle."""
        rng, agents = np.random.default_rng(seed), len(self.reference)
        first = rng.integers(agents, size=(len(self.pairs) - agents + 1) // 10)
        second = (first + rng.integers(1, agents, len(first))) % agents
        rotations = Rotation.concatenate([self.rotations, Rotation.random(len(first), rng=rng)])
        pairs = np.vstack([self.pairs, np.c_[first, second]])
        trusted = None if self.trusted is None else np.pad(self.trusted, (0, len(first)))
        return dataclasses.replace(self, pairs=pairs, rotations=rotations, trusted=trusted)

    def trust_odometry(self) -> Self:
        """Trust the links between consecutive poses."""
        return dataclasses.replace(self, trusted=np.ptp(self.pairs, axis=1) == 1)

    def try_false_closures(self, seeds: Sequence[int]) -> tuple[int, float]:
        """Count the runs with a backed frame that is off, and the share of backed frames."""
        off, shares = 0, []
        for seed in seeds:
            found = self.add_false_closures(seed).find_frames()
            shares.append(found.backed * found.granted.mean())
            if found.backed:
                frames, reference = found.frames[found.granted], self.reference[found.granted]
                off += bool(measure_distances(frames, reference).max() > OFF_DEGREES)
        return off, float(np.mean(shares))


def split_graphs(paths: Sequence[Path]) -> tuple[list[RotationGraph], list[Path]]:
    """Read the .npz files among `paths` and in their folders, and return the other paths too.

    The scans of rooms are left out, since they have false links.
    """
    files = {p: [p] if p.suffix == ".npz" else sorted(p.glob("*.npz")) for p in paths}
    clean = [file for each in files.values() for file in each if not file.name.startswith("room-")]
    return [*map(RotationGraph.read, clean)], [path for path in paths if not files[path]]
