"""The arguments of `fuse`: the faults, the device, its configuration and its arithmetic."""

import pytest

from tests.sw.fusion.vectors import EVIDENCE
from tmesh import InvalidInput, NotSupported, fuse, open_device
from tmesh.core.config import core_config
from tmesh.fusion import check_device, collapse, encode_evidence
from tmesh.fusion.offline import choose_config


@pytest.mark.parametrize(("agents", "faults"), [(3, 0), (4, 1), (6, 1), (7, 2)])
def test_by_default_under_a_third_of_the_agents_may_lie(agents, faults):
    swarms = (["a"] * k + [None] * (agents - k) for k in (faults, faults + 1))
    assert [fuse(swarm).backed for swarm in swarms] == [False, True]


def test_all_agents_but_one_may_lie():
    assert fuse(["a", "a"], faults=1).backed


@pytest.mark.parametrize(
    ("kind", "config", "arithmetic", "expected"),
    [
        (None, None, None, None),
        (None, "narrow", None, "narrow"),
        ("map", None, None, "ecpix5-map"),
        ("map", "narrow", None, "narrow"),
        ("map", None, 3, "ecpix5-map"),
        ("trail", None, None, "ecpix5-trail"),
        ("trail", None, 3, "ecpix5-trail"),
        (None, None, 3, "ecpix5-map"),
        (None, None, 2, core_config("default").with_arithmetic(2)),
        (None, "narrow", 3, core_config("narrow").with_arithmetic(3)),
    ],
)
def test_maps_and_version_3_default_to_the_core_for_maps(kind, config, arithmetic, expected):
    assert choose_config(kind, config, arithmetic) == expected


def test_a_configuration_gives_the_bits_of_a_device_with_it():
    narrow = fuse(EVIDENCE["attitude"], config="narrow")
    assert narrow == fuse(EVIDENCE["attitude"], device=open_device("model", "narrow"))
    assert narrow.verdict != fuse(EVIDENCE["attitude"]).verdict


def test_an_open_device_keeps_its_configuration_and_its_arithmetic():
    device = open_device("model")
    assert fuse(["a"], device=device, arithmetic=1).value == "a"
    with pytest.raises(InvalidInput, match="has its own configuration"):
        fuse(["a"], device=device, config="default")
    with pytest.raises(NotSupported, match="lacks arithmetic 2"):
        fuse(["a"], device=device, arithmetic=2)
    with pytest.raises(InvalidInput, match="must be 3 for a map"):
        fuse(EVIDENCE["map"], device=device, arithmetic=1)


def test_without_witnesses_the_value_is_a_zero_byte_and_costs_nothing():
    fused = fuse([None])
    assert (fused.verdict.encoded, fused.contested, fused.ambiguous) == (b"\0", False, False)
    assert fused.operations == dict.fromkeys(fuse(["a"]).operations, 0) != {}


@pytest.mark.parametrize("kind", ["direction", "map"])
def test_a_collapse_of_the_reports_gives_the_same_diagnostics_and_a_trace_only_if_asked(kind):
    reports = {author: encode_evidence(e, author) for author, e in enumerate(EVIDENCE[kind])}
    arguments = reports, len(reports), 1, open_device("model")
    assert collapse(*arguments).trace == fuse(EVIDENCE[kind]).trace == ()
    assert collapse(*arguments, trace=True).trace == fuse(EVIDENCE[kind], trace=True).trace != ()


@pytest.mark.parametrize(("name", "config"), [("model", "default"), ("reference", "ecpix5-map")])
def test_a_map_needs_both_an_exact_device_and_its_own_arithmetic(name, config):
    with pytest.raises(NotSupported, match="with the arithmetic of ecpix5-map"):
        check_device("map", open_device(name, config))
