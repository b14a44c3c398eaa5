"""Decodes the bytes of messages with `rosbags`, by the standard definitions or a bag's own."""

import functools
import re
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from tmesh.formats.bags.compression import DamageError, detect_codec, load_codec
from tmesh.formats.bags.containers import BagChannel
from tmesh.formats.bags.messages import TRANSFORMS
from tmesh.formats.messages import quote_cell
from tmesh.support.errors import InvalidInput
from tmesh.support.files import named

#: No message that holds evidence comes near this size, nor does a definition.
MAX_MESSAGE_BYTES = 1 << 20

#: `rosbags` writes a line of code for each element of a fixed array.
_LONG_ARRAY = re.compile(r"\[\s*\d{5,}\s*\]")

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
            with named(file):
                text = file.read_text("utf-8-sig", "replace")
            parts.append(f"{'=' * 80}\nMSG: {package}/{stem}\n{text}\n" if parts else f"{text}\n")
            used = re.findall(r"(?m)^\s*(?:(\w+)/(?:msg/)?)?([A-Z]\w*)", text)
            needed += sorted({(other or package, each) for other, each in used} - {*needed})
    return "".join(parts)


@functools.lru_cache(maxsize=64)
def build_decoder(name: str, encoding: str, definition: str) -> Callable[[bytes], Any]:
    """Return the function that decodes a type. Both raise `InvalidInput` if they cannot."""
    if encoding not in ("ros1", "cdr"):
        raise InvalidInput(f"the encoding {quote_cell(encoding)} is none of ROS")
    try:
        types = load_types(name, encoding, definition)
        layout = types.get_msgdef(name)
    except KeyError as error:
        raise InvalidInput(
            f"the definition of {quote_cell(str(error.args[0]))} is missing"
        ) from None
    except Exception:  # the parser's own errors, and those of the code that it writes
        raise InvalidInput(f"the definition of {quote_cell(name)} is not valid") from None

    def decode(data: bytes) -> Any:
        # As in ROS, bytes after the last field are ignored: padding, or a later release's fields.
        try:
            if encoding == "ros1":
                return layout.deserialize_ros1(data, 0, layout.cls, types)[0]
            if detect_codec(data) == "zstd":
                data = load_codec("zstd").ZstdDecompressor().decompress(data, MAX_MESSAGE_BYTES)
            read = {b"\0\0": layout.deserialize_cdr_be, b"\0\1": layout.deserialize_cdr_le}
            return read[data[:2]](data[4:], 0, layout.cls, types)[0]
        except Exception:  # of the generated code and the codec
            raise InvalidInput(f"the bytes are no {quote_cell(name)}") from None

    return decode


@functools.cache
def _load_standard_types(is_ros1: bool) -> Any:
    """Return the standard messages. Releases after Humble only append fields to those we read."""
    from rosbags.typesys import Stores, get_types_from_msg, get_typestore

    types = get_typestore(Stores.ROS1_NOETIC if is_ros1 else Stores.ROS2_HUMBLE)
    types.register(get_types_from_msg("geometry_msgs/TransformStamped[] transforms", TRANSFORMS))
    return types


def load_types(name: str, encoding: str, definition: str) -> Any:
    """Return a store of `rosbags` that has a type. `build_decoder` explains its errors."""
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
    for each in own.keys() & standard.types.keys():  # the recorder's release knows best
        del types.fielddefs[each], types.types[each]
    types.register(own)
    return types
