"""The BLS keys with which the members of one swarm sign attestations and commits."""

import copy
import functools
from collections.abc import Mapping, Sequence
from typing import NamedTuple, Self

from tmesh.consensus.wire.bls import (
    BLS_KEY_BYTES,
    BLS_SIGNATURE_BYTES,
    POSSESSION,
    Claim,
    Element,
    Scheme,
    add_elements,
    derive_secret,
)
from tmesh.consensus.wire.encoding import octets
from tmesh.support.errors import InvalidInput
from tmesh.support.extras import require_package

#: Remembered verdicts on aggregates. The agents of a simulation all check the same quorums.
REMEMBERED = 1 << 12

#: Proofs of possession that share a check.
PROOFS_PER_BATCH = 64


@functools.cache
def load_bls() -> Scheme:
    """Load the BLS signature scheme on the curve BLS12-381.

    Raises `NotSupported` unless T-MESH was installed with its optional dependency group `bls`.
    """
    require_package("py_arkworks_bls12381", "bls", "aggregating votes")
    from tmesh.consensus.wire.bls12_381 import Bls12381

    return Bls12381()


class VoteKey(NamedTuple):
    """A member's public BLS key for votes, with a proof that the member knows the secret key."""

    key: bytes
    proof: bytes


class VoteSigner:
    """Signs one member's votes in one `swarm`, with a BLS key derived from its 32-byte secret."""

    def __init__(self, secret: bytes, swarm: bytes = b"", scheme: Scheme | None = None) -> None:
        self._scheme, self._swarm = scheme or load_bls(), swarm
        self._secret = derive_secret(secret)
        self.public = self._scheme.derive_key(self._secret)

    def prove_possession(self) -> VoteKey:
        """Return the public key with the proof that its owner knows the secret."""
        return VoteKey(self.public, self._scheme.sign(self._secret, self.public, POSSESSION))

    def sign(self, message: bytes) -> bytes:
        """Prepend the swarm id to `message`, and return this member's BLS signature of the two."""
        return self._scheme.sign(self._secret, self._swarm + message)


class VoteKeys:
    """The public BLS keys with which the votes of agents 0 to n − 1 are verified.

    Call `check_proofs` before trusting keys that came from a file or from the network. Raises
    `InvalidInput` if two keys are equal, or if a key or its proof has the wrong length.

    Attributes
    ----------
    checks
        The number of verifications requested so far, including those answered from the cache.
    """

    def __init__(self, members: Sequence[VoteKey], scheme: Scheme | None = None) -> None:
        self.members, self._scheme = tuple(members), scheme
        self.swarm, self.checks = b"", 0
        self._verdicts: dict[tuple[int, bytes, bytes], bool] = {}
        owners = dict[bytes, int]()
        for agent, (key, proof) in enumerate(self.members):
            octets(f"vote key of agent {agent}", key, BLS_KEY_BYTES)
            octets(f"proof of agent {agent}", proof, BLS_SIGNATURE_BYTES)
            if owners.setdefault(key, agent) != agent:
                raise InvalidInput(f"vote key of agent {agent}: agent {owners[key]} has it too")

    @classmethod
    def derive(cls, secrets: Sequence[bytes], scheme: Scheme | None = None) -> Self:
        """Make the keys of members whose secrets are all at hand, as in a simulation."""
        signers = (VoteSigner(secret, scheme=scheme) for secret in secrets)
        return cls([signer.prove_possession() for signer in signers], scheme)

    @property
    def scheme(self) -> Scheme:
        """The BLS implementation, loaded on first use because it is an optional dependency."""
        return self._scheme or load_bls()

    def check_proofs(self) -> Self:
        """Verify every key's proof of possession, and return self. Raises `InvalidInput`."""
        claims = tuple(Claim(key, key, proof) for key, proof in self.members)
        for first in range(0, len(claims), PROOFS_PER_BATCH):
            batch = claims[first : first + PROOFS_PER_BATCH]
            if not _verify_proofs(self.scheme, batch):
                for agent, claim in enumerate(batch, first):
                    if not _verify_proofs(self.scheme, (claim,)):
                        raise InvalidInput(f"vote key of agent {agent}: its proof does not hold")
        return self

    def within(self, swarm: bytes) -> Self:
        """Return a copy of these keys that accepts only signatures for the swarm id `swarm`."""
        keys = copy.copy(self)
        keys.swarm, keys.checks, keys._verdicts = swarm, 0, {}
        return keys

    def make_signer(self, author: int, secret: bytes) -> VoteSigner:
        """Return the BLS signer of member `author`, derived from its `secret`.

        Raises `InvalidInput` if the secret does not match that member's public key.
        """
        signer = VoteSigner(secret, self.swarm, self.scheme)
        if signer.public != self.members[author].key:
            raise InvalidInput(f"secret: it does not give the vote key of agent {author}")
        return signer

    def verify(self, signers: int, message: bytes, signature: bytes) -> bool:
        """Return whether `signature` is a valid BLS aggregate of `message` by exactly `signers`.

        `signers` is a bitmask of agents.
        """
        if signers <= 0 or signers >> len(self.members) or len(signature) != BLS_SIGNATURE_BYTES:
            return False
        self.checks += 1
        question = signers, message, signature
        if question not in self._verdicts:
            if len(self._verdicts) >= REMEMBERED:
                self._verdicts.clear()
            keys = {self.swarm + message: self._add_keys(signers)}
            self._verdicts[question] = self.scheme.verify(keys, signature)
        return self._verdicts[question]

    def verify_each(self, message: bytes, signed: Mapping[int, bytes]) -> bool:
        """Return whether every signature of `message` in `signed` is valid, in one batch check.

        `signed` maps each author's agent number to its signature.
        """
        self.checks += 1
        questions = {(1 << author, message, signed[author]): author for author in signed}
        claims = [
            Claim(self.members[author].key, self.swarm + message, signed[author])
            for question, author in questions.items()
            if not self._verdicts.get(question)
        ]
        if claims and not self.scheme.verify_batch(claims):
            return False
        if len(self._verdicts) >= REMEMBERED:
            self._verdicts.clear()
        self._verdicts |= dict.fromkeys(questions, True)
        return True

    @functools.cached_property
    def _elements(self) -> list[Element]:
        return [self.scheme.read_key(member.key) for member in self.members]

    @functools.cached_property
    def _total(self) -> Element:
        return add_elements(self._elements)

    def _add_keys(self, signers: int) -> Element:
        others = signers ^ (1 << len(self.members)) - 1
        if others.bit_count() >= signers.bit_count():
            return self._add_selected(signers)
        # Fewer agents are missing from a quorum than are in it.
        return self._total - self._add_selected(others) if others else self._total

    def _add_selected(self, agents: int) -> Element:
        digits = reversed(f"{agents:b}")
        return add_elements(key for key, d in zip(self._elements, digits, strict=False) if d == "1")


@functools.lru_cache(maxsize=256)  # a node reads its swarm file, with all geneses, many times
def _verify_proofs(scheme: Scheme, claims: tuple[Claim, ...]) -> bool:
    return scheme.verify_batch(claims, POSSESSION)
