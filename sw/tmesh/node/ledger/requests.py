"""The ledger's calls over the control socket, with their replies as JSON.

The commands `pay` and `balance` need no more, so this module must load nothing heavy.
"""

import contextlib
import math
import secrets
from collections.abc import Generator, Iterator, Mapping
from pathlib import Path
from typing import Any

from tmesh.node.connection import describe_command, stream_replies
from tmesh.node.ledger.commands import LedgerCall, Order, PadCall, SubmitCall, WatchCall
from tmesh.node.ledger.keys import find_key
from tmesh.node.member_names import MemberNames
from tmesh.payments.refusals import MayStillCommit
from tmesh.support.errors import InvalidInput, LinkError, TMeshError

#: The seconds beyond a call's timeout in which the node can still say why it is late.
_GRACE = 2.0

_MAX_ID_LENGTH = 200

#: The commands print this many bytes of a transfer's id. They suffice to find its receipt.
SHORT_ID_BYTES = 8

Replies = Generator[dict[str, Any]]


class LedgerRequests:
    """Calls the ledger of the node in a folder. docs/socket.md describes the replies.

    A call waits for `timeout` seconds, unless it has its own. It names members by their keys, since
    it is repeated after a change of members, which can renumber the agents.
    """

    def __init__(self, folder: Path, timeout: float | None = None) -> None:
        self._folder = folder
        self._timeout = timeout

    def ask(self, call: LedgerCall) -> dict[str, Any]:
        """Return the reply to a call that moves no coins."""
        replies = stream_replies(self._folder, self._describe(call), self._timeout)
        with contextlib.closing(replies):
            return next(replies)

    def transfer(self, call: Order | SubmitCall | PadCall) -> dict[str, Any]:
        """Return the commit of a call. Raises `MayStillCommit` if the node has it, but is lost."""
        seconds = self._timeout if call.timeout is None else _check_timeout(call.timeout)
        patience = None if seconds is None else seconds + _GRACE
        line = self._describe(call._replace(timeout=seconds))
        connections: list[object] = []
        try:
            replies = stream_replies(self._folder, line, patience, connections.append)
            with contextlib.closing(replies):
                return next(replies)
        except MayStillCommit:
            raise
        except (LinkError, TimeoutError) as error:
            if not connections:
                raise
            reason = str(error) if isinstance(error, LinkError) else "the node does not answer"
            raise MayStillCommit(reason, getattr(call, "id", None)) from None

    def watch(self) -> Iterator[dict[str, Any]]:
        """Yield each verdict from this call on. An error comes only with the first read."""
        line = self._describe(WatchCall(ready=True))
        replies = stream_replies(self._folder, line, self._timeout)
        try:
            next(replies)
        except TMeshError, TimeoutError:  # the node may run by the first read
            replies = stream_replies(self._folder, line, self._timeout)
        return _skip_ready(replies)

    def follow_history(self, after: str) -> Iterator[dict[str, Any]]:
        """Yield each row after a cursor, also across the restart for a change of members."""
        line = self._describe(WatchCall(after))
        with contextlib.closing(stream_replies(self._folder, line, self._timeout)) as rows:
            for row in rows:
                line |= self._describe(WatchCall(row["cursor"]))
                yield row

    def _describe(self, call: LedgerCall) -> dict[str, Any]:
        return {"ledger": describe_command(call._replace(**self._name_keys(call._asdict())))}

    def _name_keys(self, arguments: Mapping[str, Any]) -> dict[str, Any]:
        """Return a call's arguments with a hexadecimal key in place of each name of one."""
        # The node verifies its swarm file, and checks each payee's key against it.
        members = MemberNames(self._folder, verifies=False)
        named = dict(arguments)
        for argument, field in arguments.items():
            if argument == "payees":
                named[argument] = [(find_key(argument, to, members).hex(), n) for to, n in field]
            elif argument == "owner" and field in (b"", ""):
                named[argument] = ""
            elif argument in ("to", "issuer", "owner") and field is not None:
                named[argument] = find_key(argument, field, members).hex()
        return named


def choose_id(call_id: str | None) -> str:
    """Return the id of a call: the given one, or else a new one."""
    return secrets.token_hex(12) if call_id is None else check_id(call_id)


def check_id(call_id: object) -> str:
    """Return the id of a call. Raises `InvalidInput` if it cannot be one."""
    if not isinstance(call_id, str) or not 0 < len(call_id) <= _MAX_ID_LENGTH:
        raise InvalidInput(f"id must be text of 1 to {_MAX_ID_LENGTH} characters")
    if not call_id.isprintable():
        raise InvalidInput(f"id: {call_id!a} has a character that cannot be printed")
    return call_id


def _skip_ready(replies: Replies) -> Replies:
    with contextlib.closing(replies):
        yield from (reply for reply in replies if "ready" not in reply)


def _check_timeout(timeout: float) -> float:
    if type(timeout) is float and 0 < timeout < math.inf:
        return timeout  # the general check would load NumPy
    from tmesh.support import checks

    return checks.positive("timeout", timeout)
