"""The parts of JSON that several kinds share. A rotation is its quaternion [w, x, y, z]."""

from collections.abc import Mapping
from typing import Any

import numpy as np

from tmesh.fusion.rays import DEFAULT_TOLERANCE_DEGREES, describe_rotation


def to_plain(result: Any) -> Any:
    """Convert an array, a rotation, or a mapping of those to JSON types. Others pass unchanged."""
    if isinstance(result, Mapping):
        return {str(key): to_plain(entry) for key, entry in result.items()}
    if hasattr(result, "as_quat"):
        return describe_rotation(result)
    return result.tolist() if isinstance(result, np.ndarray) else result


def describe_options(tolerance_degrees: float, frames: Any = None) -> dict[str, Any]:
    """Return the keys for a tolerance, and for any value of `frames` that turns the evidence."""
    turned = {"frames": frames.encoded.hex()} if frames else {}
    return turned | {"tolerance_degrees": tolerance_degrees}


def get_tolerance(fields: Mapping[str, Any]) -> Any:
    """Return the unchecked tolerance of a JSON object, or the default."""
    return fields.get("tolerance_degrees", DEFAULT_TOLERANCE_DEGREES)
