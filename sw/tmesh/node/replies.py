"""A node's results for its callers: notes on their evidence, and the JSON of the control socket."""

import dataclasses
from collections.abc import Mapping
from typing import Any

from tmesh.errors import InvalidInput
from tmesh.finality import Certificate, ValueCertificate
from tmesh.finality.slot import Slot
from tmesh.fusion import Evidence, Value
from tmesh.fusion.plain import describe_evidence, describe_value, to_plain
from tmesh.sections import Provisional


def compare_with_evidence(
    certificate: ValueCertificate, evidence: Evidence | None, agent: int
) -> ValueCertificate:
    """Add the result in the caller's frame, or a warning if the swarm answered another question."""
    if evidence is None:
        return certificate
    verdict, stated = certificate.verdict, describe_evidence(evidence)
    kind, frames = stated.get("kind", "choice"), getattr(evidence, "frames", None)
    if verdict.kind != kind:
        cause = f"the value is of the kind {verdict.kind or 'none'}, not {kind}"
    elif kind == "point" and len(verdict.result) != len(stated["evidence"]):
        cause = f"most witnesses stated {len(verdict.result)} coordinates"
    elif frames is None:
        return certificate
    else:
        try:
            return dataclasses.replace(certificate, own_value=verdict.in_frame(frames, agent))
        except InvalidInput:
            cause = "most witnesses referred to other frames"
    warnings = (*certificate.warnings, f"{cause}, so this evidence did not count")
    return dataclasses.replace(certificate, warnings=tuple(dict.fromkeys(warnings)))


def describe_result(result: Certificate | Provisional) -> dict[str, Any]:
    """Return the keys of a result on the control socket and of `--json`; see docs/control.md."""
    slot = result.slot
    fields: dict[str, Any] = {
        "resource": slot.resource.decode(errors="backslashreplace"),
        "number": slot.number,
        "final": isinstance(result, Certificate),
    }
    if isinstance(result, ValueCertificate | Provisional):
        fields |= describe_value(result.verdict) | {"verdict": result.verdict.encoded.hex()}
    else:
        fields |= {"kind": "choice", "value": result.label}
    if isinstance(result, Provisional):
        return fields | {"witnesses": result.witnesses}
    if isinstance(result, ValueCertificate):
        fields |= {"late": result.late, "stood": result.stood, "warnings": list(result.warnings)}
        fields["own_value"] = to_plain(result.own_value)
    return fields | {"signers": result.signers.bit_count(), "certificate": result.encoded.hex()}


def parse_certificate(fields: Mapping[str, Any]) -> Certificate:
    """Invert `describe_result` for a certificate, but for its `own_value`."""
    certificate = Certificate.decode(bytes.fromhex(fields["certificate"]))
    if not isinstance(certificate, ValueCertificate):
        return certificate
    late, stood, warnings = fields["late"], fields["stood"], tuple(fields["warnings"])
    return dataclasses.replace(certificate, late=late, stood=stood, warnings=warnings)


def parse_provisional(fields: Mapping[str, Any]) -> Provisional:
    """Invert `describe_result` for a provisional value."""
    verdict = Value.decode(bytes.fromhex(fields["verdict"]))
    return Provisional(Slot(fields["resource"], fields["number"]), verdict, fields["witnesses"])
