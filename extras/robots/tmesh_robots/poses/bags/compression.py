"""Unpacks the compressed files, chunks and messages of recordings, as far as they are intact."""

import contextlib
import functools
import io
import pkgutil
from collections.abc import Iterator
from typing import Any, BinaryIO

from tmesh.support.errors import InvalidInput

#: Recorders write chunks of about 1 MiB, or of one larger message.
MAX_CHUNK_BYTES = 256 << 20

_MODULES = {"bz2": "bz2", "gzip": "gzip", "lz4": "lz4.frame", "zstd": "compression.zstd"}

_MAGICS = {"gzip": b"\x1f\x8b", "zstd": b"\x28\xb5\x2f\xfd"}


class DamageError(ValueError):
    """A part of a recording cannot be trusted. The reader leaves it out, with a note."""


def detect_codec(head: bytes) -> str:
    """Name the codec of a file or a message by its first bytes. Return "" for plain data."""
    return next((codec for codec, magic in _MAGICS.items() if head.startswith(magic)), "")


def unpack_blocks(codec: str, packed: BinaryIO) -> Iterator[bytes]:
    """Yield the plain bytes. Raises `EOFError` at a cut, and `DamageError` for other damage."""
    module = load_codec(codec)
    try:
        with module.open(packed) as stream:
            while block := stream.read1(1 << 16):  # `read` would lose its bytes before a cut
                yield block
    except EOFError:
        raise
    except Exception as error:  # each codec has errors of its own
        raise DamageError(str(error)) from None


def unpack_chunk(codec: str, packed: bytes | memoryview) -> memoryview:
    """Return a chunk's plain bytes up to any cut. Raises `DamageError` for other damage."""
    if codec in ("", "none"):
        return memoryview(packed)
    if codec not in _MODULES:
        raise DamageError(f"the compression {codec!r} is unknown")
    chunk = bytearray()
    with contextlib.suppress(EOFError):
        for block in unpack_blocks(codec, io.BytesIO(packed)):
            chunk += block
            if len(chunk) > MAX_CHUNK_BYTES:
                cause = f"the limit is {MAX_CHUNK_BYTES:,} bytes in an unpacked chunk"
                raise InvalidInput(f"{cause}; record the bag without compression")
    return memoryview(chunk)


@functools.cache
def load_codec(name: str) -> Any:
    """Return the module that reads bz2, gzip, lz4 or zstd."""
    return pkgutil.resolve_name(_MODULES[name])
