"""The area, function and pins of standard cells, from their Liberty files."""

import functools
import gzip
import re
import zlib
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

from tmesh.support.errors import NotSupported

#: The start of a group, an attribute, or the end of a group.
_STATEMENT = re.compile(r'(\w+)\s*(?:\(([^()]*)\)\s*(\{)?|:\s*("[^"]*"|[^;\n]*))|\}')


class Pin(NamedTuple):
    """A pin of a cell. An output has a Boolean expression as its `function`."""

    output: bool
    function: str


class CellType(NamedTuple):
    """A type of cell, with its area in µm², and its pins."""

    area: float
    pins: Mapping[str, Pin]


def parse_liberty(path: Path) -> tuple[str, dict[str, Any]]:
    """Return the text and the group `library` of a Liberty file, which may be gzipped.

    A group has its `name`, its `span` in the text, its attributes, and a list for each kind of
    inner group. Raises `NotSupported` if the file is damaged.
    """
    data, stack = path.read_bytes(), list[dict[str, Any]]([{}])
    try:
        text = (gzip.decompress(data) if path.suffix == ".gz" else data).decode()
        code = re.sub(r"/\*.*?\*/", lambda comment: " " * len(comment[0]), text, flags=re.DOTALL)
        for statement in _STATEMENT.finditer(code):
            key, arguments, opens, value = statement.groups("")
            if opens:
                stack.append({"name": arguments.strip('" '), "span": statement.start()})
                stack[-2].setdefault(key, []).append(stack[-1])
            elif key:
                stack[-1][key] = arguments or value.strip('" ')
            else:
                group = stack.pop()
                group["span"] = slice(group["span"], statement.end())
        [root] = stack
        [top] = root["library"]
    except OSError, EOFError, zlib.error, ValueError, KeyError:
        raise NotSupported(f"{path} is damaged, or no Liberty file") from None
    return text, top


@functools.cache
def read_cells(path: Path) -> dict[str, CellType]:
    """Return the cells of the Liberty file `path`, by name."""
    _, top = parse_liberty(path)
    return {cell["name"]: CellType(float(cell["area"]), _read_pins(cell)) for cell in top["cell"]}


def _read_pins(cell: dict[str, Any]) -> dict[str, Pin]:
    return {
        pin["name"]: Pin(pin["direction"] == "output", pin.get("function", ""))
        for pin in cell.get("pin", [])
        if pin["direction"] != "internal"
    }
