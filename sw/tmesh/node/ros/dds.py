"""ROS 2 topics on Cyclone DDS: their names, quality of service, and discovery."""

from typing import Any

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

from tmesh.node.ros.messages import TYPE_HASHES
from tmesh.support.errors import InvalidInput, LinkError

#: Discovery by unicast among the processes of this machine. It replaces CYCLONEDDS_URI.
LOOPBACK_CONFIG = """
<CycloneDDS><Domain>
  <General>
    <Interfaces><NetworkInterface address="127.0.0.1" multicast="false"/></Interfaces>
    <AllowMulticast>false</AllowMulticast>
  </General>
  <Discovery>
    <ParticipantIndex>auto</ParticipantIndex>
    <MaxAutoParticipantIndex>99</MaxAutoParticipantIndex>
    <Peers><Peer address="127.0.0.1"/></Peers>
  </Discovery>
</Domain></CycloneDDS>
""".strip()

#: Messages that a reliable topic keeps for a slow reader.
DEPTH = 64

_RELIABLE = (Policy.Reliability.Reliable(duration(seconds=1)), Policy.History.KeepLast(DEPTH))
_SENSOR_DATA = (Policy.Reliability.BestEffort, Policy.History.KeepLast(1))


class Participant:
    """This process's DDS participant in a ROS 2 domain. Raises `LinkError` if DDS cannot start.

    Discovery stays on loopback unless `network` is set; then CYCLONEDDS_URI configures it.
    """

    def __init__(self, domain: int, *, network: bool = False) -> None:
        try:
            self._domain = None if network else Domain(domain, LOOPBACK_CONFIG)
            self._participant = DomainParticipant(domain)
        except DDSException as error:
            raise LinkError(f"DDS cannot join domain {domain}: {error}") from None
        self._wake_up = GuardCondition(self._participant)
        self._wait_set = WaitSet(self._participant)
        self._wait_set.attach(self._wake_up)

    def create_writer(self, topic: str, message_type: type) -> DataWriter:
        """Return a reliable writer that keeps its last message for readers that join later."""
        qos = _build_qos(message_type, *_RELIABLE, Policy.Durability.TransientLocal)
        return DataWriter(self._participant, self._create_topic(topic, message_type), qos)

    def create_reader(self, topic: str, message_type: type, *, reliable: bool = True) -> DataReader:
        """Subscribe to a ROS 2 topic, and return its DDS reader.

        Unless `reliable` is set, messages may be lost, and the reader keeps only the newest one.
        """
        qos = _build_qos(message_type, *(_RELIABLE if reliable else _SENSOR_DATA))
        reader = DataReader(self._participant, self._create_topic(topic, message_type), qos)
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

    def _create_topic(self, topic: str, message_type: type) -> Topic:
        # ROS 2 maps its topic /a/b to the DDS topic rt/a/b.
        return Topic(self._participant, f"rt{topic}", message_type)


def take_messages(reader: DataReader) -> list[Any]:
    """Remove and return a reader's messages. Raises `InvalidInput` for text that is not UTF-8."""
    try:
        # A sample without data announces that a writer has left.
        return [sample for sample in reader.take(DEPTH) if sample.sample_info.valid_data]
    except UnicodeDecodeError:
        raise InvalidInput("a string in the message is not UTF-8") from None


def _build_qos(message_type: type, *policies: object) -> Qos:
    return Qos(
        *policies,
        Policy.DataRepresentation(use_cdrv0_representation=True),  # ROS 2 uses plain CDR
        Policy.Userdata(f"typehash={TYPE_HASHES[message_type]};".encode()),
    )
