"""The arguments of `fuse`: the faults, the device and its configuration."""

import pytest

from tests.sw.fusion.vectors import EVIDENCE
from tmesh import InvalidInput, fuse, open_core
from tmesh.fusion import collapse, encode_evidence
from tmesh.fusion.offline import choose_config


@pytest.mark.parametrize(("agents", "faults"), [(3, 0), (4, 1), (6, 1), (7, 2)])
def test_by_default_under_a_third_of_the_agents_may_lie(agents, faults):
    swarms = (["a"] * k + [None] * (agents - k) for k in (faults, faults + 1))
    assert [fuse(swarm).backed for swarm in swarms] == [False, True]


def test_all_agents_but_one_may_lie():
    assert fuse(["a", "a"], faults=1).backed


@pytest.mark.parametrize(
    ("kind", "config", "device", "expected"),
    [
        (None, None, "model", "ecpix5-tensor"),
        ("frames", None, "verilator", "ecpix5-tensor"),
        ("frames", None, "serial:/dev/ttyUSB0", None),
        (None, "k26-trail", "model", "k26-trail"),
        (None, "default", "model", "ecpix5-tensor"),
        ("map", None, "model", "ecpix5-map"),
        ("map", "k26-trail", "model", "k26-trail"),
        ("trail", None, "model", "ecpix5-trail"),
    ],
)
def test_the_default_design_suits_the_kind(kind, config, device, expected):
    assert choose_config(kind, config, device) == expected


def test_an_open_device_keeps_its_configuration():
    with pytest.raises(InvalidInput, match="has its own configuration"):
        fuse(["a"], device=open_core("model"), config="default")


def test_without_witnesses_the_value_is_a_zero_byte_and_costs_nothing():
    fused = fuse([None])
    assert (fused.verdict.encoded, fused.contested, fused.ambiguous) == (b"\0", False, False)
    assert fused.operations == dict.fromkeys(fuse(["a"]).operations, 0) != {}


@pytest.mark.parametrize("kind", ["direction", "map"])
def test_a_collapse_of_the_reports_gives_the_same_diagnostics_and_a_trace_only_if_asked(kind):
    reports = {author: encode_evidence(e, author) for author, e in enumerate(EVIDENCE[kind])}
    arguments = reports, len(reports), 1, open_core("model")
    assert collapse(*arguments).trace == fuse(EVIDENCE[kind]).trace == ()
    assert collapse(*arguments, trace=True).trace == fuse(EVIDENCE[kind], trace=True).trace != ()
