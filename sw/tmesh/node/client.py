"""A blocking client of a running node, for other processes and for programs without asyncio."""

import contextlib
import json
import logging
import socket
import time
from collections.abc import Callable, Generator, Iterator
from functools import partial
from pathlib import Path
from typing import Any, Literal

from tmesh.consensus.finality import Certificate
from tmesh.consensus.sections import Provisional
from tmesh.consensus.streams import StreamName
from tmesh.consensus.teams.glued_frames import GluedFrames
from tmesh.consensus.teams.rounds import RESOURCE, check_links
from tmesh.fusion import Frames
from tmesh.fusion.kinds import Evidence
from tmesh.fusion.plain import describe_evidence
from tmesh.fusion.rays import DEFAULT_TOLERANCE_DEGREES, check_tolerance
from tmesh.node import commands
from tmesh.node.connection import RESTART_SECONDS, RETRY_SECONDS, describe_command, stream_replies
from tmesh.node.inquiry import Inquiry
from tmesh.node.ledger.client import LedgerClient
from tmesh.node.ledger.terms import Terms
from tmesh.node.replies import parse_certificate, parse_provisional
from tmesh.node.storage.beliefs import describe_limits, uses_agent_numbers
from tmesh.node.streams.client import ClientStream
from tmesh.node.streams.recording import Recorder
from tmesh.node.streams.ticks import check_max_age
from tmesh.node.team_frames import TeamFrames
from tmesh.support import checks
from tmesh.support.errors import LinkError

log = logging.getLogger("tmesh.node")

#: Seconds that `amend` waits for one status, which a stopping node may never send.
STATUS_SECONDS = 1.0


