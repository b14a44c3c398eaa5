"""Regular work of a node beside its agent: it stores certificates, forgets final decisions, and
gets what it missed."""

import asyncio
import itertools

from tmesh.errors import FileError, InvalidInput
from tmesh.finality import Certificate
from tmesh.node.archive import Archive
from tmesh.node.catch_up import CatchUp, concerns
from tmesh.node.host import Host
from tmesh.node.members import SUCCESSION
from tmesh.node.transport import Messenger

#: Seconds between two rounds of upkeep. In each, the node asks one other for missing certificates.
PERIOD = 1.0


class Upkeep:
    """Works for an agent's `host` from `start` to `stop`."""

    def __init__(self, host: Host, archive: Archive) -> None:
        self._host, self._archive = host, archive
        self._catch_up = CatchUp(archive, self._adopt)
        self._final = list[bytes]()

    def start(self, transport: Messenger) -> None:
        """Begin."""
        self._transport, self._turn = transport, itertools.cycle(transport.exchange.peers.values())
        self._work()

    def stop(self) -> None:
        """End."""
        self._timer.cancel()

    def read(self, sender: int, message: bytes) -> None:
        """Act on a message, or hand it to the agent."""
        if not concerns(message):
            self._host.read(sender, message)
            return
        try:
            for answer in self._catch_up.receive(message):
                self._transport.send(sender, answer)
        except InvalidInput:
            self._host.agent.refuse()
        except FileError as error:
            self._host.stop(error)

    def _work(self) -> None:
        self._timer = asyncio.get_running_loop().call_later(PERIOD, self._work)
        # Others may need what the agent has of a decision for a moment after its end.
        self._final = [one for one in self._final if not self._host.forget(one)]
        try:
            self._final += filter(self._forgettable, self._archive.write())
            self._ask()
        except FileError as error:
            self._host.stop(error)

    def _forgettable(self, decision: bytes) -> bool:
        """Whether no later step needs the agent's part in it."""
        return not self._archive[decision].decision.resource.startswith(SUCCESSION.encode())

    def _ask(self) -> None:
        """Compare certificates with a node that was away, or with the next one in turn."""
        peers = self._transport.exchange.peers
        if peers:
            back = (one for one in peers.values() if one.returned)
            peer = next(back, None) or next(self._turn)
            peer.returned = False
            if peer.session.ready:
                self._transport.send(peer.number, self._catch_up.open())

    def _adopt(self, certificate: Certificate) -> None:
        try:
            self._host.act(self._host.agent.settle(certificate))
        except InvalidInput:  # the other certificates of its message may be valid
            self._host.agent.refuse()
