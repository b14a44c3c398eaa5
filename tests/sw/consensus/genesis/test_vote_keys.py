"""A genesis with aggregate votes holds each member's BLS key."""

import cbor2
import pytest

from tmesh.consensus.genesis import Genesis, SectionRules
from tmesh.consensus.wire import KeySet
from tmesh.consensus.wire.vote_keys import VoteKeys
from tmesh.support.errors import InvalidInput

KEYS, SIGNERS = KeySet.simulated(3, 0)
SECRETS = [signer.secret for signer in SIGNERS]
RULES = SectionRules(aggregate=True)


def test_each_entry_joins_both_keys_and_the_proof():
    votes = VoteKeys.derive(SECRETS)
    genesis = Genesis(KEYS, 0, sections=RULES, vote_keys=votes)
    entries = cbor2.loads(genesis.encoded)[1]
    assert [(entry[:32], entry[32:80], entry[80:]) for entry in entries] == [
        (signer.public, *member) for signer, member in zip(SIGNERS, votes.members, strict=True)
    ]
    signature = genesis.signer(2, SECRETS[2]).votes.sign(b"east")
    assert Genesis.decode(genesis.encoded).keys.votes.verify(0b100, b"east", signature)


@pytest.mark.parametrize(("rules", "count"), [(RULES, 0), (RULES, 2), (SectionRules(), 3)])
def test_vote_keys_must_fit_the_rule_and_the_members(rules, count):
    votes = VoteKeys.derive(SECRETS[:count]) if count else None
    with pytest.raises(InvalidInput, match="vote_keys"):
        Genesis(KEYS, 0, sections=rules, vote_keys=votes)


def test_an_entry_of_another_length_is_refused():
    parts = cbor2.loads(
        Genesis(KEYS, 0, sections=RULES, vote_keys=VoteKeys.derive(SECRETS)).encoded
    )
    parts[1][0] += b"\0"
    with pytest.raises(InvalidInput, match="keys: not 176 bytes"):
        Genesis.decode(cbor2.dumps(parts, canonical=True))
