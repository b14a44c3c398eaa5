"""One Liberty file from the several in which a library is published, since ABC reads only one."""

from collections.abc import Collection, Sequence
from pathlib import Path

from tmesh.support.builds import cached_build
from tmesh.support.errors import NotSupported
from tmesh_hw.asic import library


def join_libraries(sources: Sequence[Path], cells: Collection[str]) -> Path:
    """Return a Liberty file with the `cells` of the files `sources`, which may be gzipped.

    It has the units and defaults of the first source, and the templates of all. The file lies in
    the cache. Raises `NotSupported` if a source is damaged, or if none has one of the cells.
    """

    def make(folder: Path) -> Path:
        (path := folder / "joined").write_text(_compose_library(sources, cells), encoding="utf-8")
        return path

    files = Path(__file__), Path(library.__file__), *sources
    return cached_build("liberty.lib", (sorted(cells), [*map(Path.read_bytes, files)]), make)


def _compose_library(sources: Sequence[Path], cells: Collection[str]) -> str:
    header = ""
    templates: dict[str, str] = {}
    kept_cells: dict[str, str] = {}
    for number, source in enumerate(sources):
        text, top = library.parse_liberty(source)
        groups = [group for kind in top if kind.endswith("_template") for group in top[kind]]
        for group in sorted(groups, key=lambda group: group["span"].start):
            # The header already holds those of the first source.
            templates.setdefault(group["name"], text[group["span"]] if number else "")
        for cell in top.get("cell", []):
            header = header or text[: cell["span"].start]
            if cell["name"] in cells:
                kept_cells[cell["name"]] = text[cell["span"]]
    if missing := sorted(set(cells) - kept_cells.keys()):
        raise NotSupported(f"the Liberty files in {sources[0].parent} lack the cell {missing[0]}")
    return "\n".join([header, *templates.values(), *kept_cells.values(), "}\n"])
