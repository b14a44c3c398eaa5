"""The swarm's rule `ledger`."""

import pytest

from tmesh.consensus.genesis import Genesis, SectionRules, Team
from tmesh.consensus.wire import KeySet
from tmesh.support.errors import InvalidInput

ON = SectionRules(ledger=True)
OFF = SectionRules()


def test_only_a_genesis_with_the_rule_names_it():
    keys, _ = KeySet.simulated(4, seed=0)
    geneses = [Genesis(keys, 1, sections=rules) for rules in (ON, OFF, None)]
    assert [genesis.has_ledger for genesis in geneses] == [True, False, False]
    assert [b"ledger" in genesis.encoded for genesis in geneses] == [True, False, False]


def test_the_rule_can_be_turned_on_but_not_off():
    for present, successor in ((OFF, OFF), (OFF, ON), (ON, ON)):
        present.check_successor(successor)
    with pytest.raises(InvalidInput, match=r"\Aledger: a swarm keeps its ledger for good\Z"):
        ON.check_successor(OFF)


def test_only_a_ledger_limits_a_prefix_to_255_bytes():
    def check_prefix(prefix, ledger):
        SectionRules(teams=[Team(prefix=prefix, agents=[0])], ledger=ledger).check_members(1)

    check_prefix("a" * 255, ledger=True)
    check_prefix("ä" * 128, ledger=False)
    with pytest.raises(InvalidInput, match=r"\Ateams: with a ledger, .* at most 255 bytes\Z"):
        check_prefix("ä" * 128, ledger=True)


def test_the_version_can_rise_but_not_fall():
    second = SectionRules(ledger=2)
    for present in (OFF, ON, second):
        present.check_successor(second)
    with pytest.raises(InvalidInput, match=r"\Aledger: a swarm cannot go back from version 2\Z"):
        second.check_successor(ON)


@pytest.mark.parametrize("rule", [0, 1, 3, 2.0, "2"])
def test_each_version_has_one_spelling(rule):
    with pytest.raises(InvalidInput, match=r"\Aledger: it must be false, true or 2"):
        SectionRules(ledger=rule)


def test_a_new_genesis_states_the_present_methods():
    rules = SectionRules.draft(ledger=True, window=3)
    stated = rules.f, rules.arithmetic, rules.hashed_proposals, rules.ledger, rules.window
    assert stated == (16, 5, True, 2, 3)
    assert SectionRules.draft().ledger is False


@pytest.mark.parametrize("rule", [{"f": 16}, {"arithmetic": 5}, {"hashed_proposals": True}])
def test_a_new_genesis_takes_no_fixed_rule(rule):
    (name,) = rule
    with pytest.raises(InvalidInput, match=rf"\A{name}: this rule is no choice"):
        SectionRules.draft(window=3, **rule)
