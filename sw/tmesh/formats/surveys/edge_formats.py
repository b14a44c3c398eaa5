"""Converts Matrix Market, KONECT and networkx edge lists to tables with one link per line.

Each link stays on its original line, so that error messages can point into the user's file.
"""

import re
from pathlib import Path
from typing import NamedTuple

from tmesh.formats.messages import blame_line
from tmesh.formats.tables.records import is_json

_MATRIX_MARKET = re.compile(r"\s*%%?MatrixMarket\b(.*)", re.IGNORECASE)
_KONECT = re.compile(r"\s*% *(sym|asym|bip)\b")
_FIRST_RECORD = re.compile(r"^[ \t]*[^%\s].*", re.MULTILINE)

#: networkx ends each line with a dict, whose commas and spaces separate no cells.
_ATTRIBUTES = re.compile(r"^([^{\n]+)[ \t,;|]\{(?:'.*)?\}[ \t]*$", re.MULTILINE)

_LIST_THE_LINKS = "list the links as rows source,target"


class PlainEdges(NamedTuple):
    """An edge list converted to a table: `text` has one link per line, and `titles` names columns.

    `titles` is empty unless the original file's format defines the columns.
    """

    text: str
    titles: tuple[str, ...] = ()


def simplify_format(path: Path, text: str) -> PlainEdges:
    """Reduce a Matrix Market, KONECT or networkx file to a plain table of links.

    `text` is the content of the file at `path`. Text in any other format is returned unchanged.

    Raises `InvalidInput` for a bipartite KONECT graph. It does so too for a Matrix Market matrix
    that is dense, is not square, or misstates its size.
    """
    if banner := _MATRIX_MARKET.match(text):
        if "coordinate" not in banner[1].lower():
            raise blame_line(path, 1, "this matrix is dense", _LIST_THE_LINKS)
        return _name_fields(_remove_size_line(path, text), ("value", "imaginary part"))
    if banner := _KONECT.match(text):
        if banner[1] == "bip":
            cause = "this graph is bipartite, so its two columns number different things"
            raise blame_line(path, 1, cause, "give each agent its own id, and remove this line")
        return _name_fields(text, ("weight", "time"))
    return PlainEdges(_ATTRIBUTES.sub(r"\1", text) if "{" in text and not is_json(text) else text)


def _remove_size_line(path: Path, text: str) -> str:
    record = _FIRST_RECORD.search(text)
    if record is None:
        return text
    line, sizes = text.count("\n", 0, record.start()) + 1, record[0].split()
    if len(sizes) != 3 or sizes[0] != sizes[1]:
        raise blame_line(path, line, "this is not the size of a square matrix", _LIST_THE_LINKS)
    text = text[: record.start()] + text[record.end() :]
    entries = sum(1 for _ in _FIRST_RECORD.finditer(text))
    if sizes[2] != str(entries):
        cause = f"the file has {entries:,} entries, and this line states another number"
        raise blame_line(path, line, cause, "copy the file again, or correct the number")
    return text


def _name_fields(text: str, optional_titles: tuple[str, ...]) -> PlainEdges:
    """Give column titles to the records of a Matrix Market or KONECT edge list.

    The titles are ``source``, ``target`` and as many `optional_titles` as the first record has
    further fields. Tabs become spaces, because both formats mix the two. In both, a line that
    starts with % is always a comment.
    """
    record = _FIRST_RECORD.search(text)
    width = max(2, len(record[0].split())) if record else 2
    bare = re.sub(r"(?m)^[ \t]*%.*", "", text).replace("\t", " ")
    return PlainEdges(bare, ("source", "target", *optional_titles)[:width])
