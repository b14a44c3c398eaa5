"""The frame sizes and timing of IEEE 802.11 and 802.15.4 radios. Times are in microseconds."""

import dataclasses


@dataclasses.dataclass(frozen=True)
class RadioProfile:
    """A radio standard's frame sizes and timing, and how a sender waits for a free channel."""

    #: The most bytes that a frame carries for the protocol.
    payload_bytes: int
    #: The bytes of all headers and checksums of a frame, below the protocol.
    header_bytes: int
    #: The airtime before the first byte.
    preamble: int
    #: The airtime of a symbol, its bits, and the bits that the physical layer adds to each frame.
    symbol: int
    symbol_bits: int
    extra_bits: int
    #: A station backs off for a random number of slots, below a window.
    slot: int
    #: The window of each attempt. A frame that finds the channel busy in all of them is dropped.
    windows: tuple[int, ...]
    #: Whether a station listens all the time, and pauses its back-off while the channel is busy.
    #: Otherwise it listens once, when the back-off has ended.
    pauses_backoff: bool
    #: The time for which the channel must have been idle.
    sensing: int
    #: The time from the decision to send until others can sense the frame.
    turnaround: int
    #: The time that a station rests after a frame.
    spacing: int
    #: The chance of losing a bit while one other frame of equal power overlaps it.
    overlap_error: float

    def compute_airtime(self, size: int) -> int:
        """Return the microseconds on air of a frame with `size` bytes of payload."""
        bits = 8 * (self.header_bytes + size) + self.extra_bits
        return self.preamble + self.symbol * -(-bits // self.symbol_bits)


RADIOS = {
    # OFDM at 6 Mbit/s, the basic rate that broadcasts use. A frame is a node's multicast datagram.
    # Its headers are those of MAC (28 bytes), LLC (8), IPv6 (40) and UDP (8), the node's seal (91)
    # and its envelope (3). Sensing and turnaround add up to the DIFS.
    "802.11": RadioProfile(
        payload_bytes=1106,
        header_bytes=178,
        preamble=20,
        symbol=4,
        symbol_bits=24,
        extra_bits=22,
        slot=9,
        windows=(16,),
        pauses_backoff=True,
        sensing=30,
        turnaround=4,
        spacing=0,
        overlap_error=1.0,
    ),
    # O-QPSK at 250 kbit/s with unslotted CSMA-CA and short addresses. Its spreading code lets most
    # bits survive an overlap: the error is that of IEEE 802.15.4-2006, annex E, at 0 dB.
    "802.15.4": RadioProfile(
        payload_bytes=116,
        header_bytes=11,
        preamble=192,
        symbol=16,
        symbol_bits=4,
        extra_bits=0,
        slot=320,
        windows=(8, 16, 32, 32, 32),
        pauses_backoff=False,
        sensing=128,
        turnaround=192,
        spacing=640,
        overlap_error=1.6e-4,
    ),
}
