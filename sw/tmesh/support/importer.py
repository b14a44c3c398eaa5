"""An import hook that keeps the module paths and names of earlier releases importable.

`old_paths` lists them. An old module path gives a stand-in, which forwards to the new place. A
module that still exists but lost a name gets a `__getattr__` (PEP 562). Nothing is loaded before it
is used, so `import tmesh` stays fast. Old paths give no warning, since pickles contain them too.
"""

import collections
import importlib
import importlib.util
import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec
from types import CodeType, ModuleType
from typing import Any

from tmesh.support.old_paths import MOVED, SCRIPTS
from tmesh.support.owners import is_present

#: The modules that have lost a name or a submodule, or that `python -m` ran.
_WATCHED = {*(old.replace(":", ".").rpartition(".")[0] for old in MOVED), *SCRIPTS}


def serve_old_paths() -> None:
    """Install the import hook for old module paths and names. `import tmesh` calls this."""
    if _Finder not in sys.meta_path:
        sys.meta_path.insert(0, _Finder)


def find_moved_module(old: str) -> str | None:
    """Return today's path of a module that moved alone or with its package, or else None."""
    *earlier, present = _follow_moves(old)
    return present if earlier else None


def find_moved_name(module: str, name: str) -> tuple[str, str]:
    """Return today's module and name of what an earlier release had as `name` in `module`."""
    for path in _follow_moves(module):
        if new := MOVED.get(f"{path}:{name}"):
            return find_moved_name(*new.split(":"))
    return path, name


def _follow_moves(path: str) -> list[str]:
    """List the paths of a module, from `path` to today's. The most specific row counts."""
    package = path
    while package and package not in MOVED:
        package = package.rpartition(".")[0]
    later = _follow_moves(MOVED[package] + path.removeprefix(package)) if package else []
    return [path, *later]


def _has_row(module: str, name: str) -> bool:
    return any(f"{path}:{name}" in MOVED for path in _follow_moves(module))


