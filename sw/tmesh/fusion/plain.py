"""Evidence and values of any kind as JSON objects. Each kind defines its own part."""

import functools
from collections.abc import Callable, Mapping
from typing import Any

from tmesh.fusion.kinds import KINDS, Evidence, check_kind, match_kind
from tmesh.fusion.value import Value
from tmesh.support.errors import InvalidInput

#: Parses a JSON object with the key `evidence`.
type EvidenceParser = Callable[[Mapping[str, Any]], Evidence | None]


def describe_result(value: Value) -> Any:
    """Convert a value's result to JSON types."""
    return None if value.result is None else KINDS[value.kind].describe_result(value.result)


def describe_value(value: Value) -> dict[str, Any]:
    """Describe a value as a JSON object with `kind`, `value`, three flags, and a kind's details."""
    flags = {"backed": value.backed, "contested": value.contested, "ambiguous": value.ambiguous}
    fields = {"kind": value.kind, "value": None, **flags}
    return fields | KINDS[value.kind].describe_value(value) if value.kind else fields


def describe_evidence(evidence: Evidence | None) -> dict[str, Any]:
    """Convert evidence to a JSON object, from which `parse_evidence` can rebuild it.

    The key `evidence` holds the measurement, and other keys hold its kind and options. Evidence of
    no other kind counts as a choice. Raises `InvalidInput` if that choice is invalid.
    """
    if evidence is None:
        return {"evidence": None}
    kind = match_kind(evidence) or KINDS["choice"]
    fields = kind.describe_evidence(evidence)
    return fields if kind.name == "choice" else {"kind": kind.name} | fields


def parse_evidence(fields: Mapping[str, Any]) -> Evidence | None:
    """Build evidence from the JSON object `fields`, in which only the key `evidence` is required.

    - evidence: the measurement. If it is null, the agent abstains, and the result is None.
    - kind: the kind of the measurement, by default "choice".
    - tolerance_degrees: the angular tolerance of a direction, an attitude or frames.
    - frames: for a direction or an attitude, the verdict of a decision of frames, in hexadecimal.
      It turns the measurement into the common frame.
    - one_sided: for the kind "frames", whether a link counts if only one end reports it.

    Raises `InvalidInput` if the kind is unknown, or if the keys do not give valid evidence of it.
    """
    return _parse_with(lambda kind: KINDS[kind].parse_evidence, fields)


def open_parser() -> EvidenceParser:
    """Return `parse_evidence` for one stream, whose lines may build on earlier ones."""
    return functools.partial(_parse_with, functools.cache(lambda kind: KINDS[kind].open_parser()))


def _parse_with(
    find_parser: Callable[[str], EvidenceParser], fields: Mapping[str, Any]
) -> Evidence | None:
    kind = check_kind("kind", fields.get("kind", "choice"))
    if (frames := fields.get("frames")) is not None:
        if kind not in ("direction", "attitude"):
            raise InvalidInput(f"frames: they turn directions and attitudes, not the kind {kind}")
        fields = {**fields, "frames": _parse_frames(frames)}
    return None if fields["evidence"] is None else find_parser(kind)(fields)


def _parse_frames(digits: Any) -> Value:
    try:
        return Value.decode(bytes.fromhex(digits))
    except TypeError, ValueError:
        raise InvalidInput("frames: it is not the `verdict` of a decision of frames") from None
