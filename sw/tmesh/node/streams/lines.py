"""Converting ticks to and from the JSON lines of the control socket."""

import functools
import json
from collections.abc import Mapping
from typing import Any

from tmesh.consensus.streams import Estimate, StreamName, TickCertificate
from tmesh.consensus.streams.checkpoints import is_acquisition
from tmesh.fusion import Value
from tmesh.fusion.kinds import get_tracking
from tmesh.fusion.plain import describe_value

_ENCODER = json.JSONEncoder(ensure_ascii=False, check_circular=False)


def describe_estimate(generation: int, estimate: Estimate) -> dict[str, Any]:
    """Return a tick's estimate as a JSON object."""
    fields = _name_estimate(generation, estimate)
    return fields | _describe_verdict(estimate.verdict, estimate.time)


def describe_certificate(certificate: TickCertificate) -> dict[str, Any]:
    """Return a tick's certificate as a JSON object."""
    head, tail = _name_certificate(certificate)
    return head | _describe_verdict(certificate.verdict, certificate.time) | tail


def describe_drop(generation: int, estimate: Estimate) -> dict[str, Any]:
    """Return the JSON object that says that an estimate's tick gets no certificate."""
    fields = _name_tick(estimate.stream, generation, estimate.number, estimate.count, True)
    return fields | {"certificate": None}


def encode_estimate(generation: int, estimate: Estimate) -> bytes:
    """Return `describe_estimate` as a line."""
    head = _encode_members(_name_estimate(generation, estimate))
    return b"{%b, %b}\n" % (head, _encode_verdict(estimate.verdict, estimate.time))


def encode_end(generation: int, estimate: Estimate, certificate: TickCertificate | None) -> bytes:
    """Return `describe_certificate` as a line, or `describe_drop` for a tick without one."""
    if certificate is None:
        return b"{%b}\n" % _encode_members(describe_drop(generation, estimate))
    head, tail = map(_encode_members, _name_certificate(certificate))
    return b"{%b, %b, %b}\n" % (head, _encode_verdict(certificate.verdict, certificate.time), tail)


def parse_estimate(stream: StreamName, fields: Mapping[str, Any]) -> Estimate:
    """Rebuild an estimate from its JSON object."""
    tick = stream, fields["number"], fields["count"], fields["opened"]
    verdict = Value.decode(bytes.fromhex(fields["verdict"]))
    is_fresh, spread = fields.get("fresh", False), tuple(fields.get("spread", ()))
    return Estimate(*tick, verdict, fields["witnesses"], fields["time"], is_fresh, spread)


def _name_tick(
    stream: StreamName, generation: int, number: int, count: int, final: bool
) -> dict[str, Any]:
    tick = {"generation": generation, "number": number, "count": count, "final": final}
    return {"resource": stream.text, "hertz": 1 / stream.period, **tick}


def _name_estimate(generation: int, estimate: Estimate) -> dict[str, Any]:
    fields = _name_tick(estimate.stream, generation, estimate.number, estimate.count, False)
    fields |= {"opened": estimate.opened, "witnesses": estimate.witnesses, "fresh": estimate.fresh}
    return fields | {"spread": list(estimate.spread)}


def _name_certificate(certificate: TickCertificate) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return the keys that come before those of the value, and those after them."""
    head = _name_tick(certificate.stream, certificate.generation, certificate.number, 0, True)
    signers = certificate.signers.bit_count()
    return head, {"signers": signers, "certificate": certificate.encoded.hex()}


def _encode_members(fields: Mapping[str, Any]) -> bytes:
    """Encode a JSON object without its braces."""
    return _ENCODER.encode(fields)[1:-1].encode()


@functools.lru_cache(maxsize=8)  # a map takes milliseconds, and is usually certified as estimated
def _encode_verdict(verdict: Value, time: float) -> bytes:
    return _encode_members(_describe_verdict(verdict, time))


@functools.lru_cache(maxsize=8)
def _describe_verdict(verdict: Value, time: float) -> dict[str, Any]:
    fields = {"time": time, **describe_value(verdict), "verdict": verdict.encoded.hex()}
    if get_tracking(verdict.kind):
        fields |= {"acquired": is_acquisition(verdict), "track": verdict.track}
    return fields
