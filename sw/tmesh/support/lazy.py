"""Names that a module imports only at their first use.

Such a module lists each name twice: as an import under ``if TYPE_CHECKING:`` for type checkers, and
in a table for `load_on_demand`. tests/test_imports.py checks that both lists agree.
"""

import importlib
from collections.abc import Callable, Mapping
from typing import Any


def load_on_demand(module: str, table: Mapping[str, str]) -> Callable[[str], Any]:
    """Return a `__getattr__` (PEP 562) for `module`, which imports the names in `table`.

    The table maps each source module to its names, separated by spaces. ``alias=name`` offers a
    name under an alias.
    """
    sources = {}
    for source, members in table.items():
        for member in members.split():
            alias, _, name = member.partition("=")
            sources[alias] = source, name or alias

    def load_name(alias: str) -> Any:
        if alias not in sources:
            raise AttributeError(f"module {module!r} has no attribute {alias!r}")
        source, name = sources[alias]
        return getattr(importlib.import_module(source), name)

    return load_name
