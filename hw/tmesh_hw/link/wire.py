"""The payload layout of a byte stream."""

from amaranth.lib import data

#: A byte.
BYTE = data.StructLayout({"data": 8})
