"""`Gossip`, the only message type of the protocol *sections*.

It lists the items that the sender holds in one slot, and carries items for the receiver.
"""

import functools
from collections.abc import Mapping
from typing import NamedTuple

import cbor2

from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.sections.items import Item, Topic, pack_items, unpack_items
from tmesh.consensus.sections.pool import count_topics
from tmesh.consensus.wire.bitmasks import packed, unpacked
from tmesh.consensus.wire.encoding import NUMBERS, array, loaded, number, octets, shown
from tmesh.support.errors import InvalidInput

#: First in a message: the version of its format.
TAG = "s1"

#: The most bytes of a message that an agent reads. A host may allow fewer.
MAX_MESSAGE_BYTES = 1 << 22

FINGERPRINT_BYTES = 16

#: The rank of an agent with a final certificate, above the epoch of any lock.
FINAL = NUMBERS

# The messages of a slot share one object, which hashes its id once.
intern_slot = functools.lru_cache(maxsize=1024)(Slot)

#: Items as a bitmask of authors for each topic.
Inventory = dict[Topic, int]


class Gossip(NamedTuple):
    """A message about one slot: the items that the sender holds, requests and passes on.

    Only the items and the certificate carry signatures. The other fields are not trusted.
    """

    slot: Slot
    #: The authors whose items the sender holds, as a bitmask for each topic.
    inventory: Mapping[Topic, int] = {}
    #: The epoch of the sender's highest lock, 0 for none, or `FINAL`.
    rank: int = 0
    #: The authors whose items the receiver shall forward, now and later.
    subscribed: int = 0
    #: The authors that no neighbour forwards to the sender yet.
    unrouted: int = 0
    #: Whether the receiver shall send its lock or certificate.
    asks: bool = False
    items: tuple[Item, ...] = ()
    #: An encoded lock or certificate, or nothing.
    certificate: bytes = b""
    #: A hash of the sender's openings, or nothing.
    fingerprint: bytes = b""
    #: A message of `tmesh.consensus.wire.reconciliation` about the openings, or nothing.
    ranges: bytes = b""
    #: Messages about aggregate votes, which relays do not read.
    notes: tuple[bytes, ...] = ()

    # Only a broadcast has the remaining fields; `tmesh.consensus.sections.frame` encodes it.

    #: The bitmask of the authors that `inventory` covers. With 0, it and `rank` say nothing.
    span: int = -1
    #: The items that each of these neighbours shall send.
    orders: Mapping[int, Mapping[Topic, int]] = {}
    #: The neighbour that `asks`, `subscribed` and `ranges` are for.
    to: int | None = None
    #: Whether all parts must arrive together, as one frame that may be fragmented.
    is_whole: bool = False

    def encode(self) -> bytes:
        """Encode the message for unicast, as a CBOR array."""
        inventory = [[int(form), e, packed(mask)] for (form, e), mask in self.inventory.items()]
        requests = [packed(self.subscribed), packed(self.unrouted), int(self.asks)]
        payload = [pack_items(self.items), self.certificate, self.fingerprint, self.ranges]
        head = [TAG, self.slot.resource, self.slot.number]
        return cbor2.dumps([*head, inventory, self.rank, *requests, *payload, *self.notes])

    @classmethod
    def decode(cls, data: bytes, agents: int) -> "Gossip":
        """Decode a unicast message in a swarm of `agents`. Raises `InvalidInput` if malformed."""
        fields = array("message", loaded(data, MAX_MESSAGE_BYTES, count_fields(agents)))
        if len(fields) < 12:
            raise InvalidInput("message: no array of 12")
        tag, resource, slot_number, topics, rank, subscribed, unrouted, asks = fields[:8]
        items, certificate, fingerprint, ranges, *notes = fields[8:]
        if tag != TAG:
            raise InvalidInput(f"message: it is of {shown(tag)}, not of {TAG!r}")
        number("topics", len(array("inventory", topics)), below=count_topics(agents) + 1)
        everyone, inventory = (1 << agents) - 1, {}
        for entry in topics:
            form, epoch, authors = array("inventory", entry, 3)
            inventory[Topic.read(form, epoch)] = unpacked("authors", authors) & everyone
        return cls(
            intern_slot(octets("resource", resource), number("number", slot_number)),
            inventory,
            number("rank", rank, below=FINAL + 1),
            unpacked("subscribed", subscribed) & everyone,
            unpacked("unrouted", unrouted) & everyone,
            bool(number("asks", asks, below=2)),
            unpack_items(items),
            octets("certificate", certificate),
            octets("fingerprint", fingerprint, most=FINGERPRINT_BYTES),
            octets("ranges", ranges, most=measure_ranges(agents)),
            tuple(octets("note", note) for note in notes) if notes else (),
        )


def count_fields(agents: int) -> int:
    """Return the most fields of a message, which bounds the work of reading it.

    A pool has at most 12 items and 2 topics for each author. They take 6 and 4 fields each.
    """
    return 256 + 80 * agents


def measure_ranges(agents: int) -> int:
    """Return the most bytes of a reconciliation of openings, of which each author has one."""
    return 1024 + 256 * agents


def merge_inventory(inventory: Inventory, more: Mapping[Topic, int]) -> None:
    """Merge `more` into `inventory`, in place. Both map topics to bitmasks of authors."""
    for topic, authors in more.items():
        inventory[topic] = inventory.get(topic, 0) | authors
