"""Encodes and reads the binary fields, such as integers and flags, of reports and fused values.

Each value of a field has exactly one valid encoding, and the reader refuses any other.
"""

import functools
import reprlib
import unicodedata

from tmesh.support.errors import InvalidInput

#: Agents are numbered below this.
MAX_AGENTS = 1 << 16

#: Bytes of a SHA-256 digest.
DIGEST_BYTES = 32

MAX_LABEL_BYTES = 64

_VARINT_BYTES = 4


@functools.lru_cache(maxsize=4096)
def encode_varint(number: int) -> bytes:
    """Encode a number below 2²⁸ as LEB128: seven bits a byte, the lowest first."""
    encoded = bytearray()
    while number >= 0x80:
        encoded.append(number & 0x7F | 0x80)
        number >>= 7
    encoded.append(number)
    return bytes(encoded)


class Reader:
    """Reads untrusted bytes field by field. Each method raises `InvalidInput` for a bad field."""

    def __init__(self, data: bytes) -> None:
        self._data = data
        self._position = 0

    def read_bytes(self, name: str, size: int) -> bytes:
        """Read exactly `size` bytes."""
        start = self._position
        end = self._position = start + size
        if end > len(self._data):
            raise InvalidInput(f"{name} is cut short at byte {len(self._data)}")
        return self._data[start:end]

    def read_counted(self, name: str, least: int, most: int, unit: int = 1) -> bytes:
        """Read a byte with a count from `least` to `most`, and that many times `unit` bytes."""
        data, start = self._data, self._position + 1
        count = data[start - 1] if start <= len(data) else least
        if not least <= count <= most:
            raise InvalidInput(f"the length of {name} must be from {least} to {most}, not {count}")
        end = self._position = start + count * unit
        if end > len(data):
            raise InvalidInput(f"{name} is cut short at byte {len(data)}")
        return data[start:end]

    def read_unsigned(self, name: str, size: int, least: int, most: int) -> int:
        """Read a big-endian integer of `size` bytes, which must lie between `least` and `most`."""
        number = int.from_bytes(self.read_bytes(name, size))
        return number if least <= number <= most else _check_range(name, number, least, most)

    def read_flag(self, name: str) -> bool:
        """Read a byte that is 0 or 1."""
        return bool(self.read_unsigned(name, 1, 0, 1))

    def read_varint(self, name: str, least: int, most: int) -> int:
        """Read an unsigned LEB128 integer, and check that it lies between `least` and `most`.

        `name` is the field's name in error messages.
        """
        number = shift = 0
        for byte in self._data[self._position : self._position + _VARINT_BYTES]:
            self._position += 1
            number |= (byte & 0x7F) << shift
            if byte < 0x80:
                if shift and not byte:
                    raise InvalidInput(f"{name} is padded with a zero byte")
                return _check_range(name, number, least, most)
            shift += 7
        if shift < 7 * _VARINT_BYTES:
            raise InvalidInput(f"{name} is cut short at byte {len(self._data)}")
        raise InvalidInput(f"{name} is longer than {_VARINT_BYTES} bytes")

    @property
    def at_end(self) -> bool:
        """Whether all bytes have been read."""
        return self._position == len(self._data)

    def check_end(self) -> None:
        """Refuse bytes after the last field."""
        if surplus := len(self._data) - self._position:
            raise InvalidInput(f"{surplus} bytes follow the last field")


def normalise_label(text: object) -> str:
    """Return `text` in Unicode's form NFC, or raise `InvalidInput` if it cannot be a label."""
    if not isinstance(text, str):
        raise InvalidInput(f"a label must be text, not {reprlib.repr(text)}")
    try:
        encoded = unicodedata.normalize("NFC", text).encode()
    except UnicodeEncodeError:
        raise InvalidInput(f"the label {reprlib.repr(text)} has no UTF-8 form") from None
    if not 1 <= len(encoded) <= MAX_LABEL_BYTES:
        raise InvalidInput(
            f"the label {reprlib.repr(text)} must take 1 to {MAX_LABEL_BYTES} bytes, "
            f"not {len(encoded)}"
        )
    return encoded.decode()


def encode_label(label: str) -> bytes:
    """Encode a label as its length and its UTF-8."""
    encoded = label.encode()
    return encode_varint(len(encoded)) + encoded


def read_label(reader: Reader) -> str:
    """Read the output of `encode_label`."""
    size = reader.read_varint("the length of a label", 1, MAX_LABEL_BYTES)
    encoded = reader.read_bytes("a label", size)
    # NFC is not checked: receivers with different Unicode tables would disagree about a report.
    try:
        return encoded.decode()
    except UnicodeDecodeError:
        raise InvalidInput(f"the label {reprlib.repr(encoded)} is not UTF-8") from None


def _check_range(name: str, number: int, least: int, most: int) -> int:
    if not least <= number <= most:
        raise InvalidInput(f"{name} must be from {least} to {most}, not {number}")
    return number
