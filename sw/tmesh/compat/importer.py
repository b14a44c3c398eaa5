"""An import hook that keeps the module paths and names of earlier releases importable.

The module `moved` lists them. An old module path gives a placeholder module, which forwards lookups
to the new location. A module that still exists but lost a name gets a `__getattr__` (PEP 562).
Nothing is loaded before it is used, so `import tmesh` stays fast.
"""

import importlib
import importlib.util
import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec
from types import CodeType, ModuleType
from typing import Any

from tmesh.compat.deprecation import warn_deprecated
from tmesh.compat.moved import IMPLICIT, MOVED, PATCHES, SCRIPTS, SUCCESSORS

#: The modules whose import needs the hook: for old names, patches or old scripts.
_WATCHED = {*(old.partition(":")[0] for old in MOVED if ":" in old), *PATCHES, *SCRIPTS}


def serve_old_names() -> None:
    """Install the import hook for old module paths and names. `import tmesh` calls this."""
    if _Finder not in sys.meta_path:
        sys.meta_path.insert(0, _Finder)
    _forward_missing_names(sys.modules["tmesh"])


def find_moved_module(old: str) -> str | None:
    """Return today's path of a module that moved alone or with its package, or else None."""
    package, _, child = old.rpartition(".")
    if old in MOVED or not package:
        return MOVED.get(old)
    new_package = find_moved_module(package)
    return new_package and f"{new_package}.{child}"


class _Finder:
    """An import finder on `sys.meta_path` that keeps the imports of earlier releases working.

    For a module's old path, it supplies a placeholder that forwards to the new path. For a module
    whose interface has changed, it supplies a loader that restores the old interface.
    """

    @classmethod
    def find_spec(
        cls, name: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if new := find_moved_module(name):
            return _describe_stand_in(name, new)
        if name not in _WATCHED:
            return None
        for finder in sys.meta_path:
            if finder is not cls and (spec := finder.find_spec(name, path, target)):
                spec.loader = _Loader(spec.loader)  # type: ignore[assignment]
                return spec
        return None


def _describe_stand_in(old: str, new: str) -> ModuleSpec | None:
    spec = importlib.util.find_spec(new)
    if spec is None:
        return None
    is_package = spec.submodule_search_locations is not None
    return ModuleSpec(old, _Loader(None), is_package=is_package)  # type: ignore[arg-type]


class _Loader:
    """An import loader that loads a module, and then restores its interface of earlier releases.

    It makes the module's deprecated names available. It also imports the module's patches from
    `tmesh.compat.patches`, which restore old members and arguments of classes and functions.


    `source` is the module's real loader, or None for an old module path that no longer has a file.
    """

    def __init__(self, source: Any) -> None:
        self._source = source

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        if self._source is not None:
            self._source.exec_module(module)
        _forward_missing_names(module)
        _export_old_names(module)
        for patch in PATCHES.get(module.__name__, ()):
            importlib.import_module(f"tmesh.compat.patches.{patch}")

    def get_code(self, name: str) -> CodeType:
        """Return the code that `python -m name` runs.

        If a `tmesh` command has replaced the module `name`, the code runs that command. If the
        module has moved, the code runs it at its new path. Otherwise it is the module's own code.
        """
        if name in SCRIPTS:
            program = f"from tmesh.compat.flags import run_script; run_script({name!r})"
        elif new := find_moved_module(name):
            program = f"import runpy; runpy.run_module({new!r}, run_name='__main__')"
        else:
            return self._source.get_code(name)
        return compile(program, name, "exec")

    def __getattr__(self, name: str) -> Any:
        """Forward unknown attributes to the wrapped loader, for tracebacks and resource files."""
        return getattr(self._source, name)


def _forward_missing_names(module: ModuleType) -> None:
    path, get_own = module.__name__, vars(module).get("__getattr__")
    new_path = find_moved_module(path)

    def get_missing(name: str) -> Any:
        if new := MOVED.get(f"{path}:{name}"):
            return _fetch(f"{path}.{name}", *new.split(":"))
        if path == "tmesh" and name in IMPLICIT:
            return importlib.import_module(f"tmesh.{name}")
        if new_path and name == "__all__":
            return _list_public_names(importlib.import_module(new_path))
        if new_path and name[:2] != "__" and hasattr(importlib.import_module(new_path), name):
            return _fetch(f"{path}.{name}", new_path, name)
        if get_own is not None:
            return get_own(name)
        raise AttributeError(f"module {path!r} has no attribute {name!r}")

    vars(module)["__getattr__"] = get_missing


def _fetch(old: str, module: str, name: str) -> Any:
    warn_deprecated(old, f"use {SUCCESSORS.get(module, f'{module}.{name}')}")
    return getattr(importlib.import_module(module), name)


def _list_public_names(module: ModuleType) -> list[str]:
    return getattr(module, "__all__", None) or [name for name in vars(module) if name[0] != "_"]


def _export_old_names(module: ModuleType) -> None:
    """Add a package's deprecated names to its `__all__`, so that `import *` still provides them.

    Also preload any old submodule that shares its name with an export, such as `swarm.run`.
    Importing that submodule later would otherwise overwrite the exported function.
    """
    path, names = module.__name__, vars(module)
    if "__all__" in names:
        old_names = (old.partition(":")[2] for old in MOVED if old.startswith(f"{path}:"))
        names["__all__"] = list(dict.fromkeys([*names["__all__"], *old_names]))
    # Importing the old module `swarm.run` would bind it in place of the function `swarm.run`.
    # Python binds no module that is loaded already.
    for name in names.get("__all__", ()):
        if (old := f"{path}.{name}") in MOVED:
            spec = ModuleSpec(old, _Loader(None))  # type: ignore[arg-type]
            sys.modules[old] = importlib.util.module_from_spec(spec)
            _forward_missing_names(sys.modules[old])
