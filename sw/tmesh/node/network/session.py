"""Encrypted sessions between two running agents: handshake, keys and datagram format.

Each pair of agents shares a secret (X25519, RFC 7748). Each time an agent starts, it also draws a
random *run id*. A session begins with handshake datagrams, the *hellos*. A hello holds a challenge,
which the peer can answer only if it is running and receives at the hello's destination address.

The keys for data depend on both agents' run ids. A datagram from before a restart therefore does
not decrypt. A replayed hello proves nothing, but it gets an answer, which an outsider can pass to
the peer. So a proof alone must not move a link; see `Peer.may_move_to`. The two formats are::

    hello: version 1, kind 1, sender | nonce   | ChaCha20-Poly1305 of: run id, challenge, answer
    data:  version 1, kind 2, sender | counter | ChaCha20-Poly1305 of: content
"""

import enum
import hashlib
import secrets
import struct
from collections import defaultdict
from typing import NamedTuple

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305

from tmesh.node.network.replay_window import ReplayWindow

#: The most bytes of a datagram. Networks carry this size without fragmenting it.
DATAGRAM_BYTES = 1200

#: Version, kind and sender in front of each datagram, and the counter or nonce after them.
HEAD, COUNTER, NONCE_BYTES = struct.Struct(">BBI"), struct.Struct(">Q"), 12
VERSION, HELLO, DATA = 1, 1, 2

RUN_BYTES, QUESTION_BYTES, TAG_BYTES = 16, 8, 16

#: The most bytes of the content of a data datagram.
CONTENT_BYTES = DATAGRAM_BYTES - HEAD.size - COUNTER.size - TAG_BYTES

_NOTHING = bytes(QUESTION_BYTES)

#: The nonce of a data datagram is these zeros and its counter.
_NONCE_PAD = bytes(NONCE_BYTES - COUNTER.size)

#: The bytes of a hello and of a data datagram before their encrypted parts.
_HELLO_START, _DATA_START = HEAD.size + NONCE_BYTES, HEAD.size + COUNTER.size


class HelloLane(enum.Enum):
    """The class of an address. No traffic in one lane can use up or spoil the hellos of another."""

    LISTED = "on the peer's card"
    CURRENT = "in use, but not listed"
    SENDING = "not yet in use, but the source of the peer's data"
    OTHER = "any other"


class Greeting(NamedTuple):
    """The result of handling a *hello*, the handshake datagram of an encrypted session.

    - proven: whether the hello answered this agent's challenge. If so, the peer is alive and
      receives at the hello's source address.
    - reply: a hello to send back, or None.
    """

    proven: bool
    reply: bytes | None


class Session:
    """One agent's end of an encrypted session with a peer.

    - me, peer: the numbers of the two agents.
    - secret: 32 bytes that only they share.
    - swarm: the swarm id.
    - run: a random id that this agent generates each time it starts.
    """

    def __init__(self, me: int, peer: int, secret: bytes, swarm: bytes, run: bytes) -> None:
        self._me, self._secret, self._swarm, self._run = me, secret, swarm, run
        self._hellos = self._derive_cipher(b"hello")
        #: The secrets of the open challenges. A proof uses up that of its lane.
        self._asking = defaultdict[HelloLane, bytes](lambda: secrets.token_bytes(32))
        self._theirs = b""
        self._sent, self._window = 0, ReplayWindow()

    @property
    def ready(self) -> bool:
        """Whether the peer has answered a challenge, so that data can be sent and received."""
        return bool(self._theirs)

    @property
    def peer_run(self) -> bytes:
        """The random id that the peer generated at its last start; empty before the handshake."""
        return self._theirs

    def hello(self, address: object, lane: HelloLane = HelloLane.LISTED) -> bytes:
        """Return a handshake datagram, whose answer will prove the peer reachable at `address`."""
        return self._encode_hello(self._make_challenge(address, lane), _NOTHING)

    def greet(
        self, data: bytes, source: object, *, known: bool, lane: HelloLane = HelloLane.LISTED
    ) -> Greeting | None:
        """Handle a handshake datagram that came from the address `source`.

        Returns None if the datagram is forged. Otherwise the result holds the reply to send, if
        any, and says whether the datagram proved the peer reachable at `source`.

        Set `known` if an earlier handshake has proved that. The reply then asks for a new proof
        only if the peer has restarted.
        """
        nonce, sealed = data[HEAD.size : _HELLO_START], data[_HELLO_START:]
        opened = _decrypt(self._hellos, nonce, sealed, data[: HEAD.size])
        if opened is None or len(opened) != RUN_BYTES + 2 * QUESTION_BYTES:
            return None
        run, asked = opened[:RUN_BYTES], opened[RUN_BYTES:-QUESTION_BYTES]
        proven = opened[-QUESTION_BYTES:] == self._make_challenge(source, lane)
        if proven:
            del self._asking[lane]
            if run != self._theirs:
                self._asking.clear()  # a late proof must not bring the former keys back
                self._derive_keys(run)
        if asked == _NOTHING:
            return Greeting(proven, None)
        settled = run == self._theirs and (known or proven)
        question = _NOTHING if settled else self._make_challenge(source, lane)
        return Greeting(proven, self._encode_hello(question, asked))

    def seal(self, content: bytes) -> bytes:
        """Encrypt up to `CONTENT_BYTES` into a datagram. The session must be `ready`."""
        self._sent += 1
        head = HEAD.pack(VERSION, DATA, self._me)
        counter = COUNTER.pack(self._sent)
        return head + counter + self._sending.encrypt(_NONCE_PAD + counter, content, head)

    def open(self, data: bytes) -> bytes | None:
        """Decrypt a datagram. Return None if it is forged, replayed or of another session."""
        counter, sealed = data[HEAD.size : _DATA_START], data[_DATA_START:]
        if not self._theirs or not self._window.is_fresh(number := int.from_bytes(counter)):
            return None
        content = _decrypt(self._receiving, _NONCE_PAD + counter, sealed, data[: HEAD.size])
        if content is not None:
            self._window.mark_used(number)
        return content

    def _derive_keys(self, run: bytes) -> None:
        """Derive new session keys after the peer has started with the new random id `run`."""
        # The send counter is the nonce, and must not be reset: if two copies of the peer are
        # running, earlier keys can come back, and a nonce must never repeat under one key.
        self._theirs = run
        self._sending = self._derive_cipher(self._run + run)
        self._receiving = self._derive_cipher(run + self._run)
        self._window = ReplayWindow()

    def _make_challenge(self, address: object, lane: HelloLane) -> bytes:
        """Return a handshake challenge; echoing it proves that a peer receives at `address`."""
        text = repr(address).encode()
        return hashlib.blake2b(text, digest_size=QUESTION_BYTES, key=self._asking[lane]).digest()

    def _encode_hello(self, question: bytes, answer: bytes) -> bytes:
        head, nonce = HEAD.pack(VERSION, HELLO, self._me), secrets.token_bytes(NONCE_BYTES)
        return head + nonce + self._hellos.encrypt(nonce, self._run + question + answer, head)

    def _derive_cipher(self, purpose: bytes) -> ChaCha20Poly1305:
        mixed = hashlib.blake2b(self._swarm + purpose, digest_size=32, key=self._secret)
        return ChaCha20Poly1305(mixed.digest())


def _decrypt(cipher: ChaCha20Poly1305, nonce: bytes, sealed: bytes, head: bytes) -> bytes | None:
    if len(nonce) < NONCE_BYTES or len(sealed) < TAG_BYTES:
        return None
    try:
        return cipher.decrypt(nonce, sealed, head)
    except InvalidTag:
        return None
