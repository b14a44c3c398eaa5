"""Encrypting and signing multicast datagrams, without clock or socket.

At each start, a node generates a random encryption key, and sends it to each neighbour over their
private session. A neighbour could forge datagrams with that key, so the node also signs each one.
"""

import dataclasses
import math
import struct

from cryptography.exceptions import InvalidSignature, InvalidTag
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey
from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305

from tmesh.consensus.shares import Shares
from tmesh.consensus.wire.encoding import octets
from tmesh.consensus.wire.keys import SIGNATURE_BYTES
from tmesh.node.network.exchange import BURST, RATE, SILENCE
from tmesh.node.network.noise import TAG_BYTES
from tmesh.node.network.replay_window import ReplayWindow
from tmesh.node.network.session import DATAGRAM_BYTES, NONCE_BYTES, VERSION

#: Version, sender and counter.
_HEAD = struct.Struct(">BI6s")

#: Cipher key, public signing key, last counter, and whether the sender hears the receiver.
_INTRODUCTION = struct.Struct(">32s32sQ?")

#: The most bytes that a datagram carries for the agent.
FRAME_BYTES = DATAGRAM_BYTES - _HEAD.size - SIGNATURE_BYTES - TAG_BYTES


@dataclasses.dataclass
class _Neighbour:
    key: bytes
    verifier: Ed25519PublicKey
    window: ReplayWindow
    #: The time of the neighbour's last datagram, and whether it says that it hears this node.
    heard: float = -math.inf
    hears_me: bool = False


class SenderKeys:
    """The multicast keys of this node, whose station is `me`, and those of its neighbours."""

    def __init__(self, me: int) -> None:
        self._me, self._counter = me, 0
        self._key, self._signer = ChaCha20Poly1305.generate_key(), Ed25519PrivateKey.generate()
        self._neighbours: dict[int, _Neighbour] = {}
        self._incoming = Shares(RATE, BURST)

    @property
    def audience(self) -> set[int]:
        """The stations of the neighbours that last said that they hear this node's multicast."""
        return {station for station, neighbour in self._neighbours.items() if neighbour.hears_me}

    def build_introduction(self, station: int, now: float) -> bytes:
        """Return the message that gives this node's multicast keys to the neighbour `station`.

        It lets that neighbour decrypt and verify later datagrams, so it must be sent privately.
        """
        neighbour = self._neighbours.get(station)
        is_heard = neighbour is not None and now - neighbour.heard <= SILENCE
        public = self._signer.public_key().public_bytes_raw()
        return _INTRODUCTION.pack(self._key, public, self._counter, is_heard)

    def accept_introduction(self, station: int, message: bytes) -> None:
        """Store the multicast keys that a neighbour sent. Raises `InvalidInput` if malformed."""
        octets("introduction", message, _INTRODUCTION.size)
        key, public, counter, hears_me = _INTRODUCTION.unpack(message)
        if station not in self._neighbours or self._neighbours[station].key != key:
            verifier = Ed25519PublicKey.from_public_bytes(public)
            self._neighbours[station] = _Neighbour(key, verifier, ReplayWindow(counter))
        self._neighbours[station].hears_me = hears_me

    def seal_frame(self, frame: bytes) -> bytes:
        """Sign and encrypt a payload of up to `FRAME_BYTES` bytes into a multicast datagram."""
        self._counter += 1
        head = _HEAD.pack(VERSION, self._me, self._counter.to_bytes(6))
        content = self._signer.sign(head + frame) + frame
        return head + ChaCha20Poly1305(self._key).encrypt(_make_nonce(head), content, None)

    def open_datagram(self, data: bytes, now: float) -> tuple[int, bytes] | None:
        """Decrypt and verify a multicast datagram; return its sender's station and its payload.

        Returns None if the datagram is malformed, forged, replayed, from an unknown sender, or
        beyond its sender's share.
        """
        if not _HEAD.size < len(data) <= DATAGRAM_BYTES:
            return None
        head, sealed = data[: _HEAD.size], data[_HEAD.size :]
        version, station, counter_bytes = _HEAD.unpack(head)
        neighbour, counter = self._neighbours.get(station), int.from_bytes(counter_bytes)
        if version != VERSION or neighbour is None or not neighbour.window.is_fresh(counter):
            return None
        if not self._incoming.allows(station, now):
            return None
        try:
            content = ChaCha20Poly1305(neighbour.key).decrypt(_make_nonce(head), sealed, None)
            signature, frame = content[:SIGNATURE_BYTES], content[SIGNATURE_BYTES:]
            neighbour.verifier.verify(signature, head + frame)
        except InvalidTag, InvalidSignature:
            return None
        # Only the signature names the sender, since each neighbour has the key.
        self._incoming.charge(station, DATAGRAM_BYTES, now)
        neighbour.window.mark_used(counter)
        neighbour.heard = now
        return station, frame


def _make_nonce(head: bytes) -> bytes:
    return head.rjust(NONCE_BYTES, b"\0")
