"""The lines of the control socket's command `track`, against docs/socket.md."""

import dataclasses
import json

from tmesh.node.streams.lines import (
    describe_certificate,
    describe_drop,
    describe_estimate,
    encode_end,
    encode_estimate,
    parse_estimate,
)

from .examples import EAST, PAD, make_certificate, make_estimate

TICK = {"resource": "pad", "hertz": 4, "generation": 2, "number": 17}
VALUE = {"time": 12.25, "kind": "choice", "value": "east", "verdict": EAST.encoded.hex()}


def test_an_estimate_s_line_has_its_keys_and_gives_the_estimate_back():
    estimate = make_estimate(count=5)
    line = json.loads(json.dumps(describe_estimate(2, estimate)))
    own = {"count": 5, "opened": 100.5, "witnesses": 3, "fresh": True, "spread": [0.5]}
    assert line.items() >= (TICK | VALUE | own).items()
    assert line["final"] is False
    assert parse_estimate(PAD, line) == estimate


def test_an_estimate_of_an_earlier_release_is_not_fresh_and_has_no_spread():
    line = describe_estimate(2, make_estimate())
    del line["fresh"], line["spread"]
    assert parse_estimate(PAD, line) == dataclasses.replace(make_estimate(), fresh=False, spread=())


def test_a_final_line_has_the_certificate_or_none():
    certificate = make_certificate()
    own = {"count": 0, "final": True, "signers": 3, "certificate": certificate.encoded.hex()}
    assert describe_certificate(certificate).items() >= (TICK | VALUE | own).items()
    dropped = describe_drop(2, make_estimate(count=5))
    assert dropped == TICK | {"count": 5, "final": True, "certificate": None}


def test_the_lines_are_the_json_of_the_objects():
    estimate, certificate = make_estimate(), make_certificate()
    later = dataclasses.replace(estimate, time=13.5)
    for line, fields in [
        (encode_estimate(2, estimate), describe_estimate(2, estimate)),
        (encode_estimate(2, later), describe_estimate(2, later)),
        (encode_end(2, estimate, certificate), describe_certificate(certificate)),
        (encode_end(2, estimate, None), describe_drop(2, estimate)),
    ]:
        assert line.decode() == json.dumps(fields) + "\n"