class _Finder:
    """An import finder on `sys.meta_path`, for old paths and for modules that have lost names."""

    @classmethod
    def find_spec(
        cls, name: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if new := find_moved_module(name):
            spec = importlib.util.find_spec(new) if is_present(new.partition(".")[0]) else None
            if spec is None:
                return None
            stand_in = ModuleSpec(name, _Loader(spec.loader), origin=spec.origin)  # type: ignore[arg-type]
            stand_in.submodule_search_locations = spec.submodule_search_locations
            stand_in.has_location = spec.has_location
            return stand_in
        if name not in _WATCHED:
            return None
        for finder in sys.meta_path:
            if finder is not cls and (spec := finder.find_spec(name, path, target)):
                spec.loader = _Loader(spec.loader)  # type: ignore[assignment]
                return spec
        return None


class _Loader:
    """Makes the stand-in of an old path, or loads a module and offers the names that it lost.

    `source` is the loader of today's file.
    """

    def __init__(self, source: Any) -> None:
        self._source = source

    def create_module(self, spec: ModuleSpec) -> ModuleType | None:
        return _StandIn(spec.name) if find_moved_module(spec.name) else None

    def exec_module(self, module: ModuleType) -> None:
        if not isinstance(module, _StandIn):
            self._source.exec_module(module)
            _offer_lost_names(module)

    def get_code(self, name: str) -> CodeType:
        """Return the code that `python -m name` runs: a command of `tmesh`, or today's module."""
        if name in SCRIPTS:
            program = f"import tmesh_legacy.first_release.flags as f; f.run_script({name!r})"
        elif new := find_moved_module(name):
            program = f"import runpy; runpy.run_module({new!r}, run_name='__main__')"
        else:
            return self._source.get_code(name)
        return compile(program, name, "exec")

    def get_resource_reader(self, name: str) -> Any:
        new = find_moved_module(name)
        source: Any = importlib.import_module(new).__loader__ if new else self._source
        return source.get_resource_reader(new or name)

    def __getattr__(self, name: str) -> Any:
        """Forward unknown attributes to the wrapped loader, for tracebacks."""
        return getattr(self._source, name)


class _StandIn(ModuleType):
    """A module at its old path. Reading or setting a name acts on the name's present place."""

    def __init__(self, name: str) -> None:
        super().__init__(name)
        vars(self)["__replaced__"] = collections.defaultdict(list)

    def __getattr__(self, name: str) -> Any:
        path = self.__name__
        if _has_row(path, name):
            return _fetch_lost(path, name)
        if name == "__all__":
            return _list_names(path, self._import_present())
        if name.startswith("__"):  # tools probe these on every module, even during an import
            raise AttributeError(f"module {path!r} has no attribute {name!r}")
        present = self._import_present()
        value = getattr(present, name, present)
        # The old package's submodule of this name may have moved elsewhere than the package.
        if isinstance(value, ModuleType) and (value is present or _has_submodule(self, name)):
            return _fetch_lost(path, name)
        return value

    def __setattr__(self, name: str, value: Any) -> None:
        if name.startswith("__"):
            super().__setattr__(name, value)
        elif not isinstance(value, _StandIn):  # `import` binds submodules, over equal names too
            place = _locate(self.__name__, name)
            if hasattr(*place):
                self.__replaced__[name].append(getattr(*place))
            setattr(*place, value)

    def __delattr__(self, name: str) -> None:
        """Undo the last assignment, which is how `mock.patch` restores a forwarded name."""
        if replaced := self.__replaced__[name]:
            setattr(*_locate(self.__name__, name), replaced.pop())
        else:
            delattr(*_locate(self.__name__, name))

    def __dir__(self) -> list[str]:
        return sorted({*self.__all__, *dir(self._import_present())})

    def _import_present(self) -> ModuleType:
        return importlib.import_module(str(find_moved_module(self.__name__)))


def _locate(path: str, name: str) -> tuple[ModuleType, str]:
    """Import today's module of an old name, and return it with today's name."""
    module, name = find_moved_name(path, name)
    return importlib.import_module(module), name


def _has_submodule(package: ModuleType, name: str) -> bool:
    path = f"{package.__name__}.{name}"
    return "__path__" in vars(package) and importlib.util.find_spec(path) is not None


def _fetch_lost(path: str, name: str) -> Any:
    """Return a name or a submodule that the module `path` had in an earlier release."""
    old = f"{path}.{name}"
    if _has_row(path, name):
        return getattr(*_locate(path, name))
    if (new := find_moved_module(old)) and _has_submodule(sys.modules[path], name):
        module = importlib.import_module(old)
        is_plain = _WATCHED.isdisjoint(_follow_moves(old)[:-1]) and "__path__" not in vars(module)
        return importlib.import_module(new) if is_plain else module
    if path == "tmesh.cli" and _has_submodule(sys.modules[path], name):
        return importlib.import_module(old)  # up to 0.12.0, that package loaded all its commands
    raise AttributeError(f"module {path!r} has no attribute {name!r}")


def _list_names(path: str, module: ModuleType) -> list[str]:
    """List the names that `from path import *` gives: those of `module`, and the lost ones."""
    names = vars(module).get("__all__") or [name for name in vars(module) if name[0] != "_"]
    prefixes = tuple(f"{each}:" for each in _follow_moves(path))
    lost = (old.partition(":")[2] for old in MOVED if old.startswith(prefixes))
    return list(dict.fromkeys([*names, *lost]))


def _offer_lost_names(module: ModuleType) -> None:
    path, names = module.__name__, vars(module)
    get_lazy = names.get("__getattr__")

    def get_missing(name: str) -> Any:
        if get_lazy and name in names["__all__"] and not _has_row(path, name):
            return get_lazy(name)
        return _list_names(path, module) if name == "__all__" else _fetch_lost(path, name)

    names["__getattr__"] = get_missing
    if "__all__" in names:
        names["__all__"] = _list_names(path, module)
    # Importing the old module `numbers.multiply` would bind it in place of the function of that
    # name. Python binds no module that is loaded already.
    for name in names.get("__all__", ()):
        if (old := f"{path}.{name}") in MOVED:
            spec = ModuleSpec(old, _Loader(None))  # type: ignore[arg-type]
            sys.modules[old] = importlib.util.module_from_spec(spec)
