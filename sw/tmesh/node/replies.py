"""Converting a node's results to and from the JSON of the control socket."""

import contextlib
import dataclasses
from collections.abc import Mapping
from typing import Any

import numpy as np

from tmesh.consensus.finality import Certificate, ValueCertificate
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.sections import Provisional
from tmesh.fusion import Value
from tmesh.fusion.kinds import Evidence
from tmesh.fusion.plain import describe_value
from tmesh.fusion.plain_types import to_plain
from tmesh.fusion.rays import parse_rotation
from tmesh.fusion.transactions.causes import Undecided, name_possible_causes
from tmesh.fusion.transactions.kind import Transaction
from tmesh.fusion.value import get_ruling, is_undecided, respell_name
from tmesh.support.errors import InvalidInput


def describe_result(result: Certificate | Provisional) -> dict[str, Any]:
    """Return a result as JSON for the control socket and `--json` (docs/socket.md)."""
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
        fields["spread"] = list(result.spread)
        if is_undecided(result.verdict):
            fields["cause"] = result.cause or name_possible_causes(result.backed)
    return fields | {"signers": result.signers.bit_count(), "certificate": result.encoded.hex()}


def summarise_final(certificate: Certificate, cause: Undecided | None) -> dict[str, Any]:
    """Return a certificate's row in the status. That of a transaction has its verdict."""
    row: dict[str, Any] = {"decision": certificate.name, "outcome": certificate.label}
    if isinstance(certificate, ValueCertificate) and get_ruling(certificate.verdict) is not None:
        fields = describe_result(dataclasses.replace(certificate, cause=cause))
        row |= {"resource": fields["resource"], "number": fields["number"], **fields["value"]}
        row["cause"] = fields.get("cause")
    return row


def parse_certificate(fields: Mapping[str, Any], evidence: Evidence | None = None) -> Certificate:
    """Rebuild a certificate from the control socket's reply to a call with this `evidence`."""
    certificate = Certificate.decode(bytes.fromhex(fields["certificate"]))
    if not isinstance(certificate, ValueCertificate):
        return certificate
    late, stood, warnings = fields["late"], fields["stood"], tuple(fields["warnings"])
    own_value = fields["own_value"]
    if own_value is not None:
        own_value = parse_rotation(own_value) if len(own_value) == 4 else np.array(own_value)
    return dataclasses.replace(
        certificate,
        verdict=respell_name(certificate.verdict, evidence, _read_stated(fields)),
        late=late,
        stood=stood,
        warnings=warnings,
        own_value=own_value,
        spread=tuple(fields.get("spread", ())),
        cause=next((cause for cause in Undecided if cause == fields.get("cause")), None),
        spelling=None,  # the labels are the caller's own
    )


def parse_provisional(fields: Mapping[str, Any]) -> Provisional:
    """Rebuild a provisional value from its JSON object in a reply of the control socket."""
    verdict = respell_name(Value.decode(bytes.fromhex(fields["verdict"])), _read_stated(fields))
    return Provisional(Slot(fields["resource"], fields["number"]), verdict, fields["witnesses"])


def _read_stated(fields: Mapping[str, Any]) -> Transaction | None:
    """Return a transaction with the name as a reply spells it, which is as the caller did."""
    if fields.get("kind") != "transaction" or not fields.get("value"):
        return None
    with contextlib.suppress(InvalidInput):  # a stranger's name may be too long in NFC
        return Transaction(fields["value"]["name"], 0)
    return None
