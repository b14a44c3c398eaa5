"""The coin of *rounds*: a shared random value that breaks ties between outcomes, from epoch 2 on.

The coin is the signature of a randomly drawn leader. Agents apply it in the round in which they
must start to amplify their opinions. The leader publishes it as late as possible, just in time to
reach all agents by then.

Each opinion is positive or negative, and the coin sets the sign of tied opinions only. To find a
tie, an agent counts the initial opinions of the authors that can still influence it. A sign has
*support* if more authors started with it than can be Byzantine. If all honest agents started with
one sign, only that sign has support, so the coin never overrides them.

An agent takes an opinion's sign from the coin only if all of this holds:

- The opinion is tied: both signs have support, or neither has.
- The agent's statement cites, directly or indirectly, the statement that published the coin.
- None of the statements that it cites, directly or indirectly, already amplifies the opinion.

A Byzantine leader that withholds or picks its coin can only waste an epoch, or choose between two
tied outcomes.
"""

import dataclasses
import hashlib
from typing import NamedTuple

import cbor2

from tmesh.consensus.wire import KeySet, Signer
from tmesh.consensus.wire.bitmasks import packed
from tmesh_legacy.rounds.agent.draw import Draw
from tmesh_legacy.rounds.agent.opinion import Opinions
from tmesh_legacy.rounds.rules import SwarmRules

#: The prefix of the bytes that the leader signs for a coin. It is never sent.
DOMAIN = b"tmesh coin 1"

#: Coins are tossed from this epoch on.
FIRST_EPOCH = 2


class Toss(NamedTuple):
    """The field of a statement that publishes or applies the shared tie-breaking coin.

    - signature: the coin itself, a leader's signature of 64 bytes. It is empty if unused.
    - branchings: a bitmask of the opinions whose sign the coin sets.
    """

    signature: bytes = b""
    branchings: int = 0


#: No use of a coin.
NO_TOSS = Toss()


@dataclasses.dataclass(frozen=True)
class Coin:
    """The shared random coin that breaks ties in one decision, epoch and generation.

    The coin's value comes from the signature of a randomly drawn leader.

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
        """Set up the tie-breaking coin for `place`, which is (decision id, epoch, generation).

        The coin's value will be a signature by the leader that `draw` names. The leader must
        publish it early enough to reach all agents: one round ahead for each hop to the farthest
        one.
        """
        decision, epoch, generation = place
        tossed = rules.limit(epoch)
        stated = tossed - max(1, draw.reach)
        # At level `sampled` no agent knows how many agents opened for each side.
        tosses = epoch >= FIRST_EPOCH and stated > 0 and rules.level != "sampled"
        leader = draw.leader if tosses else None
        message = DOMAIN + cbor2.dumps([decision, epoch, packed(generation)], canonical=True)
        return cls(message, leader, stated, tossed)

    def due(self, author: int, count: int) -> bool:
        """Tell whether it is `author`'s duty to publish the tie-breaking coin in round `count`."""
        return author == self.leader and count == self.stated

    def sign(self, signer: Signer) -> bytes:
        """Produce the coin's random value: the leader's signature over a fixed message."""
        return signer.sign(self.message)

    def fault(self, author: int, count: int, toss: Toss, keys: KeySet) -> str | None:
        """Describe how a statement misuses the shared tie-breaking coin, or return None.

        The statement is by `author`, in round `count`, and `toss` is its field for the coin. The
        coin must appear in the right round, and be the leader's valid signature. This does not
        check whether a tie really existed.
        """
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
    """Apply the shared coin: give each opinion that `toss` selects the coin's sign.

    Such an opinion keeps its magnitude, except that zero becomes one LSB.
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
    """Derive the sign, 1 or −1, that the shared coin gives to a tied opinion.

    The coin is a leader's `signature`. `branching` is the opinion's index, so each opinion gets an
    independent sign. The sign 1 favours the outcomes with lower numbers.

    The sign comes from the lowest bit of the first byte of SHA-256(signature ‖ branching as 2
    bytes).
    """
    return 1 - 2 * (hashlib.sha256(signature + branching.to_bytes(2)).digest()[0] & 1)
