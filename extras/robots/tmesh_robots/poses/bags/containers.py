"""Walks the containers of messages from their start: ROS 1's bag, and MCAP.

A recorder writes its index last, so a power loss leaves none, and MCAP's is optional anyway. These
walks use no index, and so read a cut file like a whole one. The readers of `rosbags` refuse it.
"""

import contextlib
import mmap
import re
import struct
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.bags.compression import DamageError, unpack_chunk

#: A closed bag of ROS 1 or MCAP ends in far fewer zeros.
_MAX_ZEROS = 64


#: The usual header of a message in ROS 1, and its size. Splitting it would take most of a walk.
_ROS1_MESSAGE = re.compile(
    rb"(?s)&\0\0\0(?:\x04\0\0\0op=\x02|\t\0\0\0conn=(.{4})|\r\0\0\0time=(.{8})){3}(.{4})"
)


class BagChannel(NamedTuple):
    """A topic, or in ROS 1 one of its publishers."""

    topic: str
    type: str
    #: ``ros1`` or ``cdr``, or one that ROS does not use.
    encoding: str
    #: The type's fields, in the syntax of .msg or IDL. Old bags of ROS 2 have none.
    definition: str
    publisher: str = ""


#: A message's channel by its number, its time of recording in nanoseconds, and its bytes.
Packet = tuple[int, int, bytes | memoryview]


class Container:
    """A plain file of a recording."""

    def __init__(self, path: Path) -> None:
        self._path = path
        #: The channels by their numbers. They are complete after one walk.
        self.channels: dict[int, BagChannel] = {}
        #: Whether a walk has met a cut or other damage.
        self.is_damaged = False

    def walk(self) -> Iterator[Packet]:
        """Yield the intact messages. Raises `InvalidInput` for a form that cannot be read."""
        with self._survive_damage():
            yield from self._walk()

    def _walk(self) -> Iterator[Packet]:
        raise NotImplementedError

    @contextlib.contextmanager
    def _survive_damage(self) -> Iterator[None]:
        try:
            yield
        except InvalidInput:
            raise
        except EOFError, KeyError, ValueError, struct.error:
            self.is_damaged = True


class Ros1Bag(Container):
    """The format 2.0 of wiki.ros.org/Bags."""

    _MESSAGE, _CHUNK, _CHUNK_INFO, _CONNECTION = b"\2", b"\5", b"\6", b"\7"

    def _walk(self) -> Iterator[Packet]:
        file = _Cursor(map_written(self._path, _MAX_ZEROS))
        if bytes(file.take(13)) != b"#ROSBAG V2.0\n":
            raise InvalidInput("this bag has a format older than 2.0; update it with rosbag fix")
        header, _ = self._split_fields(file.take_sized()), file.take_sized()
        if header.get(b"encryptor", b"rosbag/NoEncryptor") not in (b"", b"rosbag/NoEncryptor"):
            raise InvalidInput("this bag is encrypted; open it with rosbag decrypt")
        self._indexed = 0
        yield from self._walk_records(file, may_hold_chunks=True)
        is_closed = any(header[b"index_pos"])
        if not is_closed or (self._indexed,) != struct.unpack("<I", header[b"chunk_count"]):
            raise EOFError

    def _walk_records(self, records: "_Cursor", may_hold_chunks: bool) -> Iterator[Packet]:
        while records.rest:
            if (usual := _ROS1_MESSAGE.match(records.rest)) and usual[1] and usual[2]:
                number, seconds, rest, size = struct.unpack("<IIII", b"".join(usual.groups()))
                yield (
                    number,
                    seconds * 10**9 + rest,
                    records.take(usual.end() + size)[usual.end() :],
                )
                continue
            header = self._split_fields(records.take_sized())
            if (sort := header[b"op"]) == self._CHUNK and may_hold_chunks:
                codec, [size] = _decode(header[b"compression"]), records.unpack("<I")
                if not size and codec != "none":  # the chunk was still open at the cut
                    size = len(records.rest)
                with self._survive_damage():
                    chunk = _Cursor(unpack_chunk(codec, records.take_available(size)))
                    self.is_damaged |= (len(chunk.rest),) != struct.unpack("<I", header[b"size"])
                    yield from self._walk_records(chunk, may_hold_chunks=False)
                continue
            data = records.take_sized()
            if sort == self._MESSAGE:
                number, seconds, rest = struct.unpack("<III", header[b"conn"] + header[b"time"])
                yield number, seconds * 10**9 + rest, data
            elif sort == self._CONNECTION:
                fields = self._split_fields(data)
                topic, name = _decode(header[b"topic"]), _decode(fields[b"type"])
                texts = (_decode(fields.get(key)) for key in (b"message_definition", b"callerid"))
                [number] = struct.unpack("<I", header[b"conn"])
                self.channels[number] = BagChannel(topic, name, "ros1", *texts)
            self._indexed += sort == self._CHUNK_INFO

    @staticmethod
    def _split_fields(header: memoryview) -> dict[bytes, bytes]:
        fields, cursor = {}, _Cursor(header)
        while cursor.rest:
            name, value = bytes(cursor.take_sized()).split(b"=", 1)
            fields[name] = value
        return fields


