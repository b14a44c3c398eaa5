"""The messages, called notes, by which a swarm collects its votes as summed BLS signatures.

Neighbours use them to build a spanning tree, and to pass the sums along it.
"""

import itertools
from typing import Any, NamedTuple

import cbor2

from tmesh.consensus.genesis.genesis import AGENTS
from tmesh.consensus.sections.items import DIGEST_BYTES, Form
from tmesh.consensus.wire.bitmasks import bitmap, bits, packed, unpacked
from tmesh.consensus.wire.bls import BLS_SIGNATURE_BYTES
from tmesh.consensus.wire.encoding import array, decoded_once, loaded, number, octets
from tmesh.support.errors import InvalidInput

#: A tally has aggregates for this many values: the sender's own, and the strongest other.
MAX_AGGREGATES = 2

#: Signers go as a list only up to this number, which bounds the work of reading one.
MAX_LISTED = 256

_MAX_NOTE_BYTES = MAX_AGGREGATES * AGENTS // 8 + 1024
_MAX_NOTE_FIELDS = 2 * MAX_AGGREGATES * MAX_LISTED


class Aggregate(NamedTuple):
    """Several agents' votes for one value, summed into a single BLS signature.

    `digest` identifies the value, and `signers` is a bitmask of the agents that voted.
    """

    digest: bytes
    signers: int
    signature: bytes


class Tally(NamedTuple):
    """A message with an agent's place in a spanning tree, and the summed votes of its subtree.

    The place is given by the agent's `parent` and `depth`. Each new tally from an agent replaces
    its previous one.
    """

    #: The number of the tree.
    tree: int
    #: The hops to the root, or None without a route.
    depth: int | None
    parent: int | None
    #: Whether the parent shall answer; without a route, whether every neighbour shall.
    asks: bool
    #: Attestations until the agent knows a lock, and then commits.
    form: Form
    aggregates: tuple[Aggregate, ...]

    def encode(self) -> bytes:
        """Encode the tally as a CBOR array."""
        head = [self.tree, self.depth, self.parent, int(self.asks), int(self.form)]
        return cbor2.dumps([*head, [_pack_aggregate(part) for part in self.aggregates]])

    def get_signers(self, digest: bytes) -> int:
        """Return the bitmask of the agents whose votes for `digest` this tally includes."""
        return next((part.signers for part in self.aggregates if part.digest == digest), 0)


class Quorum(NamedTuple):
    """A message that carries a quorum's votes in a slot's first epoch, as one summed signature.

    It is a compact lock or certificate: it has only the value's digest, not the value.
    """

    form: Form
    aggregate: Aggregate

    def encode(self) -> bytes:
        """Encode the note as a CBOR array."""
        return cbor2.dumps([int(self.form), _pack_aggregate(self.aggregate)])


@decoded_once(count=128, size=2048)  # few, as a short list can name a bitmask of 32 KiB
def decode_note(data: bytes) -> Tally | Quorum:
    """Parse an encoded `Tally` or `Quorum`, without checking signatures.

    Raises `InvalidInput` if the bytes are malformed or too long, or a field is out of range.
    """
    fields = array("note", loaded(data, _MAX_NOTE_BYTES, _MAX_NOTE_FIELDS))
    if len(fields) == 2:
        return Quorum(_read_form(fields[0]), _unpack_aggregate(fields[1]))
    tree, depth, parent, asks, form, aggregates = array("note", fields, 6)
    number("aggregates", len(array("aggregates", aggregates)), below=MAX_AGGREGATES + 1)
    return Tally(
        number("tree", tree),
        None if depth is None else number("depth", depth, below=AGENTS),
        None if parent is None else number("parent", parent, below=AGENTS),
        bool(number("asks", asks, below=2)),
        _read_form(form),
        tuple(map(_unpack_aggregate, aggregates)),
    )


def _read_form(form: object) -> Form:
    return Form(number("form", form, least=Form.ATTEST, below=Form.COMMIT + 1))


def _pack_aggregate(aggregate: Aggregate) -> list[Any]:
    """Convert a sum of BLS votes to CBOR fields: value digest, signers and signature.

    A sparse set of signers is written as the differences between their numbers, not as a bitmask.
    """
    signers: bytes | list[int] = packed(aggregate.signers)
    if aggregate.signers.bit_count() <= min(len(signers) // 2, MAX_LISTED):
        signers = [b - a for a, b in itertools.pairwise([0, *bits(aggregate.signers)])]
    return [aggregate.digest, signers, aggregate.signature]


def _unpack_aggregate(fields: object) -> Aggregate:
    digest, signers, signature = array("aggregate", fields, 3)
    if isinstance(signers, list):
        number("signers", len(signers), below=MAX_LISTED + 1)
        agents = list(itertools.accumulate(number("gap", gap) for gap in signers))
        number("signer", max(agents, default=0), below=AGENTS)
        mask = bitmap(agents)
    else:
        mask = unpacked("signers", signers)
    if not mask:
        raise InvalidInput("aggregate: it has no signers")
    octets("digest", digest, DIGEST_BYTES)
    return Aggregate(digest, mask, octets("signature", signature, BLS_SIGNATURE_BYTES))
