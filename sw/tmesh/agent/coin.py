"""The shared coin that breaks ties from epoch 2 on: the signature of a randomly drawn leader.

The leader states the coin as late as possible: the statement reaches every present author just when
averaging ends. An author then tosses if its past holds the coin, no author there amplifies, and f +
1 present authors opened for each side. So no coin touches a swarm whose honest agents agree. A
leader that withholds or chooses its coin costs an epoch or chooses between two balanced outcomes.
"""

import dataclasses
import hashlib
from typing import NamedTuple

import cbor2

from tmesh.agent.draw import Draw
from tmesh.agent.opinion import Opinions
from tmesh.finality.encoding import packed
from tmesh.genesis import SwarmRules
from tmesh.wire import KeySet, Signer

#: The prefix of the bytes that the leader signs for a coin. It is never sent.
DOMAIN = b"tmesh coin 1"

#: Coins are tossed from this epoch on.
FIRST_EPOCH = 2


class Toss(NamedTuple):
    """A statement's use of the coin.

    - signature: the leader's signature, 64 bytes, or empty if the coin is not used.
    - branchings: a bitmask of the branchings whose sign the coin sets.
    """

    signature: bytes = b""
    branchings: int = 0


#: No use of a coin.
NO_TOSS = Toss()


@dataclasses.dataclass(frozen=True)
class Coin:
    """The shared coin of one decision, epoch and generation.

    - message: the bytes that the leader signs.
    - leader: the agent that signs, or None if this epoch has no coin.
    - stated: the round in which the leader's statement carries the signature.
    - tossed: the round in which authors use the coin.
    """

    message: bytes
    leader: int | None
    stated: int
    tossed: int

    @classmethod
    def of(cls, rules: SwarmRules, draw: Draw, place: tuple[bytes, int, int]) -> "Coin":
        """Derive the coin from the drawn links and `place`: (decision id, epoch, generation)."""
        decision, epoch, generation = place
        tossed = rules.limit(epoch)
        stated = tossed - max(1, draw.reach)
        # At level `sampled` no agent knows how many agents opened for each side.
        tosses = epoch >= FIRST_EPOCH and stated > 0 and rules.level != "sampled"
        leader = draw.leader if tosses else None
        message = DOMAIN + cbor2.dumps([decision, epoch, packed(generation)], canonical=True)
        return cls(message, leader, stated, tossed)

    def due(self, author: int, count: int) -> bool:
        """Whether an author's statement of round `count` must carry the coin."""
        return author == self.leader and count == self.stated

    def sign(self, signer: Signer) -> bytes:
        """Sign the coin's message. The leader's signature is the coin's randomness."""
        return signer.sign(self.message)

    def fault(self, author: int, count: int, toss: Toss, keys: KeySet) -> str | None:
        """Return how a toss in round `count` breaks the rules, or None. Its past is ignored."""
        if toss.branchings and count != self.tossed:
            return f"it tosses a coin in round {count}"
        if bool(toss.signature) != (self.due(author, count) or toss.branchings > 0):
            return "it withholds the coin" if not toss.signature else "it states a coin"
        if toss.signature and (
            self.leader is None or not keys.verify(self.leader, self.message, toss.signature)
        ):
            return "its coin is not the leader's"
        return None


def tossed(opinions: Opinions, toss: Toss) -> Opinions:
    """Return the opinions with the coin's sign, from `side`, in each branching that was tossed.

    A tossed opinion keeps its magnitude, but at least one unit.
    """
    if not toss.branchings:
        return opinions
    z = tuple(
        side(toss.signature, place) * max(abs(opinion), 1)
        if toss.branchings >> place & 1
        else opinion
        for place, opinion in enumerate(opinions.z)
    )
    return opinions._replace(z=z)


def side(signature: bytes, branching: int) -> int:
    """Return the coin's sign for a branching: 1 for the lower outcomes, −1 for the others.

    It follows from the lowest bit of the first byte of SHA-256(signature ‖ branching, 2 bytes).
    """
    return 1 - 2 * (hashlib.sha256(signature + branching.to_bytes(2)).digest()[0] & 1)
