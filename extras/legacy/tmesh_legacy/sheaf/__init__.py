"""Consistency checks on a graph of agents: do their reports fit together, and which do not?

The modules `cocycle` and `cycles` check the relative rotations that agents report for their links,
in integers. The fusion of frames uses them. `CellularSheaf` measures the disagreement of vectors in
floating point. It needs SciPy, and is therefore imported on first use.
"""

import importlib
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from tmesh_legacy.sheaf.cellular import CellularSheaf
    from tmesh_legacy.sheaf.incidence import Incidence

__all__ = ["CellularSheaf", "Incidence"]

_MODULES = {"CellularSheaf": "cellular", "Incidence": "incidence"}


def __getattr__(name: str) -> object:
    """Import `CellularSheaf` or `Incidence` on first use, so that SciPy loads only if needed."""
    if name not in _MODULES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(importlib.import_module(f"{__name__}.{_MODULES[name]}"), name)
