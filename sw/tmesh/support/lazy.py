"""Names that load at their first use, while type checkers see ordinary imports."""

import dis
import functools
import importlib
import itertools
import sys
from collections.abc import Callable
from types import CodeType
from typing import Any


def import_on_demand(module: str) -> Callable[[str], Any]:
    """Return a `__getattr__` (PEP 562) for the names that `module` imports for type checkers.

    Call it from that module's top level. Its block ``if TYPE_CHECKING:`` is thus the only list of
    these names. The list is read from the bytecode, since an installation may lack the source.
    """
    list_sources = functools.cache(functools.partial(_list_imports, sys._getframe(1).f_code))

    def load_name(name: str) -> Any:
        if name.startswith("_") or name not in list_sources():
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        source, original = list_sources()[name]
        return getattr(importlib.import_module(source), original)

    return load_name


def _list_imports(code: CodeType) -> dict[str, tuple[str, str]]:
    """Map the `name` of each ``from source import original as name`` to the other two."""
    steps = (step for step in dis.get_instructions(code) if step.opcode in dis.hasname)
    imports, source = {}, ""
    for step, store in itertools.pairwise(steps):
        if step.opname == "IMPORT_NAME":
            source = step.argval
        elif step.opname == "IMPORT_FROM":
            imports[store.argval] = source, step.argval
    return imports
