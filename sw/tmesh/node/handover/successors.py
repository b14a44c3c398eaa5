"""Choosing a swarm's next members: collecting signed approvals until a proposal has a quorum."""

import logging
from collections import Counter
from collections.abc import Mapping

import cbor2

from tmesh.consensus.genesis import Genesis
from tmesh.consensus.genesis.section_rules import ARITHMETIC
from tmesh.consensus.wire import Signer
from tmesh.consensus.wire.bitmasks import bitmap
from tmesh.consensus.wire.encoding import array, loaded, number, octets
from tmesh.node.home import SUCCESSORS, Home, write_nested
from tmesh.node.members import Swarm, check_sendable
from tmesh.node.network.parts import LARGEST
from tmesh.support.errors import InvalidInput, NotSupported
from tmesh.support.files import read_at_most

log = logging.getLogger("tmesh.node")

_DOMAIN = b"tmesh endorsement 1"

#: A member endorses this instead of a successor's id once it has stored its seals.
RECEIPT = bytes(32)

#: The successors that one member may approve in a genesis.
MAX_APPROVALS = 16

#: Room beside a proposal in a message: for a certificate, and for each member's signature in it.
_CERTIFICATE_BYTES, _SIGNER_BYTES = 1024, 130


def check_runnable(proposal: Swarm) -> None:
    """Check that the nodes could run a proposed swarm, before they switch to it irreversibly.

    Raises `NotSupported` if this release lacks the proposal's protocol or arithmetic. Raises
    `InvalidInput` if the proposal, as JSON, is too large for a message between nodes.
    """
    if proposal.sections is None:
        raise NotSupported("swarm: this release lacks the protocol rounds")
    if proposal.sections.arithmetic > ARITHMETIC:
        raise NotSupported(f"swarm: this release lacks arithmetic {proposal.sections.arithmetic}")
    check_sendable(text := proposal.model_dump_json().encode())
    size, signers = len(text), len(proposal.earlier[-1].keys)
    if size + _CERTIFICATE_BYTES + signers * _SIGNER_BYTES > LARGEST:
        raise InvalidInput(f"swarm: with {size} bytes, it is too long for a message between nodes")


class Endorsements:
    """Collects the signatures that nodes exchange while the swarm changes its members.

    A member signs the id of a proposed swarm to approve it. It signs the constant `RECEIPT` to
    confirm that it has stored the old members' seals. `signatures` maps each such *subject* to its
    signatures by author.
    """

    def __init__(self, genesis: Genesis) -> None:
        self._genesis = genesis
        self.signatures: dict[bytes, dict[int, bytes]] = {}
        self._counts = Counter[int]()

    def find_signers(self, subject: bytes) -> int:
        """Return the bitmask of the members whose signature of `subject` has been collected.

        While the members change, a member signs the id of a proposed swarm to approve it. It signs
        the constant `RECEIPT` to confirm that it has stored the seals. `subject` is one of the two.
        """
        return bitmap(self.signatures.get(subject, ()))

    def sign(self, signer: Signer, subject: bytes) -> None:
        """Add this node's signature of `subject` to the collected signatures.

        While the members change, a member signs the id of a proposed swarm to approve it. It signs
        the constant `RECEIPT` to confirm that it has stored the seals. `subject` is one of the two.
        """
        if signer.author not in self.signatures.get(subject, ()):
            self._add(subject, signer.author, signer.sign(_DOMAIN + subject))

    def encode(self) -> bytes:
        """Encode all collected signatures for a neighbour. Equal collections give equal bytes."""
        return cbor2.dumps(sorted((s, sorted(by.items())) for s, by in self.signatures.items()))

    def merge(self, message: bytes) -> None:
        """Verify the signatures in a neighbour's message, and add them to the collected ones.

        `message` comes from `encode`. Raises `InvalidInput` if it is malformed or forged.
        """
        # A signature takes three fields, and three more if it is alone with its subject.
        signatures = (MAX_APPROVALS + 1) * len(self._genesis.keys)
        for entry in array("endorsements", loaded(message, LARGEST, 1 + 6 * signatures)):
            subject, pairs = array("endorsement", entry, 2)
            for author, signature in self.verify(octets("subject", subject, 32), pairs).items():
                self._add(subject, author, signature)

    def verify(self, subject: bytes, pairs: object) -> dict[int, bytes]:
        """Verify (author, signature) pairs for `subject`, and return the signatures by author.

        Raises `InvalidInput` if any pair is malformed or forged.
        """
        signed = {}
        for pair in array("signatures", pairs):
            author, signature = array("signature", pair, 2)
            signed[number("author", author)] = octets("signature", signature)
        known = self.signatures.get(subject, {})
        new = {author: each for author, each in signed.items() if known.get(author) != each}
        if self._genesis.keys.holding(_DOMAIN + subject, new) != new:
            raise InvalidInput("endorsement: a member did not sign it")
        return signed

    def _add(self, subject: bytes, author: int, signature: bytes) -> None:
        if self._counts[author] <= MAX_APPROVALS and author not in self.signatures.get(subject, ()):
            self.signatures.setdefault(subject, {})[author] = signature
            self._counts[author] += 1