class McapFile(Container):
    """The format of mcap.dev/spec, with messages of ROS 1 or 2."""

    _FOOTER, _SCHEMA, _CHANNEL, _MESSAGE, _CHUNK = range(2, 7)

    def _walk(self) -> Iterator[Packet]:
        file = _Cursor(map_written(self._path, _MAX_ZEROS))
        file.take(8)
        self._schemas: dict[int, tuple[str, str]] = {}
        yield from self._walk_records(file, is_file=True)

    def _walk_records(self, records: "_Cursor", is_file: bool) -> Iterator[Packet]:
        while records.rest or is_file:  # a file ends at its footer
            sort, size = records.unpack("<BQ")
            if sort == self._CHUNK and is_file:
                with self._survive_damage():
                    chunk = self._open_chunk(_Cursor(records.take_available(size)))
                    yield from self._walk_records(chunk, is_file=False)
                continue
            data = records.take(size)
            if sort == self._MESSAGE:
                number, _, time, _ = struct.unpack_from("<HIQQ", data)
                yield number, time, data[22:]
                continue
            record = _Cursor(data)
            if sort == self._SCHEMA:
                [number] = record.unpack("<H")
                name, _, definition = (_decode(record.take_sized()) for _ in range(3))
                self._schemas[number] = name, definition
            elif sort == self._CHANNEL:
                number, schema = record.unpack("<HH")
                topic, encoding = (_decode(record.take_sized()) for _ in range(2))
                name, definition = self._schemas.get(schema, ("", ""))
                self.channels[number] = BagChannel(topic, name, encoding, definition)
            elif sort == self._FOOTER:
                return
            elif not sort:
                raise DamageError("no record has this code")

    def _open_chunk(self, record: "_Cursor") -> "_Cursor":
        _, _, plain_size, checksum = record.unpack("<QQQI")
        codec, [size] = _decode(record.take_sized()), record.unpack("<Q")
        is_whole = size <= len(record.rest)
        chunk = unpack_chunk(codec, record.take_available(size))
        if is_whole and (len(chunk) != plain_size or checksum not in (0, zlib.crc32(chunk))):
            raise DamageError("the chunk is damaged")
        return _Cursor(chunk)


def map_written(path: Path, zeros: int) -> memoryview:
    """Return a file's bytes. If it ends in so many `zeros`, its end never reached the disk."""
    if not path.stat().st_size:
        return memoryview(b"")
    with path.open("rb") as file:
        data = memoryview(mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ))
    if data[-zeros:] == bytes(zeros):
        while data and not data[-1]:
            tail = bytes(data[-(1 << 16) :])
            data = data[: len(data) - len(tail) + len(tail.rstrip(b"\0"))]
    return data


class _Cursor:
    """Takes bytes from the front of a buffer. Raises `EOFError` if too few are left."""

    def __init__(self, data: memoryview) -> None:
        self.rest = data

    def take_available(self, size: int) -> memoryview:
        return self.take(min(size, len(self.rest)))

    def take(self, size: int) -> memoryview:
        if size > len(self.rest):
            raise EOFError
        taken, self.rest = self.rest[:size], self.rest[size:]
        return taken

    def take_sized(self) -> memoryview:
        return self.take(self.unpack("<I")[0])

    def unpack(self, layout: str) -> tuple[Any, ...]:
        return struct.unpack(layout, self.take(struct.calcsize(layout)))


def _decode(text: bytes | memoryview | None) -> str:
    return str(text or b"", errors="replace")
