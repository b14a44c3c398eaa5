"""Names that a module imports only at their first use.

Such a module lists each name twice: as an import under ``if TYPE_CHECKING:`` for type checkers, and
in a table for `load_on_demand`. tests/test_imports.py checks that both lists agree.
"""

import importlib
import sys
from collections.abc import Callable, Mapping
from typing import Any


def load_on_demand(
    module: str, table: Mapping[str, str]
) -> tuple[Callable[[str], Any], Callable[[], list[str]]]:
    """Return `__getattr__` and `__dir__` (PEP 562) for `module`, which add the names in `table`.

    The table maps each source module to its names, separated by spaces.
    """
    sources = {name: source for source, names in table.items() for name in names.split()}

    def load_name(name: str) -> Any:
        if name not in sources:
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        return getattr(importlib.import_module(sources[name]), name)

    return load_name, lambda: sorted({*vars(sys.modules[module]), *sources})
