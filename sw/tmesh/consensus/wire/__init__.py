"""Keys, signatures, encodings and set reconciliation: the protocol's bytes."""

from typing import TYPE_CHECKING

from tmesh.support.lazy import load_on_demand

if TYPE_CHECKING:
    from tmesh.consensus.wire.keys import KeySet, Signer
else:
    _SOURCES = {"tmesh.consensus.wire.keys": "KeySet Signer"}
    __getattr__, __dir__ = load_on_demand(__name__, _SOURCES)

__all__ = ["KeySet", "Signer"]
