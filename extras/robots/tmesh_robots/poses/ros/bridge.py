"""The bridge that carries evidence from ROS 2 to a running node, and results back.

Sensors publish far more often than a swarm decides. The bridge therefore keeps the newest message
in memory, and submits it only when a slot needs evidence. Calls that wait for the swarm run in
worker threads. These only queue their replies, so that the main thread alone changes any state.
"""

import contextlib
import json
import math
import queue
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

from tmesh.consensus.finality import Certificate, ValueCertificate
from tmesh.fusion import Evidence
from tmesh.node.client import Client
from tmesh.node.home import Home
from tmesh.node.inquiry import Inquiry
from tmesh.node.replies import describe_result
from tmesh.support.errors import InvalidInput, LinkError
from tmesh_robots.poses.ros import messages
from tmesh_robots.poses.ros.dds import Participant, take_messages
from tmesh_robots.poses.ros.map_tracker import MapTracker
from tmesh_robots.poses.ros.memory import LastResult
from tmesh_robots.poses.ros.problems import ProblemLog, log
from tmesh_robots.poses.ros.settings import BridgeSettings
from tmesh_robots.poses.ros.tracker import BridgeTracker
from tmesh_robots.poses.ros.trail_tracker import TrailTracker
from tmesh_robots.poses.ros.transforms import build_stamp
from tmesh_robots.poses.ros.translator import MESSAGE_TYPES, Translator
from tmesh_robots.poses.topics.transforms import read_time

#: Seconds between two checks of deadlines and signals while nothing arrives.
TICK = 0.1

#: Seconds between two checks of DDS's peers, and until the bridge warns that it has none.
PEER_INTERVAL, DISCOVERY_SECONDS = 0.5, 10.0

#: The most requests, and the most questions of other members, that wait for one resource.
MAX_WAITING = 64

#: Keys of a result that describe one call, and so depend on the way by which it arrived.
_CALLER_KEYS = ("late", "stood", "warnings", "own_value")


class _Reply(NamedTuple):
    """A certificate that the bridge asked for. It may be of any age, unlike those of `watch`."""

    certificate: Certificate


_Event = Certificate | _Reply | Inquiry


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
        #: Slot numbers that were requested or asked, unless a result has since overtaken them.
        self.awaited: list[int] = []
        self.last: LastResult | None = None

    def is_current(self, number: int, *, is_new: bool) -> bool:
        """Tell whether a slot's value may replace the last result. `is_new` if it just got final.

        Numbers alone cannot tell, as one member could decide the highest and so block all others.
        """
        if self.last is None or number > self.last.highest:
            return number not in self.published
        if number == self.last.certificate.slot.number:  # the bridge may have restarted
            return number not in self.published
        return is_new and number in self.awaited

    def expect(self, number: int) -> None:
        """Note that a member wants the result of a slot."""
        if number not in self.awaited:
            self.awaited = [*self.awaited[-2 * MAX_WAITING :], number]


