"""The host's end of the link to a board: a sliding-window protocol with retransmission.

The board has no timer, so the host handles all timeouts.
"""

import math
import secrets
import time
from collections.abc import Callable, Iterable, Iterator

import numpy as np

from tmesh.core.isa import frames
from tmesh.core.isa.frames import Kind
from tmesh.core.link.framing import (
    Bools,
    Content,
    Decoder,
    Header,
    Words,
    encode_burst,
    read_content,
    split_words,
)
from tmesh.core.link.ownership import OwnedLink
from tmesh.core.link.serial_port import Transport
from tmesh.support.errors import LinkError, WrongWordSize

#: The most bytes of replies in flight: less than the kernel buffers for a serial port.
WINDOW = 3072

#: The largest factor by which the retransmission timeout backs off.
PATIENCE = 4

#: The number of timeouts for which a board may compute without progress, if it still answers
#: frames. A simulated board takes many seconds for a long command.
LONGEST_COMMAND = 12

_TURN = 1 << frames.POSITION_BITS

#: Words that may be in flight to a board that has room for them.
_FLIGHT = _TURN // 4


class Link(OwnedLink):
    """A reliable connection to a board's engine, which delivers each word once and in order.

    - name: the board's name in error messages.
    - transport: a function that opens the serial port or socket, and returns it as a `Transport`.
    - bits: the word size.
    - timeout: seconds without an answer before the link asks a last time, and then gives up. A
      board that answers may compute for 12 times as long.
    - patience: seconds of silence before the link asks the board to resend. This wait doubles with
      each failed request, up to a maximum of 4 times `patience`. If bytes arrive but bring no
      progress, the link waits for that maximum before it asks.
    - clock: a function that returns the time in seconds.
    - draw: a function that returns a random integer below its argument, to choose a session number.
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
        super().__init__(name)
        self._open = transport
        self.bits = bits
        self._timeout, self._patience, self._clock = timeout, patience, clock
        self._draw = draw
        self._nothing = np.empty((0, bits // 32), np.uint32), np.empty(0, np.bool_)
        self._word_bytes, self._most, self._widest = self._choose_sizes()
        #: The most words in a serial frame to the board. After a loss, fewer are in flight anyway.
        self.frame_words = self._most
        self._transport: Transport | None = None
        self._begin(0)

    def connect(self) -> None:
        """Open the transport and reset the board, which discards all words in flight.

        Raises `LinkError` if no board answers, or the board has another version or word size.
        """
        with self._hold_link():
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

    def exchange(
        self, words: Words, last: Bools, answers: int, packing: Iterable[int] = ()
    ) -> Words:
        """Send `words` (n, bits/32), and return the next `answers` reply words (answers, bits/32).

        `last` (n,) marks the words that end a packet. Lost or damaged frames are sent again. Raises
        `LinkError` and closes the link if the board is gone or makes no progress.

        `packing` may fill in the words while the first ones travel. It yields how many are ready.
        """
        if self._transport is None:
            raise LinkError(f"{self.name}: not connected; open the core again")
        with self._hold_link():
            self._packing, self._packed = iter(packing), 0
            try:
                return self._exchange(self._transport, words, last, answers)
            except OSError as error:
                raise self._failed(error) from error
            except BaseException:
                self.close()  # in the middle of a frame, perhaps
                raise

    @property
    def carried(self) -> tuple[int, int]:
        """The payload bytes since connecting, as a pair: delivered to the board, and received."""
        return self._kept * self.bits // 8, self._expected * self.bits // 8

    def _choose_sizes(self) -> tuple[int, int, int]:
        """Return three sizes for the link to the board, which follow from its word width.

        They are the bytes that a word takes in a frame, the most words in a frame, and the host's
        receive window in words.
        """
        size = self.bits // 8 + 1
        return size, frames.words_per_frame(self.bits), WINDOW // size

    def close(self) -> None:
        """Close the transport, without disturbing another process that owns the link."""
        transport, self._transport = self._transport, None
        if transport is not None and self._is_owner():
            transport.close()
        elif abandon := getattr(transport, "abandon", None):
            abandon()

    def _failed(self, error: OSError) -> LinkError:
        self.close()
        if isinstance(error, LinkError):
            return error
        reason = " ".join((error.strerror or str(error)).split())
        return LinkError(f"{self.name}: {reason}")

    def _begin(self, session: int) -> None:
        self._session = session
        # Outgoing words since the reset: queued, acknowledged, sent, and allowed by the board.
        self._end = self._kept = self._sent = self._limit = 0
        # Incoming words since the reset: requested, received, acknowledged, and allowed.
        self._wanted = self._expected = self._told = self._allowed = 0
        # Words that may be in flight, both ways: fewer after each loss, more as they arrive.
        self._flight, self._window = self._max_flight, self._widest

    def _reset(self, transport: Transport) -> None:
        deadline = self._clock() + self._timeout
        self._draw_session()
        # Retries keep the session, so that an answer counts however long it took.
        while self._clock() < deadline:
            # The leading zero ends any partial frame at the board.
            transport.write(b"\0" + encode_burst(self._header(Kind.RESET), *self._nothing, 1))
            for header in self._await_resets(transport):
                if header.session != self._session:
                    continue
                self._check_board(header)
                # Other positions mean that the board already had this session.
                if header.position == header.acknowledged == 0:
                    self._limit = header.limit
                    return
                self._draw_session()
        raise LinkError(f"{self.name}: no answer within {self._timeout:g} s")

    def _draw_session(self) -> None:
        """Begin a random session other than the present one, and than 0, a board's at power-up."""
        self._begin(1 + (self._session + self._draw(self._turn - 2)) % (self._turn - 1))

    def _await_resets(self, transport: Transport) -> Iterator[Header]:
        """Listen for the board's answer to a reset, and yield the header of each RESET frame.

        Listening lasts twice the link's retransmission timeout, `patience`.
        """
        again = self._clock() + 2 * self._patience
        while self._clock() < again:
            for content in self._receive(transport.read()):
                if content is not None and content[0].kind == Kind.RESET:
                    yield content[0]

    def _check_board(self, reset: Header) -> None:
        """Check that the board has the host's protocol version and word size, or raise `LinkError`.

        `reset` is the header of the RESET frame that the board sent while connecting.
        """
        if reset.version != frames.VERSION:
            raise LinkError(
                f"{self.name}: the board's link has version {reset.version}, not {frames.VERSION}"
            )
        if reset.link != self.bits:
            error = WrongWordSize(
                f"{self.name}: words of the board have {reset.link} bits, not {self.bits}"
            )
            error.bits = reset.link
            raise error

    def _explain_stall(self, seconds: float) -> LinkError:
        """Return the error for a board that has made no progress for `seconds`."""
        return LinkError(f"{self.name}: no progress for {seconds:g} s")

    def _exchange(self, transport: Transport, words: Words, last: Bools, answers: int) -> Words:
        self._end, self._wanted = self._end + len(words), self._expected + answers
        replies = np.empty(answers * self._word_bytes, np.uint8).data
        now = heard = moved = told = self._clock()
        # The deadline runs from the oldest frame that the board owes an answer to.
        deadline, is_last_call = math.inf, False
        patience = self._patience
        # Ask for missing words, and resend words that the board lacks, only once each until
        # there is progress.
        ask = asked = self._went_back = False
        while self._kept < self._end or self._expected < self._wanted:
            if self._send_due(transport, words, last, ask):
                deadline = min(deadline, now + self._timeout)
            ask, before = False, (self._kept, self._expected)
            data, now = self._read(transport, words, last, replies), self._clock()
            for content in self._receive(data):
                if content is None:
                    ask = ask or not asked
                elif content[0].session == self._session and content[0].kind != Kind.RESET:
                    lacks, missing = self._take(*content, replies)
                    deadline, is_last_call = math.inf, False
                    if lacks and not self._went_back:
                        self._went_back = True
                        self._go_back(timed_out=False)
                    ask = ask or (missing and not asked)
            if (self._kept, self._expected) != before:
                heard = moved = now
                deadline, patience = math.inf, self._patience
                asked = is_last_call = self._went_back = False
                self._widen_windows(self._kept - before[0], self._expected - before[1])
            if data:
                heard = now
            if now - moved > LONGEST_COMMAND * self._timeout:
                raise self._explain_stall(LONGEST_COMMAND * self._timeout)
            if now > deadline:
                if is_last_call:
                    raise self._explain_stall(self._timeout)
                # An outage may have ended since the last retry, or this process was suspended.
                self._send(transport, self._header(Kind.AGAIN), *self._nothing)
                deadline, is_last_call = now + min(self._patience, self._timeout), True
            is_late = now - heard > patience or now - max(moved, told) > PATIENCE * self._patience
            if is_late and not is_last_call:
                heard = told = now
                ask = True
                patience = min(2 * patience, PATIENCE * self._patience)
                self._go_back(timed_out=True)
            if ask:
                asked = True
                self._window = max(self._most, self._window // 2)
        return self._unpack_words(replies)

    def _send_due(self, transport: Transport, words: Words, last: Bools, ask: bool) -> bool:
        """Send those of the exchange's `words` that may go now, or else a due acknowledgement.

        With `ask`, send an AGAIN in any case. Returns whether the board now owes an answer.
        """
        count = max(self._choose_stop() - self._sent, 0)
        if ask or count or self._expected - self._told >= self._window // 4:
            start = len(words) - (self._end - self._sent)
            self._pack_words(start + count, len(words))
            header = self._header(Kind.AGAIN if ask else Kind.DATA)
            self._send(transport, header, words[start : start + count], last[start : start + count])
            self._sent += count
            self._pack_words(start + 2 * count, len(words))  # now the board has the most work
        return ask or count > 0

    def _pack_words(self, wanted: int, total: int) -> None:
        while self._packed < min(wanted, total):
            self._packed = next(self._packing, total)

    def _choose_stop(self) -> int:
        """Return the position in the outgoing word stream up to which the host may send now.

        It is limited by the queued words, the board's buffer space, and the host's send window.
        """
        return min(self._end, self._limit, self._kept + self._flight)

    def _widen_windows(self, delivered: int, received: int) -> None:
        """Let more words be in flight, after so many have arrived in each direction."""
        self._flight = min(self._max_flight, self._flight + delivered)
        self._window = min(self._widest, self._window + received)

    def _go_back(self, *, timed_out: bool) -> None:
        """Return to the first unacknowledged word, at the board's request or after a timeout."""
        self._flight = max(self._most, (self._sent - self._kept) // 2)
        self._sent = self._kept

    def _take(self, header: Header, body: bytes, replies: memoryview) -> tuple[bool, bool]:
        """Process a frame from the board: note its acknowledgement, put new words into `replies`.

        Returns two flags. The first says that the board asks for a retransmission. The second says
        that this frame reveals a gap: earlier words from the board were lost.
        """
        acknowledged = self._nearest(self._kept, header.acknowledged)
        if self._kept <= acknowledged <= self._end:
            self._kept = acknowledged
            self._sent = max(self._sent, acknowledged)
            self._limit = max(self._limit, self._nearest(acknowledged, header.limit))
        first = self._nearest(self._expected, header.position)
        fresh, count = self._expected - first, len(body) // self._word_bytes
        if 0 <= fresh < count:
            if (more := first + count - self._wanted) > 0:
                raise LinkError(f"{self.name}: {more} words of replies that were not requested")
            start, new = self._find_offset(replies), body[fresh * self._word_bytes :]
            replies[start : start + len(new)] = new
            self._expected = first + count
        return header.kind == Kind.AGAIN, fresh < 0

    def _find_offset(self, replies: memoryview) -> int:
        """Return the number of bytes of this exchange's `replies` that have arrived."""
        return len(replies) - (self._wanted - self._expected) * self._word_bytes

    def _nearest(self, reference: int, position: int) -> int:
        """Recover a full word count from `position`, a frame's counter that wraps around.

        Of all counts that wrap to `position`, the one nearest to the known count `reference` is
        returned.
        """
        half = self._turn // 2
        return reference + (position - reference + half) % self._turn - half

    def _header(self, kind: Kind) -> Header:
        """Build the header of the host's next frame, with its flow control for the board.

        Also remembers how many words the header acknowledges, and how many it lets the board send.
        """
        self._told = self._expected
        self._allowed = max(self._allowed, self._expected + self._window)
        counts = self._sent % self._turn, self._expected % self._turn, self._allowed % self._turn
        return Header(kind, self._session, *counts, self.bits)

    def _send(self, transport: Transport, header: Header, words: Words, last: Bools) -> None:
        """Write `words` to the board in as many frames as needed.

        If `words` is empty, one frame is still sent, to carry the `header`.
        """
        transport.write(encode_burst(header, words, last, self.frame_words))

    def _read(self, transport: Transport, words: Words, last: Bools, replies: memoryview) -> bytes:
        """Return the next bytes from the board, or none after a short wait.

        A subclass may carry on with the exchange until a frame needs a decision.
        """
        return transport.read()

    def _receive(self, data: bytes) -> list[Content | None]:
        """Pass the received bytes `data` to the decoder, and return the frames that are now whole.

        A damaged frame is returned as None.
        """
        return [read_content(piece, self.bits) for piece in self._decoder.split(data)]

    def _unpack_words(self, payload: memoryview) -> Words:
        """Convert the joined payloads of received frames to an array of words."""
        return split_words(bytes(payload), self.bits)[0]
