"""`model` and the Verilated engines give one digest for a full block. `make arm` has it too."""

from collections import Counter

import pytest

from tmesh import open_core
from tmesh.fusion import collapse

from .full_block import WITNESSES, build_evidence, encode_reports

DIGESTS = {
    1: "8139999859edde58c28c06118a9f00da0c6d41e6e39e4fc5d00bf0a79874b053",
    2: "d4ceebb59b9968607f1c33cfa16ea7cc42eab1648abe4090f93f1a019921f2ce",
}


def test_the_block_is_full_and_has_distinct_beliefs_and_all_verdicts():
    assert len(set(zip(*(own.beliefs for own in build_evidence()), strict=True))) == 1024
    header = collapse(encode_reports(), WITNESSES, 1, open_core("model")).verdict.answer.header
    assert header.size == 1024
    assert min(Counter(header.verdicts)[verdict] for verdict in range(3)) > 100


def test_the_block_of_version_2_marks_the_entries_that_keep_three_vouchers_in_common():
    header = collapse(encode_reports(2), WITNESSES, 1, open_core("model")).verdict.answer.header
    # Witness 0 drops out at its third entry. Its entries are each second of four in the agenda.
    assert header.marks == sum(1 << 4 * own + 1 for own in (0, 1, 2, 6, 7, 8, 9, 10, 14, 15))


@pytest.mark.parametrize("version", DIGESTS)
@pytest.mark.long_cases(name=["verilator"])
@pytest.mark.parametrize("config", ["ecpix5-tensor", "ulx3s-25f-tensor"])
@pytest.mark.parametrize("name", ["model", "verilator"])
def test_an_engine_computes_the_pinned_digest_without_the_host(name, config, version):
    with open_core(name, config) as device:
        fused = collapse(encode_reports(version), WITNESSES, 1, device)
        assert fused.verdict.digest.hex() == DIGESTS[version]
        assert all(fused.operations.values())
        assert not any(fused.host_operations.values())
        assert not device.saturations
