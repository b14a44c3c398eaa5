"""Judges the backed frames of a release and of the working tree against the truth."""

from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from scipy.spatial.transform import Rotation

from tests.compat.beside.mesh_programs import BackedFrames
from tests.compat.beside.meshes import draw_mesh
from tmesh.core.numeric import FloatArray

WRONG_DEGREES = 25

#: The rms error may grow by so many degrees beyond its factor, for the core's rounding.
ROUNDING_DEGREES = 0.02


class Allowance(NamedTuple):
    """The losses that pass, since a few frames lie at a threshold and change with any bit."""

    lost: float  #: a share of the right frames; one frame always passes
    wrong: float  #: likewise, for new wrong frames
    growth: float  #: of the rms error


FOR_A_MESH = Allowance(lost=0.05, wrong=0.01, growth=1.5)
FOR_A_FAMILY = Allowance(lost=0.01, wrong=0.001, growth=1.05)


class FrameLoss(NamedTuple):
    """A release's right frames and the working tree's changes, in numbers that add up."""

    right: int
    lost: int
    gained: int
    new_wrong: int
    old_squares: float  #: the squared degrees of the frames that both get right
    new_squares: float

    def measure_rms(self) -> FloatArray:
        """Return the release's error and the working tree's, in degrees."""
        return np.sqrt(
            np.array([self.old_squares, self.new_squares]) / (self.right - self.lost or 1)
        )

    def list_breaks(self, allowance: Allowance) -> list[str]:
        before, after = self.measure_rms()
        breaks = []
        if self.lost > max(1, allowance.lost * self.right):
            breaks.append(f"loses {self.lost:,} of {self.right:,} right frames")
        if self.new_wrong > max(1, allowance.wrong * self.right):
            breaks.append(f"backs {self.new_wrong:,} new wrong frames")
        if not after <= allowance.growth * before + ROUNDING_DEGREES:
            breaks.append(f"errs by {after:.2f}° instead of {before:.2f}°")
        return breaks


def measure_errors(frames: BackedFrames, truth: Rotation) -> dict[str, float]:
    """Return each frame's degrees from the truth, after aligning the largest group that agrees."""
    if not frames:
        return {}
    stated = Rotation.from_quat([*frames.values()], scalar_first=True)
    gauges = stated.inv() * truth[[*map(int, frames)]]
    agree = abs(gauges.as_quat() @ gauges.as_quat().T) > np.cos(np.radians(WRONG_DEGREES / 2))
    gauge = gauges[agree[agree.sum(axis=1).argmax()]].mean()
    return dict(zip(frames, np.degrees((gauges * gauge.inv()).magnitude()), strict=True))


def judge_frames(truth: Rotation, old: BackedFrames, new: BackedFrames) -> FrameLoss:
    def find_right(frames: BackedFrames) -> set[str]:
        return {i for i, error in measure_errors(frames, truth).items() if error < WRONG_DEGREES}

    def sum_squares(frames: BackedFrames) -> float:
        shared = {agent: frames[agent] for agent in sorted(right & right_now)}
        return sum(error**2 for error in measure_errors(shared, truth).values())

    right = find_right(old)
    right_now = find_right(new)
    return FrameLoss(
        right=len(right),
        lost=len(right - right_now),
        gained=len(right_now - right),
        new_wrong=len(new.keys() - right_now - (old.keys() - right)),
        old_squares=sum_squares(old),
        new_squares=sum_squares(new),
    )


def compare_frames(
    seeds: Sequence[int],
    old: Sequence[dict[str, BackedFrames]],
    new: Sequence[dict[str, BackedFrames]],
) -> bool:
    """Print the meshes that fail and a row for each family, and tell whether `new` passes."""
    families = defaultdict(list)
    passes = True
    for seed, before, after in zip(seeds, old, new, strict=True):
        mesh = draw_mesh(seed)
        for program, frames in before.items():
            loss = judge_frames(mesh.truth, frames, after.get(program, {}))
            families[f"{mesh.family}, {program}"].append(loss)
            if breaks := loss.list_breaks(FOR_A_MESH):
                print(f"  mesh {seed}: {program} {' and '.join(breaks)}: {mesh.describe()}")
                passes = False
    row = "  {:34}{:>8}{:>8}{:>8}{:>11}{:>12}{:>9}  {}".format
    print(row("backed frames", "right", "lost", "gained", "new wrong", "rms before", "rms now", ""))
    for family, losses in families.items():
        total = FrameLoss(*map(sum, zip(*losses, strict=True)))
        fails = bool(total.list_breaks(FOR_A_FAMILY))
        errors = (f"{degrees:.2f}°" for degrees in total.measure_rms())
        print(row(family, *(f"{count:,}" for count in total[:4]), *errors, "fails" * fails))
        passes &= not fails
    return passes
