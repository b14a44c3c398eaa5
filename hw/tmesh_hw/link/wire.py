"""The Amaranth layout of one byte, as the payload of the byte streams to and from the host."""

from amaranth.lib import data

#: A byte.
BYTE = data.StructLayout({"data": 8})
