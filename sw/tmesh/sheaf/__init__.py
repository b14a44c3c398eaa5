"""Sheaves on graphs of agents: whether local statements fit one whole, and which ones do not.

`cocycle` and `cycles` check links that carry rotations, in integers; a collapse of frames uses
them. `CellularSheaf` measures the disagreement of vectors in floating point. It needs SciPy, and is
therefore imported on first use.
"""

import importlib
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from tmesh.sheaf.cellular import CellularSheaf
    from tmesh.sheaf.incidence import Incidence

__all__ = ["CellularSheaf", "Incidence"]

_MODULES = {"CellularSheaf": "cellular", "Incidence": "incidence"}


def __getattr__(name: str) -> object:
    """Import a public name (PEP 562)."""
    if name not in _MODULES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(importlib.import_module(f"{__name__}.{_MODULES[name]}"), name)
