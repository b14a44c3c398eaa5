"""The note that tells a user how much of a fusion the chosen device left to the host."""

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from tmesh.fusion import Fused


def note_host(results: Sequence["Fused"], device_name: str) -> Iterator[str]:
    """Yield one line if `model` computed any operations of `results`."""
    if on_host := sum(sum(fused.host_operations.values()) for fused in results):
        total = sum(sum(fused.operations.values()) for fused in results)
        yield f"model computed {on_host:,} of {total:,} operations in place of {device_name}"