class Successors:
    """Stores the proposals for a swarm's next members.

    `approved` has those that this node's user approved, and `candidates` those that a quorum of
    members approved.
    """

    def __init__(self, home: Home) -> None:
        self._swarm, self._genesis = home.swarm, home.swarm.genesis
        self._folder = home.folder / SUCCESSORS / self._genesis.id.hex()[:16]
        self.endorsements = Endorsements(self._genesis)
        self.approved = {
            proposal.genesis.id: proposal
            for proposal in map(Swarm.load, self._folder.glob("*.json"))
        }
        self.candidates: dict[bytes, Swarm] = {}
        #: The message that proves each candidate: its swarm file, and a quorum's approvals.
        self.proofs: dict[bytes, bytes] = {}
        for path in self._folder.glob("*.candidate"):
            try:
                self.add_candidate(read_at_most(path, LARGEST))
            except InvalidInput:
                log.error("%s: it is damaged; another node will send it again", path)

    def approve(self, proposal: Swarm) -> None:
        """Store that this node's user approves a proposal for the swarm's next members.

        Raises `InvalidInput` after `MAX_APPROVALS` proposals, and `FileError` if the write fails.
        """
        check_runnable(proposal)
        successor_id = proposal.genesis.id
        if len(self.approved.keys() | {successor_id}) > MAX_APPROVALS:
            raise InvalidInput(f"swarm: this node has approved {MAX_APPROVALS} proposals already")
        write_nested(
            self._folder / f"{successor_id.hex()}.json", proposal.model_dump_json(indent=2).encode()
        )
        self.approved[successor_id] = proposal

    def nominate(self, signer: Signer) -> None:
        """Sign each proposal of new members that the user approved.

        A proposal that a quorum has signed is stored as a *candidate*, which the swarm can choose.
        """
        for successor_id in self.approved.keys() - self.candidates.keys():
            self.endorsements.sign(signer, successor_id)
            signed = self.endorsements.signatures.get(successor_id, {})
            if self._is_quorum(signed):
                self.add_candidate(_encode_candidate(self.approved[successor_id], signed))

    def add_candidate(self, proof: bytes) -> None:
        """Verify and store a proposal of new members that a quorum has approved.

        `proof` holds the proposed swarm as JSON, and the quorum's signatures. Raises `InvalidInput`
        if `proof` is malformed, or its signatures are forged or too few. A proposed swarm that is
        not a valid, direct successor of the present one raises the same error.
        """
        text, pairs = array("candidate", loaded(proof, LARGEST, 3 + 3 * len(self._genesis.keys)), 2)
        proposal = self._swarm.parse_later(
            octets("swarm", text),
            lambda successor_id: self._is_quorum(self.endorsements.verify(successor_id, pairs)),
        )
        successor = proposal.genesis
        if successor.id not in self.candidates:
            signed = self.endorsements.verify(successor.id, pairs)
            proof = _encode_candidate(proposal, signed)  # without the sender's padding
            write_nested(self._folder / f"{successor.id.hex()}.candidate", proof)
            self.candidates[successor.id], self.proofs[successor.id] = proposal, proof

    def _is_quorum(self, signed: Mapping[int, bytes]) -> bool:
        return len(signed) >= self._genesis.deciders[""].quorum


def _encode_candidate(proposal: Swarm, signed: Mapping[int, bytes]) -> bytes:
    return cbor2.dumps([proposal.model_dump_json().encode(), sorted(signed.items())])
