"""Restores the removed method `CoreConfig.has`."""

from typing import Any

from tmesh.core.config import CoreConfig
from tmesh.legacy.first_release.patches.tools import add_method


@add_method(CoreConfig, "read `lanes`, `cordics` and `eigenvectors`")
def has(self: CoreConfig, operation: Any) -> bool:
    """Tell whether the core can execute an `Opcode`."""
    if operation.name.startswith("EIGENVECTORS") and not self.eigenvectors:
        return False
    return bool(self.cordics if operation.name.startswith("EIGEN") else self.lanes)