class Client:
    """A blocking client of the node that runs in a folder::

        certificate = tmesh.Client("robot").decide("landing pad 3", {"east": 0.7, "west": 0.3})

    The methods mirror those of `tmesh.Node`. If the node restarts for a change of members, a
    pending call is sent again, unless its evidence is a trail or sightings, or refers to frames. A
    call raises `LinkError` if no node runs in the folder or the node stops, and `InvalidInput` if
    the node rejects the call.

    `timeout` is the most seconds that a call waits for a reply, by default for ever. After a
    ``TimeoutError``, the node continues the decision. A stream waits two periods longer for a tick.
    """

    def __init__(self, folder: str | Path, timeout: float | None = None) -> None:
        self.folder, self._timeout = Path(folder), timeout
        self._terms = Terms()

    @property
    def ledger(self) -> LedgerClient:
        """The swarm's ledger: `issue`, `pay`, `balance`, `history` and further calls."""
        return LedgerClient(self, self._timeout, self._terms)

    def status(self) -> dict[str, Any]:
        """Return the node's peers, its open and final decisions, and its counters."""
        return self._call(commands.StatusCommand())

    def believe(
        self,
        resource: str,
        evidence: Evidence | None,
        *,
        max_age: float | None = None,
        numbers: range | None = None,
    ) -> None:
        """Store default evidence for `resource`.

        The node submits it whenever another member opens a slot of that resource. If `evidence` is
        None, the node abstains at once in each such slot. The belief ends after `max_age` seconds
        or at a restart before that, and covers only `numbers`.
        """
        limits = describe_limits(max_age, numbers)
        self._call(commands.BelieveCommand(resource, describe_evidence(evidence), **limits))

    def forget(self, resource: str) -> None:
        """Delete the default evidence that `believe` stored for a resource."""
        self._call(commands.ForgetCommand(resource))

    def decide(
        self,
        resource: str,
        evidence: Evidence | None,
        number: int | Literal["next"] = 0,
        *,
        timeout: float | None = None,
    ) -> Certificate:
        """Submit this robot's evidence for a slot, and wait for the certificate of the result.

        `resource` and `number` identify the slot; "next" takes the next unspent number. If
        `evidence` is None, the robot abstains. `timeout` replaces the client's for this call.
        """
        caller = (
            self if timeout is None else Client(self.folder, checks.positive("timeout", timeout))
        )
        number = number if number == "next" else _check_number(number)
        reply = caller._call(commands.DecideCommand(resource, describe_evidence(evidence), number))
        return parse_certificate(reply, evidence)

    def certify_frames(
        self,
        evidence: Frames | None,
        number: int = 0,
        *,
        resource: str = RESOURCE,
        timeout: float | None = None,
    ) -> TeamFrames:
        """Report this robot's links to all its teams, as `tmesh.Node.certify_frames` does.

        After `timeout` seconds, or else the client's, it returns the teams that have certified.
        """
        check_links(evidence)
        seconds = self._timeout if timeout is None else checks.positive("timeout", timeout)
        caller = Client(self.folder, None if seconds is None else seconds + RESTART_SECONDS)
        links = describe_evidence(evidence)
        command = commands.CertifyFramesCommand(links, _check_number(number), resource, seconds)
        return TeamFrames.from_dict(caller._call(command))

    def glue(
        self,
        number: int = 0,
        *,
        resource: str = RESOURCE,
        tolerance_degrees: float = DEFAULT_TOLERANCE_DEGREES,
        resilience: int = 0,
    ) -> GluedFrames:
        """Glue all certificates of a round that the node holds by now; see `tmesh.glue`."""
        limits = check_tolerance(tolerance_degrees), checks.integer("resilience", resilience)
        reply = self._call(commands.GlueCommand(_check_number(number), resource, *limits))
        return GluedFrames.from_dict(reply)

    def final(self, resource: str, number: int = 0) -> Certificate:
        """Wait for a slot's certificate. The call submits neither evidence nor an abstention."""
        return parse_certificate(self._call(commands.FinalCommand(resource, _check_number(number))))

    def provisional(self, resource: str, number: int = 0) -> Provisional | Certificate:
        """Return a slot's provisional value: the fusion of the evidence that the node has so far.

        If the slot is already final, return its certificate instead.
        """
        reply = self._call(commands.ProvisionalCommand(resource, _check_number(number)))
        return parse_certificate(reply) if reply["final"] else parse_provisional(reply)

    def stream(
        self,
        resource: str,
        hertz: float,
        *,
        max_age: float | None = None,
        record: str | Path | None = None,
        record_bytes: int | None = None,
    ) -> ClientStream:
        """Start a stream, as `tmesh.Node.stream` does. It goes on across a change of members."""
        name = StreamName.of(resource, hertz)
        command = commands.TrackCommand(
            resource, float(hertz), max_age := check_max_age(name, max_age)
        )
        recorder = None if record is None else Recorder(record, record_bytes)
        return ClientStream(name, partial(self._stream, command), recorder, max_age)

    def questions(self) -> Iterator[Inquiry]:
        """Yield each slot that another member opens while the node has no evidence for it."""
        for reply in self._stream(commands.QuestionsCommand()):
            yield Inquiry(reply["resource"], reply["number"], reply["kind"], tuple(reply["labels"]))

    def answer(self, resource: str, evidence: Evidence | None, number: int = 0) -> bool:
        """Submit this robot's evidence for one slot, without waiting for the result.

        None abstains. Returns False if the node knows that it is too late; see `Node.answer`.
        """
        command = commands.AnswerCommand(
            resource, describe_evidence(evidence), _check_number(number)
        )
        return not self._call(command)["late"]

    def amend(self, swarm: str, *, warn: Callable[[str], object] | None = None) -> None:
        """Approve a change of the swarm's members, and wait until the swarm has decided on it.

        `swarm` is the text of the proposed swarm file, which lists the new members. Before the
        wait, `warn` gets each warning of `tmesh.Node.review`. By default, it logs them.
        """
        swarm = swarm.removeprefix("\N{BYTE ORDER MARK}")
        # The node approves only after its review, so a short timeout must not end that.
        patient = Client(self.folder, self._timeout and self._timeout + RESTART_SECONDS)
        connections: list[socket.socket] = []
        is_reviewed = False
        replies = patient._stream(commands.AmendCommand(swarm, warn_first=True), connections.append)
        try:
            while "successor" not in (reply := next(replies)):
                for warning in () if is_reviewed else reply["warnings"]:
                    (warn or log.warning)(warning)
                is_reviewed = True
                connections[-1].settimeout(self._timeout)
        except TimeoutError:
            if is_reviewed:
                raise
            raise LinkError(f"{self.folder}: the node is too busy to approve; try again") from None
        finally:
            replies.close()
        if json.loads(swarm).get("sections") and reply["value"] != "no":
            self._await_swarm(reply["successor"])

    def watch(self) -> Iterator[Certificate]:
        """Yield each certificate that the node obtains from now on."""
        yield from map(parse_certificate, self._stream(commands.WatchCommand()))

    def _await_swarm(self, swarm_id: str) -> None:
        """Wait until the node has restarted as part of the new swarm `swarm_id`.

        Gives up silently after `RESTART_SECONDS`.
        """
        deadline = time.monotonic() + RESTART_SECONDS
        impatient = Client(self.folder, STATUS_SECONDS)
        while time.monotonic() < deadline:
            with contextlib.suppress(LinkError, TimeoutError):
                if impatient.status()["swarm"] == swarm_id:
                    return
            time.sleep(RETRY_SECONDS)

    def _call(self, command: commands.Command) -> dict[str, Any]:
        with contextlib.closing(self._stream(command)) as replies:
            return next(replies)

    def _stream(
        self,
        command: commands.Command,
        on_connection: Callable[[socket.socket], None] = lambda connection: None,
    ) -> Generator[dict[str, Any]]:
        """Send a command to the node, pass the connection to a callback, and yield the replies.

        If the node restarts for a change of members, the command is sent again. But the change may
        renumber the agents. A restart therefore raises `LinkError` if the command's evidence refers
        to agents by number.
        """
        line = describe_command(command)
        may_repeat = not any(map(uses_agent_numbers, line.values()))
        return stream_replies(
            self.folder, line, self._timeout, on_connection, may_repeat=may_repeat
        )


def _check_number(number: int) -> int:
    return checks.integer("number", number)
