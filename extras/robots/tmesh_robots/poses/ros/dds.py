"""ROS 2 topics on Cyclone DDS: their names, quality of service, and discovery."""

import os
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from cyclonedds.builtin import (
    BuiltinDataReader,
    BuiltinTopicDcpsParticipant,
    BuiltinTopicDcpsPublication,
    BuiltinTopicDcpsSubscription,
)
from cyclonedds.core import (
    DDSException,
    GuardCondition,
    InstanceState,
    ReadCondition,
    SampleState,
    ViewState,
    WaitSet,
)
from cyclonedds.domain import Domain, DomainParticipant
from cyclonedds.pub import DataWriter
from cyclonedds.qos import Policy, Qos
from cyclonedds.sub import DataReader
from cyclonedds.topic import Topic
from cyclonedds.util import duration

from tmesh.support.errors import InvalidInput, LinkError
from tmesh_robots.poses.ros.messages import TYPE_HASHES

#: Discovery among the processes of this machine; it replaces CYCLONEDDS_URI. Some settings of ROS 2
#: use only unicast on loopback, and others only multicast, whatever the flags of that interface.
LOOPBACK_CONFIG = """
<CycloneDDS><Domain>
  <General>
    <Interfaces><NetworkInterface address="127.0.0.1" multicast="true"/></Interfaces>
    <AllowMulticast>spdp</AllowMulticast>
  </General>
  <Discovery>
    <ParticipantIndex>auto</ParticipantIndex>
    <MaxAutoParticipantIndex>99</MaxAutoParticipantIndex>
    <Peers><Peer address="127.0.0.1"/></Peers>
  </Discovery>
</Domain></CycloneDDS>
""".strip()

#: Cyclone rejects some type objects of Fast DDS 3, whose vendor is 1.15, and then never connects
#: (cyclonedds issue 2333). Without them it compares the names of types, as ROS 2 does.
_COMPATIBILITY_CONFIG = """
<CycloneDDS><Domain><Compatibility>
  <IgnoreTypeInformation>1.15</IgnoreTypeInformation>
</Compatibility></Domain></CycloneDDS>
""".strip()

#: Messages that a reliable topic keeps for a slow reader.
DEPTH = 64

#: Messages that wait on a topic with many publishers, such as /tf.
SHARED_DEPTH = 1024

#: The policies in which the endpoints of ROS 2 can disagree, by their numbers in DDS.
_POLICIES = {2: "durability", 4: "deadline", 8: "liveliness", 11: "reliability", 24: "type"}

_RELIABLE = Policy.Reliability.Reliable(duration(seconds=1))


