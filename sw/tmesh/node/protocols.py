"""The interface between a node and its consensus protocol.

The product runs *sections*. The older protocol *rounds* implements the same interface in
`tmesh_legacy.rounds.node_protocol`, which is loaded only for its swarms and their stored data.
"""

import abc
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING

from tmesh.consensus.finality import Certificate, ValueCertificate
from tmesh.consensus.finality.slot import SUCCESSION, Slot
from tmesh.consensus.genesis import Genesis, SectionRules
from tmesh.consensus.sections import SlotCertificate
from tmesh.consensus.sections.records import Content, JournalEntry
from tmesh.core.config import CoreConfig
from tmesh.fusion import Value
from tmesh.node.result_text import format_slot
from tmesh.node.warm_up import compile_fusion
from tmesh.support import older

if TYPE_CHECKING:
    from tmesh.node.host import Host


class NodeProtocol(abc.ABC):
    """A consensus protocol with the rules of one genesis, as `Swarm.protocol` returns it.

    The static methods read stored data, which may stem from an earlier genesis.
    """

    #: The fraction bits of the fixed-point format, and the version of the arithmetic.
    f: int
    arithmetic: int
    #: Seconds between an agent's checks for lost messages.
    beat: float
    #: The class that runs the agent in place of the node's own hosts, if any.
    host: "type[Host] | None" = None

    @abc.abstractmethod
    async def prepare(self) -> None:
        """Do the slow work that would otherwise delay the node's first decision."""

    @abc.abstractmethod
    def accepts_device(self, config: CoreConfig) -> bool:
        """Tell whether the fixed-point format of a device suits the swarm."""

    @abc.abstractmethod
    def name_slot(self, resource: str, number: int) -> Slot:
        """Return the slot that a user's call means, spelt as the agents sign it."""

    @abc.abstractmethod
    def read_quorums(self, records: Iterable[bytes]) -> Iterator[Certificate]:
        """Yield the locks and certificates among the records of a journal of this genesis."""

    @staticmethod
    @abc.abstractmethod
    def describe_records(records: Iterable[bytes]) -> Iterator[str]:
        """Yield a line for each record of a journal."""

    @staticmethod
    @abc.abstractmethod
    def make_key(certificate: Certificate, *, inherited: bool = False) -> bytes:
        """Return the key under which a node stores a lock or certificate.

        `inherited` means that the swarm runs *sections* by now.
        """

    @staticmethod
    @abc.abstractmethod
    def approves(certificate: Certificate, genesis: Genesis, successor: Genesis) -> bool:
        """Tell whether a certificate of the members of `genesis` names `successor` as the next."""

    @staticmethod
    @abc.abstractmethod
    def list_values(quorums: Sequence[Certificate]) -> list[Value]:
        """Return the values that the locks and certificates of one slot bind later members to."""

    @staticmethod
    @abc.abstractmethod
    def find_conflict(quorums: Sequence[Certificate], *, is_final: bool) -> str | None:
        """Return why a slot with these locks and certificates can never be decided, or None."""


class Sections(NodeProtocol):
    """The protocol *sections*."""

    def __init__(self, genesis: Genesis, rules: SectionRules) -> None:
        self._genesis, self._rules = genesis, rules
        self.f, self.arithmetic, self.beat = rules.f, rules.arithmetic, rules.beat

    async def prepare(self) -> None:
        await compile_fusion(self._rules, len(self._genesis.keys))

    def accepts_device(self, config: CoreConfig) -> bool:
        return config.f == self.f or not (config.lanes or config.folded or config.tensor_interval)

    def name_slot(self, resource: str, number: int) -> Slot:
        return Slot(resource, number)

    def read_quorums(self, records: Iterable[bytes]) -> Iterator[Certificate]:
        for entry in map(JournalEntry.decode, records):
            if entry.content in (Content.LOCK, Content.CERTIFICATE):
                yield SlotCertificate.decode(entry.body).to_labelled(self._genesis)

    @staticmethod
    def describe_records(records: Iterable[bytes]) -> Iterator[str]:
        for entry in map(JournalEntry.decode, records):
            description = f"{entry.content.name.lower()}, {len(entry.body)} bytes"
            for (form, epoch), _, body, _ in entry.read_items():
                vote = f"{form.name.lower()} epoch {epoch}" if epoch else form.name.lower()
                description = f"{vote} {body.hex()[:32]}".strip()
            yield f"{format_slot(entry.slot)}: {description}"

    @staticmethod
    def make_key(certificate: Certificate, *, inherited: bool = False) -> bytes:
        return certificate.slot.id

    @staticmethod
    def approves(certificate: Certificate, genesis: Genesis, successor: Genesis) -> bool:
        is_about = certificate.slot == name_reserved_slot(genesis)
        return is_about and certificate.value == successor.id.hex()

    @staticmethod
    def list_values(quorums: Sequence[Certificate]) -> list[Value]:
        return [quorum.verdict for quorum in quorums if isinstance(quorum, ValueCertificate)][:1]

    @staticmethod
    def find_conflict(quorums: Sequence[Certificate], *, is_final: bool) -> None:
        return None


def name_reserved_slot(genesis: Genesis) -> Slot:
    """Return the slot in which the members of `genesis` vote on the id of the next genesis."""
    return Slot(f"{SUCCESSION}after {genesis.id.hex()}")


def find_protocol(genesis: Genesis) -> NodeProtocol:
    """Return the protocol that a genesis runs."""
    rules = genesis.sections
    return load_rounds()(genesis) if rules is None else Sections(genesis, rules)


def find_signing_protocol(*quorums: Certificate) -> type[NodeProtocol]:
    """Return the newest protocol that signed any of `quorums`, or *sections* if there are none."""
    is_old = quorums and not any(isinstance(quorum, ValueCertificate) for quorum in quorums)
    return load_rounds() if is_old else Sections


def find_writing_protocol(records: Sequence[bytes]) -> type[NodeProtocol]:
    """Return the protocol that wrote the records of a journal."""
    return load_rounds() if records and records[0][:1] < bytes([min(Content)]) else Sections


def load_rounds() -> "type[older.Rounds]":
    """Import the protocol *rounds*, for its swarms, its stored data or its released arguments."""
    return older.Rounds
