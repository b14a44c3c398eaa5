"""The genesis of a swarm that runs *sections*."""

from typing import Any

import pytest

from tmesh.consensus.genesis import Genesis, SectionRules
from tmesh.consensus.sections import SectionAgent, Slot
from tmesh.consensus.wire import KeySet
from tmesh.support.errors import InvalidInput, NotSupported

KEYS, SIGNERS = KeySet.simulated(7, 0)
TEAMS = [{"prefix": "u\u0308", "agents": [0, 1, 2, 3]}, {"prefix": "über", "agents": [5, 6]}]


def make_genesis(**rules: Any) -> Genesis:
    return Genesis(KEYS, 2, sections=SectionRules(**rules))


@pytest.mark.parametrize(
    "rules",
    [
        {"window": 1},
        {"witnesses": 3},
        {"delta": 0.1},
        {"f": 12},
        {"teams": TEAMS},
        {"hashed_proposals": True},
    ],
)
def test_a_rule_changes_the_id_and_survives_encoding(rules: dict[str, Any]) -> None:
    genesis = make_genesis(**rules)
    assert genesis.id not in (make_genesis().id, Genesis(KEYS, 2).id)
    assert Genesis.decode(genesis.encoded).sections == genesis.sections


@pytest.mark.parametrize(
    ("resource", "expected"), [("u", (127, 2, 5)), ("übung", (15, 1, 3)), ("überall", (96, 0, 2))]
)
def test_the_longest_prefix_names_the_deciders(resource: str, expected: tuple[int, ...]) -> None:
    deciders = make_genesis(teams=TEAMS).find_deciders(Slot(resource).resource)
    assert (deciders.members, deciders.faults, deciders.quorum) == expected


@pytest.mark.parametrize(
    "rules",
    [
        {"window": float("nan")},
        {"delta": 0},
        {"witnesses": 0},
        {"witnesses": 8},
        {"teams": 2 * TEAMS},
        {"teams": [{"prefix": "", "agents": [0]}]},
        {"teams": [{"prefix": "\ud800", "agents": [0]}]},
        {"teams": [{"prefix": "a", "agents": [7]}]},
        {"teams": [{"prefix": "a", "agents": [1, 1]}]},
        {"teams": [{"prefix": "a", "agents": [0, 1, 2], "faults": 1}]},
    ],
)
def test_bad_rules_are_refused(rules: dict[str, Any]) -> None:
    with pytest.raises(InvalidInput):
        make_genesis(**rules)


def test_an_agent_refuses_rounds_and_unknown_arithmetic() -> None:
    with pytest.raises(InvalidInput, match="no rules of sections"):
        SectionAgent(Genesis(KEYS, 2), SIGNERS[0])
    with pytest.raises(NotSupported, match="arithmetic 99"):
        SectionAgent(make_genesis(arithmetic=99), SIGNERS[0])
