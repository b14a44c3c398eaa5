"""Builds the DDS type of a radio's own message from its .msg files. Bags use the same decoder."""

import functools
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from cyclonedds.idl import make_idl_struct, types

from tmesh.support.errors import InvalidInput
from tmesh.support.extras import require_package
from tmesh_robots.poses.bags.decoding import build_decoder, compose_definition, load_types
from tmesh_robots.poses.bags.messages import RANGE

_PRIMITIVES = {"string": str, "wstring": str, "bool": bool, "char": types.uint8}


def build_type(name: str, paths: Sequence[Path], *, is_humble: bool = False) -> Any:
    """Return the type `name`, as defined in the files or folders `paths`, or else by ROS 2.

    It decodes both layouts of a nested `Range`, and announces that of Iron unless `is_humble`.
    Raises `InvalidInput` without a valid definition, and `NotSupported` without `rosbags`.
    """
    require_package("rosbags", "bags", f"reading {name}")
    try:
        decode = build_decoder(name, "cdr", definition := compose_definition(name, paths))
    except InvalidInput as error:
        raise InvalidInput(f"{error}; give the folder of its .msg files with --msg") from None
    store = load_types(name, "cdr", definition)
    if ("variance" in dict(store.fielddefs[RANGE][1])) == is_humble:
        store = load_types(name, "cdr", definition, swaps_range=True)

    @functools.cache
    def convert_struct(name: str) -> Any:
        package, _, stem = name.split("/")
        fields = {field: convert_field(*shape) for field, shape in store.fielddefs[name][1]}
        return make_idl_struct(stem, f"{package}::msg::dds_::{stem}_", fields)

    def convert_field(node: Any, detail: Any) -> Any:
        if node.name == "NAME":
            return convert_struct(detail)
        if node.name == "BASE":
            return _PRIMITIVES.get(detail[0]) or getattr(types, detail[0])
        element = convert_field(*detail[0])
        return types.array[element, detail[1]] if node.name == "ARRAY" else types.sequence[element]

    struct = convert_struct(name)
    struct.deserialize, struct.type_hash = decode, store.hash_rihs01(name)
    return struct
