"""Teams in a genesis: their resources, their members after a change, and a member's key."""

from typing import Any

import cbor2
import pytest

from tmesh.consensus.genesis import Genesis, SectionRules
from tmesh.consensus.wire import KeySet
from tmesh.support.errors import InvalidInput, UnknownVersion

KEYS, SIGNERS = KeySet.simulated(5, 0)


def make_rules(**teams: list[int]) -> SectionRules:
    return SectionRules(teams=[{"prefix": name, "agents": team} for name, team in teams.items()])


@pytest.mark.parametrize(
    ("resource", "prefix", "members"),
    [
        (b"pad", "", 0b11111),
        (b"tank", "t", 0b00011),
        (b"tower", "tow", 0b10000),
        (b"tmesh members 1", "", 0b11111),
    ],
)
def test_the_longest_prefix_owns_all_but_a_change_of_members(
    resource: bytes, prefix: str, members: int
) -> None:
    genesis = Genesis(KEYS, 1, sections=make_rules(tow=[4], t=[0, 1]))
    assert genesis.find_prefix(resource) == prefix
    assert genesis.find_deciders(resource).members == members


def test_a_single_team_owns_its_prefix() -> None:
    assert Genesis(KEYS, 1, sections=make_rules(t=[0])).find_prefix(b"tank") == "t"
    assert Genesis(KEYS, 1).find_prefix(b"tank") == ""


def test_a_secret_key_names_its_member() -> None:
    genesis = Genesis(KEYS, 1)
    for agent, signer in enumerate(SIGNERS):
        member = genesis.find_signer(signer.secret)
        assert (member.author, member.public) == (agent, KEYS[agent])
    assert genesis.find_signer(bytes(32)) is None


def test_the_bytes_of_a_genesis_hold_its_teams() -> None:
    rules = make_rules(t=[0, 4])
    assert Genesis.decode(Genesis(KEYS, 1, sections=rules).encoded).sections == rules


def test_a_renumbered_team_loses_leavers_and_keeps_its_fault_bound() -> None:
    before, after = (
        SectionRules(window=7, teams=[{"prefix": "t", "agents": agents, "faults": 0}])
        for agents in ([1, 2, 4], [0, 3])
    )
    assert before.renumber_teams({0: 1, 1: 0, 4: 3}) == after
    with pytest.raises(InvalidInput, match="no member of 't'"):
        before.renumber_teams({0: 0})


def test_a_successor_keeps_the_protocol_and_the_prefixes() -> None:
    rules = make_rules(a=[0], b=[1])
    rules.check_successor(make_rules(b=[2], a=[3]))
    with pytest.raises(InvalidInput, match="back to rounds"):
        rules.check_successor(None)
    with pytest.raises(InvalidInput, match="prefixes stay"):
        rules.check_successor(make_rules(a=[0]))


@pytest.mark.parametrize(
    ("rules", "complaint"),
    [
        ({"witnesses": 6}, "6 are more than the 5"),
        ({"teams": [{"prefix": "t", "agents": [0, 5]}]}, "no agent 5"),
        ({"teams": 2 * [{"prefix": "t", "agents": [0]}]}, "same prefix"),
    ],
)
def test_rules_must_fit_the_members(rules: dict[str, Any], complaint: str) -> None:
    with pytest.raises(InvalidInput, match=complaint):
        Genesis(KEYS, 1, sections=SectionRules(**rules))


def test_every_member_may_be_needed_as_a_witness() -> None:
    assert Genesis(KEYS, 1, sections=SectionRules(witnesses=5)).sections.witnesses == 5


def test_a_genesis_names_its_predecessor_by_a_whole_id() -> None:
    previous = Genesis(KEYS, 1).id
    for sections in (None, SectionRules()):
        successor = Genesis(KEYS, 1, previous=previous, sections=sections)
        assert Genesis.decode(successor.encoded).previous == previous
    with pytest.raises(InvalidInput, match="previous"):
        Genesis(KEYS, 1, previous=previous[1:])


def test_a_genesis_of_sections_is_canonical_and_keeps_its_links() -> None:
    genesis = Genesis(KEYS, 1, [(0, 1), (1, 4)], sections=SectionRules())
    assert genesis.encoded == cbor2.dumps(cbor2.loads(genesis.encoded), canonical=True)
    assert Genesis.decode(genesis.encoded).neighbours == (0b10, 0b10001, 0, 0, 0b10)
    assert hash(genesis) == hash(Genesis.decode(genesis.encoded)) != hash(Genesis(KEYS, 1))


@pytest.mark.parametrize("tag", ["tmesh genesis 9", "tmesh genesis of sections 9"])
def test_a_genesis_of_a_later_release_says_so(tag: str) -> None:
    with pytest.raises(UnknownVersion, match="version 9"):
        Genesis.decode(cbor2.dumps([tag]))


def test_a_genesis_has_one_predecessor_and_at_most_64_mib() -> None:
    parts = cbor2.loads(Genesis(KEYS, 1, sections=SectionRules()).encoded)
    with pytest.raises(InvalidInput, match="no array of 1"):
        Genesis.decode(cbor2.dumps([*parts, bytes(32), bytes(32)]))
    with pytest.raises(InvalidInput, match="more than 67108864"):
        Genesis.decode(bytes((1 << 26) + 1))
