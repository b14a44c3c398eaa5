"""Keys, signatures, encodings and set reconciliation: the bytes that both protocols share."""

from tmesh.consensus.wire.keys import KeySet, Signer

__all__ = ["KeySet", "Signer"]
