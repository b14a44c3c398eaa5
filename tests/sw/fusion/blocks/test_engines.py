"""`model` and the Verilated engines give one digest for a full block. `make arm` has it too."""

from collections import Counter

import pytest

from tmesh import open_device
from tmesh.fusion import collapse

from .full_block import WITNESSES, build_evidence, encode_reports

DIGEST = "8139999859edde58c28c06118a9f00da0c6d41e6e39e4fc5d00bf0a79874b053"


def test_the_block_is_full_and_has_distinct_beliefs_and_all_verdicts():
    assert len(set(zip(*(own.beliefs for own in build_evidence()), strict=True))) == 1024
    header = collapse(encode_reports(), WITNESSES, 1, open_device("model")).verdict.answer.header
    assert header.size == 1024
    assert min(Counter(header.verdicts)[verdict] for verdict in range(3)) > 100


@pytest.mark.long_cases(name=["verilator"])
@pytest.mark.parametrize("config", ["ecpix5-tensor", "ulx3s-25f-tensor"])
@pytest.mark.parametrize("name", ["model", "verilator"])
def test_an_engine_computes_the_pinned_digest_without_the_host(name, config):
    with open_device(name, config) as device:
        fused = collapse(encode_reports(), WITNESSES, 1, device)
        assert fused.verdict.digest.hex() == DIGEST
        assert all(fused.operations.values())
        assert not any(fused.host_operations.values())
        assert not device.fallbacks
        assert not device.saturations
