"""The kind *attitude*: a rotation, whose unit quaternion q gives the pure 4×4 state q qᵀ."""

import dataclasses
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import numpy as np

from tmesh.core.isa.opcodes import Opcode
from tmesh.core.numeric import IntArray, quaternions
from tmesh.fusion import rays, states
from tmesh.fusion.plain_types import describe_options, get_tolerance
from tmesh.fusion.robust_mean import FramesValue, Mean, PureStateKind, check_frames

if TYPE_CHECKING:
    from scipy.spatial.transform import Rotation


@dataclasses.dataclass(frozen=True)
class Attitude:
    """Evidence for the attitude of an object that all agents observe.

    Parameters
    ----------
    rotation
        A single SciPy rotation. It turns vectors of the object's frame into the observer's.
    tolerance_degrees
        The largest angle between two reports that count as agreeing, from 0.01 to 180.
    frames
        The `Value` of an earlier decision of the kind frames. Pass it if the observer measures in
        its own frame, and not in the swarm's common frame.

    Raises
    ------
    InvalidInput
        For anything but one finite rotation, and for a bad option.
    """

    rotation: "Rotation"
    tolerance_degrees: float = rays.DEFAULT_TOLERANCE_DEGREES
    frames: FramesValue | None = None

    def __post_init__(self) -> None:
        rays.check_rotation("rotation", self.rotation)
        object.__setattr__(self, "tolerance_degrees", rays.check_tolerance(self.tolerance_degrees))
        if self.frames is not None:
            object.__setattr__(self, "frames", check_frames(self.frames))


class AttitudeKind(PureStateKind[Attitude]):
    """Fuses attitudes into their chordal mean, a standard average of rotations.

    Each attitude's unit quaternion q gives a 4×4 matrix q qᵀ. The result is the dominant
    eigenvector of the mean of these matrices.
    """

    name = "attitude"
    code = 4
    evidence_type = Attitude
    opcodes = (Opcode.EIGENVECTORS_4,)
    components, angle_factor = 4, 2

    def encode_report(self, evidence: Attitude, author: int) -> bytes:
        ray = rays.quantise_rotation(evidence.rotation)
        return self._encode_reading(ray, evidence.tolerance_degrees, evidence.frames, author)

    def to_states(self, units: IntArray) -> IntArray:
        return states.to_projectors(units, quaternions.BITS)

    def to_units(self, kets: IntArray) -> IntArray:
        return states.to_rotations(kets)

    def measure_closeness(self, units: IntArray, centre: IntArray) -> IntArray:
        return np.abs(quaternions.dot(units, centre))

    def to_closeness(self, angle: int) -> int:
        return quaternions.to_overlap(angle)

    def turn_units(self, rotation: IntArray, units: IntArray) -> IntArray:
        return quaternions.multiply(rotation, units)

    def to_result(self, answer: Mean) -> "Rotation | None":
        return None if answer.ray is None else rays.to_rotation(answer.ray)

    def describe_evidence(self, evidence: Attitude) -> dict[str, Any]:
        options = describe_options(evidence.tolerance_degrees, evidence.frames)
        return {"evidence": rays.describe_rotation(evidence.rotation), **options}

    def parse_evidence(self, fields: Mapping[str, Any]) -> Attitude:
        rotation = rays.parse_rotation(fields["evidence"])
        return Attitude(rotation, get_tolerance(fields), fields.get("frames"))
