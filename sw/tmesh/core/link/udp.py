"""The link between host and board over UDP: datagram encoding, sessions, and the socket."""

import contextlib
import errno
import functools
import selectors
import socket
import struct
import sys

import numpy as np

from tmesh.core.isa import datagrams, frames
from tmesh.core.isa.frames import Kind
from tmesh.core.link.framing import (
    Bools,
    Content,
    Header,
    Words,
    append_crc,
    has_good_crc,
    read_first_byte,
)
from tmesh.core.link.link import Link
from tmesh.core.link.serial_port import MOMENT, Transport
from tmesh.support import checks
from tmesh.support.errors import InvalidInput, LinkError, TakenOver

#: `datagrams.HEADER`, for `struct`.
_HEADER = struct.Struct("<BxHIIII24s")

#: A datagram's words, and the number of its other bytes.
_BODY, _FRAMING = slice(_HEADER.size, -frames.CRC_BYTES), _HEADER.size + frames.CRC_BYTES

_TURN = 1 << datagrams.POSITION_BITS

#: More bytes than any datagram of a board has.
_LONGEST = 2048

#: Linux's option UDP_SEGMENT, which Python's `socket` does not name.
_UDP_SEGMENT = 103

#: The most datagrams that all versions of Linux take in one call.
_MAX_SEGMENTS = 64

#: The bytes of IP's and UDP's headers.
_IP_HEADERS = 20 + 8

#: The MTUs that the host sizes its datagrams for: Ethernet's, and the least of IPv6 and of IPv4.
_MTUS = (1500, 1280, 576)

#: The socket's errors that cost a datagram, but may pass: it was too long, or the path is down.
_LOSSES = frozenset(
    getattr(errno, f"E{name}")
    for name in ("MSGSIZE", "CONNREFUSED", "HOSTDOWN", "HOSTUNREACH", "NETDOWN", "NETUNREACH")
)


