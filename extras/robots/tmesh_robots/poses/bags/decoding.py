"""Decodes the bytes of messages with `rosbags`, by the standard definitions or a bag's own."""

import contextlib
import functools
import re
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from tmesh.formats.messages import quote_cell
from tmesh.support.errors import InvalidInput
from tmesh.support.files import decode_text, read_at_most
from tmesh_robots.poses.bags.compression import DamageError, detect_codec, load_codec
from tmesh_robots.poses.bags.containers import BagChannel
from tmesh_robots.poses.bags.messages import RANGE, TRANSFORMS

#: No message that holds evidence comes near this size, nor does a definition.
MAX_MESSAGE_BYTES = 1 << 20

#: `rosbags` writes a line of code for each element of a fixed array.
_LONG_ARRAY = re.compile(r"\[\s*\d{5,}\s*\]")

#: CDR pads a message with at most this many bytes.
_MAX_PADDING = 3

_TYPE_NAME = re.compile(r"[A-Za-z]\w*/msg/[A-Za-z]\w*", re.ASCII)


def name_type(stated: str) -> str:
    """Return today's name of a type. ROS 1 and the first releases of ROS 2 omit ``msg``."""
    name = stated.replace("/", "/msg/") if stated.count("/") == 1 else stated
    return TRANSFORMS if name == "tf/msg/tfMessage" else name


def is_standard(channel: BagChannel) -> bool:
    """Tell whether a channel's type needs no definition."""
    return channel.type in _load_standard_types(channel.encoding == "ros1").types


def compose_definition(name: str, paths: Sequence[Path]) -> str:
    """Join the .msg files that a type needs, from files or folders. Return "" if they lack it."""
    package, _, stem = name.split("/") if _TYPE_NAME.fullmatch(name) else ("", "", "")
    files = [file for p in paths for file in (sorted(p.rglob("*.msg")) if p.is_dir() else [p])]
    parts, needed = list[str](), [(package, stem)]
    for package, stem in needed:
        if own := [file for file in files if file.stem == stem]:
            file = max(own, key=lambda each: package in each.parts)
            text = decode_text(file, read_at_most(file, MAX_MESSAGE_BYTES))
            parts.append(f"{'=' * 80}\nMSG: {package}/{stem}\n{text}\n" if parts else f"{text}\n")
            used = re.findall(r"(?m)^\s*(?:(\w+)/(?:msg/)?)?([A-Z]\w*)", text)
            needed += sorted({(other or package, each) for other, each in used} - {*needed})
    return "".join(parts)


@functools.lru_cache(maxsize=64)
def build_decoder(name: str, encoding: str, *definitions: str) -> Callable[[bytes], Any]:
    """Return the function that decodes a type. Both raise `InvalidInput` if they cannot.

    It prefers the first of the `definitions` that uses all bytes, with either layout of `Range`.
    """
    if encoding not in ("ros1", "cdr"):
        raise InvalidInput(f"the encoding {quote_cell(encoding)} is none of ROS")
    layouts, cause = [], ""
    for definition in definitions:
        try:
            for swaps_range in (False, True)[: 1 + ("Range" in definition)]:
                types = load_types(name, encoding, definition, swaps_range)
                layouts.append((types.get_msgdef(name), types))
        except KeyError as error:
            cause = f"the definition of {quote_cell(str(error.args[0]))} is missing"
        except Exception:  # the parser's own errors, and those of the code that it writes
            cause = f"the definition of {quote_cell(name)} is not valid"
    if not layouts:
        raise InvalidInput(cause)

    def decode(data: bytes) -> Any:
        messages = []
        for layout, types in layouts:
            with contextlib.suppress(Exception):  # of the generated code and the codec
                read, body = layout.deserialize_ros1, data
                if encoding == "cdr":
                    if detect_codec(body) == "zstd":
                        unpacker = load_codec("zstd").ZstdDecompressor()
                        body = unpacker.decompress(body, MAX_MESSAGE_BYTES)
                    orders = layout.deserialize_cdr_be, layout.deserialize_cdr_le
                    read, body = orders[int.from_bytes(body[:2])], body[4:]
                message, end = read(body, 0, layout.cls, types)
                if len(body) - end <= _MAX_PADDING:
                    return message
                messages.append(message)
        if not messages:
            raise InvalidInput(f"the bytes are no {quote_cell(name)}")
        return messages[0]  # as in ROS, bytes after the last field are a later release's fields

    return decode


@functools.cache
def _load_standard_types(is_ros1: bool) -> Any:
    """Return the standard messages. Releases after Humble only append fields to those we read."""
    from rosbags.typesys import Stores, get_types_from_msg, get_typestore

    types = get_typestore(Stores.ROS1_NOETIC if is_ros1 else Stores.ROS2_HUMBLE)
    types.register(get_types_from_msg("geometry_msgs/TransformStamped[] transforms", TRANSFORMS))
    return types


def load_types(name: str, encoding: str, definition: str, swaps_range: bool = False) -> Any:
    """Return a store of `rosbags` that has a type. `build_decoder` explains its errors.

    `Range` ends in a variance since Iron. `swaps_range` adds or removes that field.
    """
    from rosbags.typesys import Stores, get_types_from_idl, get_types_from_msg, get_typestore

    if name in (standard := _load_standard_types(encoding == "ros1")).types:
        return standard
    if not definition.strip():
        raise KeyError(name)
    # `rosbags` runs the code that it writes for a type, so the name must be no more than a name.
    if not _TYPE_NAME.fullmatch(name) or _LONG_ARRAY.search(definition):
        raise DamageError(name)
    own: dict[str, Any] = {}
    for part in re.split(r"(?m)^=+\nIDL: .*\n", definition)[1:]:
        own |= get_types_from_idl(part)
    types = get_typestore(Stores.EMPTY)
    types.fielddefs, types.types = dict(standard.fielddefs), dict(standard.types)
    own = own or get_types_from_msg(definition, name)
    if swaps_range:
        constants, fields = own.get(RANGE, standard.fielddefs[RANGE])
        common = [field for field in fields if field[0] != "variance"]
        own[RANGE] = constants, common + [("variance", fields[-1][1])] * (common == fields)
    for each in own.keys() & standard.types.keys():  # the recorder's release knows best
        del types.fielddefs[each], types.types[each]
    types.register(own)
    return types
