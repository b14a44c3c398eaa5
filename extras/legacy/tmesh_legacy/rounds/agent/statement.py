"""Statements: an agent's signed opinions in one round, with a digest of the statements it used."""

import dataclasses
import hashlib
from collections.abc import Iterable
from functools import cached_property
from typing import NamedTuple, Self

import cbor2

from tmesh.consensus.wire import KeySet, Signer
from tmesh.consensus.wire.bitmasks import AGENTS, packed, unpacked
from tmesh.consensus.wire.encoding import array, decoded_once, loaded, number, octets
from tmesh.consensus.wire.keys import SIGNATURE_BYTES
from tmesh.support.errors import InvalidInput
from tmesh_legacy.rounds.agent.coin import NO_TOSS, Toss
from tmesh_legacy.rounds.agent.draw import Draw
from tmesh_legacy.rounds.agent.opinion import Opinions
from tmesh_legacy.rounds.agent.sight import Sight, fields, read

#: The prefix of the signed bytes, so that the signature is valid nowhere else. It is never sent.
DOMAIN = b"tmesh statement 1"

#: The most bytes of a statement. Each of up to 1,023 opinions takes 10 bytes, and as many in each
#: of up to ten levels of a sight.
LARGEST = 1 << 17

_ID = 32

#: The largest magnitude of an opinion.
LIMIT = 1 << 18


class Place(NamedTuple):
    """The decision, epoch and generation that a statement belongs to.

    `decision` is the decision's id. `generation` is a bitmask of the excluded agents, because the
    rounds start over whenever that set changes.
    """

    decision: bytes
    epoch: int
    generation: int


@dataclasses.dataclass(frozen=True)
class Statement:
    """The signed opinions of `author` after `round` updates, in one epoch and generation.

    A statement of round 0 cites nothing, and its opinions normally come from the author's evidence.
    A later statement cites its inputs: the previous round's statements of its author and of some
    neighbours.

    - list_: a bitmask of the cited neighbours. Bit n is the author's n-th neighbour in the draw.
    - cites: one SHA-256 over the ids of all cited statements.
    - lock: normally 0, for no lock. In round 0, the author may ignore its evidence and start out
      certain of an outcome that an earlier epoch locked. `lock` is then that epoch's number.
    - toss: the shared tie-breaking coin, if this statement publishes or applies it.
    - sight: a summary of earlier rounds, at audit level `sampled`.

    The constructor raises `InvalidInput` for malformed fields.
    """

    place: Place
    author: int
    round: int
    list_: int
    cites: bytes
    opinions: Opinions
    lock: int = 0
    toss: Toss = NO_TOSS
    sight: Sight = ()
    signature: bytes = b""

    def __post_init__(self) -> None:
        decision, epoch, generation = self.place
        count = number("round", self.round)
        z, streak, amplified = self.opinions
        coin, tossed = self.toss
        checked = {
            "place": Place(
                octets("decision", decision, _ID),
                number("epoch", epoch, least=1),
                number("generation", generation, below=1 << AGENTS),
            ),
            "author": number("author", self.author, below=AGENTS),
            "round": count,
            "list_": number("list", self.list_, below=1 << 512 if count else 1),
            "cites": octets("cites", self.cites, _ID if count else 0),
            "opinions": Opinions(
                tuple(_z(opinion) for opinion in array("z", z)),
                tuple(number("streak", opinion) for opinion in array("streak", streak, len(z))),
                number("amplified", amplified, below=1 << len(z)),
            ),
            "lock": number("lock", self.lock, below=1 if count else epoch),
            "toss": Toss(
                octets("coin", coin, SIGNATURE_BYTES if coin and count else 0),
                number("tossed", tossed, below=1 << len(z) if count else 1),
            ),
            "sight": read(self.sight, z, LIMIT),
            "signature": octets(
                "signature", self.signature, SIGNATURE_BYTES if self.signature else 0
            ),
        }
        if not z:
            raise InvalidInput("z: there is no opinion")
        if not count and (amplified or any(streak) or self.sight):
            raise InvalidInput("opinions: round 0 amplifies nothing, and sees nothing")
        for name, value in checked.items():
            object.__setattr__(self, name, value)

    @cached_property
    def body(self) -> bytes:
        """The statement without its signature, as deterministic CBOR (RFC 8949, 4.2.1).

        The author signs the prefix `DOMAIN` followed by these bytes.
        """
        decision, epoch, generation = self.place
        z, streak, amplified = self.opinions
        parts = [decision, epoch, packed(generation), self.author, self.round, packed(self.list_)]
        parts += [self.cites, list(z), list(streak), packed(amplified), self.lock]
        parts += [self.toss.signature, packed(self.toss.branchings), fields(self.sight)]
        return cbor2.dumps(parts, canonical=True)

    @cached_property
    def id(self) -> bytes:
        """The statement's identifier: the SHA-256 of the bytes that its author signs."""
        return hashlib.sha256(DOMAIN + self.body).digest()

    @cached_property
    def encoded(self) -> bytes:
        """The statement's wire format: its CBOR fields, then the signature.

        Raises `InvalidInput` if the statement is unsigned.
        """
        octets("signature", self.signature, SIGNATURE_BYTES)
        return self.body + self.signature

    @classmethod
    def decode(cls, data: bytes) -> "Statement":
        """Decode a statement without verifying its signature.

        Raises `InvalidInput` unless the bytes are its canonical encoding.
        """
        return _decode_statement(octets("statement", data, most=LARGEST))

    def signed(self, signer: Signer) -> Self:
        """Return a copy of the statement, signed by `signer`."""
        return dataclasses.replace(self, signature=signer.sign(DOMAIN + self.body))

    def verify(self, keys: KeySet) -> bool:
        """Tell whether the signature is valid under the author's key in `keys`."""
        return keys.verify(self.author, DOMAIN + self.body, self.signature)

    def heard(self, draw: Draw) -> tuple[int, ...]:
        """Return the neighbours that the author still listens to, in ascending order.

        In round 0, these are all of its neighbours in `draw`. In later rounds, they are the
        neighbours that this statement cites. Raises `InvalidInput` if it cites a neighbour that
        `draw` does not have.
        """
        return draw.heard(self.author, self.list_) if self.round else draw.lists[self.author]


