"""The members of a swarm as files: a card for each machine, and the swarm file made of them."""

import hashlib
import logging
import re
from collections.abc import Callable, Iterator, Sequence
from functools import cached_property, partial
from pathlib import Path
from typing import Annotated, Any, Self

import cbor2
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from pydantic import AfterValidator, Field, SerializerFunctionWrapHandler, model_serializer

from tmesh.consensus.finality import Certificate, Decision, ValueCertificate, tolerated
from tmesh.consensus.finality.slot import SUCCESSION, Slot
from tmesh.consensus.genesis import Genesis, SectionRules
from tmesh.consensus.wire import KeySet, Signer
from tmesh.consensus.wire.bls import BLS_KEY_BYTES, BLS_SIGNATURE_BYTES
from tmesh.consensus.wire.keys import NO_SWARM
from tmesh.consensus.wire.vote_keys import VoteKey, VoteKeys, VoteSigner
from tmesh.legacy.rounds.rules import SwarmRules
from tmesh.node.network.addresses import check_distinct, check_reachable, checked_address
from tmesh.support.errors import InvalidCertificate, InvalidInput
from tmesh.support.files import write_text
from tmesh.support.settings import Settings, read_json, within

log = logging.getLogger("tmesh.node")

#: Domain separators, which start the bytes that a member signs.
DOMAIN, VOTE_KEY_DOMAIN = "tmesh member 1", "tmesh vote key 1"

#: The rules of *rounds* on nodes. All members reach each other. So averaging is short, and an
#: agent that passes the frontier test has heard everybody's side, which no later update changes.
RULES = SwarmRules(k=64, averaging=40, kappa=8, beta=1, early=True)

#: The most bytes of a card, and of a swarm file.
LARGEST_CARD, LARGEST = 1 << 12, 1 << 26

#: The most letters of an address: a full domain name, and a port.
LONGEST_ADDRESS = 260


def _check_hex(size: int, text: str) -> str:
    if not re.fullmatch(f"[0-9a-f]{{{2 * size}}}", text):
        raise InvalidInput(f"it must have {2 * size} hexadecimal digits")
    return text


Key = Annotated[str, AfterValidator(partial(_check_hex, 32))]


class VoteCard(Settings):
    """A member's key for aggregate votes."""

    key: Annotated[str, AfterValidator(partial(_check_hex, BLS_KEY_BYTES))]
    """BLS12-381 public key."""
    proof: Annotated[str, AfterValidator(partial(_check_hex, BLS_SIGNATURE_BYTES))]
    """Proof of possession."""
    signature: Annotated[str, AfterValidator(partial(_check_hex, 64))]
    """The member's Ed25519 signature of the key."""


class Member(Settings):
    """A member's card: its public keys and address, signed by the member against forgery."""

    key: Key
    """Ed25519 public key, for statements and votes."""
    link_key: Key
    """X25519 public key, for datagrams."""
    address: Annotated[str, Field(max_length=LONGEST_ADDRESS), AfterValidator(checked_address)]
    """`HOST:PORT` at which the other members reach it."""
    signature: Annotated[str, AfterValidator(partial(_check_hex, 64))]
    """Signature of the fields above."""
    votes: VoteCard | None = None
    """Key for swarms with the rule `aggregate`."""

    @model_serializer(mode="wrap")
    def _omit_unused(self, serialise: SerializerFunctionWrapHandler) -> dict[str, Any]:
        """Serialise the card without its unset fields, so that older releases can still read it."""
        return {key: value for key, value in serialise(self).items() if value is not None}

    def with_vote_key(self, secret: bytes) -> Self:
        """Return a copy of this card with a BLS key for votes, derived from the node's `secret`.

        Raises `NotSupported` if the BLS packages are not installed, and `InvalidInput` if `secret`
        does not match the card's public key.
        """
        signer = Signer(0, secret)
        if signer.public.hex() != self.key:
            raise InvalidInput("card: it is not that of this node's secret key")
        key, proof = VoteSigner(secret).prove_possession()
        signature = signer.sign(_encode_vote_key(key.hex()))
        votes = VoteCard(key=key.hex(), proof=proof.hex(), signature=signature.hex())
        return self.model_copy(update={"votes": votes})

    @classmethod
    def of(cls, secret: bytes, address: str) -> Self:
        """Make and sign the card for a secret key of 32 bytes and an address `HOST:PORT`."""
        signer, link = Signer(0, secret), link_key(secret).public_key().public_bytes_raw()
        signature = signer.sign(_signed(link.hex(), checked_address(address)))
        return cls(
            key=signer.public.hex(),
            link_key=link.hex(),
            address=address,
            signature=signature.hex(),
        )

    @classmethod
    def load(cls, path: Path) -> Self:
        """Read a card from a JSON file, without verifying its signature.

        Raises `InvalidInput`, naming the file, if it is unreadable, too large or malformed.
        """
        text = read_json(path, LARGEST_CARD)
        with within(path):
            return cls.model_validate_json(text)


