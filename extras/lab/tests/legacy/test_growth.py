"""The growth report: one point of each kind, and the picture of them."""

from pathlib import Path

import pytest

from tmesh_lab.legacy.experiments import growth


@pytest.mark.long
def test_points_become_a_picture(tmp_path: Path) -> None:
    measured = [growth._point("model", 1, agents, growth.EVENTS[0], seed=1) for agents in (10, 100)]
    measured.append(growth._point("verilator", 1, 4096, 2000, seed=1))
    assert measured[0].cycles is None
    # With few events, the packet itself costs a fifth.
    assert 1 <= (measured[-1].cycles or 0) < 1.25
    growth.picture(measured, tmp_path / "growth.svg")
    assert "multiplications per cycle" in (tmp_path / "growth.svg").read_text(encoding="utf-8")


def test_the_counters_claim_no_more_slots_than_the_cycles_have() -> None:
    for use in growth.uses(seed=1, most=1, events=2000):
        shares = [use.useful, use.empty, use.held, use.starved, use.other]
        assert min(shares) >= 0  # `other` is the remainder
        # A packet of 2000 events also has an operator, a drain and a reply.
        assert use.useful > 0.8
