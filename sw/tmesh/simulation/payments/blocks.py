"""Blocks that are signed without a vote: a ledger's first coins, and a captured team's fork."""

from collections.abc import Sequence

from tmesh.consensus.genesis import Genesis
from tmesh.consensus.sections import SlotCertificate
from tmesh.consensus.wire import Signer
from tmesh.fusion import KINDS, Value
from tmesh.fusion.blocks.agenda import Agenda, SignedTransfer
from tmesh.fusion.blocks.header import BlockHeader
from tmesh.fusion.blocks.kind import LedgerBlock
from tmesh.fusion.blocks.versions import VERSIONS
from tmesh.fusion.transactions.stages import ABORT
from tmesh.payments.keeper import Keeper
from tmesh.payments.receipts import Receipt
from tmesh.payments.roster import name_slot
from tmesh.payments.state import build_tip
from tmesh.payments.transfers import Proofs
from tmesh.simulation.teams.capture import sign_certificate

#: So many transfers of 16 outputs fit an agenda, even with the longest prefix.
_ENTRIES_PER_BLOCK = 8

_FIRST_HEADER = BlockHeader()


def sign_blocks(
    genesis: Genesis,
    signers: Sequence[Signer],
    team: str,
    entries: Sequence[SignedTransfer],
    first_slot: int = 0,
    first_header: BlockHeader = _FIRST_HEADER,
) -> list[SlotCertificate]:
    """Certify consecutive blocks that list and commit `entries`, given the keys of all agents.

    The first block takes its parent and its verdicts from `first_header`. Each block marks all its
    entries as vouched for.
    """
    version = genesis.ledger_version
    kind = KINDS[VERSIONS[version].kind]
    starts = range(0, len(entries), _ENTRIES_PER_BLOCK)
    agendas = [Agenda(tuple(entries[start : start + _ENTRIES_PER_BLOCK])) for start in starts]
    tip, verdicts = first_header.parent, first_header.verdicts
    certificates = []
    for number, agenda in enumerate(agendas, first_slot):
        size = len(agenda.entries)
        marks = (1 << size) - 1
        header = BlockHeader(tip, verdicts, agenda.root, size, marks, version)
        value = Value.from_answer(kind, LedgerBlock(header, agenda), backed=True)
        certificates.append(sign_certificate(genesis, signers, name_slot(team, number), value))
        tip = build_tip(header, value.digest)
        verdicts = (ABORT,) * size
    return certificates


def forge_fork(
    payer: Keeper, secret: bytes, signers: Sequence[Signer], entry: SignedTransfer, receipt: Receipt
) -> tuple[SignedTransfer, list[SlotCertificate]]:
    """Rewrite the blocks of a committed payment, so that the payer keeps its coins.

    Returns the rival that takes the payment's place, and the certificates of that branch.
    """
    payment = receipt.transfer
    outputs = [output._replace(owner=payer.key) for output in payment.outputs]
    rival = payment._replace(outputs=outputs, memo="fork").sign(
        payer.roster.swarm_id, [secret], Proofs.decode(entry.proofs).receipts
    )
    state = payer.replicas[payment.team].state
    listing = receipt.number if receipt.is_marked else state.store.find_backed(receipt.number)
    assert listing is not None, "an earlier block has listed the payment"
    header = state.load_certificate(listing).verdict.answer.header
    return rival, sign_blocks(payer.roster.genesis, signers, payment.team, [rival], listing, header)