class _Charter(Settings):
    """The fault bound and rules of one genesis."""

    faults: Annotated[int, Field(ge=0)]
    """Byzantine agents that a quorum tolerates, below a third."""
    rules: SwarmRules = RULES
    """Rules of *rounds*, which a swarm without `sections` runs. Any other repeats its `beat` and
    `f` here, for programs that read them."""
    sections: SectionRules | None = None
    """Rules of *sections*."""

    @model_serializer(mode="wrap")
    def _omit_unused(self, serialise: SerializerFunctionWrapHandler) -> dict[str, Any]:
        """Serialise the model, but omit the fields `sections` and `members` if they are empty.

        Older releases cannot read a swarm file that has these empty fields.
        """
        fields = serialise(self)
        for key in ("sections", "members"):
            if not fields.get(key):
                fields.pop(key, None)
        return fields


class Earlier(_Charter):
    """A former genesis in a swarm file, with the certificate of the vote that replaced it."""

    keys: Annotated[tuple[Key, ...], Field(strict=False, min_length=1)]
    """Public keys of agents 0 to n − 1."""
    members: Annotated[tuple[Member, ...], Field(strict=False)] = ()
    """Their cards, if the next genesis runs *sections*: its members need the leavers' seals."""
    certificate: str = ""
    """Certificate by which its members chose the next one, in hexadecimal digits."""


