"""Names that load at their first use, while type checkers see ordinary imports."""

import functools
import importlib
import sys
from collections.abc import Callable
from typing import Any


def import_on_demand(module: str) -> Callable[[str], Any]:
    """Return a `__getattr__` (PEP 562) for the names that `module` imports for type checkers.

    Its block ``if TYPE_CHECKING:`` is thus the only list of these names.
    """

    def load_name(name: str) -> Any:
        if name.startswith("_") or not (source := _list_sources(module).get(name)):
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        return getattr(importlib.import_module(source[0]), source[1])

    return load_name


@functools.cache
def _list_sources(module: str) -> dict[str, tuple[str, str]]:
    import ast  # `import tmesh` stays fast without it

    loader: Any = sys.modules[module].__loader__
    statements = ast.parse(loader.get_source(module)).body
    block = next(each for each in statements if isinstance(each, ast.If))
    imports = (each for each in block.body if isinstance(each, ast.ImportFrom))
    return {
        alias.asname or alias.name: (str(each.module), alias.name)
        for each in imports
        for alias in each.names
    }
