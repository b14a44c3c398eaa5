"""A few of the runs that `make perturbations` tries, and faults planted for its oracle."""

import pytest

from tmesh.fusion import point
from tmesh.node.handover.heritage import Heritage
from tmesh.node.handover.membership import Membership

from .perturbations import play_run

#: The function that each fault replaces, its stand-in, and the breach that must follow.
PLANTED = {
    "no seals": (Heritage, "_has_quorum", lambda *_: True, "two values"),
    "no inherited lock": (Membership, "find_inherited", lambda *_: None, "two values"),
    "highest point": (point.statistics, "median_low", max, "against the evidence"),
}


@pytest.mark.slow_cases(seed=[1, 2])
@pytest.mark.parametrize("seed", range(3))
def test_perturbed_nodes_keep_their_promises(seed):
    assert play_run(seed)["breaches"] == []


@pytest.mark.slow
@pytest.mark.parametrize("fault", PLANTED)
def test_the_oracle_catches_a_planted_fault(fault, monkeypatch):
    *patch, expected = PLANTED[fault]
    monkeypatch.setattr(*patch)
    if fault == "no seals":
        monkeypatch.setattr(Heritage, "sign_seals", lambda _: None)
    assert any(expected in breach for seed in range(40) for breach in play_run(seed)["breaches"])
