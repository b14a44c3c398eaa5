"""The bridge that carries evidence from ROS 2 to a running node, and results back.

Sensors publish far more often than a swarm decides. The bridge therefore keeps the newest message
in memory, and submits it only when a slot needs evidence. Calls that wait for the swarm run in
worker threads. These only queue their replies, so that the main thread alone changes any state.
"""

import contextlib
import json
import logging
import math
import queue
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NoReturn

from tmesh.consensus.finality import Certificate, ValueCertificate
from tmesh.fusion import Evidence
from tmesh.node.client import Client
from tmesh.node.inquiry import Inquiry
from tmesh.node.replies import describe_result
from tmesh.node.ros import messages
from tmesh.node.ros.dds import Participant, take_messages
from tmesh.node.ros.settings import BridgeSettings
from tmesh.node.ros.translator import MESSAGE_TYPES, Translator
from tmesh.support.errors import InvalidInput, LinkError

log = logging.getLogger("tmesh.ros")

#: Seconds between two checks of deadlines and signals while nothing arrives.
TICK = 0.1

#: Seconds between two warnings about one subject; a bad sensor would otherwise flood the log.
WARNING_INTERVAL = 5.0

#: The most requests, and the most questions of other members, that wait for one resource.
MAX_WAITING = 64

#: Keys of a result that describe one call, and so depend on the way by which it arrived.
_CALLER_KEYS = ("late", "stood", "warnings", "own_value")


class _Resource:
    """The four ROS 2 topics of a resource, and the state of its undecided slots."""

    def __init__(self, name: str, settings: BridgeSettings, dds: Participant) -> None:
        prefix, message_type = f"{settings.namespace}/{name}", MESSAGE_TYPES[settings.kinds[name]]
        self.name = name
        self.result_writer = dds.create_writer(f"{prefix}/result", message_type)
        self.certificate_writer = dds.create_writer(f"{prefix}/certificate", messages.String)
        self.evidence_reader = dds.create_reader(f"{prefix}/evidence", message_type, reliable=False)
        self.request_reader = dds.create_reader(f"{prefix}/decide", messages.UInt32)
        #: The newest valid evidence, and the monotonic time at which it expires.
        self.message: Any = None
        self.expiry = -math.inf
        #: Slot numbers that this robot requested, each with the time at which it will abstain.
        self.requests: dict[int, float] = {}
        #: The threads that wait for requested slots, by number.
        self.calls: dict[int, threading.Thread] = {}
        #: Slot numbers that other members opened.
        self.questions: list[int] = []
        #: Slot numbers whose certificate was published lately.
        self.published: list[int] = []


