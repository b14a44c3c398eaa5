"""The `Slot` that identifies one decision, and the `Deciders` that vote in it."""

import dataclasses
import hashlib
import unicodedata
from functools import cached_property
from typing import NamedTuple

import cbor2

from tmesh.consensus.finality.rules import quorum
from tmesh.consensus.wire import encoding
from tmesh.consensus.wire.bitmasks import AGENTS
from tmesh.support.errors import InvalidInput

#: The most bytes of the name of a resource.
RESOURCE_BYTES = 1 << 10

#: The resource of a decision about the next members begins with this.
SUCCESSION = "tmesh members "

#: The resource of a ledger is its team's prefix and this. It is no UTF-8, so neither a user's text
#: nor another team's prefix can reach into it.
LEDGER_SUFFIX = b"\xffledger"


@dataclasses.dataclass(frozen=True, init=False)
class Slot:
    """Decision `number` about a `resource`. A slot has at most one final value, ever.

    A resource is bytes or text, at most 1,024 bytes. Text is normalised (NFC), so two spellings of
    `ü` name one slot. Raises `InvalidInput` for anything else.
    """

    resource: bytes
    number: int

    def __init__(self, resource: str | bytes, number: int = 0) -> None:
        if isinstance(resource, str):
            try:
                resource = unicodedata.normalize("NFC", resource).encode()
            except UnicodeEncodeError:
                raise InvalidInput(f"resource: {encoding.shown(resource)} has no UTF-8") from None
        resource = encoding.octets("resource", resource, most=RESOURCE_BYTES)
        object.__setattr__(self, "resource", resource)
        object.__setattr__(self, "number", encoding.number("number", number))

    @cached_property
    def id(self) -> bytes:
        """The SHA-256 of resource and number, which every signature in the slot covers."""
        return hashlib.sha256(cbor2.dumps(["tmesh slot 1", self.resource, self.number])).digest()

    def build_signed_bytes(self, form: int, epoch: int, body_hash: bytes) -> bytes:
        """Return the bytes to sign for an item of this slot, such as a vote or an opening.

        `form` is the item's type code, and `body_hash` the hash of its content. The swarm id is not
        included, because the signer prepends it.
        """
        return b"tmesh item 1" + self.id + bytes([form]) + epoch.to_bytes(4) + body_hash

    def normalise(self) -> "Slot":
        """Return the slot with its resource in Unicode NFC; unchanged if that is not UTF-8."""
        try:
            return Slot(self.resource.decode(), self.number)
        except ValueError:
            return self

    @property
    def is_reserved(self) -> bool:
        """Whether the slot's resource is reserved for deciding on a change of members."""
        return self.resource.startswith(SUCCESSION.encode())

    @property
    def is_of_ledger(self) -> bool:
        """Whether the slot's resource is reserved for the blocks of a ledger."""
        return self.resource.endswith(LEDGER_SUFFIX)

    @property
    def name(self) -> str:
        """The resource as readable text, followed by the number unless that is 0."""
        text = self.resource.decode("utf-8", "backslashreplace")
        return f"{text} #{self.number}" if self.number else text


class Deciders(NamedTuple):
    """The agents that decide a slot, as a bitmask, and how many of them may be Byzantine."""

    members: int
    faults: int

    @classmethod
    def checked(cls, members: object, faults: object) -> "Deciders":
        """Build deciders from untrusted fields. Raises `InvalidInput` unless they have a quorum."""
        bitmask = encoding.number("agents", members, below=1 << AGENTS)
        deciders = cls(bitmask, encoding.number("faults", faults))
        if not bitmask:
            raise InvalidInput("agents: the bitmap is empty")
        quorum(deciders.size, deciders.faults)
        return deciders

    @property
    def size(self) -> int:
        """The number of agents that decide the slot."""
        return self.members.bit_count()

    @property
    def quorum(self) -> int:
        """The number of signatures in a lock or certificate."""
        return quorum(self.size, self.faults)

    def count_witnesses(self, rule: int) -> int:
        """Return the agents with evidence that a slot waits for, under the `rule` of its swarm."""
        return min(max(rule, self.faults + 1), self.size - self.faults)

    @property
    def needed(self) -> int:
        """The number of agents that must hear each other to decide."""
        return max(self.quorum, self.size - self.faults)
