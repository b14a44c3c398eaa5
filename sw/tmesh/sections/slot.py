"""The name of one decision."""

import dataclasses
import hashlib
import unicodedata
from functools import cached_property

import cbor2

from tmesh.errors import InvalidInput
from tmesh.finality.certificate import RESOURCE_BYTES
from tmesh.ledger import encoding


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

    @property
    def name(self) -> str:
        """Resource and number, for people."""
        text = self.resource.decode("utf-8", "backslashreplace")
        return f"{text} #{self.number}" if self.number else text