class Bridge:
    """Joins the node behind `client` to ROS 2. Raises `LinkError` if no node runs there."""

    def __init__(self, client: Client, settings: BridgeSettings, dds: Participant) -> None:
        status = client.status()
        self._client, self._settings, self._dds = client, settings, dds
        self._swarm_id = status["swarm"]
        self._translator = Translator(settings, status["agent"])
        self._tf_writer = dds.create_writer("/tf_static", messages.TFMessage)
        self._resources = {name: _Resource(name, settings, dds) for name in settings.kinds}
        self._transforms: dict[str, messages.TransformStamped] = {}
        self._events = queue.SimpleQueue[Certificate | Inquiry | Exception]()
        self._quiet_until: dict[str, float] = {}

    def run_forever(self) -> NoReturn:
        """Carry evidence to the node and results to ROS 2. Raises `LinkError` if the node stops."""
        self._start_call(self._client.watch)
        self._start_call(self._client.questions)
        for name, kind in self._settings.kinds.items():
            log.info("%s/%s: waiting for evidence (%s)", self._settings.namespace, name, kind)
        while True:
            self._dds.await_messages(TICK)
            while not self._events.empty():
                self._handle_event(self._events.get())
            for resource in self._resources.values():
                self._read_topics(resource)
                if resource.questions or resource.requests:
                    self._state_evidence(resource)

    # From ROS 2 to the node

    def _read_topics(self, resource: _Resource) -> None:
        deadline = time.monotonic() + self._settings.max_age
        # Requests come first, so that evidence which arrived before one is never missed.
        for request in take_messages(resource.request_reader):
            resource.calls = {n: call for n, call in resource.calls.items() if call.is_alive()}
            if len(resource.requests) + len(resource.calls) >= MAX_WAITING:
                self._log_warning(f"{resource.name}: request dropped", "too many slots are open")
            elif request.data not in resource.calls and request.data not in resource.published:
                resource.requests.setdefault(request.data, deadline)
        with self._log_refusal(f"{resource.name}: evidence dropped"):
            for message in take_messages(resource.evidence_reader):
                self._translator.read_evidence(resource.name, message)  # to report a fault at once
                resource.message, resource.expiry = message, deadline

    def _state_evidence(self, resource: _Resource) -> None:
        now, evidence = time.monotonic(), None
        if now < resource.expiry:
            self._check_members()
            with self._log_refusal(f"{resource.name}: evidence dropped"):
                # The frames may have changed since the message arrived.
                evidence = self._translator.read_evidence(resource.name, resource.message)
                for number in resource.questions:
                    if not self._client.answer(resource.name, evidence, number):
                        log.warning("%s #%d: the evidence came too late", resource.name, number)
                resource.questions.clear()
        for number, deadline in list(resource.requests.items()):
            if evidence is not None or now >= deadline:
                del resource.requests[number]
                resource.calls[number] = self._start_call(
                    self._decide_slot, resource.name, evidence, number
                )

    def _decide_slot(
        self, name: str, evidence: Evidence | None, number: int
    ) -> Iterator[Certificate]:
        if evidence is None:
            log.warning("%s #%d: no fresh evidence, so this robot abstains", name, number)
        try:
            certificate = self._client.decide(name, evidence, number)
        except InvalidInput as error:
            log.warning("%s #%d: request refused: %s", name, number, error)
            return
        if isinstance(certificate, ValueCertificate) and certificate.late:
            log.warning("%s #%d: the evidence came too late", name, number)
        yield certificate

    def _start_call(
        self, call: Callable[..., Iterable[Certificate | Inquiry]], *arguments: object
    ) -> threading.Thread:
        def queue_replies() -> None:
            try:
                for reply in call(*arguments):
                    self._events.put(reply)
                    self._dds.interrupt_wait()
            except Exception as error:  # the loop raises it
                self._events.put(error)

        thread = threading.Thread(target=queue_replies, daemon=True)
        thread.start()
        return thread

    # From the node to ROS 2

    def _handle_event(self, event: Certificate | Inquiry | Exception) -> None:
        if isinstance(event, Exception):
            raise event
        if isinstance(event, Inquiry):
            if resource := self._resources.get(event.resource):
                resource.questions = [*resource.questions, event.number][-MAX_WAITING:]
        elif resource := self._resources.get(event.slot.resource.decode(errors="replace")):
            self._check_members()
            self._publish_certificate(resource, event)

    def _publish_certificate(self, resource: _Resource, certificate: Certificate) -> None:
        number = certificate.slot.number
        resource.requests.pop(number, None)
        resource.questions = [other for other in resource.questions if other != number]
        if number in resource.published:  # both `watch` and `decide` deliver a requested slot
            return
        resource.published = [*resource.published[-MAX_WAITING:], number]
        try:
            self._publish_result(resource, certificate)
            log.info("%s #%d: result published", resource.name, number)
        except InvalidInput as error:
            log.warning("%s #%d: no result: %s", resource.name, number, error)
        fields = describe_result(certificate)
        shared = {key: field for key, field in fields.items() if key not in _CALLER_KEYS}
        resource.certificate_writer.write(messages.String(json.dumps(shared)))

    def _publish_result(self, resource: _Resource, certificate: Certificate) -> None:
        if not isinstance(certificate, ValueCertificate):
            raise InvalidInput("the certificate is of the protocol rounds")
        stamp = messages.Time(*divmod(time.time_ns(), 10**9))
        result = self._translator.build_result(resource.name, certificate.verdict, stamp)
        if certificate.verdict.kind == "frames":
            self._translator.frames = certificate.verdict
        resource.result_writer.write(result)
        if transform := self._translator.build_transform(resource.name, result):
            # A late listener gets only the last message, so each holds all transforms.
            self._transforms[resource.name] = transform
            self._tf_writer.write(messages.TFMessage(list(self._transforms.values())))

    # Faults

    def _check_members(self) -> None:
        if self._settings.aligns_frames and self._client.status()["swarm"] != self._swarm_id:
            raise LinkError("the members changed, so frame names may be wrong: restart the bridge")

    @contextlib.contextmanager
    def _log_refusal(self, subject: str) -> Iterator[None]:
        try:
            yield
        except InvalidInput as error:
            self._log_warning(subject, str(error))

    def _log_warning(self, subject: str, reason: str) -> None:
        if (now := time.monotonic()) >= self._quiet_until.get(subject, now):
            self._quiet_until[subject] = now + WARNING_INTERVAL
            log.warning("%s: %s", subject, reason)
