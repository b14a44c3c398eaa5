"""Votes on transactions keep their bits."""

import pytest

import tmesh
from tests.records.checks.core import SMALL_ENGINE
from tests.records.checks.votes import VOTES, check_vote, pin_vote, to_transaction
from tests.records.releases import V11


@pytest.mark.parametrize("name", VOTES)
def test_a_vote_keeps_its_bits(name):
    vote = VOTES[name]
    fused = tmesh.fuse([*map(to_transaction, vote["beliefs"])], faults=vote["faults"])
    assert pin_vote(fused) == vote["pin"]


def test_a_nodes_collapse_keeps_its_bits():
    with tmesh.open_core("model", SMALL_ENGINE) as core:
        for name in V11["votes on engines"]:
            check_vote(core, name)