def encode_datagrams(header: Header, words: Words, last: Bools, most: int = 0) -> list[bytes]:
    """Split `words` into UDP datagrams for a board, and encode them.

    `last` has a flag for each word, which is true if the word ends a packet. The first datagram has
    the kind given in `header`, and any further ones have the kind DATA. If `words` is empty, the
    result is one datagram without payload. `most`, a multiple of 8, shortens the datagrams to so
    many words.
    """
    kind, session, position, acknowledged, limit, link, version = header
    first, following = _encode_first_bytes(kind, link, version)
    if not len(words):
        return [
            append_crc(_HEADER.pack(first, 0, session, position % _TURN, acknowledged, limit, b""))
        ]
    most, size = most or datagrams.words_per_datagram(link), link // 8
    body, encoded = words.astype("<u4", copy=False).tobytes(), []
    # A full datagram has whole bytes of marks, so one call packs those of all.
    marks = np.packbits(last, bitorder="little").tobytes()
    for start in range(0, len(words), most):
        part = body[start * size : (start + most) * size]
        head = _HEADER.pack(
            following if start else first,
            len(part) // size,
            session,
            (position + start) % _TURN,
            acknowledged,
            limit,
            marks[start // 8 : (start + most) // 8],
        )
        encoded.append(append_crc(head + part))
    return encoded


@functools.cache
def _encode_first_bytes(kind: Kind, link: int, version: int) -> tuple[int, int]:
    """Return the first byte of a message's first datagram, and that of each further one."""
    return frames.first_byte(kind, link, version), frames.first_byte(Kind.DATA, link, version)


def decode_datagram(datagram: bytes, link: int) -> Content | None:
    """Decode a received datagram into header and body, for a link with words of `link` bits.

    Returns None if the datagram is damaged or its kind is unknown. Also returns None if its word
    size is not `link` or its protocol version is not `frames.VERSION`, unless it is a RESET.
    """
    if len(datagram) < _FRAMING or not has_good_crc(datagram):
        return None
    first, count, session, position, acknowledged, limit, _ = _HEADER.unpack_from(datagram)
    known, body = read_first_byte(first, link), datagram[_BODY]
    if known is None or len(body) != count * link // 8:
        return None
    kind, bits, version = known
    return Header(kind, session, position, acknowledged, limit, bits, version), body


class DatagramLink(Link):
    """A reliable link to a board over a transport of datagrams, which may arrive in any order.

    A path may drop long datagrams. The board's are as long as the host's limit allows, and a limit
    never falls. A session therefore starts with short datagrams and as narrow a window. An exchange
    then begins with a *trial*, one longer datagram, until the board has acknowledged a full one.
    """

    _turn = _TURN

    #: A quarter of the board's queue. The board reports whenever it has freed that many words.
    _burst = 0

    #: The lengths in words that this exchange has yet to try, longest first.
    _trials: tuple[int, ...] = ()

    #: The socket's last error since the last progress.
    _error: OSError | None = None

    @functools.cached_property
    def _lengths(self) -> list[int]:
        """The words in a datagram for each of `_MTUS`. Their marks fill whole bytes."""
        payloads = (min(mtu - _IP_HEADERS - _FRAMING, datagrams.PAYLOAD) for mtu in _MTUS)
        return [payload // self.bits * 8 for payload in payloads]

    def _choose_sizes(self) -> tuple[int, int, int]:
        size = checks.choice("config: bits of a word over UDP", self.bits, datagrams.LINKS) // 8
        return size, datagrams.words_per_datagram(self.bits), datagrams.WINDOW // size

    def _reset(self, transport: Transport) -> None:
        """Reset the board, and start a new session, which a random number identifies.

        The board obeys only a RESET datagram that quotes the number of its current session. If the
        host quotes a wrong number, the board answers with the right one, and the host tries again.
        """
        deadline, replaced = self._clock() + self._timeout, 0
        self._most = self._widest = self._lengths[-1]
        self._begin(0)
        while self._clock() < deadline:
            if self._session == replaced:
                self._draw_session()
            reset = self._header(Kind.RESET)._replace(acknowledged=replaced)
            transport.write(*encode_datagrams(reset, *self._nothing))
            if (answer := next(self._await_resets(transport), None)) is None:
                continue
            self._check_board(answer)
            if (answer.session, answer.position, answer.acknowledged) == (self._session, 0, 0):
                self._limit, self._burst = answer.limit, answer.limit // 4
                # The board keeps its replies in as long a queue, until they are acknowledged.
                self._full_window = min(self._choose_sizes()[2], answer.limit)
                self._window = self._widest = min(self._most, self._full_window)
                return
            if answer.session and not replaced:  # a late first answer leaves time for the second
                deadline = self._clock() + self._timeout
            replaced = answer.session
        raise LinkError(f"{self.name}: no answer within {self._timeout:g} s")

    def probe(self) -> Header | None:
        """Ask the board for its session and positions, without disturbing the host that uses it.

        Returns None if the board does not answer.
        """
        with contextlib.suppress(OSError), contextlib.closing(self._open()) as transport:
            # No board obeys a RESET that would replace a session by itself.
            question = Header(Kind.RESET, 0, 0, 0, 0, self.bits)
            transport.write(*encode_datagrams(question, *self._nothing))
            return next(self._await_resets(transport), None)
        return None

    def _explain_stall(self, seconds: float) -> LinkError:
        answer = self.probe()
        stall = super()._explain_stall(seconds)
        if answer is None:
            return LinkError(f"{stall}: {self._error.strerror}") if self._error else stall
        if answer.session == 0:
            return LinkError(f"{self.name}: the board has restarted")
        if answer.session != self._session:
            return TakenOver(f"{self.name}: another host has taken the board over")
        if (answer.acknowledged, answer.position) == (self._sent % _TURN, self._expected % _TURN):
            return stall
        return LinkError(f"{stall}: short datagrams pass, but long ones do not; check the MTU")

    def _exchange(self, transport: Transport, words: Words, last: Bools, answers: int) -> Words:
        self._trials = ()
        if self._most < self._lengths[0] and len(words):
            # The longest comes twice, so that one plain loss does not slow a whole exchange.
            lengths = self._lengths[0], *self._lengths
            available = min(self._end + len(words), self._limit)
            self._trials = tuple(each for each in lengths if self._most < each <= available)
        return super()._exchange(transport, words, last, answers)

    def _widen_windows(self, delivered: int, received: int) -> None:
        if delivered and self._trials:
            self._most, self._trials = self._trials[0], ()
            # A wider window would let the board send full datagrams.
            window = self._full_window if self._most == self._lengths[0] else self._most
            self._window = self._widest = max(self._widest, min(window, self._full_window))
            self._told -= self._window  # makes a frame due, which tells the board of the new room
        self._error = None
        super()._widen_windows(delivered, received)

    def _go_back(self, *, timed_out: bool) -> None:
        if self._trials:
            self._trials, self._sent, self._went_back = self._trials[1:], self._kept, False
            return
        if timed_out:  # the route may have changed; if not, the next trial restores the length
            shorter = min(self._most, self._sent - self._kept)
            self._most = next((each for each in self._lengths if each < shorter), self._most)
        super()._go_back(timed_out=timed_out)

    def _choose_stop(self) -> int:
        """Return the position in the outgoing word stream up to which the host should send now.

        It prefers bursts of full datagrams, because a short datagram costs the host as much time as
        a full one.
        """
        stop = super()._choose_stop()
        if self._trials:  # a trial travels alone, so that an acknowledgement proves its arrival
            return min(stop, self._kept + self._trials[0]) if self._sent == self._kept else 0
        if stop == self._end:
            return stop
        if self._limit - self._sent < self._burst:
            return self._sent
        count = stop - self._sent
        return stop - count % self._most if count > self._most else stop

    def _send(self, transport: Transport, header: Header, words: Words, last: Bools) -> None:
        if self._trials and len(words):
            burst = self._encode_trial(header, words, last)
        else:
            burst = encode_datagrams(header, words, last, self._most)
            if len(burst) > 1 and isinstance(transport, UdpTransport) and transport.offload(burst):
                return
        for datagram in burst:
            try:
                transport.write(datagram)
            except OSError as error:
                self._count_as_loss(error)

    def _encode_trial(self, header: Header, words: Words, last: Bools) -> list[bytes]:
        """Encode one datagram of the length on trial, and an AGAIN that reveals its loss at once.

        Zeros pad the front, at positions that the board has passed and therefore ignores.
        """
        padding = self._trials[0] - len(words)
        trial = header._replace(position=header.position - padding)
        question = header._replace(kind=Kind.AGAIN, position=header.position + len(words))
        words = np.concatenate([np.zeros((padding, *words.shape[1:]), words.dtype), words])
        last = np.concatenate([np.zeros(padding, np.bool_), last])
        return encode_datagrams(trial, words, last) + encode_datagrams(question, *self._nothing)

    def _read(self, transport: Transport, words: Words, last: Bools, replies: memoryview) -> bytes:
        try:
            is_held_back = self._sent < self._end and self._flight < self._full_window
            if self._trials or is_held_back or self._window < self._widest:
                return transport.read()
            return self._stream(transport, words, last, replies)
        except OSError as error:
            self._count_as_loss(error)
            return b""

    def _stream(
        self, transport: Transport, words: Words, last: Bools, replies: memoryview
    ) -> bytes:
        """Carry on with the exchange while each datagram is the next one, and brings progress.

        Returns the first other datagram, or no bytes. This short cut needs open windows. It skips
        the timers and the rules for losses, which cost more than the datagram's system call.
        """
        size, session, end, wanted = self._word_bytes, self._session, self._end, self._wanted
        plain = _encode_first_bytes(Kind.DATA, self.bits, frames.VERSION)[0]
        expected, start, quarter = self._expected, self._find_offset(replies), self._window // 4
        while len(data := transport.read()) >= _FRAMING:
            first, count, number, position, acknowledged, limit, _ = _HEADER.unpack_from(data)
            kept, stop = self._kept + (acknowledged - self._kept) % _TURN, start + count * size
            if not (
                (first, number, position) == (plain, session, expected % _TURN)
                and (count or kept > self._kept)
                and kept <= self._sent
                and expected + count <= wanted
                and len(data) == _FRAMING + count * size
                and has_good_crc(data)
            ):
                break
            replies[start:stop] = data[_BODY]
            self._expected = expected = expected + count
            self._kept, start = kept, stop
            self._limit = max(self._limit, kept + (limit - acknowledged) % _TURN)
            if expected == wanted and kept == end:
                return b""
            has_room = self._sent < end and self._limit >= min(end, self._sent + self._burst)
            if has_room or expected - self._told >= quarter:
                self._send_due(transport, words, last, ask=False)
        return data

    def _count_as_loss(self, error: OSError) -> None:
        """Leave a passing `error` of the socket to the timeouts, and raise any other."""
        if error.errno not in _LOSSES:
            raise error
        self._error = error

    def _receive(self, data: bytes) -> list[Content | None]:
        return [decode_datagram(data, self.bits)] if data else []

    def _unpack_words(self, payload: memoryview) -> Words:
        return np.frombuffer(payload, "<u4").reshape(-1, self.bits // 32)


def split_address(address: str) -> tuple[str, int]:
    """Parse ``HOST:PORT`` into host and port; a bare ``HOST`` gets the port `datagrams.PORT`.

    Raises `InvalidInput` for any other text.
    """
    host, colon, number = address.partition(":")
    port = datagrams.PORT
    if colon:
        port = int(number) if number.isdecimal() and len(number) <= 5 else 0
    has_labels = all(0 < len(label) < 64 and "/" not in label for label in host.split("."))
    if not (has_labels and host.isascii() and host.isprintable() and 0 < port < 1 << 16):
        raise InvalidInput(f"udp address must be HOST or HOST:PORT, not {address!r}")
    return host, port


class UdpTransport:
    """A UDP socket that exchanges datagrams with one board: ``HOST`` or ``HOST:PORT``, in IPv4."""

    def __init__(self, address: str) -> None:
        board = split_address(address)
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        try:
            # The kernel counts its own overhead, which is large for short datagrams.
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16 * datagrams.WINDOW)
            self._socket.connect(board)
            # With a timeout, Python would call the kernel twice for each datagram.
            self._socket.setblocking(False)
            self._selector = selectors.DefaultSelector()
            self._selector.register(self._socket, selectors.EVENT_READ)
        except OSError:
            self._socket.close()
            raise
        self._segments = self._has_segmentation()

    def _has_segmentation(self) -> bool:
        # An older kernel would ignore the option in a call, and send one long datagram.
        with contextlib.suppress(OSError):
            if sys.platform == "linux":
                return self._socket.getsockopt(socket.IPPROTO_UDP, _UDP_SEGMENT) == 0
        return False

    def read(self) -> bytes:
        """Return the board's next datagram, or no bytes after a short timeout."""
        try:
            return self._socket.recv(_LONGEST)
        except BlockingIOError:
            self._selector.select(MOMENT)
        try:
            return self._socket.recv(_LONGEST)
        except BlockingIOError:
            return b""

    def write(self, data: bytes) -> None:
        """Send one datagram to the board, or drop it silently if the socket's queue is full."""
        try:
            self._socket.send(data)
        except OSError as error:
            if not isinstance(error, BlockingIOError) and error.errno != errno.ENOBUFS:
                raise

    def offload(self, burst: list[bytes]) -> bool:
        """Try to send the datagrams `burst` in one call, by Linux's UDP segmentation offload.

        All but the last must have the same length. Returns False if none was sent, and the caller
        then has to `write` each.
        """
        # A subclass with its own `write` must see every datagram.
        is_plain = type(self).write is UdpTransport.write
        if not (self._segments and is_plain and len(burst) <= _MAX_SEGMENTS):
            return False
        option = socket.IPPROTO_UDP, _UDP_SEGMENT, struct.pack("H", len(burst[0]))
        try:
            self._socket.sendmsg(burst, [option])
        except OSError as error:
            if error.errno in (errno.EIO, errno.EINVAL, errno.EMSGSIZE):
                self._segments = False  # the network card or the route cannot do it
            elif error.errno not in (errno.EAGAIN, errno.ENOBUFS, *_LOSSES):
                raise
            return False
        return True

    def close(self) -> None:
        """Close the UDP socket. Closing twice is harmless."""
        self._selector.close()
        self._socket.close()

    def abandon(self) -> None:
        """Close this process's copy of the socket, which stays open for the others."""
        self.close()
