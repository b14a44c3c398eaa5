"""Converting ticks to and from the JSON lines of the control socket (docs/control.md)."""

import functools
from collections.abc import Mapping
from typing import Any

from tmesh.consensus.streams import Estimate, StreamName, TickCertificate
from tmesh.consensus.streams.checkpoints import is_acquisition
from tmesh.fusion import Value
from tmesh.fusion.plain import describe_value


def describe_estimate(generation: int, estimate: Estimate) -> dict[str, Any]:
    """Return a tick's estimate as a JSON object."""
    fields = _name_tick(estimate.stream, generation, estimate.number, estimate.count, False)
    fields |= {"opened": estimate.opened, "witnesses": estimate.witnesses, "fresh": estimate.fresh}
    fields["spread"] = list(estimate.spread)
    return fields | _describe_verdict(estimate.verdict, estimate.time)


def describe_certificate(certificate: TickCertificate) -> dict[str, Any]:
    """Return a tick's certificate as a JSON object."""
    fields = _name_tick(certificate.stream, certificate.generation, certificate.number, 0, True)
    fields |= _describe_verdict(certificate.verdict, certificate.time)
    signers = certificate.signers.bit_count()
    return fields | {"signers": signers, "certificate": certificate.encoded.hex()}


def describe_drop(generation: int, estimate: Estimate) -> dict[str, Any]:
    """Return the JSON object that says that an estimate's tick gets no certificate."""
    fields = _name_tick(estimate.stream, generation, estimate.number, estimate.count, True)
    return fields | {"certificate": None}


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


@functools.lru_cache(maxsize=8)  # a map takes milliseconds, and is usually certified as estimated
def _describe_verdict(verdict: Value, time: float) -> dict[str, Any]:
    fields = {"time": time, **describe_value(verdict), "verdict": verdict.encoded.hex()}
    if verdict.kind == "trail":
        fields |= {"acquired": is_acquisition(verdict), "track": verdict.track}
    return fields
