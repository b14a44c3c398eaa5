"""The keys of one link over time: which handshake is open, which keys serve, and when they end.

The rules are WireGuard's, except that the roles are fixed, so that two handshakes never cross. The
initiator uses new keys as soon as it has read the second message. The responder waits until they
have sealed something, since a thief of its own static key could forge a first message. Both still
open late datagrams with the former keys.
"""

import copy
import itertools
import struct

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey

from tmesh.node.network.noise import KEY_BYTES, TAG_BYTES, Handshake, make_nonce
from tmesh.node.network.replay_window import ReplayWindow

#: Seconds after which the initiator asks for new keys, and after which both ends forget keys.
RENEWAL, LIFETIME = 120.0, 180.0

#: Seconds after which the initiator abandons a handshake. The responder's keys are older than the
#: initiator's by at most so much, and must still last until the renewal.
PATIENCE = 20.0

#: A *run id* is drawn at each start of an agent. It is the payload of both messages.
RUN_BYTES = 16

#: An *offer* is a message of the handshake.
NO_OFFER = bytes(KEY_BYTES + RUN_BYTES + TAG_BYTES)

COUNTER = struct.Struct(">Q")

#: A *proof* is a counter and a tag, which shows that its sender holds the keys.
NO_PROOF = bytes(COUNTER.size + TAG_BYTES)

#: Proofs count from here, so that no flood of them pushes data out of the replay window.
_FIRST_PROOF = 1 << 63


class Keys:
    """The ciphers and counters of a finished handshake with the peer's run `run`."""

    def __init__(self, handshake: Handshake, run: bytes, now: float) -> None:
        self.run, self.made = run, now
        self._sending, self._receiving = handshake.split()
        self._data, self._proofs = itertools.count(1), itertools.count(_FIRST_PROOF)
        self._window = ReplayWindow()

    def seal(self, content: bytes, head: bytes) -> bytes:
        """Return the next counter and the encrypted content, whose tag also covers `head`."""
        return self._encrypt(next(self._data), content, head)

    def open(self, sealed: bytes, head: bytes) -> bytes | None:
        """Undo the peer's `seal`. Return None for a forgery or a replay."""
        number = int.from_bytes(sealed[: COUNTER.size])
        content = self._decrypt(number, sealed, head) if self._window.is_fresh(number) else None
        if content is not None:
            self._window.mark_used(number)
        return content

    def prove(self, text: bytes) -> bytes:
        """Return a proof that covers `text`."""
        return self._encrypt(next(self._proofs), b"", text)

    def is_proven(self, proof: bytes, text: bytes) -> bool:
        """Tell whether the peer has made this proof of `text`, at any time."""
        return self._decrypt(int.from_bytes(proof[: COUNTER.size]), proof, text) is not None

    def _encrypt(self, number: int, content: bytes, head: bytes) -> bytes:
        return COUNTER.pack(number) + self._sending.encrypt(make_nonce(number), content, head)

    def _decrypt(self, number: int, sealed: bytes, head: bytes) -> bytes | None:
        try:
            return self._receiving.decrypt(make_nonce(number), sealed[COUNTER.size :], head)
        except InvalidTag:
            return None


class KeyRing:
    """One end's handshakes and keys. The arguments are those of `Handshake`, and the own run id."""

    def __init__(
        self, secret: X25519PrivateKey, key: bytes, prologue: bytes, run: bytes, is_initiator: bool
    ) -> None:
        self._identity, self._run, self.is_initiator = (secret, key, prologue), run, is_initiator
        #: The keys that seal data, and those before them.
        self.current: Keys | None = None
        self._former: Keys | None = None
        #: The initiator's open handshake, and the time of its start.
        self._handshake: Handshake | None = None
        self._begun = 0.0
        #: The responder's newest keys, until the initiator has used them.
        self._pending: Keys | None = None
        #: This end's message, for as long as the peer may lack it, and the peer's last one.
        self.offer = self._taken = NO_OFFER

    def begin(self, now: float) -> None:
        """Begin a handshake, if that is this end's part and none is open."""
        if self.is_initiator and self._handshake is None:
            self._handshake = Handshake(*self._identity, is_initiator=True)
            self.offer, self._begun = self._handshake.write(self._run), now

    def wants(self, offer: bytes) -> bool:
        """Tell whether `take` has any use for the peer's offer."""
        is_awaited = self._handshake is not None or not self.is_initiator
        return is_awaited and offer not in (NO_OFFER, self._taken)

    def take(self, offer: bytes, now: float) -> None:
        """Read an offer that this end `wants`. A false one changes nothing."""
        handshake = copy.copy(self._handshake) or Handshake(*self._identity, is_initiator=False)
        try:
            run = handshake.read(offer)
        except InvalidTag, ValueError:
            return
        self._taken = offer
        if self.is_initiator:
            self._adopt(Keys(handshake, run, now))
        else:
            self.offer = handshake.write(self._run)
            self._pending = Keys(handshake, run, now)

    def prove(self, text: bytes) -> bytes:
        """Return a proof of `text` under the newest keys, or `NO_PROOF`."""
        keys = self._pending or self.current
        return keys.prove(text) if keys else NO_PROOF

    def accept_proof(self, proof: bytes, text: bytes) -> bool:
        """Tell whether the peer's present run has made a proof. It may confirm the newest keys."""
        if self._pending and self._pending.is_proven(proof, text):
            self._adopt(self._pending)
            return True
        return any(keys and keys.is_proven(proof, text) for keys in (self.current, self._former))

    def open(self, sealed: bytes, head: bytes) -> bytes | None:
        """Return the content of sealed data, or None. It may confirm the newest keys."""
        for keys in self.current, self._pending, self._former:
            if keys and (content := keys.open(sealed, head)) is not None:
                if keys is self._pending:
                    self._adopt(keys)
                return content
        return None

    def age(self, now: float) -> None:
        """Forget the keys that have reached their `LIFETIME`, and begin a `RENEWAL` that is due."""
        if self._handshake and now - self._begun >= PATIENCE:
            self._handshake, self.offer = None, NO_OFFER
        if self._former and now - self._former.made >= LIFETIME:
            self._former = None
        if self._pending and now - self._pending.made >= LIFETIME:
            self._pending, self.offer, self._taken = None, NO_OFFER, NO_OFFER
        if self.current and now - self.current.made >= RENEWAL:
            self.begin(now)
            if now - self.current.made >= LIFETIME:
                self.current = None

    def _adopt(self, keys: Keys) -> None:
        """Make `keys` the current ones. Nothing from before the peer's restart opens any more."""
        self._former = self.current if self.current and self.current.run == keys.run else None
        self.current, self._pending, self._handshake, self.offer = keys, None, None, NO_OFFER
