"""Finds the modules that a user's Python file imports, and hashes their source files."""

import ast
import hashlib
import importlib.util
import sys
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType
from typing import NamedTuple

from tmesh.support.extensions import list_packages

_INSTALL_FOLDERS = frozenset({"site-packages", "dist-packages"})

#: The digest of each module's file, with the spec of that import. A reload makes another spec.
_first_seen: dict[ModuleType, tuple[object, str]] = {}


class Imports(NamedTuple):
    """Everything that a file imports, directly or through the user's modules."""

    #: The files of the user's modules, by name.
    modules: dict[str, Path]
    #: The dotted names from installed packages and from T-MESH, without the standard library.
    libraries: set[str]


def scan_imports(path: Path, package: str = "") -> Imports:
    """Find all modules that the file `path` imports, directly or through the user's modules.

    No code is run. `package` is the file's package, which resolves relative imports.
    """
    imports, waiting = Imports({}, set()), [(path, package)]
    while waiting:
        for name in _list_imported_names(*waiting.pop()):
            top = name.partition(".")[0]
            if top in sys.stdlib_module_names:
                continue
            files = list(_list_module_files(name, _find_user_roots(top)))
            if not files:
                imports.libraries.add(name)
            for module, file in files:
                if module not in imports.modules and file != path:
                    imports.modules[module] = file
                    is_package = file.name == "__init__.py"
                    waiting.append((file, module if is_package else module.rpartition(".")[0]))
    return imports


def digest_bytes(data: bytes) -> str:
    """Return a short hash of `data`: the first 16 hexadecimal digits of its SHA-256."""
    return hashlib.sha256(data).hexdigest()[:16]


def digest_loaded(name: str) -> str | None:
    """Return a hash of the source file of the imported module `name`, or None if it has no file.

    The hash is cached from the first call, because later edits of the file do not affect the
    running process. Reloading the module renews it.
    """
    module = sys.modules.get(name)
    file = getattr(module, "__file__", None)
    if module is None or file is None:
        return None
    if module not in _first_seen or _first_seen[module][0] is not module.__spec__:
        try:
            _first_seen[module] = module.__spec__, digest_bytes(Path(file).read_bytes())
        except OSError:
            return None
    return _first_seen[module][1]


def _list_imported_names(path: Path, package: str) -> Iterator[str]:
    try:
        tree = ast.parse(path.read_bytes())
    except OSError, SyntaxError, ValueError:  # the import itself reports it, if it ever runs
        return
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            try:
                base = importlib.util.resolve_name("." * node.level + (node.module or ""), package)
            except ImportError:
                continue
            yield from (f"{base}.{alias.name}" for alias in node.names)


def _find_user_roots(top: str) -> list[Path]:
    """List the folders from which the top-level module `top` is imported, if it is user code.

    The list is empty for an installed package, for T-MESH itself, and for an unknown module.
    """
    try:
        spec = None if top in list_packages() else importlib.util.find_spec(top)
    except ImportError, ValueError:
        return []
    if spec is None:
        return []
    places = spec.submodule_search_locations or ([spec.origin] if spec.origin else [])
    roots = (Path(place).parent for place in places)
    return [root for root in roots if _INSTALL_FOLDERS.isdisjoint(root.parts)]


def _list_module_files(name: str, roots: list[Path]) -> Iterator[tuple[str, Path]]:
    """List the files that the import of a dotted name runs: its packages, and the module."""
    parts = name.split(".")
    for root in roots:
        for depth in range(1, len(parts) + 1):
            stem = root.joinpath(*parts[:depth])
            for file in (stem / "__init__.py", stem.with_name(f"{stem.name}.py")):
                if file.is_file():
                    yield ".".join(parts[:depth]), file
                    break
