"""Runs checked calls of RELAX: on the host, or on the chip as far as they fit."""

from collections.abc import Callable, Sequence
from typing import Any

from tmesh.core.relax.client import RelaxClient
from tmesh.core.relax.commands import RelaxCall, RelaxReply
from tmesh.core.relax.operands import CheckedCall, check_call


def run_tuned(*operands: Any, **options: Any) -> RelaxReply:
    """Run the tuned kernel, whose import loads a compiler."""
    from tmesh.core.relax.tuned.relax import relax

    return relax(*operands, **options)


class RelaxHost:
    """Runs each call by a `kernel`, which takes the operands of the golden model."""

    #: False if the host only stands in for a unit that the chip lacks.
    has_unit = True

    def __init__(self, kernel: Callable[..., RelaxReply] = run_tuned) -> None:
        self.kernel = kernel

    def find_fallback(self, call: RelaxCall) -> str | None:
        """Return the key of `Device.fallbacks` if the host computes `call` in the chip's place."""
        return None

    def run_calls(self, calls: Sequence[CheckedCall]) -> list[RelaxReply]:
        """Return the results that each call asks for."""
        return list(map(self._run_on_host, calls))

    def _run_on_host(self, call: CheckedCall) -> RelaxReply:
        return call.select_results(self.kernel(*call.operands))


class RelaxDriver(RelaxHost):
    """Sends the calls that fit through `client`, and tells `count_fallback` why others do not."""

    def __init__(self, client: RelaxClient | None, count_fallback: Callable[[str], None]) -> None:
        super().__init__()
        self._client, self._count_fallback = client, count_fallback
        self.has_unit = client is not None

    def find_fallback(self, call: RelaxCall) -> str | None:
        return self._find_obstacle(check_call(call))

    def run_calls(self, calls: Sequence[CheckedCall]) -> list[RelaxReply]:
        client, causes = self._client, list(map(self._find_obstacle, calls))
        fitting = [call for call, cause in zip(calls, causes, strict=True) if not cause]
        sent, replies = iter(client.run_calls(fitting) if client and fitting else ()), []
        for call, cause in zip(calls, causes, strict=True):
            if cause:
                self._count_fallback(cause)
            replies.append(self._run_on_host(call) if cause else self._accept(call, next(sent)))
        return replies

    def _find_obstacle(self, call: CheckedCall) -> str | None:
        return self._client.find_obstacle(call) if self._client else "unsupported"

    def _accept(self, call: CheckedCall, reply: RelaxReply) -> RelaxReply:
        """Return the reply to `call`, given the chip's."""
        return reply