class Swarm(_Charter):
    """The content of a swarm file: the members' cards by agent number, the fault bound and rules.

    If the swarm has changed its members, the file also lists all earlier geneses. Old certificates
    thus stay verifiable, and anybody can check that each set of members was chosen by the one
    before.
    """

    members: Annotated[tuple[Member, ...], Field(strict=False, min_length=1)]
    """Cards of agents 0 to n − 1."""
    earlier: Annotated[tuple[Earlier, ...], Field(strict=False)] = ()
    """Earlier geneses, the first one first."""

    @classmethod
    def of(
        cls,
        members: Sequence[Member],
        faults: int | None = None,
        rules: SwarmRules | SectionRules | None = None,
        earlier: Sequence[Earlier] = (),
    ) -> Self:
        """Make a swarm from the members' cards, numbered by public key.

        `faults` is the number of Byzantine members to tolerate, by default the largest below a
        third. The type of `rules` selects the protocol; the default is *sections*. `earlier` lists
        the swarm's former geneses, oldest first, if it has any.

        Raises `InvalidInput` if a card, `faults`, `rules` or `earlier` is invalid, or if a new
        address is unusable or already taken.
        """
        ordered = sorted(members, key=lambda member: member.key)
        return cls.in_order(ordered, faults, rules, earlier)

    @classmethod
    def in_order(
        cls,
        members: Sequence[Member],
        faults: int | None = None,
        rules: SwarmRules | SectionRules | None = None,
        earlier: Sequence[Earlier] = (),
    ) -> Self:
        """Make a swarm from the members' cards, numbered in the order given.

        `faults` is the number of Byzantine members to tolerate, by default the largest below a
        third. The type of `rules` selects the protocol; the default is *sections*. `earlier` lists
        the swarm's former geneses, oldest first, if it has any.

        Raises `InvalidInput` if a card, `faults`, `rules` or `earlier` is invalid, or if a new
        address is unusable or already taken.
        """
        sections = None
        if not isinstance(rules, SwarmRules):
            sections = rules or SectionRules()
            rules = RULES.model_copy(update={"beat": sections.beat, "f": sections.f})
        swarm = cls(
            members=tuple(members),
            faults=max(0, tolerated(len(members))) if faults is None else faults,
            rules=rules,
            sections=sections,
            earlier=tuple(earlier),
        )
        swarm.check()
        # A swarm with bad addresses must still be able to replace them one by one.
        known = set(earlier[-1].keys) if earlier else set()
        if earlier and earlier[-1].members:  # a new card of an old key has a new address
            before = {(member.key, member.address) for member in earlier[-1].members}
            known = {member.key for member in members if (member.key, member.address) in before}
        taken = {member.address for member in members if member.key in known}
        added = [member.address for member in members if member.key not in known]
        for address in added:
            check_reachable(address)
        check_distinct([*taken, *added])
        return swarm

    @classmethod
    def load(cls, path: Path) -> Self:
        """Read a swarm file, and verify its cards and its chain of geneses.

        Raises `InvalidInput`, naming the file, if it is unreadable, too large or malformed, or if
        the verification fails.
        """
        text = read_json(path, LARGEST)
        with within(path):
            return cls.parse(text)

    @classmethod
    def parse(cls, text: str | bytes) -> Self:
        """Parse the text of a swarm file, and verify its cards and its chain of geneses.

        Raises `InvalidInput` if the text is malformed, or if the verification fails.
        """
        swarm = cls.model_validate_json(text)
        swarm.check()
        return swarm

    def parse_later(self, text: bytes, is_approved: Callable[[bytes], bool] | None = None) -> Self:
        """Parse a swarm file from another node, and check that it validly continues this swarm.

        The file must begin with this swarm's geneses. Each further genesis needs a certificate from
        the members of the one before. Raises `InvalidInput` if a check fails.

        To accept a proposal that has no certificate yet, pass the callback `is_approved`. The file
        must then add exactly one genesis, and the callback must return True for that genesis's id.
        """
        swarm = self.model_validate_json(text)
        chain = swarm._chain_geneses(checks_keys=False)
        if any(next(chain, None) != known for known in self.geneses):
            raise InvalidInput("swarm: it does not continue the present one")
        genesis, later = self.genesis, swarm.earlier[self.generation :]
        if is_approved is None:
            for old, successor in zip(later, chain, strict=True):
                _check_succession(old.certificate, genesis, successor)
                genesis = successor
        elif len(later) != 1 or not is_approved(next(chain).id):
            raise InvalidInput("candidate: no quorum approved it")
        # Validating keys is slow, so it comes last. Otherwise a forged file with thousands of keys
        # could block the node.
        swarm.check()
        return swarm

    def save(self, path: Path) -> None:
        """Write the swarm file durably. Raises `FileError` if the write fails."""
        write_text(path, self.model_dump_json(indent=2) + "\n")

    def successor(
        self,
        members: Sequence[Member],
        faults: int | None = None,
        rules: SwarmRules | SectionRules | None = None,
    ) -> Self:
        """Return a proposed new swarm, which replaces this one once the present members certify it.

        If this swarm runs the protocol *rounds*, passing `rules` of the protocol *sections*
        switches it to *sections* for good. In *sections*, a new member takes over a departing
        member's agent number and teams.
        """
        keys = tuple(member.key for member in self.members)
        present = Earlier(keys=keys, faults=self.faults, rules=self.rules, sections=self.sections)
        if self.sections is None and not isinstance(rules, SectionRules):
            return self.of(members, faults, rules or self.rules, (*self.earlier, present))
        seated, numbers = seat_members(self.members, members)
        if self.sections is not None and not isinstance(rules, SectionRules):
            kept = self.sections.renumber_teams(numbers)
            if rules is not None:
                log.warning("rules: of those of rounds, a swarm of sections takes only beat and f")
                kept = kept.model_copy(update={"beat": rules.beat, "f": rules.f})
            rules = kept
        present = present.model_copy(update={"members": self.members})
        return self.in_order(seated, faults, rules, (*self.earlier, present))

    def certified(self, certificate: Certificate) -> Self:
        """Return a copy of this proposed swarm that includes `certificate`.

        The certificate proves that the previous members voted for the proposal. Raises
        `InvalidInput` if the copy fails verification.
        """
        *earlier, last = self.earlier
        last = last.model_copy(update={"certificate": certificate.encoded.hex()})
        swarm = self.model_copy(update={"earlier": (*earlier, last)})
        swarm.check()
        return swarm

    @property
    def proposed(self) -> bool:
        """Whether this is a proposed new swarm that the old members have not certified yet."""
        return bool(self.earlier) and not self.earlier[-1].certificate

    def check(self) -> None:
        """Verify the cards and the chain of geneses.

        Raises `InvalidInput` for a card that its owner did not sign, for unusable keys, or if the
        members of an earlier genesis did not choose the next one.
        """
        _check_cards(self.members, self.genesis)
        for old, genesis, successor in zip(
            self.earlier, self.geneses, self.geneses[1:], strict=False
        ):
            if successor.sections is not None or old.members:
                _check_cards(old.members, genesis)
            if genesis.sections is not None:
                genesis.sections.check_successor(successor.sections)
            if old.certificate or successor is not self.genesis:
                _check_succession(old.certificate, genesis, successor)

    @cached_property
    def geneses(self) -> tuple[Genesis, ...]:
        """All geneses, oldest first. Each contains the id of its predecessor."""
        return tuple(self._chain_geneses(checks_keys=True))

    def _chain_geneses(self, *, checks_keys: bool) -> Iterator[Genesis]:
        previous, make_keys = b"", KeySet if checks_keys else KeySet.skip_curve_check
        all_keys = [*(old.keys for old in self.earlier), [member.key for member in self.members]]
        charters: list[Earlier | Swarm] = [*self.earlier, self]
        for keys, charter in zip(all_keys, charters, strict=True):
            public, faults = make_keys([bytes.fromhex(key) for key in keys]), charter.faults
            sections, votes = charter.sections, None
            if sections is not None and sections.aggregate:
                votes = VoteKeys(list(map(_read_vote_key, charter.members)))
                votes = votes.check_proofs() if checks_keys else votes
            genesis = Genesis(
                public, faults, None, charter.rules, previous, sections=sections, vote_keys=votes
            )
            yield genesis
            previous = genesis.id

    @property
    def genesis(self) -> Genesis:
        """The swarm's present genesis: its members' keys, its fault bound and its rules.

        The signatures of the protocol cover its digest, so they are valid under no other genesis.
        """
        return self.geneses[-1]

    @property
    def generation(self) -> int:
        """The index of the present genesis in `geneses`."""
        return len(self.earlier)

    @property
    def root_generation(self) -> int:
        """The index in `geneses` of the last genesis that runs *rounds*, or 0 if none does.

        Seals exist only from this genesis on. Members write seals when a genesis that runs
        *sections* replaces theirs, and a swarm never returns from *sections* to *rounds*.
        """
        return max(0, sum(genesis.sections is None for genesis in self.geneses) - 1)

    def verify(self, certificate: Certificate) -> None:
        """Check that `certificate` holds the commits of a quorum of its slot's voters.

        The voters may belong to the present genesis or an earlier one. Raises `InvalidCertificate`
        if it is only a lock, or if it is valid in none of these geneses.
        """
        if not certificate.final:
            raise InvalidCertificate("it is a lock, which is not final")
        self.find_generation(certificate)

    def find_generation(self, certificate: Certificate) -> int:
        """Return the number of the genesis whose members signed a lock or certificate.

        Raises `InvalidCertificate` if it is valid in none of this swarm's geneses.
        """
        errors = list[InvalidCertificate]()
        for generation, genesis in reversed(list(enumerate(self.geneses))):
            try:
                _verify(certificate, genesis)
            except InvalidCertificate as error:
                errors.append(error)
            else:
                return generation
        raise errors[0]

    def number(self, key: bytes) -> int:
        """Return the agent number of a public key. Raises `InvalidInput` for an unknown key."""
        for number, member in enumerate(self.members):
            if member.key == key.hex():
                return number
        raise InvalidInput(f"swarm: none of its {len(self.members)} members has this key")


