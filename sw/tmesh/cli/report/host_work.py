"""Tells a user how much of a fusion ran on the host, and not on the chosen device."""

import contextlib
import logging
from collections.abc import Collection, Iterator, Sequence
from typing import TYPE_CHECKING

from tmesh.cli.report.plurals import format_count

if TYPE_CHECKING:
    from tmesh.fusion import Fused

#: What each cause of a fallback says of the device. Only the first that applies is told.
_CAUSES = {
    "mismatch": "has given a wrong result",
    "unsupported": "lacks the unit",
    "capacity": "is too small for this swarm",
    "eigenvalues": "has no eigensolver",
}


def describe_searches(searches: int, fusions: int) -> tuple[str, str, str]:
    """Return the summary's row on the search for frames, which no count of operations has."""
    share = f"of {format_count(fusions, 'fusion')} needed a search for frames"
    return "on the host", f"{searches:,}", share


@contextlib.contextmanager
def mute_fallbacks() -> Iterator[None]:
    """Keep Python from printing the logger's notice, for a command that prints `note_host`."""
    notices, handler = logging.getLogger("tmesh.fallback"), logging.NullHandler()
    notices.addHandler(handler)
    try:
        yield
    finally:
        notices.removeHandler(handler)


def note_host(
    results: Sequence["Fused"], device_name: str, fallbacks: Collection[str] = ()
) -> Iterator[str]:
    """Yield one line if `model` computed any operations of `results`."""
    if on_host := sum(sum(fused.host_operations.values()) for fused in results):
        total = sum(sum(fused.operations.values()) for fused in results)
        causes = {*fallbacks, *(fused.fallback for fused in results)}
        cause = next((f", which {text}" for key, text in _CAUSES.items() if key in causes), "")
        share = f"{on_host:,} of {total:,} operations"
        yield f"model computed {share} in place of {device_name}{cause}"
