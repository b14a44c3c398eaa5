"""The protocol by which a node fetches missed certificates from other nodes. It does no I/O.

Two nodes compare the ids of their final decisions (`tmesh.consensus.wire.reconciliation`), and each
asks for the certificates that it lacks. A message is the CBOR array of its version, its kind and a
body.
"""

import enum
from collections.abc import Callable, Iterator

import cbor2

from tmesh.consensus.finality import Certificate, ValueCertificate
from tmesh.consensus.wire.encoding import array, loaded, number, octets, shown
from tmesh.node.network.parts import LARGEST
from tmesh.node.storage.archive import Archive
from tmesh.support.errors import InvalidInput

#: The version of the messages.
VERSION = 1

#: The most certificates in one request, and the most bytes of certificates in one answer.
WANTED, BYTES = 512, 1 << 18


class MessageKind(enum.IntEnum):
    """The types of message."""

    RANGES = 4  # a message of a `Reconciler`
    WANTED = 5  # ids of decisions
    CERTIFICATES = 6  # certificates, as bytes


class CatchUp:
    """One node's side of the protocol that fetches missed certificates from other nodes.

    The callback `adopt` gets each certificate that arrives, and must verify it. `screen` is that
    of `Certificate.decode`.
    """

    def __init__(
        self,
        archive: Archive,
        adopt: Callable[[Certificate], None],
        screen: Callable[[Certificate], None] | None = None,
    ) -> None:
        self._archive, self._adopt, self._screen = archive, adopt, screen

    def open(self) -> bytes:
        """Return the first message to another node, to find out which certificates either lacks."""
        return _encode_message(MessageKind.RANGES, self._archive.reconciler.open())

    def receive(self, message: bytes) -> Iterator[bytes]:
        """Handle a message and yield the replies. Raises `InvalidInput` for a malformed one.

        Empty bytes follow each certificate, so that the caller can do other work in between.
        """
        version, kind, body = array("message", loaded(message, LARGEST, WANTED + 4), 3)
        number("version", version, least=VERSION, below=VERSION + 1)
        match kind:
            case MessageKind.RANGES:
                yield from self._compare_ids(body)
            case MessageKind.WANTED:
                certificates = list[bytes]()
                for encoded in self._read_requested(body):  # the archive verifies each
                    certificates.append(encoded)
                    yield b""
                yield _encode_message(MessageKind.CERTIFICATES, certificates)
            case MessageKind.CERTIFICATES:
                before = len(self._archive)
                for encoded in array("certificates", body):
                    certificate = Certificate.decode(octets("certificate", encoded), self._screen)
                    is_by_slot = isinstance(certificate, ValueCertificate)
                    if not is_by_slot or self._archive.lacks(certificate.slot.id):
                        self._adopt(certificate)  # several peers may send the same ones
                    yield b""
                if len(self._archive) > before:  # others may be missing
                    yield self.open()
            case _:
                raise InvalidInput(f"message: there is no kind {shown(kind)}")

    def _compare_ids(self, body: object) -> Iterator[bytes]:
        """Answer a peer's ranges, and ask for the certificates that they reveal."""
        answer, _, lacking = self._archive.reconciler.answer(octets("ranges", body))
        if answer is not None:
            yield _encode_message(MessageKind.RANGES, answer)
        if wanted := [key for key in sorted(lacking) if self._archive.lacks(key)][:WANTED]:
            yield _encode_message(MessageKind.WANTED, wanted)

    def _read_requested(self, body: object) -> Iterator[bytes]:
        """Yield the encoded certificates that a peer's request lists, as many as fit one reply."""
        size = 0
        for decision in array("wanted", body)[:WANTED]:
            certificate = self._archive.read_intact(octets("decision", decision, 32))
            if certificate is not None:
                data = certificate.encoded
                if size and size + len(data) > BYTES:
                    return
                size += len(data)
                yield data


def _encode_message(kind: MessageKind, body: object) -> bytes:
    return cbor2.dumps([VERSION, int(kind), body], canonical=True)
