"""The parsers of streams raise only `InvalidInput`, and no message makes an agent raise."""

import io
from collections.abc import Callable

import pytest

from tests.sw.consensus.streams.harness import WHERE, Swarm
from tmesh.consensus.sections.items import Form
from tmesh.consensus.streams import TickCertificate
from tmesh.consensus.streams.items import Opening
from tmesh.consensus.streams.message import TickMessage
from tmesh.node.streams.recording import read_certificates
from tmesh.simulation.adversaries.stream_liars import STREAM_LIARS
from tmesh.support.errors import InvalidInput

from .driver import fuzz

#: The liar is the first proposer of the second tick.
LIAR, VICTIM, TICK = 2, 1, 2


class Tapped(Swarm):
    def deliver(self, source: int, target: int, message: bytes) -> None:
        if TickMessage.decode(message).tick == TICK:
            MESSAGES.add(message)
        super().deliver(source, target, message)


MESSAGES: set[bytes] = set()
RUN = Tapped(4, liars={LIAR: STREAM_LIARS["equivocate"]}).launch().run(0.35)
CERTIFICATE = RUN.list_certificates(VICTIM)[0].encoded
REQUEST = b"\2" + WHERE.id + (1).to_bytes(8)
ITEMS = sorted({item for message in MESSAGES for item in TickMessage.decode(message).items})


def deliver_message(message: bytes) -> None:
    """Give a message to an agent that only relays, and to one before and within the tick."""
    swarm = Swarm(4).launch([0, 1, 3])
    swarm.boot(LIAR)
    for time in (0.15, 0.22):
        swarm.run_until(time)
        swarm.deliver(LIAR, VICTIM, message)
        swarm.deliver(VICTIM, LIAR, message)
    swarm.run_until(0.26)


def deliver_checkpoint(message: bytes) -> None:
    """Give a message to an agent that has just asked its sender for a checkpoint."""
    swarm, body = Swarm(4), Opening(0, 0, b"", checkpoint=1).encode()
    swarm.boot(VICTIM)
    item = WHERE.sign_item(swarm.computers[LIAR].signer, TICK, Form.OPENING, body)
    swarm.send_items(LIAR, VICTIM, TICK, [item])
    swarm.deliver(LIAR, VICTIM, message)


def make_signed_delivery(form: Form) -> tuple[list[bytes], Callable[[bytes], None]]:
    def deliver_body(body: bytes) -> None:
        item = WHERE.sign_item(RUN.computers[LIAR].signer, TICK, form, body)
        deliver_message(TickMessage(WHERE, TICK, items=(item,)).encode())

    return [item.body for item in ITEMS if item.form == form], deliver_body


PARSERS = {
    "message": (sorted(MESSAGES), TickMessage.decode),
    "certificate": ([CERTIFICATE], lambda data: TickCertificate.decode(data).verify([RUN.genesis])),
    "recording": (
        [CERTIFICATE, 2 * (CERTIFICATE.hex().encode() + b"\n")],
        lambda data: list(read_certificates(io.BufferedReader(io.BytesIO(data)))),
    ),
}
DELIVERIES = {
    "agent": (sorted(MESSAGES), deliver_message),
    "checkpoint": ([REQUEST, REQUEST + CERTIFICATE], deliver_checkpoint),
    "signed opening": make_signed_delivery(Form.OPENING),
    "signed proposal": make_signed_delivery(Form.PROPOSAL),
    "signed attestation": make_signed_delivery(Form.ATTEST),
}


@pytest.mark.slow_cases(name=["signed opening", "signed proposal", "signed attestation"])
@pytest.mark.parametrize("name", PARSERS | DELIVERIES)
def test_hostile_bytes_raise_only_declared_errors(name: str) -> None:
    declared = [InvalidInput] if name in PARSERS else []
    fuzz(*(PARSERS | DELIVERIES)[name], declared)
