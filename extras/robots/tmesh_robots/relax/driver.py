"""The driver of RELAX. It leaves to the host only the calls that the chip cannot run."""

from collections.abc import Callable, Sequence

from tmesh_robots.relax.client import RelaxClient
from tmesh_robots.relax.commands import RelaxCall, RelaxReply
from tmesh_robots.relax.host import RelaxHost
from tmesh_robots.relax.operands import CheckedCall, check_call


class RelaxDriver(RelaxHost):
    """Sends the calls that fit through `client`, and tells `count_fallback` why others do not."""

    def __init__(self, client: RelaxClient | None, count_fallback: Callable[[str], None]) -> None:
        super().__init__()
        self._client, self._count_fallback = client, count_fallback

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
