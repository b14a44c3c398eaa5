"""The text of a user's file: decompressed, decoded, and of bounded size."""

import codecs
import gzip
import io
import unicodedata
import zlib
from pathlib import Path

from tmesh.errors import InvalidInput
from tmesh.files import read_at_most
from tmesh.tables.messages import blame_line, escape_controls

#: Limits of a file. The bytes count both before and after decompression.
MAX_BYTES, MAX_LINES = 32 << 20, 500_000

_GZIP_MAGIC = b"\x1f\x8b"

#: The first bytes of .xlsx, .ods and .npz, and those of .xls.
_WORKBOOK_MAGICS = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")

_SAVE_AS_UTF8 = "save the table as CSV in UTF-8"


def read_text(path: Path) -> str:
    """Read a file or pipe as text, with Unix line ends.

    The first bytes tell gzip and UTF-16, whatever the file's name. Code pages cannot be told
    apart, so any other file must be UTF-8. Raises `InvalidInput`.
    """
    try:
        data = read_at_most(path, MAX_BYTES)
        if data.startswith(_GZIP_MAGIC):
            data = _decompress_gzip(path, data)
    except InvalidInput as error:
        raise InvalidInput(escape_controls(str(error))) from None
    if data.startswith(_WORKBOOK_MAGICS):
        raise blame_line(path, 1, "this is a workbook or an archive", _SAVE_AS_UTF8)
    text = _unify_line_ends(_decode_text(path, data))
    if "\0" in text:
        line = text.count("\n", 0, text.index("\0")) + 1
        raise blame_line(path, line, "the text holds a NUL character", _SAVE_AS_UTF8)
    if text.removesuffix("\n").count("\n") >= MAX_LINES:
        raise blame_line(path, MAX_LINES + 1, f"the limit is {MAX_LINES:,} lines", "split the file")
    return text


def _decompress_gzip(path: Path, data: bytes) -> bytes:
    try:
        with gzip.open(io.BytesIO(data)) as stream:
            content = stream.read(MAX_BYTES + 1)
    except (OSError, EOFError, zlib.error) as error:
        raise InvalidInput(f"{path}: damaged gzip data ({error}); copy the file again") from None
    if len(content) > MAX_BYTES:
        raise InvalidInput(f"{path}: over {MAX_BYTES:,} bytes once decompressed; split the file")
    return content


def _decode_text(path: Path, data: bytes) -> str:
    encoding = "UTF-16" if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "UTF-8"
    try:
        return data.decode(encoding).lstrip("\N{BYTE ORDER MARK}")
    except UnicodeDecodeError as error:
        before = _unify_line_ends(data[: error.start].decode(encoding, errors="replace"))
        cause = f"byte {data[error.start]:#04x} is not {encoding}"
        raise blame_line(path, before.count("\n") + 1, cause, _SAVE_AS_UTF8) from None


def _unify_line_ends(text: str) -> str:
    return text.replace("\r\n", "\n").replace("\r", "\n")


def clean_cell(cell: str) -> str:
    """Remove differences that a reader cannot see: outer spaces, and forms of space and accent."""
    return unicodedata.normalize("NFC", cell.strip().replace("\N{NO-BREAK SPACE}", " "))