def seat_members(
    old: Sequence[Member], new: Sequence[Member]
) -> tuple[list[Member], dict[int, int]]:
    """Assign agent numbers to the `new` members, keeping as many `old` numbers as possible.

    Numbers should be stable, because measurements of frames refer to agents by number. First,
    newcomers take the numbers of departing members, or further numbers if those run out. Then the
    highest-numbered members move into any remaining gaps.

    Returns the members in their new order, and a map from each member's number before that move to
    its final number. The map includes the newcomers.
    """
    cards, old_keys = {member.key: member for member in new}, [member.key for member in old]
    for member in new:
        if cards[member.key] is not member:
            raise InvalidInput(f"cards: two members have the key of {member.address!r}")
    newcomers = sorted(cards.keys() - set(old_keys))
    seats = {seat: key for seat, key in enumerate(old_keys) if key in cards}
    free = [seat for seat in range(len(old) + len(newcomers)) if seat not in seats]
    seats.update(zip(free, newcomers, strict=False))
    empty = iter(free[len(newcomers) :])
    numbers = {seat: seat if seat < len(seats) else next(empty) for seat in sorted(seats)}
    return [cards[seats[seat]] for seat in sorted(seats, key=numbers.__getitem__)], numbers


def succession(genesis: Genesis, successor: Genesis) -> Decision:
    """Return the yes/no decision in which the members of `genesis` vote to adopt `successor`.

    This is how a swarm that runs the protocol *rounds* changes its members or rules.
    """
    resource = SUCCESSION + successor.id.hex()
    return Decision.of_all(resource.encode(), len(genesis.keys), genesis.faults)


