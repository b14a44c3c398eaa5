"""The report of the kind *trail*: one author's recent motion and measurements, in integers."""

import dataclasses

from tmesh.core.numeric import IntArray
from tmesh.fusion.maps.sightings import Key, Sensor
from tmesh.fusion.rays import Ray
from tmesh.fusion.trails.drift import Drift

#: Lengths travel in millimetres, times in milliseconds, and angles in milliradians.
MILLI = 1000

#: The most instants of a report, with the newest pose, and the most agents and landmarks.
MAX_INSTANTS, MAX_TARGETS = 32, 16

#: Stands for a range that was not measured.
NO_RANGE = -1


@dataclasses.dataclass(frozen=True, eq=False)
class TrailReport:
    """One author's decoded trail of k instants. All vectors have the axes of its odometry frame.

    The last instant is the newest odometry, and all others lie on whole multiples of a step. An
    instant has at most one measurement of each sort and target. Tables ascend by their first columns.
    """

    sensor: Sensor  #: rounded to float32
    drift: Drift  #: likewise
    flat: bool
    times: IntArray  #: (k,), ascending
    points: IntArray  #: (k, 3): where the odometry puts the robot
    antennas: IntArray  #: (k, 3): from the robot to its antenna
    ways: IntArray  #: (k,): how far the robot has moved since the instant before; 0 for the first
    turns: IntArray  #: (k,): how far it has turned, to either side, since the instant before
    orientation: Ray  #: of the newest odometry
    targets: tuple[Key, ...]  #: agents in ascending order, and then landmarks likewise
    peers: frozenset[Key]  #: the targets whose radio the author has heard, with or without ranges
    ranges: IntArray  #: (targets, k), or `NO_RANGE`
    #: Rows of target's index, instant, delay, x, y, z. The vector leads from the instant's point to
    #: the target, as seen `delay` after the instant. The delay is within half a step of zero.
    sightings: IntArray
    heights: IntArray  #: rows of instant and height
    positions: IntArray  #: rows of instant, x, y, z, in the shared frame
