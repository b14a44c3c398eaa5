"""The kind *direction*: a unit vector, which is the Bloch vector of a pure qubit."""

import dataclasses
from collections.abc import Mapping
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.core.isa.opcodes import Opcode
from tmesh.core.numeric import FloatArray, IntArray, quaternions, series
from tmesh.fusion import rays, states
from tmesh.fusion.plain_types import describe_options, get_tolerance
from tmesh.fusion.robust_mean import FramesValue, Mean, PureStateKind, check_frames
from tmesh.support import checks
from tmesh.support.errors import InvalidInput


@dataclasses.dataclass(frozen=True, init=False)
class Direction:
    """An agent's measurement of a direction in space, as evidence for fusion.

    Parameters
    ----------
    vector
        The direction as x, y and z. Any length but zero will do.
    tolerance_degrees
        The largest angle between an honest report and the report at the centre of the majority,
        from 0.01 to 180. Reports that lie farther out are pruned. Set it to about four times the
        root mean square error of a measurement.
    frames
        The `Value` of an earlier decision on a common frame. Pass it if `vector` is in the agent's
        own coordinates, so that it can be rotated into the common frame.

    Raises
    ------
    InvalidInput
        For a vector that is zero, not finite or of another shape, and for a bad option.
    """

    vector: tuple[float, ...]
    tolerance_degrees: float
    frames: FramesValue | None

    def __init__(
        self,
        vector: npt.ArrayLike,
        tolerance_degrees: float = rays.DEFAULT_TOLERANCE_DEGREES,
        frames: FramesValue | None = None,
    ) -> None:
        array = checks.reals("vector", vector)
        if array.shape != (3,):
            raise InvalidInput(f"vector must have shape (3,), not {array.shape}")
        if not array.any():
            raise InvalidInput(f"vector must have a length above zero, not {array.tolist()}")
        object.__setattr__(self, "vector", tuple(array.tolist()))
        object.__setattr__(self, "tolerance_degrees", rays.check_tolerance(tolerance_degrees))
        object.__setattr__(self, "frames", None if frames is None else check_frames(frames))


class DirectionKind(PureStateKind[Direction]):
    """Fuses the agents' measured directions into their mean direction.

    Each direction becomes the qubit state with that Bloch vector. The mean is the dominant
    eigenvector of the mixture of these states.
    """

    name = "direction"
    code = 3
    evidence_type = Direction
    opcodes = (Opcode.EIGENVECTORS_2,)
    components, angle_factor = 3, 1

    def encode_report(self, evidence: Direction, author: int) -> bytes:
        ray = rays.quantise_vector(evidence.vector)
        return self._encode_reading(ray, evidence.tolerance_degrees, evidence.frames, author)

    def to_states(self, units: IntArray) -> IntArray:
        return states.to_qubits(units, quaternions.BITS)

    def to_units(self, kets: IntArray) -> IntArray:
        return states.to_directions(kets)

    def measure_closeness(self, units: IntArray, centre: IntArray) -> IntArray:
        return quaternions.dot(units, centre)

    def to_closeness(self, angle: int) -> int:
        return series.cos(series.to_radians(angle)) >> (series.BITS - 2 * quaternions.BITS)

    def turn_units(self, rotation: IntArray, units: IntArray) -> IntArray:
        return quaternions.rotate_vectors(rotation, units)

    def to_result(self, answer: Mean) -> FloatArray | None:
        return None if answer.ray is None else np.array(answer.ray) / np.linalg.norm(answer.ray)

    def describe_evidence(self, evidence: Direction) -> dict[str, Any]:
        options = describe_options(evidence.tolerance_degrees, evidence.frames)
        return {"evidence": list(evidence.vector), **options}

    def parse_evidence(self, fields: Mapping[str, Any]) -> Direction:
        return Direction(fields["evidence"], get_tolerance(fields), fields.get("frames"))
