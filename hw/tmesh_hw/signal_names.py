"""Makes Amaranth name each of T-MESH's signals after its variable.

Amaranth 0.5 finds that name in the caller's bytecode, but misses it where Python has fused two
instructions into one. Names are part of an exported circuit, and of its module's default name, so
they must not depend on that optimisation.
"""

import sys
from opcode import opname
from types import CodeType
from typing import Any

from amaranth import tracer

#: Amaranth's names for a signal without a variable. A few signals of routed boards have them.
UNNAMED, UNNAMED_COPY = "$signal", "$like"

_get_var_name = tracer.get_var_name

#: The fused instructions whose first half stores a local variable.
_FUSED_STORES = "STORE_FAST_STORE_FAST", "STORE_FAST_LOAD_FAST"

#: The instructions between a call and its store that Amaranth passes, and their fused forms.
_PASSED = frozenset(
    (
        *("CACHE", "COPY", "BUILD_LIST", "LOAD_GLOBAL", "LOAD_ATTR", "LOAD_DEREF", "LOAD_FAST"),
        *("LOAD_FAST_BORROW", "LOAD_FAST_LOAD_FAST", "LOAD_FAST_BORROW_LOAD_FAST_BORROW"),
    )
)


def mend_tracer() -> None:
    """Replace Amaranth's search for names. The names in users' own code stay as they are."""
    tracer.get_var_name = _find_name


def _find_name(depth: int = 2, **default: Any) -> Any:
    frame = sys._getframe(depth)
    is_ours = frame.f_globals.get("__name__", "").startswith("tmesh_")
    name = _read_fused_store(frame.f_code, frame.f_lasti) if is_ours else None
    return name or _get_var_name(depth + 1, **default)


def _read_fused_store(code: CodeType, call: int) -> str | None:
    """Return the variable in which a fused instruction stores the result of a `call`, if any."""
    words = code.co_code
    after = next(n for n in range(call + 2, len(words), 2) if opname[words[n]] not in _PASSED)
    if opname[words[after]] not in _FUSED_STORES:
        return None
    return code.co_varnames[words[after + 1] >> 4]
