"""What the bridge's streams share: evidence comes in from ROS 2, and a TF tree goes out."""

import abc
import json
import math
import queue
import threading
import time
from collections.abc import Callable
from functools import partial

from tmesh.consensus.streams import TickCertificate
from tmesh.node.client import Client
from tmesh.node.home import Home
from tmesh.node.streams.client import ClientStream, ClientTick
from tmesh.node.streams.lines import describe_certificate
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.ros import messages
from tmesh_robots.poses.ros.dds import Participant, take_messages
from tmesh_robots.poses.ros.problems import ProblemLog, log
from tmesh_robots.poses.ros.settings import BridgeSettings
from tmesh_robots.poses.ros.transforms import Tree, build_transforms
from tmesh_robots.poses.topics.transforms import TransformBuffer

#: The most updates of the node's evidence in a period. Each costs bridge and node some time.
UPDATES_PER_PERIOD = 4

#: How often a tree is repeated within the time by which it is dated ahead.
REPEATS_PER_LEAD = 4

#: Seconds for which TF is kept, beyond the age limit of sightings.
HISTORY_SECONDS = 5.0

_Event = ClientTick | Exception


class BridgeTracker(abc.ABC):
    """Runs the stream of the resource `name`. Only the bridge's main thread may call it."""

    def __init__(
        self, name: str, client: Client, settings: BridgeSettings, dds: Participant
    ) -> None:
        self._name, self._client, self._settings, self._dds = name, client, settings, dds
        self._topics = topics = f"{settings.namespace}/{name}"
        self._prefix = f"{topics[1:]}/"
        self._tf_writer = dds.create_writer("/tf", messages.TFMessage, latched=False)
        self._certificate_writer = dds.create_writer(f"{topics}/certificate", messages.String)
        read = partial(dds.create_reader, message_type=messages.TFMessage, is_shared=True)
        self._evidence_reader = read(f"{topics}/evidence", reliable=False)
        self._tf_reader = read("/tf", reliable=False)
        self._static_reader = read("/tf_static", latched=True)
        self._problems, self._transforms = ProblemLog(), TransformBuffer()
        self._update_interval = 1 / (UPDATES_PER_PERIOD * settings.hertz)
        self._repeat_interval = max(settings.lead / REPEATS_PER_LEAD, 0.01)
        #: The longest wait between two calls of `step`, in seconds.
        self.interval = min(self._update_interval, self._repeat_interval)
        self._next_update = self._now = -math.inf
        self._open_stream()
        self._forget_past()

    def step(self, now: float) -> None:
        """Handle new messages and ticks, at the ROS time `now`.

        Raises `LinkError` if the node stops.
        """
        if now < self._now - self._settings.max_age:  # a simulator or a bag has started again
            self._transforms.keep_between(math.inf, math.inf)
            self._reopen_stream()
            self._forget_past()
        self._now = now
        self._read_topics()
        if time.monotonic() >= self._next_update:
            self._next_update = time.monotonic() + self._update_interval
            with self._problems.catch(f"{self._name}: evidence dropped"):
                self._update_evidence()
            history = self._settings.max_age + HISTORY_SECONDS
            self._transforms.keep_between(now - history, now + history)
        while not self._ticks.empty():
            self._handle_tick(self._ticks.get())
        ahead = now + self._settings.lead
        if self._settings.lead and ahead >= self._last_stamp + self._repeat_interval:
            self._publish_tree(ahead)

    # What each kind supplies

    @abc.abstractmethod
    def _start_afresh(self, agents: int, faults: int) -> None:
        """Forget the robot's past. A place without a pose needs a support above `faults`."""

    @abc.abstractmethod
    def _resume(self, is_renumbered: bool) -> None:
        """Continue in a new stream. Other robots may have new numbers, but not this one."""

    @abc.abstractmethod
    def _add_sighting(self, name: str, stamped: messages.TransformStamped) -> None:
        """Take a sighting of the target `name`, or raise `InvalidInput`."""

    @abc.abstractmethod
    def _update_evidence(self) -> None:
        """Hand new evidence to the stream, or raise `InvalidInput`."""

    @abc.abstractmethod
    def _adopt(self, certificate: TickCertificate, opened: float) -> None:
        """Take the result of a tick, or raise `InvalidInput` with the reason why it is of no use.

        The node opened the tick at the monotonic time `opened`.
        """

    @abc.abstractmethod
    def _build_tree(self, stamp: float) -> Tree:
        """Return the last result's tree for the time `stamp`."""

    @abc.abstractmethod
    def _explain(self, reason: str) -> None:
        """Log why the last tick gave no result. The reason is empty if it gave one."""

    # The stream

    def _open_stream(self) -> None:
        """Start the stream with the present members."""
        name, settings = self._name, self._settings
        self._stream = self._client.stream(name, settings.hertz, max_age=settings.max_age)
        home = Home(self._client.folder)
        swarm, self._agent = home.swarm, home.signer.author
        faults = swarm.genesis.find_deciders(name.encode()).faults
        self._generation, self._members = swarm.generation, swarm.members
        self._faults = 0 if settings.allow_unbacked else faults
        self._ticks = _follow_ticks(self._stream, self._dds.interrupt_wait)

    def _forget_past(self) -> None:
        #: The last tree's stamp, and the monotonic time until which the last result is repeated.
        self._last_stamp = self._expiry = -math.inf
        self._start_afresh(len(self._members), self._faults)

    def _reopen_stream(self) -> None:
        agent, members = self._agent, self._members
        self._stream.close()
        self._open_stream()
        if self._agent == agent:
            self._resume(self._members[: len(members)] != members)
        else:
            self._forget_past()
            odom = self._settings.name_frames(self._agent)[0]
            log.warning("this robot is now agent %d, with the odometry %r", self._agent, odom)

    # From ROS 2 to the node

    def _read_topics(self) -> None:
        for stamped, _ in self._take_transforms(self._static_reader):
            self._transforms.add(stamped, is_static=True)
        seen = f"{self._prefix}seen/"
        for stamped, publisher in self._take_transforms(self._tf_reader):
            if (child := stamped.child_frame_id.removeprefix("/")).startswith(seen):
                self._try_sighting(child.removeprefix(seen), stamped)
            else:
                self._problems.check_publisher(child, publisher)
                self._transforms.add(stamped)
        for stamped, _ in self._take_transforms(self._evidence_reader):
            self._try_sighting(stamped.child_frame_id, stamped)

    def _take_transforms(self, reader: object) -> list[tuple[messages.TransformStamped, int]]:
        """Return the new transforms, each with the handle of its publisher."""
        taken = take_messages(reader, partial(self._problems.warn, f"{self._name}: TF dropped"))
        return [(each, m.sample_info.publication_handle) for m in taken for each in m.transforms]

    def _try_sighting(self, name: str, stamped: messages.TransformStamped) -> None:
        with self._problems.catch(f"{self._name}: sighting dropped"):
            self._add_sighting(name, stamped)

    # From the node to ROS 2

    def _handle_tick(self, tick: _Event) -> None:
        if isinstance(tick, InvalidInput):  # the evidence may have named a member that just left
            self._problems.warn(f"{self._name}: evidence dropped", str(tick))
            self._reopen_stream()
        elif isinstance(tick, Exception):
            raise tick
        elif tick.generation != self._generation:
            self._reopen_stream()
        elif certificate := tick.certificate():
            self._handle_certificate(certificate, tick.estimate.opened)
        elif tick.count:
            self._explain("no quorum runs this stream at this rate")

    def _handle_certificate(self, certificate: TickCertificate, opened: float) -> None:
        settings = self._settings
        try:
            self._adopt(certificate, opened)
        except InvalidInput as error:
            self._explain(str(error))
        else:
            self._explain("")
            self._expiry = time.monotonic() + 1 / settings.hertz + settings.max_age
            self._publish_tree(self._now + settings.lead if settings.lead else certificate.time)
        fields = describe_certificate(certificate)
        self._certificate_writer.write(messages.String(json.dumps(fields)))

    def _publish_tree(self, stamp: float) -> None:
        # tf2 takes one transform for each time, and a stamp has whole microseconds.
        if time.monotonic() > self._expiry or not self._last_stamp + 2e-6 < stamp < 2**31 - 1:
            return
        self._last_stamp, tree = stamp, dict(self._build_tree(stamp))
        for child in [child for child in tree if not child.startswith(self._prefix)]:
            if self._transforms.has_parent(child):
                self._problems.report(f"{child}: left out", "another program publishes its parent")
                del tree[child]
        if tree:
            self._tf_writer.write(messages.TFMessage(build_transforms(tree, stamp)))


def _follow_ticks(stream: ClientStream, wake: Callable[[], None]) -> queue.SimpleQueue[_Event]:
    """Return a queue that gets each tick once it has ended, and then the stream's error, if any.

    This takes two threads, since a reader that waits for certificates would skip ticks.
    """
    begun, ended = queue.SimpleQueue[_Event | None](), queue.SimpleQueue[_Event]()

    def read_ticks() -> None:
        try:
            for tick in stream:
                begun.put(tick)
        except Exception as error:  # the main thread raises it
            begun.put(error)
        begun.put(None)

    def await_ends() -> None:
        while (event := begun.get()) is not None:
            if isinstance(event, ClientTick):
                event.certificate()
            ended.put(event)
            wake()

    for target in (read_ticks, await_ends):
        threading.Thread(target=target, daemon=True).start()
    return ended
