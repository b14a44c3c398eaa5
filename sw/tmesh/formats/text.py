"""The text of a user's file: decompressed, decoded, and of bounded size."""

import gzip
import io
import unicodedata
import zlib
from pathlib import Path
from typing import NamedTuple

from tmesh.formats.messages import blame_line
from tmesh.support.errors import InvalidInput
from tmesh.support.files import decode_text, read_at_most
from tmesh.support.text import escape_controls


class Limits(NamedTuple):
    """Size limits for a user's file. The byte limit applies before and after decompression."""

    bytes: int
    lines: int
    cells: int


#: Each row of measurements becomes an object, whereas a scenario's numbers go into arrays.
MEASUREMENT_LIMITS = Limits(32 << 20, 500_000, 4_000_000)
SCENARIO_LIMITS = Limits(256 << 20, 2_000_000, 8_000_000)

_GZIP_MAGIC = b"\x1f\x8b"

#: The first bytes of .xlsx, .ods and .npz, and those of .xls, .bz2 and .xz.
_ARCHIVE_MAGICS = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0", b"BZh91AY", b"\xfd7zXZ")

_SAVE_AS_UTF8 = "save the table as CSV in UTF-8"


def read_text(path: Path, limits: Limits = MEASUREMENT_LIMITS) -> str:
    """Read a user's file or pipe as text, in UTF-8 or UTF-16, and decompress it if it is gzip.

    Gzip data is detected by its first bytes, whatever the file's name. Raises `InvalidInput` if the
    content is not text, or exceeds `limits`.
    """
    try:
        data = read_at_most(path, limits.bytes)
        if data.startswith(_GZIP_MAGIC):
            data = _decompress_gzip(path, data, limits.bytes)
        if data.startswith(_ARCHIVE_MAGICS):
            raise blame_line(path, 1, "this is a workbook or an archive", _SAVE_AS_UTF8)
        text = decode_text(path, data)
    except InvalidInput as error:
        raise InvalidInput(escape_controls(str(error))) from None
    if "\0" in text:
        line = text.count("\n", 0, text.index("\0")) + 1
        raise blame_line(path, line, "the text holds a NUL character", _SAVE_AS_UTF8)
    if text.count("\n", 0, -1) >= limits.lines:
        cause = f"the limit is {limits.lines:,} lines"
        raise blame_line(path, limits.lines + 1, cause, "split the file")
    return text


def _decompress_gzip(path: Path, data: bytes, max_bytes: int) -> bytes:
    try:
        with gzip.open(io.BytesIO(data)) as stream:
            content = stream.read(max_bytes + 1)
    except (OSError, EOFError, zlib.error) as error:
        raise InvalidInput(f"{path}: damaged gzip data ({error}); copy the file again") from None
    if len(content) > max_bytes:
        raise InvalidInput(f"{path}: over {max_bytes:,} bytes once decompressed; split the file")
    return content


def clean_cell(cell: str) -> str:
    """Strip a cell, replace no-break spaces, and normalise its Unicode to NFC."""
    return unicodedata.normalize("NFC", cell.strip().replace("\N{NO-BREAK SPACE}", " "))
