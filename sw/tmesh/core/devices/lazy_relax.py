"""Loads RELAX, the unit of the application, only for a device that is asked to run it."""

import functools
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from tmesh_robots.relax.commands import RelaxCall, RelaxReply
    from tmesh_robots.relax.host import RelaxHost
    from tmesh_robots.relax.operands import CheckedCall


class LazyRelax:
    """Stands for the driver that `open_host` returns at the first call."""

    def __init__(self, open_host: Callable[[], "RelaxHost"], *, has_unit: bool = True) -> None:
        self._open_host = open_host
        self.has_unit = has_unit

    @functools.cached_property
    def _host(self) -> "RelaxHost":
        return self._open_host()

    def find_fallback(self, call: "RelaxCall") -> str | None:
        """Return the key of `Device.fallbacks` if the host computes `call` in the chip's place."""
        return self._host.find_fallback(call)

    def run_calls(self, calls: Sequence["CheckedCall"]) -> list["RelaxReply"]:
        """Return the results that each call asks for."""
        return self._host.run_calls(calls)
