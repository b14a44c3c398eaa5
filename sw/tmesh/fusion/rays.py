"""Conversion of directions, rotations and tolerances between users' types and wire formats.

On the wire, a direction or a rotation is a *ray*: a vector of 16-bit integers, scaled so that its
largest component is ±32767 (`FULL_SCALE`). Its angular resolution is 0.003°. A receiver can check
this scaling exactly. It could not do so for unit vectors, because rounding changes their length.

A direction has three components. A rotation is a quaternion with four, whose sign is chosen so that
its first component of magnitude 32767 is positive.
"""

import math
import struct
from collections.abc import Sequence
from typing import TYPE_CHECKING

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray, quaternions
from tmesh.core.numeric.series import DEGREE, HALF_TURN
from tmesh.fusion.encoding import Reader
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

if TYPE_CHECKING:
    from scipy.spatial.transform import Rotation

Ray = tuple[int, ...]

FULL_SCALE = 0x7FFF

DEFAULT_TOLERANCE_DEGREES = 8.0

_RAYS = {components: struct.Struct(f">{components}h") for components in (3, 4)}

#: Two decimals change a quaternion's length by up to 0.01. Much more points to other numbers, such
#: as an axis and an angle.
LENGTH_SLACK = 0.02


def quantise_vector(vector: Sequence[float]) -> Ray:
    """Quantise a finite, non-zero vector to 16-bit integers, the largest of which is ±32767."""
    largest = max(map(abs, vector))
    return _fix_sign(tuple(round(component / largest * FULL_SCALE) for component in vector))


def quantise_rotation(rotation: "Rotation") -> Ray:
    """Quantise one SciPy rotation for the wire, as a quaternion (w, x, y, z) of 16-bit integers."""
    x, y, z, w = rotation.as_quat().tolist()
    return quantise_vector((w, x, y, z))


def quantise_rotations(rotations: FloatArray) -> list[Ray]:
    """Quantise quaternions (m, 4) at once, to the rays that `quantise_vector` gives."""
    rows = np.rint(rotations / np.abs(rotations).max(axis=1, keepdims=True) * FULL_SCALE)
    rows *= np.sign(rows[np.arange(len(rows)), np.abs(rows).argmax(axis=1), None])
    return list(zip(*rows.T.astype(np.int64).tolist(), strict=True))


def to_rays(units: IntArray) -> list[Ray]:
    """Quantise fixed-point unit vectors (m, 3) or quaternions (m, 4) for sending.

    Each becomes a *ray*: a tuple of 16-bit integers, scaled so that the largest is ±32767.
    """
    return [_fix_sign(tuple(row)) for row in quaternions.scale_largest(units, FULL_SCALE).tolist()]


def to_units(rays: Sequence[Ray]) -> IntArray:
    """Normalise m rays, the 16-bit vectors of the wire format, to fixed-point unit vectors."""
    return quaternions.normalise(np.array(rays, dtype=np.int64))


def to_rotation(ray: Ray) -> "Rotation":
    """Convert a quaternion in its 16-bit wire form, a ray, to a SciPy `Rotation`."""
    from scipy.spatial.transform import Rotation

    return Rotation.from_quat(np.array(ray, dtype=np.float64), scalar_first=True)


def encode_ray(ray: Ray) -> bytes:
    """Encode a ray, a quantised direction or quaternion, as big-endian 16-bit integers."""
    return _RAYS[len(ray)].pack(*ray)


def read_ray(reader: Reader, components: int) -> Ray:
    """Read a ray: a direction or quaternion, quantised to `components` 16-bit integers.

    Raises `InvalidInput` unless its scale and sign are canonical.
    """
    ray = _RAYS[components].unpack(reader.read_bytes("a ray", 2 * components))
    largest = max(ray, key=abs)
    if largest != FULL_SCALE and (components, largest) != (3, -FULL_SCALE):
        raise InvalidInput(f"the ray {ray} lacks the canonical scale or sign")
    return ray


def check_rotation(name: str, rotation: "Rotation") -> FloatArray:
    """Return the quaternion (x, y, z, w) of one finite SciPy rotation, or raise `InvalidInput`."""
    from scipy.spatial.transform import Rotation

    if not isinstance(rotation, Rotation):
        raise InvalidInput(f"{name} must be a SciPy Rotation, not {type(rotation).__name__}")
    if not rotation.single:
        raise InvalidInput(f"{name} must be a single rotation, not a stack of {len(rotation)}")
    quaternion = rotation.as_quat()
    if not abs(quaternion @ quaternion - 1) < 1e-3:
        raise InvalidInput(f"{name} must have a unit quaternion, not {quaternion.tolist()}")
    return quaternion


def parse_rotation(data: object, name: str = "evidence") -> "Rotation":
    """Convert a unit quaternion [w, x, y, z] to a SciPy rotation.

    Raises `InvalidInput` unless `data` is four finite numbers, whose Euclidean norm is within
    `LENGTH_SLACK` of 1.
    """
    from scipy.spatial.transform import Rotation

    quaternion = checks.reals(name, data)
    if quaternion.shape != (4,):
        raise InvalidInput(f"{name}: {quaternion.tolist()} is no quaternion w, x, y, z")
    if not abs((length := math.hypot(*quaternion)) - 1) <= LENGTH_SLACK:
        raise InvalidInput(f"{name}: the quaternion has length {length:.4g}, not 1")
    return Rotation.from_quat(quaternion, scalar_first=True)


def describe_rotation(rotation: "Rotation") -> list[float]:
    """Convert a SciPy rotation to its quaternion [w, x, y, z], with w ≥ 0."""
    return rotation.as_quat(canonical=True, scalar_first=True).tolist()


def check_tolerance(degrees: float) -> float:
    """Return a tolerance from 0.01° to 180° as a float, or raise `InvalidInput`."""
    degrees = checks.real("tolerance_degrees", degrees)
    if not 1 <= degrees * DEGREE <= HALF_TURN:
        raise InvalidInput(f"tolerance_degrees must be from 0.01 to 180, not {degrees:g}")
    return degrees


def encode_tolerance(degrees: float) -> bytes:
    """Encode an angular tolerance, already validated, as two bytes in hundredths of a degree."""
    return round(degrees * DEGREE).to_bytes(2)


def read_tolerance(reader: Reader) -> int:
    """Read a report's two-byte angular tolerance, and return it in hundredths of a degree."""
    return reader.read_unsigned("the tolerance", 2, 1, HALF_TURN)


def _fix_sign(ray: Ray) -> Ray:
    """Give a quaternion its canonical sign, since q and −q are the same rotation.

    A direction, which has three components, is returned unchanged.
    """
    if len(ray) == 4 and max(ray, key=abs) < 0:
        return tuple(-component for component in ray)
    return ray
