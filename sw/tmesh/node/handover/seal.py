"""Seals, which keep a swarm from contradicting earlier decisions after a change of members.

A seal is a signed list of the certificates and locks that a member held before the change.
"""

import dataclasses
from collections.abc import Iterable
from typing import Self

import cbor2

from tmesh.consensus.finality import Certificate
from tmesh.consensus.wire import Signer
from tmesh.consensus.wire.encoding import array, check_version, loaded, number, octets
from tmesh.consensus.wire.keys import SIGNATURE_BYTES
from tmesh.node.members import Swarm
from tmesh.support.errors import InvalidInput

DOMAIN = "tmesh seal 1"

#: The most bytes of a seal, enough for 7 million certificates.
MAX_SEAL_BYTES = 1 << 28

#: A generation, and the prefix of a team in it; the empty prefix is the whole swarm.
Estate = tuple[int, str]


@dataclasses.dataclass(frozen=True)
class Seal:
    """A member's signed list of the certificates and locks that it held when its genesis ended.

    New members read seals, so that they never contradict an earlier decision. A seal covers one
    estate, that is, one team's slots in one genesis. It holds the locks in full, but only the
    lookup keys of the certificates, which nodes fetch separately.
    """

    estate: Estate
    author: int
    keys: frozenset[bytes]
    locks: tuple[Certificate, ...]
    encoded: bytes

    @classmethod
    def sign(
        cls, signer: Signer, estate: Estate, keys: Iterable[bytes], locks: Iterable[Certificate]
    ) -> Self:
        """Build and sign a seal: a member's list of its certificates and locks in `estate`.

        The certificates are listed by `keys`, their lookup keys in the node's archive. `signer`
        must have the agent number and swarm id of the estate's genesis, which may be older than the
        present one.
        """
        keys, locks = frozenset(keys), tuple(locks)
        content = sorted(keys), [lock.encoded for lock in locks]
        body = cbor2.dumps([DOMAIN, *estate, signer.author, *content])
        return cls(estate, signer.author, keys, locks, signer.sign(body) + body)

    @classmethod
    def decode(cls, data: bytes, swarm: Swarm) -> Self:
        """Decode a seal, and verify its signature and its locks.

        `swarm` is the present swarm, which also holds the keys of its earlier geneses. Raises
        `InvalidInput` if the seal is malformed or has an invalid lock. It also does so unless the
        signer was a member of the seal's team in one of those geneses.
        """
        signature, body = data[:SIGNATURE_BYTES], data[SIGNATURE_BYTES:]
        # Beyond its head, each field of a seal has 32 bytes or more.
        check_version(fields := loaded(body, MAX_SEAL_BYTES, 16 + len(body) // 32), DOMAIN)
        domain, generation, prefix, author, keys, locks = array("seal", fields, 6)
        estate = read_estate(generation, prefix, swarm)
        genesis = swarm.geneses[generation]
        is_decider = genesis.deciders[prefix].members >> number("author", author) & 1
        if domain != DOMAIN or not is_decider or not genesis.keys.verify(author, body, signature):
            raise InvalidInput(f"seal: decider {author} did not sign it")
        locks = tuple(read_lock(lock, swarm) for lock in array("locks", locks))
        keys = frozenset(octets("key", key, 32) for key in array("keys", keys))
        return cls(estate, author, keys, locks, data)


def read_estate(generation: object, prefix: object, swarm: Swarm) -> Estate:
    """Check two untrusted fields of a message, and return them as the estate (generation, prefix).

    `generation` must be the number of an earlier genesis of `swarm` that has seals. `prefix` must
    identify a team in that genesis. Raises `InvalidInput` otherwise.
    """
    sealed = number("generation", generation, swarm.root_generation, swarm.generation)
    if not isinstance(prefix, str) or prefix not in swarm.geneses[sealed].deciders:
        raise InvalidInput("prefix: no team has it")
    return sealed, prefix


def read_lock(data: object, swarm: Swarm) -> Certificate:
    """Decode a lock that a quorum signed before a change of members, and verify it.

    Raises `InvalidInput` if `data` is malformed, or if the lock is not valid in an earlier genesis
    of `swarm` that has seals.
    """
    lock = Certificate.decode(octets("lock", data), swarm.find_generation)
    if not swarm.root_generation <= swarm.find_generation(lock) < swarm.generation:
        raise InvalidInput("lock: it is of no sealed generation")
    return lock