def name_reserved_slot(genesis: Genesis) -> Slot:
    """Return the slot in which the members of `genesis` vote on the id of the next genesis.

    This is how a swarm that runs the protocol *sections* changes its members or rules.
    """
    return Slot(f"{SUCCESSION}after {genesis.id.hex()}")


def names_deciders_of(certificate: Certificate, genesis: Genesis) -> bool:
    """Return whether a certificate states the right voters and fault bound for its resource.

    The right ones are those that `genesis` assigns to that resource. Signatures are not checked.
    """
    decision = certificate.decision
    return (decision.agents, decision.faults) == genesis.find_deciders(decision.resource)


def _check_cards(members: Sequence[Member], genesis: Genesis) -> None:
    keys, probe = genesis.keys.within(NO_SWARM), X25519PrivateKey.generate()
    if [member.key for member in members] != [keys[agent].hex() for agent in range(len(keys))]:
        raise InvalidInput("earlier: its cards are not those of its keys")
    for number, member in enumerate(members):
        message = _signed(member.link_key, member.address)
        if not keys.verify(number, message, bytes.fromhex(member.signature)):
            raise InvalidInput(f"member {member.address}: its owner did not sign this card")
        if (votes := member.votes) is not None:
            message = _encode_vote_key(votes.key)
            if not keys.verify(number, message, bytes.fromhex(votes.signature)):
                raise InvalidInput(f"member {member.address}: its owner did not sign this vote key")
        try:
            probe.exchange(X25519PublicKey.from_public_bytes(bytes.fromhex(member.link_key)))
        except ValueError:  # a point of low order
            raise InvalidInput(f"member {member.address}: its link key is none") from None


def _read_vote_key(member: Member) -> VoteKey:
    if member.votes is None:
        raise InvalidInput(
            f"member {member.address}: the rule aggregate needs a vote key on its card: "
            "run `tmesh node vote-key` on its folder, and copy the card again"
        )
    return VoteKey(bytes.fromhex(member.votes.key), bytes.fromhex(member.votes.proof))


def _check_succession(digits: str, genesis: Genesis, successor: Genesis) -> None:
    try:
        certificate = Certificate.decode(bytes.fromhex(digits))
        if len(digits) != 2 * len(certificate.encoded):  # each successor would inherit the padding
            raise InvalidInput("the certificate has blanks")
        _verify(certificate, genesis)
    except ValueError as error:
        raise InvalidInput(f"earlier: its members did not choose the next ones: {error}") from None
    if not isinstance(certificate, ValueCertificate):
        is_about, value = certificate.decision == succession(genesis, successor), "yes"
    else:
        is_about, value = certificate.slot == name_reserved_slot(genesis), successor.id.hex()
    if not (is_about and certificate.final and certificate.value == value):
        raise InvalidInput("earlier: its members chose others")


def _verify(certificate: Certificate, genesis: Genesis) -> None:
    if not names_deciders_of(certificate, genesis):
        raise InvalidCertificate("its decision is not of all members with their fault bound")
    certificate.verify(genesis.keys)


def link_key(secret: bytes) -> X25519PrivateKey:
    """Derive the X25519 key for datagrams from a node's secret key of 32 bytes."""
    derived = hashlib.blake2b(b"link", key=secret, digest_size=32, person=b"tmesh node 1")
    return X25519PrivateKey.from_private_bytes(derived.digest())


def _signed(link: str, address: str) -> bytes:
    """Return the bytes that a member signs on its card: its key for datagrams, and its address."""
    return cbor2.dumps([DOMAIN, bytes.fromhex(link), address], canonical=True)


def _encode_vote_key(key: str) -> bytes:
    return cbor2.dumps([VOTE_KEY_DOMAIN, bytes.fromhex(key)], canonical=True)
