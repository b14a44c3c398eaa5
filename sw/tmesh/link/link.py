"""The host's end of the link: it leads, and has the only timer."""

import secrets
import time
from collections.abc import Callable, Iterator

import numpy as np

from tmesh.errors import LinkError
from tmesh.isa import frames
from tmesh.isa.frames import Kind
from tmesh.link.framing import (
    Bools,
    Content,
    Decoder,
    Header,
    Words,
    encode_burst,
    read_content,
    split_words,
)
from tmesh.link.serial_port import Transport

#: Bytes of replies that may be in flight: less than the kernel keeps for a serial port.
WINDOW = 3072

#: How many times more patient the host becomes at most.
PATIENCE = 4

#: How many timeouts a board may compute without a word, as long as it answers when it is asked.
#: A simulated board takes many seconds for a long command.
LONGEST_COMMAND = 12

_TURN = 1 << frames.POSITION_BITS

#: Words that may be in flight to a board that has room for them.
_FLIGHT = _TURN // 4


class Link:
    """Words to an engine behind a transport and back, in order, each once.

    name: of the board in errors. transport: opens one. bits: of a word. timeout: seconds
    without progress before the link gives up. patience: seconds without a byte before the link asks
    for missing words. It doubles while this does not help, and is longest while useless bytes
    arrive. clock: for both, in seconds. draw: a random number below its argument, for the session.
    """

    #: Positions and sessions count modulo this; the most words in flight to the board.
    _turn, _max_flight = _TURN, _FLIGHT

    def __init__(
        self,
        name: str,
        transport: Callable[[], Transport],
        bits: int,
        timeout: float = 5.0,
        patience: float = 0.25,
        clock: Callable[[], float] = time.monotonic,
        draw: Callable[[int], int] = secrets.randbelow,
    ) -> None:
        self.name, self._open, self.bits = name, transport, bits
        self._timeout, self._patience, self._clock = timeout, patience, clock
        self._draw = draw
        self._nothing = np.empty((0, bits // 32), np.uint32), np.empty(0, np.bool_)
        self._word_bytes, self._most, self._widest = self._choose_sizes()
        self._transport: Transport | None = None
        self._begin(0)

    def connect(self) -> None:
        """Open the transport, and reset the board: words in flight are forgotten.

        Raises `LinkError` if there is no board, or one of another version or size of words.
        """
        self.close()
        self._decoder = Decoder(self.bits)
        try:
            self._transport = self._open()
            self._reset(self._transport)
        except OSError as error:
            raise self._failed(error) from error
        except BaseException:
            self.close()
            raise

    def exchange(self, words: Words, last: Bools, answers: int) -> Words:
        """Send words (n, bits/32), `last` (n,) of which end a packet, and wait for `answers` words,
        (answers, bits/32); all are carried once, whatever the transport does.

        Raises `LinkError` if the board is gone or nothing moves any more; then the link is closed.
        """
        if self._transport is None:
            raise LinkError(f"{self.name}: not connected")
        try:
            return self._exchange(self._transport, words, last, answers)
        except OSError as error:
            raise self._failed(error) from error
        except BaseException:
            self.close()  # in the middle of a frame, perhaps
            raise

    @property
    def carried(self) -> tuple[int, int]:
        """Bytes of words that went and came since the reset."""
        return self._kept * self.bits // 8, self._expected * self.bits // 8

    def _choose_sizes(self) -> tuple[int, int, int]:
        """Return the bytes of a word in a frame, the words of a frame, and the most words in flight
        from the board."""
        size = self.bits // 8 + 1
        return size, frames.words_per_frame(self.bits), WINDOW // size

    def close(self) -> None:
        """Let go of the board."""
        if self._transport is not None:
            self._transport.close()
            self._transport = None

    def _failed(self, error: OSError) -> LinkError:
        self.close()
        if isinstance(error, LinkError):
            return error
        reason = " ".join((error.strerror or str(error)).split())
        return LinkError(f"{self.name}: {reason}")

    def _begin(self, session: int) -> None:
        self._session = session
        # Words since the reset: there are, the board has, were sent, the board has room for.
        self._end = self._kept = self._sent = self._limit = 0
        # Words that came since the reset, those of them that the board knows about, and all that it
        # was ever allowed to send.
        self._expected = self._told = self._allowed = 0
        # Words that may be in flight, both ways: fewer after each loss, more as they arrive.
        self._flight, self._window = self._max_flight, self._widest

    def _reset(self, transport: Transport) -> None:
        deadline = self._clock() + self._timeout
        while self._clock() < deadline:
            # 0 is what a board has after power-up.
            self._begin(1 + (self._session + self._draw(_TURN - 2)) % (_TURN - 1))
            # The zero ends whatever came before.
            transport.write(b"\0" + encode_burst(self._header(Kind.RESET), *self._nothing, 1))
            for header in self._await_resets(transport):
                if header.session != self._session:
                    continue
                self._check_board(header)
                # Else the board had this very session before.
                if header.position == header.acknowledged == 0:
                    self._limit = header.limit
                    return
        raise LinkError(f"{self.name}: no answer within {self._timeout:g} s")

    def _await_resets(self, transport: Transport) -> Iterator[Header]:
        """Yield the board's RESET frames until it is time to ask again."""
        again = self._clock() + 2 * self._patience
        while self._clock() < again:
            for content in self._receive(transport.read()):
                if content is not None and content[0].kind == Kind.RESET:
                    yield content[0]

    def _check_board(self, reset: Header) -> None:
        """Raise `LinkError` if the board's RESET shows another version or size of words."""
        if reset.version != frames.VERSION:
            raise LinkError(
                f"{self.name}: the board's link has version {reset.version}, not {frames.VERSION}"
            )
        if reset.link != self.bits:
            raise LinkError(
                f"{self.name}: words of the board have {reset.link} bits, not {self.bits}"
            )

    def _exchange(self, transport: Transport, words: Words, last: Bools, answers: int) -> Words:
        base, wanted = self._end, self._expected + answers
        self._end = end = base + len(words)
        received: list[bytes] = []
        heard = answered = moved = told = self._clock()
        patience = self._patience
        # Whether it has asked for missing words, and gone back to words that the board lacks: once
        # until a word moves.
        asked = went_back = False
        ask = False
        while self._kept < end or self._expected < wanted:
            stop = self._choose_stop()
            if ask or self._sent < stop:
                here = slice(self._sent - base, max(stop, self._sent) - base)
                header = self._header(Kind.AGAIN if ask else Kind.DATA)
                self._send(transport, header, words[here], last[here])
                self._sent, ask = base + here.stop, False
            if self._expected - self._told >= self._window // 4:
                self._send(transport, self._header(Kind.DATA), *self._nothing)
            data = transport.read()
            before, now = (self._kept, self._expected), self._clock()
            for content in self._receive(data):
                if content is None:
                    ask = ask or not asked
                elif content[0].session == self._session and content[0].kind != Kind.RESET:
                    lacks, missing = self._take(*content, received)
                    answered = now
                    if lacks and not went_back:
                        self._go_back()
                        went_back = True
                    ask = ask or (missing and not asked)
                    if self._expected > wanted:  # before more of them take memory
                        more = self._expected - wanted
                        raise LinkError(
                            f"{self.name}: {more} words of replies that were not requested"
                        )
            if (self._kept, self._expected) != before:
                moved, patience, asked, went_back = now, self._patience, False, False
                self._flight = min(self._max_flight, self._flight + self._kept - before[0])
                self._window = min(self._widest, self._window + self._expected - before[1])
            if data:
                heard = now
            longest = self._timeout * (LONGEST_COMMAND if now - answered <= self._timeout else 1)
            if now - moved > longest:
                raise LinkError(f"{self.name}: no progress for {longest:g} s")
            if now - heard > patience or now - max(moved, told) > PATIENCE * self._patience:
                heard = told = now
                ask = True
                patience = min(2 * patience, PATIENCE * self._patience)
                self._go_back()
            if ask:
                asked = True
                self._window = max(self._most, self._window // 2)
        return self._join(received)

    def _choose_stop(self) -> int:
        """Return the position up to which words should be sent now."""
        return min(self._end, self._limit, self._kept + self._flight)

    def _go_back(self) -> None:
        self._flight = max(self._most, (self._sent - self._kept) // 2)
        self._sent = self._kept

    def _take(self, header: Header, body: bytes, received: list[bytes]) -> tuple[bool, bool]:
        """Learn from a frame: whether the board lacks words, and whether we lack some of its."""
        acknowledged = self._nearest(self._kept, header.acknowledged)
        if self._kept <= acknowledged <= self._end:
            self._kept = acknowledged
            self._sent = max(self._sent, acknowledged)
            self._limit = max(self._limit, self._nearest(acknowledged, header.limit))
        first = self._nearest(self._expected, header.position)
        fresh, count = self._expected - first, len(body) // self._word_bytes
        if 0 <= fresh < count:
            received.append(body[fresh * self._word_bytes :])
            self._expected = first + count
        return header.kind == Kind.AGAIN, fresh < 0

    def _nearest(self, reference: int, position: int) -> int:
        """The count of words next to `reference` that has this position."""
        half = self._turn // 2
        return reference + (position - reference + half) % self._turn - half

    def _header(self, kind: Kind) -> Header:
        """Make the header of a frame from the next word on, and note what it tells the board."""
        self._told = self._expected
        self._allowed = max(self._allowed, self._expected + self._window)
        counts = self._sent % self._turn, self._expected % self._turn, self._allowed % self._turn
        return Header(kind, self._session, *counts, self.bits)

    def _send(self, transport: Transport, header: Header, words: Words, last: Bools) -> None:
        """Send the words in as many frames as they need, at least one."""
        transport.write(encode_burst(header, words, last, self._most))

    def _receive(self, data: bytes) -> list[Content | None]:
        """Return the frames that `data` completes, with None for a damaged one."""
        return [read_content(piece, self.bits) for piece in self._decoder.split(data)]

    def _join(self, bodies: list[bytes]) -> Words:
        """Join the bodies of frames into words."""
        return split_words(b"".join(bodies), self.bits)[0]
