"""Bit layouts of datagrams, and the signals through which gateware uses a UDP socket."""

from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa import datagrams, frames

#: Bits of a beat.
BEAT_BITS = 32

#: Four bytes of a datagram, the first in the lowest bits.
BEAT = data.StructLayout({"data": BEAT_BITS, "last": 1})

#: A datagram's sender or receiver: IPv4 address, UDP port, and the MAC address that leads there.
PEER = data.StructLayout({"address": 32, "port": 16, "mac": 48})

#: `datagrams.HEADER`, with the fields of `frames.KIND` in the place of the first.
HEADER = data.StructLayout(
    frames.KIND
    | {name: 8 * datagrams.HEADER[name].itemsize for name in (datagrams.HEADER.names or ())[1:]}
)

#: Beats of a header.
HEADER_BEATS = HEADER.size // BEAT_BITS

#: A UDP socket, seen from its user. `source` holds during a datagram at `i`; `destination` and
#: `length`, in bytes, hold during one at `o`.
SOCKET = wiring.Signature(
    {
        "i": In(stream.Signature(BEAT)),
        "source": In(PEER),
        "o": Out(stream.Signature(BEAT)),
        "destination": Out(PEER),
        "length": Out(16),
    }
)
