"""Keys, signatures, encodings and set reconciliation: the bytes that both protocols share."""

from typing import TYPE_CHECKING

from tmesh.support.lazy import import_on_demand

if TYPE_CHECKING:
    from tmesh.consensus.wire.keys import KeySet, Signer
else:
    __getattr__ = import_on_demand(__name__)

__all__ = ["KeySet", "Signer"]


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})
