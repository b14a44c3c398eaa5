"""The members of a swarm as files: a card for each machine, and the swarm file made of them."""

import hashlib
import re
from collections.abc import Sequence
from functools import cached_property, partial
from pathlib import Path
from typing import Annotated, Self

import cbor2
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from pydantic import AfterValidator, Field

from tmesh.errors import InvalidCertificate, InvalidInput
from tmesh.files import read_at_most
from tmesh.finality import Certificate, Decision, tolerated
from tmesh.genesis import Genesis, SwarmRules
from tmesh.ledger import KeySet, Signer
from tmesh.ledger.keys import NO_SWARM
from tmesh.settings import Settings, within

#: First in the bytes that a member signs.
DOMAIN = "tmesh member 1"

#: The resource of a decision about the next members begins with this, before their genesis's id.
SUCCESSION = "tmesh members "

#: The rules of a new swarm. All members reach each other. So averaging takes few rounds, and an
#: agent that passes the frontier test has heard everybody's side, which no later update changes.
RULES = SwarmRules(k=64, averaging=40, kappa=8, beta=1, early=True)

#: The most bytes of a card, and of a swarm file.
LARGEST_CARD, LARGEST = 1 << 12, 1 << 26


def checked_address(text: str) -> str:
    """The same `HOST:PORT`. Raises `InvalidInput`."""
    split_address(text)
    return text


def _hex(size: int, text: str) -> str:
    if not re.fullmatch(f"[0-9a-f]{{{2 * size}}}", text):
        raise InvalidInput(f"it must have {2 * size} hexadecimal digits")
    return text


Key = Annotated[str, AfterValidator(partial(_hex, 32))]


def split_address(text: str) -> tuple[str, int]:
    """Host and port of `HOST:PORT`. Raises `InvalidInput`."""
    host, _, port = text.rpartition(":")
    if not host or not port.isdecimal() or not 0 < int(port) < 1 << 16:
        raise InvalidInput(f"address: {text[:80]!r} is not HOST:PORT")
    return host.removeprefix("[").removesuffix("]"), int(port)


class Member(Settings):
    """The public side of one machine. Its owner signs it, so no other can register the key."""

    key: Key
    """Ed25519 public key, for statements and votes."""
    link_key: Key
    """X25519 public key, for datagrams."""
    address: Annotated[str, AfterValidator(checked_address)]
    """`HOST:PORT` at which the other members reach it."""
    signature: Annotated[str, AfterValidator(partial(_hex, 64))]
    """Signature of the other fields."""

    @classmethod
    def of(cls, secret: bytes, address: str) -> Self:
        """The card of a secret key, 32 bytes."""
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
        """From a file. Raises `InvalidInput` with the file and the reason."""
        data = read_at_most(path, LARGEST_CARD)
        with within(path):
            return cls.model_validate_json(data)


class Earlier(Settings):
    """A genesis that its members replaced."""

    keys: Annotated[tuple[Key, ...], Field(strict=False, min_length=1)]
    """Public keys of agents 0 to n − 1."""
    faults: Annotated[int, Field(ge=0)]
    """Byzantine agents that its quorum tolerates."""
    rules: SwarmRules
    """Rules of its agents."""
    certificate: str = ""
    """Certificate by which its members chose the next one, in hexadecimal digits."""


