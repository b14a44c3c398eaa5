"""One Liberty file from the several in which a library is published, since ABC reads only one."""

import gzip
import hashlib
import re
import zlib
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path

from tmesh.support.errors import NotSupported
from tmesh.support.files import cache_folder, write_text

#: A comment, a string, the start of a group with its kind and its name, or the end of a group.
_TOKEN = re.compile(r'/\*.*?\*/|"[^"]*"|\b(\w+) *\(([^()]*)\) *\{|(\})', re.DOTALL)


def join_libraries(sources: Sequence[Path], cells: Collection[str]) -> Path:
    """Return a Liberty file with the `cells` of the files `sources`, which may be gzipped.

    It has the units and defaults of the first source, and the templates of all. The file lies in
    the cache. Raises `NotSupported` if a source is damaged, or if none has one of the cells.
    """
    digest = hashlib.sha256(repr(sorted(cells)).encode())
    for path in Path(__file__), *sources:
        digest.update(path.read_bytes())
    target = cache_folder() / "liberty" / f"{digest.hexdigest()[:16]}.lib"
    if not target.exists():
        write_text(target, _compose_library(sources, cells))
    return target


def _compose_library(sources: Sequence[Path], cells: Collection[str]) -> str:
    header = ""
    templates: dict[str, str] = {}
    kept_cells: dict[str, str] = {}
    for number, source in enumerate(sources):
        text = _read_library(source)
        for kind, name, start, end in _list_groups(text):
            if kind == "cell":
                header = header or text[:start]
                if name in cells:
                    kept_cells[name] = text[start:end]
            elif kind.endswith("_template"):
                # The header already holds those of the first source.
                templates.setdefault(name, text[start:end] if number else "")
    if missing := sorted(set(cells) - kept_cells.keys()):
        raise NotSupported(f"the Liberty files in {sources[0].parent} lack the cell {missing[0]}")
    return "\n".join([header, *templates.values(), *kept_cells.values(), "}\n"])


def _read_library(path: Path) -> str:
    data = path.read_bytes()
    try:
        return (gzip.decompress(data) if path.suffix == ".gz" else data).decode()
    except OSError, EOFError, zlib.error, UnicodeDecodeError:
        raise NotSupported(f"{path} is damaged, or no Liberty file") from None


def _list_groups(text: str) -> Iterator[tuple[str, str, int, int]]:
    """Yield the kind, the name, the start and the end of each group directly within the library."""
    open_groups = []
    for token in _TOKEN.finditer(text):
        if token[1]:
            open_groups.append(token)
        elif token[3] and open_groups:
            group = open_groups.pop()
            if len(open_groups) == 1:
                yield group[1], group[2].strip('" '), group.start(), token.end()
