"""The kind *point*: the lower median of each coordinate.

A median only compares numbers, so it needs no rounding. Each float64 coordinate is encoded as an
integer that sorts in the same order. The result thus keeps every bit of a latitude or a timestamp.
"""

import dataclasses
import statistics
import struct
import sys
from collections.abc import Mapping
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.core.numeric import FloatArray
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.encoding import Reader
from tmesh.fusion.kind import Diagnostics, Kind, Report, Testimony
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

MAX_DIMENSION = 8

_ZERO_RANK = 1 << 63
_LARGEST_FINITE = 0x7FEF_FFFF_FFFF_FFFF
_MIN_RANK, _MAX_RANK = _ZERO_RANK - _LARGEST_FINITE, _ZERO_RANK + _LARGEST_FINITE

Ranks = tuple[int, ...]


@dataclasses.dataclass(frozen=True, init=False)
class Point:
    """Evidence for a position, or for any other few numbers.

    Parameters
    ----------
    coordinates
        One to eight numbers, (k,), in units and from an origin that all agents share.

    Raises
    ------
    InvalidInput
        For another shape, or a number that is not finite.
    """

    coordinates: tuple[float, ...]

    def __init__(self, coordinates: npt.ArrayLike) -> None:
        array = checks.reals("coordinates", coordinates)
        if array.ndim != 1 or not 1 <= len(array) <= MAX_DIMENSION:
            raise InvalidInput(
                f"coordinates must be a list of 1 to {MAX_DIMENSION} numbers, "
                f"not of shape {array.shape}"
            )
        object.__setattr__(self, "coordinates", tuple(array.tolist()))


class PointKind(Kind[Point, Ranks, Ranks]):
    """Fuses points into the lower median of each coordinate.

    If most witnesses are honest, the result lies in the bounding box of the honest points.
    """

    name = "point"
    code = 2
    evidence_type = Point

    def encode_report(self, evidence: Point, author: int) -> bytes:
        return self.encode_answer(tuple(map(_to_rank, evidence.coordinates)))

    def read_report(self, reader: Reader) -> Report[Ranks]:
        ranks = self.read_answer(reader)
        return Report(ranks, options=bytes([len(ranks)]))

    def collapse(self, testimony: Testimony[Ranks], core: FusionCore) -> tuple[Ranks, Diagnostics]:
        columns = zip(*testimony.readings.values(), strict=True)
        return tuple(statistics.median_low(column) for column in columns), Diagnostics()

    def measure_spread(self, answer: Ranks, testimony: Testimony[Ranks]) -> tuple[float, ...]:
        # Whole points are dropped. With f for each coordinate, scattered points could all vanish.
        centre = [_to_number(rank) for rank in answer]
        gaps = [
            [abs(_to_number(rank) - median) for rank, median in zip(ranks, centre, strict=True)]
            for ranks in testimony.readings.values()
        ]
        radius = testimony.trim_distances(map(max, gaps))
        columns = zip(*(gap for gap in gaps if max(gap) <= radius), strict=True)
        # JSON has no infinity.
        return tuple(min(max(column), sys.float_info.max) for column in columns)

    def explain_mismatch(self, answer: Ranks, evidence: Point) -> str | None:
        if len(answer) == len(evidence.coordinates):
            return None
        return f"most witnesses stated {len(answer)} coordinates"

    def get_options(self, answer: Ranks) -> bytes:
        return bytes([len(answer)])

    def encode_answer(self, answer: Ranks) -> bytes:
        return struct.pack(f">B{len(answer)}Q", len(answer), *answer)

    def read_answer(self, reader: Reader) -> Ranks:
        dimension = reader.read_unsigned("the dimension", 1, 1, MAX_DIMENSION)
        ranks = struct.unpack(f">{dimension}Q", reader.read_bytes("a coordinate", 8 * dimension))
        for rank in ranks:
            if not _MIN_RANK <= rank <= _MAX_RANK:
                raise InvalidInput(
                    f"a coordinate must be from {_MIN_RANK} to {_MAX_RANK}, not {rank}"
                )
        return ranks

    def to_result(self, answer: Ranks) -> FloatArray:
        return np.array([_to_number(rank) for rank in answer])

    def describe_evidence(self, evidence: Point) -> dict[str, Any]:
        return {"evidence": list(evidence.coordinates)}

    def parse_evidence(self, fields: Mapping[str, Any]) -> Point:
        return Point(fields["evidence"])


def _to_rank(number: float) -> int:
    # IEEE 754 orders positive numbers like their bit patterns. Both zeros get one rank.
    magnitude = int.from_bytes(struct.pack(">d", abs(number)))
    return _ZERO_RANK - magnitude if number < 0 else _ZERO_RANK + magnitude


def _to_number(rank: int) -> float:
    (magnitude,) = struct.unpack(">d", abs(rank - _ZERO_RANK).to_bytes(8))
    return -magnitude if rank < _ZERO_RANK else magnitude