class Swarm(Settings):
    """All members, in the order of their numbers, with the fault bound and the rules.

    A swarm that changed its members has its earlier geneses, too. So certificates stay verifiable,
    and everybody can check that the present members were chosen by those before them.
    """

    members: Annotated[tuple[Member, ...], Field(strict=False, min_length=1)]
    """Cards of agents 0 to n − 1."""
    faults: Annotated[int, Field(ge=0)]
    """Byzantine agents that a quorum tolerates, below a third."""
    rules: SwarmRules = RULES
    """Rules of all agents."""
    earlier: Annotated[tuple[Earlier, ...], Field(strict=False)] = ()
    """Earlier geneses, the first one first."""

    @classmethod
    def of(
        cls,
        members: Sequence[Member],
        faults: int | None = None,
        rules: SwarmRules | None = None,
        earlier: Sequence[Earlier] = (),
    ) -> Self:
        """From cards, in any order; faults: by default the most that can be."""
        ordered = sorted(members, key=lambda one: one.key)
        most = tolerated(len(ordered)) if faults is None else faults
        made = cls(
            members=tuple(ordered), faults=most, rules=rules or RULES, earlier=tuple(earlier)
        )
        made.check()
        return made

    @classmethod
    def load(cls, path: Path) -> Self:
        """From a file. Raises `InvalidInput` with the file and the reason."""
        data = read_at_most(path, LARGEST)
        with within(path):
            made = cls.model_validate_json(data)
            made.check()
        return made

    def successor(
        self, members: Sequence[Member], faults: int | None = None, rules: SwarmRules | None = None
    ) -> Self:
        """A proposal for the next members. It counts once the present ones have certified it."""
        keys = tuple(one.key for one in self.members)
        present = Earlier(keys=keys, faults=self.faults, rules=self.rules)
        return self.of(members, faults, rules or self.rules, (*self.earlier, present))

    def certified(self, certificate: Certificate) -> Self:
        """The proposal with the certificate of the members before."""
        *earlier, last = self.earlier
        last = last.model_copy(update={"certificate": certificate.encoded.hex()})
        return self.of(self.members, self.faults, self.rules, (*earlier, last))

    @property
    def proposed(self) -> bool:
        """Whether the members before have not certified it yet."""
        return bool(self.earlier) and not self.earlier[-1].certificate

    def check(self) -> None:
        """Raise `InvalidInput` for a card that its owner did not sign, for unusable keys, or if the
        members of an earlier genesis did not choose the next one."""
        keys, probe = self.genesis.keys.within(NO_SWARM), X25519PrivateKey.generate()
        for number, member in enumerate(self.members):
            message = _signed(member.link_key, member.address)
            if not keys.verify(number, message, bytes.fromhex(member.signature)):
                raise InvalidInput(f"member {member.address}: its owner did not sign this card")
            try:
                probe.exchange(X25519PublicKey.from_public_bytes(bytes.fromhex(member.link_key)))
            except ValueError:  # a point of low order
                raise InvalidInput(f"member {member.address}: its link key is none") from None
        following = zip(self.earlier, self.geneses, self.geneses[1:], strict=False)
        for number, (one, genesis, successor) in enumerate(following):
            if one.certificate or number < len(self.earlier) - 1:
                _check_succession(one.certificate, genesis, successor)

    @cached_property
    def geneses(self) -> tuple[Genesis, ...]:
        """All geneses, the present one last. Each names the one before."""
        found, previous = list[Genesis](), b""
        now = [one.key for one in self.members], self.faults, self.rules
        for keys, faults, rules in (*((e.keys, e.faults, e.rules) for e in self.earlier), now):
            public = KeySet([bytes.fromhex(key) for key in keys])
            found.append(Genesis(public, faults, rules=rules, previous=previous))
            previous = found[-1].id
        return tuple(found)

    @property
    def genesis(self) -> Genesis:
        """The members' keys, the fault bound and the rules, which all signatures cover."""
        return self.geneses[-1]

    def verify(self, certificate: Certificate) -> None:
        """Raise `InvalidCertificate` unless a certificate is final, and its decision is of all
        members of the present genesis or of an earlier one, with its fault bound."""
        errors = list[InvalidCertificate]()
        for genesis in reversed(self.geneses):
            try:
                return _verify(certificate, genesis)
            except InvalidCertificate as error:
                errors.append(error)
        raise errors[0]

    def number(self, key: bytes) -> int:
        """The agent that has a public key. Raises `InvalidInput` if none has."""
        for number, member in enumerate(self.members):
            if member.key == key.hex():
                return number
        raise InvalidInput(f"swarm: none of its {len(self.members)} members has this key")


def succession(genesis: Genesis, successor: Genesis) -> Decision:
    """The decision of all members of a genesis about the next one."""
    resource = SUCCESSION + successor.id.hex()
    return Decision.of_all(resource.encode(), len(genesis.keys), genesis.faults)


def _check_succession(certificate: str, genesis: Genesis, successor: Genesis) -> None:
    try:
        found = Certificate.decode(bytes.fromhex(certificate))
        _verify(found, genesis)
    except ValueError as error:
        raise InvalidInput(f"earlier: its members did not choose the next ones: {error}") from None
    if found.decision != succession(genesis, successor) or found.label != "yes":
        raise InvalidInput("earlier: its members chose others")


def _verify(certificate: Certificate, genesis: Genesis) -> None:
    decision = certificate.decision
    if not certificate.final:
        raise InvalidCertificate("it is a lock, which is not final")
    if not decision.is_of_all(len(genesis.keys), genesis.faults):
        raise InvalidCertificate("its decision is not of all members with their fault bound")
    certificate.verify(genesis.keys)


def link_key(secret: bytes) -> X25519PrivateKey:
    """The key for datagrams that belongs to a secret key, 32 bytes."""
    made = hashlib.blake2b(b"link", key=secret, digest_size=32, person=b"tmesh node 1")
    return X25519PrivateKey.from_private_bytes(made.digest())


def _signed(link: str, address: str) -> bytes:
    return cbor2.dumps([DOMAIN, bytes.fromhex(link), address], canonical=True)