class Participant:
    """This process's DDS participant in a ROS 2 domain. Raises `LinkError` if DDS cannot start.

    Discovery stays on loopback unless `network` is set; then CYCLONEDDS_URI configures it.
    `remaps` gives topics other names.
    """

    def __init__(
        self, domain: int, *, network: bool = False, remaps: Mapping[str, str] | None = None
    ) -> None:
        config = os.environ.get("CYCLONEDDS_URI", "") if network else LOOPBACK_CONFIG
        self._remaps = remaps or {}
        try:
            self._domain = _open_domain(domain, config, may_exist=network)
            self._participant = DomainParticipant(domain)
        except DDSException as error:
            raise LinkError(f"DDS cannot join domain {domain}: {error}") from None
        self._wake_up = GuardCondition(self._participant)
        self._wait_set = WaitSet(self._participant)
        self._wait_set.attach(self._wake_up)
        self._participants = BuiltinDataReader(self._participant, BuiltinTopicDcpsParticipant)
        self._announcements = {
            "publisher": BuiltinDataReader(self._participant, BuiltinTopicDcpsPublication),
            "subscriber": BuiltinDataReader(self._participant, BuiltinTopicDcpsSubscription),
        }
        #: For each endpoint: its topic, the role of its peers, and the call for its QoS status.
        self._endpoints: list[tuple[str, str, Callable[[], Any]]] = []
        self._type_names: dict[str, str] = {}
        #: The type of each topic for which `find_mismatches` has met a publisher.
        self.published: dict[str, str] = {}
        #: The topics on which it has met a peer whose type has the same name, but other fields.
        self.misfits = set[str]()

    def create_writer(self, topic: str, message_type: type, *, latched: bool = True) -> DataWriter:
        """Return a reliable writer. If `latched`, it keeps its last message for later readers."""
        topic = self._remaps.get(topic, topic)
        qos = _build_qos(message_type, _RELIABLE, DEPTH, latched)
        writer = DataWriter(self._participant, self._create_topic(topic, message_type), qos)
        self._endpoints.append((topic, "subscriber", writer.get_offered_incompatible_qos_status))
        return writer

    def create_reader(
        self,
        topic: str,
        message_type: type,
        *,
        reliable: bool = True,
        latched: bool = False,
        is_shared: bool = False,
    ) -> DataReader:
        """Subscribe to a ROS 2 topic, and return its DDS reader.

        Unless `reliable` is set, messages may be lost, and the reader keeps only the newest one. If
        the topic `is_shared`, the reader keeps many, but none of this participant's own.
        """
        topic = self._remaps.get(topic, topic)
        reliability = _RELIABLE if reliable else Policy.Reliability.BestEffort
        depth = SHARED_DEPTH if is_shared else DEPTH if reliable else 1
        qos = _build_qos(message_type, reliability, depth, latched)
        if is_shared:
            qos = Qos(Policy.IgnoreLocal.Participant, base=qos)
        reader = DataReader(self._participant, self._create_topic(topic, message_type), qos)
        self._endpoints.append((topic, "publisher", reader.get_requested_incompatible_qos_status))
        any_state = SampleState.Any | ViewState.Any | InstanceState.Any
        self._wait_set.attach(ReadCondition(reader, any_state))
        return reader

    def await_messages(self, seconds: float) -> None:
        """Block until a reader holds a message, `interrupt_wait` is called, or the time is up."""
        self._wait_set.wait(duration(seconds=seconds))
        self._wake_up.take()

    def interrupt_wait(self) -> None:
        """Wake the thread that is blocked in `await_messages`. Any thread may call this.

        If no thread is waiting, the next call of `await_messages` returns at once.
        """
        self._wake_up.set(True)

    def has_peers(self) -> bool:
        """Tell whether discovery has found another participant."""
        return len(self._participants.read(2)) > 1

    def find_mismatches(self) -> Iterator[tuple[str, str]]:
        """Yield the topic and the reason for new peers that DDS silently keeps apart from us."""
        for topic, role, get_status in self._endpoints:
            if (status := get_status()).total_count_change:
                policy = _POLICIES.get(status.last_policy_id, status.last_policy_id)
                if policy == "type":
                    self.misfits.add(topic)
                yield topic, f"a {role} is not connected, as its QoS differs in {policy}"
        for role, reader in self._announcements.items():
            for peer in reader.take(SHARED_DEPTH):
                if not (peer.sample_info.valid_data and peer.topic_name.startswith("rt/")):
                    continue
                if role == "publisher":
                    self.published[peer.topic_name[2:]] = _name_type(peer.type_name)
                wanted = self._type_names.get(peer.topic_name)
                if wanted and peer.type_name != wanted:
                    types = f"{_name_type(peer.type_name)}, not {_name_type(wanted)}"
                    yield peer.topic_name[2:], f"a {role} is not connected, as its type is {types}"

    def _create_topic(self, topic: str, message_type: Any) -> Topic:
        name = f"rt{topic}"  # ROS 2 maps its topic /a/b to the DDS topic rt/a/b
        self._type_names[name] = message_type.__idl_typename__
        return Topic(self._participant, name, message_type)


def take_messages(reader: DataReader, warn: Callable[[str], None] | None = None) -> list[Any]:
    """Remove and return a reader's messages.

    A message that cannot be decoded is reported to `warn`, or else raises `InvalidInput`.
    """
    taken = []
    for _ in range(SHARED_DEPTH):
        try:
            if not (samples := reader.take(1)):
                break
            # A sample without data announces that a writer has left.
            taken += [sample for sample in samples if sample.sample_info.valid_data]
        except (UnicodeDecodeError, InvalidInput) as error:
            is_text = isinstance(error, UnicodeDecodeError)
            reason = "a string in the message is not UTF-8" if is_text else str(error)
            if warn is None:
                raise InvalidInput(reason) from None
            warn(reason)
    return taken


def _open_domain(domain: int, config: str, *, may_exist: bool) -> Domain | None:
    """Configure a domain. Return None if this process has already done so, and `may_exist`."""
    try:
        return Domain(domain, f"{_COMPATIBILITY_CONFIG},{config}")
    except DDSException as error:
        if may_exist and error.code == DDSException.DDS_RETCODE_PRECONDITION_NOT_MET:
            return None
        raise


def _name_type(dds_name: str) -> str:
    return dds_name.replace("::dds_", "").replace("::", "/").removesuffix("_")


def _build_qos(message_type: Any, reliability: object, depth: int, latched: bool) -> Qos:
    type_hash = TYPE_HASHES.get(message_type) or message_type.type_hash  # of a custom type
    return Qos(
        reliability,
        Policy.History.KeepLast(depth),
        Policy.Durability.TransientLocal if latched else Policy.Durability.Volatile,
        Policy.DataRepresentation(use_cdrv0_representation=True),  # ROS 2 uses plain CDR
        Policy.Userdata(f"typehash={type_hash};".encode()),
    )
