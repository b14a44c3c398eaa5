"""Runs checked calls of RELAX on the host: by the golden model, or by the tuned kernel."""

from collections.abc import Callable, Sequence
from typing import Any

from tmesh_robots.relax.commands import RelaxCall, RelaxReply
from tmesh_robots.relax.operands import CheckedCall


def run_tuned(*operands: Any, **options: Any) -> RelaxReply:
    """Run the tuned kernel, whose import loads a compiler."""
    from tmesh_robots.relax.tuned.relax import relax

    return relax(*operands, **options)


class RelaxHost:
    """Runs each call by a `kernel`, which takes the operands of the golden model."""

    def __init__(self, kernel: Callable[..., RelaxReply] = run_tuned) -> None:
        self.kernel = kernel

    def find_fallback(self, call: RelaxCall) -> str | None:
        """Return the cause if the host computes `call` in the chip's place."""
        return None

    def run_calls(self, calls: Sequence[CheckedCall]) -> list[RelaxReply]:
        """Return the results that each call asks for."""
        return list(map(self._run_on_host, calls))

    def _run_on_host(self, call: CheckedCall) -> RelaxReply:
        return call.select_results(self.kernel(*call.operands))
