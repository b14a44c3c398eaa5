"""Evidence and results as the plain types of JSON. A rotation is its quaternion [w, x, y, z]."""

from collections.abc import Mapping
from typing import Any

import numpy as np

from tmesh.fusion.attitude import Attitude
from tmesh.fusion.choice import Choice
from tmesh.fusion.direction import Direction
from tmesh.fusion.frames import Frames
from tmesh.fusion.kinds import Evidence, list_user_kinds
from tmesh.fusion.point import Point
from tmesh.fusion.rays import DEFAULT_TOLERANCE_DEGREES, describe_rotation, parse_rotation
from tmesh.fusion.transactions.kind import Ruling, Transaction
from tmesh.fusion.value import Value
from tmesh.support import checks, plugs
from tmesh.support.errors import InvalidInput


def to_plain(result: Any) -> Any:
    """Convert a result (map, label, ruling, array, rotation, or frames) to JSON types."""
    if result is None or isinstance(result, str):
        return result
    if isinstance(result, Ruling):
        return {"name": result.name, "verdict": result.verdict}
    if isinstance(result, Mapping):
        return {str(agent): to_plain(frame) for agent, frame in result.items()}
    if hasattr(result, "as_quat"):
        return describe_rotation(result)
    if isinstance(result, np.ndarray):
        return result.tolist()
    if isinstance(result, plugs.TrailMap):
        return plugs.describe_trail_map(result)
    return plugs.describe_map(result) if isinstance(result, plugs.Map) else result


def describe_value(value: Value) -> dict[str, Any]:
    """Describe a value as a JSON object with `kind`, `value`, and its three flags.

    A value of trails also has `reasons`, by agent.
    """
    flags = {"backed": value.backed, "contested": value.contested, "ambiguous": value.ambiguous}
    if value.kind == "trail":
        reasons = {str(agent): reason.value for agent, reason in value.reasons.items()}
        return {
            "kind": "trail",
            "value": plugs.describe_chart(value.answer),
            **flags,
            "reasons": reasons,
        }
    plain = plugs.describe_atlas(value.answer) if value.kind == "map" else to_plain(value.result)
    return {"kind": value.kind, "value": plain, **flags}


def describe_evidence(evidence: Evidence | None) -> dict[str, Any]:
    """Convert evidence to a JSON object, from which `parse_evidence` can rebuild it.

    The key `evidence` holds the measurement, and other keys hold its kind and options. Evidence of
    no other kind counts as a choice. Raises `InvalidInput` if that choice is invalid.
    """
    match evidence:
        case None:
            return {"evidence": None}
        case Point():
            return {"kind": "point", "evidence": list(evidence.coordinates)}
        case Transaction(name, belief):
            return {"kind": "transaction", "evidence": {"name": name, "belief": belief}}
        case Frames():
            fields = {"kind": "frames", "evidence": to_plain(evidence.links)}
            fields["one_sided"] = evidence.one_sided
        case Direction():
            fields = {"kind": "direction", "evidence": list(evidence.vector)}
        case Attitude():
            fields = {"kind": "attitude", "evidence": to_plain(evidence.rotation)}
        case Choice() | Mapping() | str():  # before the cases that load poses
            return {"evidence": read_weights(evidence)}
        case plugs.Trail() | plugs.TrailReport():
            return {"kind": "trail", "evidence": plugs.describe_trail(evidence)}
        case plugs.Sightings():
            return {"kind": "map", "evidence": plugs.describe_sightings(evidence)}
        case _:
            return {"evidence": read_weights(evidence)}
    if frames := getattr(evidence, "frames", None):
        fields["frames"] = frames.encoded.hex()
    return {**fields, "tolerance_degrees": evidence.tolerance_degrees}


def read_weights(choice: Choice | Mapping[str, float] | str) -> dict[str, float]:
    """Validate an agent's evidence for a choice, and return the weight that it gives each label.

    `choice` is a `Choice`, a single label, or a mapping from labels to weights. A mapping's labels
    are returned as given, without Unicode normalisation.
    """
    weights = (choice if isinstance(choice, Choice) else Choice(choice)).weights
    labels = choice if isinstance(choice, Mapping) else weights
    return dict(zip(labels, weights.values(), strict=True))


def parse_evidence(
    fields: Mapping[str, Any], lines: "plugs.TrailLines | None" = None
) -> Evidence | None:
    """Build evidence from the JSON object `fields`, in which only the key `evidence` is required.

    - evidence: the measurement. If it is null, the agent abstains, and the result is None.
    - kind: the kind of the measurement, by default "choice".
    - tolerance_degrees: the angular tolerance of a direction, an attitude or frames.
    - frames: for a direction or an attitude, the verdict of a decision of frames, in hexadecimal.
      It turns the measurement into the common frame.
    - one_sided: for the kind "frames", whether a link counts if only one end reports it.

    `lines` holds the trail of a stream's earlier lines, to which `fields` may append.

    Raises `InvalidInput` if the kind is unknown, or if the keys do not give valid evidence of it.
    """
    kind = checks.choice("kind", fields.get("kind", "choice"), list_user_kinds())
    data, tolerance = fields["evidence"], fields.get("tolerance_degrees", DEFAULT_TOLERANCE_DEGREES)
    frames = fields.get("frames")
    if frames is not None:
        if kind not in ("direction", "attitude"):
            raise InvalidInput(f"frames: they turn directions and attitudes, not the kind {kind}")
        frames = _parse_frames(frames)
    if data is None:
        return None
    if kind == "choice":
        return read_weights(data)
    if kind == "trail":
        return plugs.parse_trail(data) if lines is None else lines.parse(data)
    if kind == "map":
        return plugs.parse_sightings(data)
    if kind == "transaction":
        return _parse_transaction(data)
    if kind == "point":
        return Point(data)
    if kind == "direction":
        return Direction(data, tolerance, frames)
    if kind == "attitude":
        return Attitude(parse_rotation(data), tolerance, frames)
    if not isinstance(data, dict) or not all(key.isdecimal() and len(key) < 9 for key in data):
        raise InvalidInput("evidence: frames need a quaternion for each neighbour's number")
    links = {int(neighbour): parse_rotation(link) for neighbour, link in data.items()}
    return Frames(links, tolerance, fields.get("one_sided", False))


def _parse_transaction(data: Any) -> Transaction:
    if not isinstance(data, dict) or data.keys() != {"name", "belief"}:
        raise InvalidInput("evidence: a transaction has exactly the keys `name` and `belief`")
    return Transaction(**data)


def _parse_frames(digits: Any) -> Value:
    try:
        return Value.decode(bytes.fromhex(digits))
    except TypeError, ValueError:
        raise InvalidInput("frames: it is not the `verdict` of a decision of frames") from None