class Bridge:
    """Joins the node behind `client` to ROS 2. Raises `LinkError` if no node runs there."""

    def __init__(self, client: Client, settings: BridgeSettings, dds: Participant) -> None:
        status = client.status()
        self._client, self._settings, self._dds = client, settings, dds
        self._swarm_id, self._agent = status["swarm"], status["agent"]
        self._translator = Translator(settings, self._agent)
        self._tf_writer = dds.create_writer("/tf_static", messages.TFMessage)
        self._resources: dict[str, _Resource] = {}
        self._tracker: BridgeTracker | None = None
        for name, kind in settings.kinds.items():
            if kind == "map":
                self._tracker = MapTracker(name, client, settings, dds)
            elif kind == "trail":
                self._tracker = TrailTracker(name, client, settings, dds)
            else:
                self._resources[name] = _Resource(name, settings, dds)
        self._clock_reader, self._sim_time = None, 0.0
        if settings.use_sim_time:
            self._clock_reader = dds.create_reader("/clock", messages.Clock, reliable=False)
        self._transforms: dict[str, messages.TransformStamped] = {}
        self._events = queue.SimpleQueue[_Event | Exception]()
        self._problems = ProblemLog()
        self._next_check, self._discovery_end = 0.0, time.monotonic() + DISCOVERY_SECONDS

    def run_until(self, is_stopped: Callable[[], bool]) -> None:
        """Carry evidence to the node and results to ROS 2. Raises `LinkError` if the node stops."""
        self._start_call(self._client.watch)
        self._start_call(self._client.questions)
        for resource in self._resources.values():
            with self._problems.catch(f"{resource.name}: last result not restored"):
                self._restore_result(resource)
        for name, kind in self._settings.kinds.items():
            log.info("%s/%s: waiting for evidence (%s)", self._settings.namespace, name, kind)
        while not is_stopped():
            self._dds.await_messages(min(TICK, self._tracker.interval) if self._tracker else TICK)
            now = self._read_clock()
            if self._tracker:
                self._tracker.step(now)
            while not self._events.empty():
                self._handle_event(self._events.get())
            for resource in self._resources.values():
                self._read_topics(resource)
                if resource.questions or resource.requests:
                    self._state_evidence(resource)
            self._check_peers()

    def _read_clock(self) -> float:
        """Return the ROS time in seconds."""
        if self._clock_reader is None:
            return time.time()
        for message in take_messages(self._clock_reader):
            self._sim_time = min(max(read_time(message.clock), 0), 2**31 - 1)
        return self._sim_time

    # From ROS 2 to the node

    def _read_topics(self, resource: _Resource) -> None:
        deadline = time.monotonic() + self._settings.max_age
        # Requests come first, so that evidence which arrived before one is never missed.
        for request in take_messages(resource.request_reader):
            resource.calls = {n: call for n, call in resource.calls.items() if call.is_alive()}
            if len(resource.requests) + len(resource.calls) >= MAX_WAITING:
                self._problems.warn(f"{resource.name}: request dropped", "too many slots are open")
            elif request.data not in resource.calls and request.data not in resource.published:
                resource.requests.setdefault(request.data, deadline)
                resource.expect(request.data)
        with self._problems.catch(f"{resource.name}: evidence dropped"):
            for message in take_messages(resource.evidence_reader):
                self._translator.read_evidence(resource.name, message)  # to report a fault at once
                resource.message, resource.expiry = message, deadline

    def _state_evidence(self, resource: _Resource) -> None:
        now, evidence = time.monotonic(), None
        if now < resource.expiry:
            self._check_members()
            with self._problems.catch(f"{resource.name}: evidence dropped"):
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

    def _decide_slot(self, name: str, evidence: Evidence | None, number: int) -> Iterator[_Reply]:
        if evidence is None:
            log.warning("%s #%d: no fresh evidence, so this robot abstains", name, number)
        try:
            certificate = self._client.decide(name, evidence, number)
        except InvalidInput as error:
            log.warning("%s #%d: request refused: %s", name, number, error)
            return
        if isinstance(certificate, ValueCertificate) and certificate.late:
            log.warning("%s #%d: the evidence came too late", name, number)
        yield _Reply(certificate)

    def _fetch_missed(self, name: str, number: int) -> Iterator[_Reply]:
        """Yield the certificates that follow the slot `number` without a gap."""
        with contextlib.suppress(InvalidInput):  # the next slot is not open
            while isinstance(result := self._client.provisional(name, number + 1), Certificate):
                number += 1
                yield _Reply(result)

    def _start_call(
        self, call: Callable[..., Iterable[_Event]], *arguments: object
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

    def _handle_event(self, event: _Event | Exception) -> None:
        if isinstance(event, Exception):
            raise event
        if isinstance(event, Inquiry):
            if resource := self._resources.get(event.resource):
                resource.questions = [*resource.questions, event.number][-MAX_WAITING:]
                resource.expect(event.number)
            return
        certificate = event.certificate if isinstance(event, _Reply) else event
        if resource := self._resources.get(certificate.slot.resource.decode(errors="replace")):
            self._check_members()
            self._publish_certificate(resource, certificate, is_new=certificate is event)

    def _publish_certificate(
        self, resource: _Resource, certificate: Certificate, *, is_new: bool
    ) -> None:
        number = certificate.slot.number
        resource.requests.pop(number, None)
        resource.questions = [other for other in resource.questions if other != number]
        if resource.is_current(number, is_new=is_new):
            try:
                self._publish_result(resource, certificate)
                log.info("%s #%d: result published", resource.name, number)
            except InvalidInput as error:
                log.warning("%s #%d: no result: %s", resource.name, number, error)
        elif number in resource.published:  # both `watch` and `decide` deliver a requested slot
            return
        else:
            log.info("%s #%d: final, but not after the last result", resource.name, number)
            if not is_new:
                return
        resource.published = [*resource.published[-MAX_WAITING:], number]
        fields = describe_result(certificate)
        shared = {key: field for key, field in fields.items() if key not in _CALLER_KEYS}
        resource.certificate_writer.write(messages.String(json.dumps(shared)))

    def _publish_result(self, resource: _Resource, certificate: Certificate) -> None:
        number, last = certificate.slot.number, resource.last
        if last is None or last.certificate.slot.number != number:
            highest = max(number, last.highest) if last else number
            last = LastResult(certificate, self._read_clock(), highest)
        result = self._adopt_result(resource, last)
        resource.awaited = [other for other in resource.awaited if other > number]
        with self._problems.catch(f"{resource.name}: result not stored"):
            last.save(self._client.folder, resource.name)
        resource.result_writer.write(result)

    def _restore_result(self, resource: _Resource) -> None:
        """Restore the frames, but latch no result: a program may await the first one."""
        resource.last = last = LastResult.load(self._client.folder, resource.name)
        kind = self._settings.kinds[resource.name]
        if last and kind == "frames":  # evidence in outdated frames would not count
            self._start_call(self._fetch_missed, resource.name, last.highest)
        if last and kind in ("frames", "point"):
            self._adopt_result(resource, last)

    def _adopt_result(self, resource: _Resource, last: LastResult) -> Any:
        """Make a result the resource's last one, publish its TF frame, and return its message."""
        if not isinstance(certificate := last.certificate, ValueCertificate):
            raise InvalidInput("the certificate is of the protocol rounds")
        stamp = build_stamp(last.time)
        result = self._translator.build_result(resource.name, certificate.verdict, stamp)
        if certificate.verdict.kind == "frames":
            self._check_own_number(certificate)
            self._translator.frames = certificate.verdict
        resource.last = last
        if transform := self._translator.build_transform(resource.name, result):
            # A late listener gets only the last message, so each holds all transforms.
            self._transforms[resource.name] = transform
            self._tf_writer.write(messages.TFMessage(list(self._transforms.values())))
        return result

    # Faults

    def _check_members(self) -> None:
        if self._settings.aligns_frames and self._client.status()["swarm"] != self._swarm_id:
            raise LinkError("the members changed, so frame names may be wrong: restart the bridge")

    def _check_own_number(self, frames: Certificate) -> None:
        swarm, agent = Home(self._client.folder).swarm, self._agent
        keys = swarm.geneses[swarm.find_generation(frames)].keys
        if agent >= len(keys) or keys[agent] != swarm.genesis.keys[agent]:
            raise InvalidInput("the frames are older than this robot's number: decide them again")

    def _check_peers(self) -> None:
        if (now := time.monotonic()) < self._next_check:
            return
        self._next_check = now + PEER_INTERVAL
        for topic, reason in self._dds.find_mismatches():
            log.warning("%s: %s", topic, reason)
        if self._dds.has_peers():
            self._discovery_end = math.inf
        elif now > self._discovery_end:
            self._discovery_end = math.inf
            log.warning(
                "found no ROS 2 program: check --domain, and pass --network unless ROS 2 is "
                "restricted to localhost"
            )