def digest(cited: Iterable[bytes]) -> bytes:
    """Hash the ids of the cited statements, to get the value of a statement's `cites` field.

    The caller must order the ids: first the author's previous statement, then its neighbours'
    statements by ascending agent number.
    """
    return hashlib.sha256(b"".join(cited)).digest()


def mark(draw: Draw, author: int, heard: Iterable[int]) -> int:
    """Encode the neighbours that an author cites, `heard`, as a statement's bitmask `list_`.

    Bit n of the result stands for the author's n-th neighbour in `draw`.
    """
    drawn = draw.lists[author]
    return sum(1 << drawn.index(agent) for agent in heard)


def _z(value: object) -> int:
    return number("z", value, least=-LIMIT, below=LIMIT + 1)


@decoded_once(count=1 << 14, size=1 << 12)
def _decode_statement(data: bytes) -> Statement:
    body, signature = data[:-SIGNATURE_BYTES], data[-SIGNATURE_BYTES:]
    parts = array("statement", loaded(body, LARGEST), 14)
    decision, epoch, generation, author, count, marked, cites, z, streak, amplified = parts[:10]
    lock, coin, branchings, sight = parts[10:]
    opinions = Opinions(
        tuple(array("z", z)), tuple(array("streak", streak)), unpacked("amplified", amplified)
    )
    place = Place(decision, epoch, unpacked("generation", generation))
    toss = Toss(coin, unpacked("tossed", branchings))
    statement = Statement(
        place,
        author,
        count,
        unpacked("list", marked),
        cites,
        opinions,
        lock,
        toss,
        read(sight, z, LIMIT),
        signature,
    )
    if statement.encoded != data:
        raise InvalidInput("statement: the encoding is not canonical")
    return statement
