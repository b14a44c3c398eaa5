"""The value of the kind *trail*: `TrailMap` for users, and `Chart`, its exact form, for votes."""

import dataclasses
import enum
from collections.abc import Mapping

from tmesh.fusion.maps.sightings import Key
from tmesh.fusion.maps.view import Place
from tmesh.fusion.rays import Ray

#: The steps of a heading in a whole turn.
TURN = 1 << 16

#: The bound of a coordinate in a chart, in millimetres.
MAX_COORDINATE = (1 << 39) - 1


class Reason(enum.StrEnum):
    """Why a robot has no pose."""

    NO_LINK = "no link"  #: no measurement that counts joins it to another robot or a landmark
    APART = "apart"  #: no chain of links that hold joins it to the largest group
    TOO_LITTLE_MOTION = "too little motion"  #: its links leave its place or heading vague
    TWO_PLACES_FIT = "two places fit"  #: a rival hypothesis has it elsewhere
    CONTRADICTED = "contradicted"  #: too many of its links fail
    TOO_FEW_LINKS = "too few links"  #: its pose rests on the word of at most f robots


@dataclasses.dataclass(frozen=True)
class Fix:
    """What turns a robot's place in a chart into its pose and its correction."""

    heading: int  #: the turn about z from its odometry frame into the map's, from 0 to below `TURN`
    point: Place  #: its newest odometry, in millimetres
    orientation: Ray  #: of its newest odometry
    #: The upper triangle, by rows, of the covariance of x, y, z and heading, in metres and radians.
    #: Each number is a finite float32.
    covariance: tuple[float, ...]


@dataclasses.dataclass(frozen=True)
class Chart:
    """A map of trails in integers. It is inconclusive if it has no place of an agent."""

    #: Place in millimetres, and support, of each located agent in ascending order, and then of each
    #: landmark likewise.
    places: Mapping[Key, tuple[Place, int]] = dataclasses.field(default_factory=dict)
    fixes: Mapping[int, Fix] = dataclasses.field(default_factory=dict)  #: ascending; all in `places`
    #: For each witness without a fix, in ascending order.
    reasons: Mapping[int, Reason] = dataclasses.field(default_factory=dict)
    suspects: tuple[int, ...] = ()
    anchored: bool = False
    contested: bool = False
    ambiguous: bool = False
    backed: bool = dataclasses.field(default=False, compare=False)  #: encoded by `Value`
