"""Counts wrong frames and turned runs, so that one stray frame differs from a turned half."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import BoolArray
from tmesh.fusion import FoundFrames
from tmesh_lab.experiments.fusion import Row

#: A frame is *wrong* from this many degrees off the truth.
WRONG_DEGREES = 25

#: A run is *turned* if over this share of the honest agents gets a wrong, backed frame.
TURNED_SHARE = 0.01

#: A part is *large* from this many agents on.
LARGE_PART = 16


class FrameCount(NamedTuple):
    """The honest agents of one run."""

    honest: int
    framed: int  #: those with a backed frame, or in a large part
    wrong: int

    @property
    def is_turned(self) -> bool:
        """Whether more than a few stray frames are wrong."""
        return self.wrong > TURNED_SHARE * self.honest


def mark_wrong(frames: Rotation, truth: Rotation, chosen: BoolArray) -> BoolArray:
    """Mark the wrong ones of the `chosen` frames, after aligning their densest cluster."""
    wrong = np.zeros_like(chosen)
    if len(agents := np.flatnonzero(chosen)):
        offsets = (truth[agents].inv() * frames[agents]).as_quat()
        centres = offsets[:: len(agents) // 60 + 1]
        near = np.abs(centres @ offsets.T) > np.cos(np.radians(15) / 2)
        mean = Rotation.from_quat(offsets[near[near.sum(axis=1).argmax()]]).mean().as_quat()
        wrong[agents] = np.abs(offsets @ mean) < np.cos(np.radians(WRONG_DEGREES) / 2)
    return wrong


def count_frames(result: FoundFrames, truth: Rotation, honest: BoolArray) -> FrameCount:
    """Count the backed frames of the `honest` agents."""
    chosen = result.granted & honest[: len(result.granted)] & result.backed
    wrong = mark_wrong(result.frames, truth, chosen)
    return FrameCount(int(honest.sum()), int(chosen.sum()), int(wrong.sum()))


def count_parts(result: FoundFrames, truth: Rotation, honest: BoolArray) -> FrameCount:
    """Count the `honest` agents in large parts, and their wrong local frames in all parts."""
    framed = wrong = 0
    for part in range(result.parts.max() + 1):
        members = result.parts == part
        chosen = members & honest[: len(members)]
        wrong += int(mark_wrong(result.local_frames, truth, chosen).sum())
        framed += int(chosen.sum()) if members.sum() >= LARGE_PART else 0
    return FrameCount(int(honest.sum()), framed, wrong)


def summarise_frames(counts: Sequence[FrameCount]) -> Row:
    """Return the columns for some results of `count_frames`."""
    shares = [(count.framed - count.wrong) / count.honest for count in counts]
    return {
        "turned runs": sum(count.is_turned for count in counts),
        "wrong frames": sum(count.wrong for count in counts),
        "right frames, %": f"{100 * np.mean(shares):.1f}",
    }


def summarise_parts(counts: Sequence[FrameCount], resilience: int) -> Row:
    """Return the columns for some results of `count_parts`."""
    shares = [count.framed / count.honest for count in counts]
    return {
        f"f = {resilience}: turned runs": sum(count.is_turned for count in counts),
        f"f = {resilience}: wrong frames": sum(count.wrong for count in counts),
        f"f = {resilience}: in large parts, %": f"{100 * np.mean(shares):.1f}",
    }
