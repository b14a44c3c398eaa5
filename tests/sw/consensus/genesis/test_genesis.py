"""A genesis: everything in it changes the swarm id, and its bytes say all of it."""

from collections.abc import Callable
from typing import Any

import cbor2
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tmesh.consensus.genesis import Genesis, SectionRules
from tmesh.consensus.wire import KeySet
from tmesh.support.errors import InvalidInput

KEYS, SIGNERS = KeySet.simulated(7, 0)
LINKS = [(0, 1), (0, 6), (1, 2), (3, 4)]


def genesis(**changes: Any) -> Genesis:
    fields = {"keys": KEYS, "faults": 2, "links": LINKS, "sections": SectionRules()}
    return Genesis(**{**fields, **changes})


def test_its_bytes_say_all_of_it() -> None:
    for one in (
        genesis(),
        genesis(links=None),
        genesis(sections=SectionRules(witnesses=3, beat=0.2)),
        genesis(sections=None, rounds_table={"k": 3}),
    ):
        read = Genesis.decode(one.encoded)
        assert read == one
        assert (read.faults, read.links, read.sections) == (one.faults, one.links, one.sections)
        assert [read.keys[agent] for agent in range(7)] == [KEYS[agent] for agent in range(7)]


def test_whatever_differs_makes_another_swarm() -> None:
    some = [genesis(keys=KeySet.simulated(7, 1)[0]), genesis(faults=1), genesis(links=LINKS[:3])]
    some += [genesis(), genesis(links=None), genesis(links=[])]
    others = {"window": 1.0, "witnesses": 2, "delta": 1.0, "beat": 1.0, "f": 14, "arithmetic": 2}
    others |= {"teams": [{"prefix": "a", "agents": [1]}], "hashed_proposals": True, "ledger": 2}
    some += [genesis(sections=SectionRules(**{name: value})) for name, value in others.items()]
    some += [genesis(sections=None, rounds_table={"k": k}) for k in (8, 64)]
    assert len({one.id for one in some}) == len(some)
    assert genesis() == Genesis(KEYS, 2, LINKS, sections=SectionRules())
    assert genesis() != object()


def test_its_signatures_count_in_this_swarm_alone() -> None:
    here, there = genesis(), genesis(faults=1)
    signature = here.signer(3, SIGNERS[3].secret).sign(b"message")
    assert here.keys.verify(3, b"message", signature)
    assert not there.keys.verify(3, b"message", signature)
    assert not KEYS.verify(3, b"message", signature)


@pytest.mark.parametrize(
    ("make", "reason"),
    [
        (lambda: genesis(faults=3), "faults"),
        (lambda: genesis(keys=[KEYS[0]]), "not a KeySet"),
        (lambda: genesis(links=[(1, 0)]), "link: 0 is no number from 2 to 6"),
        (lambda: genesis(links=[(1, 1)]), "link: 1 is no number from 2 to 6"),
        (lambda: genesis(links=[(1, 7)]), "link: 7 is no number from 2 to 6"),
        (lambda: genesis(links=[(7, 8)]), "link: 7 is no number from 0 to 6"),
        (lambda: genesis(links=[(1, 2), (1, 2)]), "does not come after"),
        (lambda: genesis(links=[(1, 2, 3)]), "link: no array of 2"),
        (lambda: genesis().signer(3, SIGNERS[2].secret), "secret: it is not that of agent 3"),
        (lambda: genesis().signer(7, SIGNERS[2].secret), "author: 7 is no number from 0 to 6"),
        (lambda: SectionRules(f=17), "f: "),
        (lambda: SectionRules(colour=1), "colour: Extra inputs are not permitted"),
    ],
)
def test_a_bad_one_is_refused(make: Callable[[], object], reason: str) -> None:
    with pytest.raises(InvalidInput, match=reason):
        make()


PARTS = cbor2.loads(genesis().encoded)


@given(st.integers(0, 4), st.none() | st.integers() | st.binary() | st.lists(st.integers()))
@settings(max_examples=200)
def test_other_bytes_are_refused(place: int, value: Any) -> None:
    parts = [*PARTS]
    parts[place] = value
    try:
        read = Genesis.decode(cbor2.dumps(parts, canonical=True))
    except InvalidInput:
        return
    assert read.encoded == cbor2.dumps(parts, canonical=True)


@pytest.mark.parametrize("parts", [PARTS[:4], [*PARTS, 0], ["other", *PARTS[1:]]])
def test_more_or_fewer_parts_are_refused(parts: list[Any]) -> None:
    with pytest.raises(InvalidInput, match="genesis"):
        Genesis.decode(cbor2.dumps(parts, canonical=True))


def test_a_swarm_has_an_agent() -> None:
    alone = Genesis(KeySet([KEYS[0]]), 0)
    assert Genesis.decode(alone.encoded) == alone
    with pytest.raises(InvalidInput, match="keys: 0 is no number from 1 to"):
        Genesis.decode(cbor2.dumps([PARTS[0], [], *PARTS[2:]], canonical=True))


def test_the_largest_one_is_accepted(monkeypatch: pytest.MonkeyPatch) -> None:
    """And one more agent, or byte, is not."""
    data = genesis().encoded
    for name, most in (("AGENTS", 7), ("LARGEST", len(data))):
        with monkeypatch.context() as patch:
            patch.setattr(f"tmesh.consensus.genesis.genesis.{name}", most)
            assert Genesis.decode(data) == genesis()
            patch.setattr(f"tmesh.consensus.genesis.genesis.{name}", most - 1)
            with pytest.raises(InvalidInput):
                Genesis.decode(data)
    monkeypatch.setattr("tmesh.consensus.genesis.genesis.LARGEST", len(data) - 1)
    with pytest.raises(InvalidInput):
        genesis()


@pytest.mark.parametrize("rules", [{"self": 1}, {1: 2}, {"f": 16.0}, 3])
def test_other_rules_are_refused(rules: Any) -> None:
    with pytest.raises(InvalidInput):
        Genesis.decode(cbor2.dumps([*PARTS[:4], rules], canonical=True))
