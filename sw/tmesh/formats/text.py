"""The text of a user's file: decompressed, decoded, and of bounded size."""

import codecs
import contextlib
import gzip
import io
import re
import unicodedata
import zlib
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from tmesh.formats.messages import blame_file, blame_line
from tmesh.formats.workbook import convert_workbook
from tmesh.support.errors import InvalidInput
from tmesh.support.files import decode_text, read_at_most
from tmesh.support.text import escape_controls


class Limits(NamedTuple):
    """Size limits for a user's file. The byte limit applies before and after decompression."""

    bytes: int
    lines: int
    cells: int


#: An hour of ROS odometry at 50 Hz has 16,000,000 cells, and up to 350 MB with full covariances.
MEASUREMENT_LIMITS = Limits(512 << 20, 2_000_000, 24_000_000)
SCENARIO_LIMITS = Limits(256 << 20, 2_000_000, 8_000_000)

_GZIP_MAGIC, _ZIP_MAGIC = b"\x1f\x8b", b"PK\x03\x04"

#: Padding between lines, or the end of a string of C. UTF-16 has a NUL after each letter instead.
_HARMLESS_NULS = rb"(?m)^\0+|(?<=[^\0]{2})\0{1,64}(?=[,;\t\r\n])"

#: A comment's mark before a name, a full stop after its last letter, and spaces of no width.
_STRAY_MARKS = re.compile(r"^[#%] ?(?=\w)|(?<=[^\W\d])\.$|[\u200b\u2060\ufeff]")

#: The cause and the fix for files that hold no table, by their first bytes.
_OTHER_FORMATS = {
    (b"\xd0\xcf\x11\xe0",): ("this is an old or an encrypted workbook", "save it as xlsx or CSV"),
    (b"BZh91AY", b"\xfd7zXZ"): ("this is an archive other than gzip", "unpack it"),
    (b"ULog\x01\x12\x35",): ("this is a log of PX4", "export its topics with ulog2csv"),
    (b"\xa3\x95\x80", b"FMT, 128, 89,"): (
        "this is a log of ArduPilot",
        "export one type of message, as with mavlogdump.py --format csv --types ATT",
    ),
    (b"$GP", b"$GN"): ("these are sentences of NMEA", "convert them to a table of time,lat,lon"),
}


class FileText(str):
    """The text of a file, with notes for the user on how it was decoded."""

    notes: Sequence[str] = ()
    #: Whether a robot logged the file, so that its parser may leave out a torn row.
    may_be_torn: bool = False


def list_notes(text: str) -> list[str]:
    """Return the notes of a text that `read_text` returned; any other text has none."""
    return list(text.notes) if isinstance(text, FileText) else []


def may_be_torn(text: str) -> bool:
    """Tell whether `read_text` returned this text for a robot's log."""
    return isinstance(text, FileText) and text.may_be_torn


def read_text(
    path: Path | str, limits: Limits = MEASUREMENT_LIMITS, *, may_be_torn: bool = False
) -> FileText:
    """Read a user's file or pipe as UTF-8. Gzip is decompressed, and a workbook becomes CSV.

    A pipe has no suffix, so the first bytes tell those two formats. Only a robot's log
    `may_be_torn` by a power loss, and then gives its whole lines. Raises `InvalidInput` if the
    content is no such text, or exceeds `limits`.
    """
    path, notes = Path(path), list[str]()
    try:
        data, is_cut = read_at_most(path, limits.bytes), False
        if data.startswith(_GZIP_MAGIC):
            data, is_cut = _decompress_gzip(path, data, limits.bytes, may_be_torn)
        for magics, (cause, fix) in _OTHER_FORMATS.items():
            if data.startswith(magics):
                raise blame_line(path, 1, cause, fix)
        if data.startswith(_ZIP_MAGIC):
            content, notes = convert_workbook(path, data)
        else:
            data = _remove_padding(data, is_cut, notes) if may_be_torn else data
            content = decode_text(path, data)
    except InvalidInput as error:
        raise InvalidInput(escape_controls(str(error))) from None
    text = FileText(content)
    text.notes, text.may_be_torn = notes, may_be_torn
    if text.count("\n", 0, -1) >= limits.lines:
        cause = f"the limit is {limits.lines:,} lines"
        raise blame_line(path, limits.lines + 1, cause, "split the file")
    return text


def _remove_padding(data: bytes, is_cut: bool, notes: list[str]) -> bytes:
    """Remove the blocks that a power loss left unwritten, and the lines that they tear.

    Such blocks read as NUL on a disk, and as 0xFF in a flash memory.
    """
    written = data.rstrip(b"\0\xff") if data.endswith((b"\0", b"\xff\xff")) else data
    with contextlib.suppress(UnicodeDecodeError):  # a cut may also split a character
        start, length = codecs.utf_8_decode(written, "strict", False)
        is_cut |= length < len(written) and not start.isascii()
    if is_cut or len(written) < len(data):
        end = written.rfind(b"\n") + 1 or len(written)
        line = written.count(b"\n") + 1
        notes.append(describe_cut(line) if is_cut or written[end:] else "padding is skipped")
        written = written[:end]
    if b"\0" in written:
        unpadded = re.sub(_HARMLESS_NULS, b"", written)
        intact, torn = re.subn(rb"(?<=\n)[^\n\0]*\0.*", b"", unpadded)
        if 2 * torn < written.count(b"\n"):  # else the file is no text at all
            notes.append(f"NUL bytes are skipped; lines that they tear: {torn:,}")
            return intact
    return written


def describe_cut(line: int) -> str:
    """Return the note on a file that ends within `line`."""
    return f"the file is cut short in line {line}; only the part before is read"


def _decompress_gzip(
    path: Path, data: bytes, max_bytes: int, may_be_torn: bool
) -> tuple[bytes, bool]:
    """Return the content, and whether it is cut short. Padding after a cut would unpack to junk."""
    for packed in (data, data.rstrip(b"\0")):
        content, failure = bytearray(), None
        try:
            with gzip.open(io.BytesIO(packed)) as stream:
                while len(content) <= max_bytes and (block := stream.read1(1 << 16)):
                    content += block
        except (OSError, EOFError, zlib.error) as error:
            failure = error
        if len(content) > max_bytes:
            raise blame_file(path, f"over {max_bytes:,} bytes once decompressed; split the file")
        if failure is None:
            return bytes(content), False
    if may_be_torn and isinstance(failure, EOFError) and b"\n" in content:
        return bytes(content), True
    raise InvalidInput(f"{path}: damaged gzip data ({failure}); copy the file again")


def clean_cell(cell: str) -> str:
    """Strip a cell, replace no-break spaces, and normalise its Unicode to NFC."""
    cell = cell.lstrip("\N{BYTE ORDER MARK}")  # each of several joined files has its own
    return unicodedata.normalize("NFC", cell.strip().replace("\N{NO-BREAK SPACE}", " "))


def fold_name(name: str) -> str:
    """Reduce a name to a form without case, Unicode variants, repeated spaces or stray marks."""
    words = unicodedata.normalize("NFKC", name).casefold().split()
    return _STRAY_MARKS.sub("", " ".join(words))
