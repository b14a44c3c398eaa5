"""The ledger's calls over the control socket, with their replies as JSON.

The commands `pay` and `balance` need no more, so this module must load nothing heavy.
"""

import contextlib
import math
import secrets
from collections.abc import Callable, Generator, Iterator, Mapping
from functools import partial
from pathlib import Path
from typing import Any, Literal

from tmesh.node.connection import stream_replies
from tmesh.node.ledger.keys import KeyName, find_key
from tmesh.node.member_names import MemberNames
from tmesh.payments.refusals import MayStillCommit
from tmesh.support.errors import InvalidInput, LinkError, TMeshError

#: The seconds beyond a call's timeout in which the node can still say why it is late.
_GRACE = 2.0

_MAX_ID_LENGTH = 200

#: The commands print this many bytes of a transfer's id. They suffice to find its receipt.
SHORT_ID_BYTES = 8

Replies = Generator[dict[str, Any]]

#: Sends a command and its arguments to the node, and yields the replies. It also takes the seconds
#: to wait for each reply, and a function to call once the node has the command.
Connector = Callable[[str, Any, float | None, Callable[[], None]], Replies]


class LedgerRequests:
    """Calls the ledger of the node in a folder. docs/socket.md describes the replies.

    A call waits for `timeout` seconds, unless it has its own. It names members by their keys, since
    it is repeated after a change of members, which can renumber the agents.
    """

    def __init__(
        self, folder: Path, timeout: float | None = None, connect: Connector | None = None
    ) -> None:
        self._folder = folder
        self._timeout = timeout
        self._connect = self._connect_to_socket if connect is None else connect

    def send_order(
        self,
        call: Literal["issue", "pay", "pay_many"],
        *,
        id: str | None,
        timeout: float | None,
        **arguments: Any,
    ) -> dict[str, Any]:
        """Make a call of the wallet with the arguments of `Ledger`, and return the commit."""
        arguments = self._name_keys(arguments) | {"id": choose_id(id)}
        return self.transfer(call, arguments, timeout)

    def list_owned(
        self,
        call: Literal["balance", "coins"],
        owner: KeyName | None,
        asset: str | None = None,
        issuer: KeyName | None = None,
    ) -> dict[str, Any]:
        """Return the reply with the holdings or the coins of the node, or of another `owner`."""
        arguments = {"owner": owner, "asset": asset, "issuer": issuer}
        given = {key: field for key, field in arguments.items() if field is not None}
        return self.ask("ledger", {call: self._name_keys(given)})

    def look_up(self, call_id: str) -> dict[str, Any] | None:
        """Return the commit of a call, or None if it cannot commit. Raises `MayStillCommit`."""
        reply = self.ask("ledger", {"lookup": {"id": check_id(call_id)}})
        return None if reply["receipt"] is None else reply

    def watch(self) -> Iterator[dict[str, Any]]:
        """Yield each verdict from this call on. An error comes only with the first read."""
        connect = partial(self._connect, "ledger", {"watch": {"ready": True}}, self._timeout)
        replies = connect(lambda: None)
        try:
            next(replies)
        except TMeshError, TimeoutError:  # the node may run by the first read
            replies = connect(lambda: None)
        return _skip_ready(replies)

    def follow_history(self, after: str) -> Iterator[dict[str, Any]]:
        """Yield each row after a cursor, also across the restart for a change of members."""
        arguments = {"after": after}
        replies = self._connect("ledger", {"watch": arguments}, self._timeout, lambda: None)
        with contextlib.closing(replies):
            for row in replies:
                arguments["after"] = row["cursor"]
                yield row

    def ask(self, command: str, arguments: Mapping[str, object]) -> dict[str, Any]:
        """Return the reply to any command that moves no coins."""
        replies = self._connect(command, arguments, self._timeout, lambda: None)
        with contextlib.closing(replies):
            return next(replies)

    def transfer(
        self, call: str, arguments: Mapping[str, Any], timeout: float | None
    ) -> dict[str, Any]:
        """Return the commit of a call. Raises `MayStillCommit` if the node has it, but is lost."""
        seconds = self._timeout if timeout is None else _check_timeout(timeout)
        patience = None if seconds is None else seconds + _GRACE
        request = {call: {**arguments, "timeout": seconds}}
        sent: list[bool] = []
        try:
            replies = self._connect("ledger", request, patience, lambda: sent.append(True))
            with contextlib.closing(replies):
                return next(replies)
        except MayStillCommit:
            raise
        except (LinkError, TimeoutError) as error:
            if not sent:
                raise
            reason = str(error) if isinstance(error, LinkError) else "the node does not answer"
            raise MayStillCommit(reason, arguments.get("id")) from None

    def _connect_to_socket(
        self, command: str, arguments: Any, timeout: float | None, on_sent: Callable[[], None]
    ) -> Replies:
        return stream_replies(self._folder, {command: arguments}, timeout, lambda _: on_sent())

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
