"""Gives the stopped nodes of a testnet a long ledger, by signing its blocks with their keys.

It also runs as a script, so that an earlier release can be on its path, and write its own format.
"""

import contextlib
import os
import shutil
import sys
from collections.abc import Sequence
from pathlib import Path

from tmesh.consensus.sections import SlotCertificate
from tmesh.consensus.sections.items import Form, Topic, sign_item
from tmesh.consensus.wire import Signer
from tmesh.fusion import KINDS, Value
from tmesh.fusion.blocks.agenda import Agenda
from tmesh.fusion.blocks.header import BlockHeader
from tmesh.fusion.blocks.kind import LedgerBlock
from tmesh.fusion.blocks.versions import VERSIONS
from tmesh.fusion.transactions.stages import ABORT
from tmesh.node.home import Home
from tmesh.node.storage.ledger_file import LedgerFile
from tmesh.payments import Output, Transfer
from tmesh.payments.keeper import Keeper
from tmesh.payments.roster import SwarmRoster

_COMMITS = Topic(Form.COMMIT, 1)
_VERSION = 2
_BLOCKS_PER_WRITE = 1000


def write_history(folders: Sequence[Path], blocks: int) -> None:
    """Write so many blocks of version 2 into each folder. Each pays once, and adds one coin."""
    homes = [Home(folder) for folder in folders]
    roster = SwarmRoster(homes[0].swarm.geneses)
    voters = [home.signer for home in homes][: roster.teams[""].quorum]
    kind = KINDS[VERSIONS[_VERSION].kind]
    owner = Signer.generate(0)
    coin = Output(owner.public, "credit", blocks + 1, owner.public)
    transfer = Transfer([], [coin])
    with contextlib.closing(LedgerFile(homes[0].ledger)) as file:  # any node may take it
        keeper = Keeper(roster, voters[0].public, file)
        state = keeper.replicas[""].state
        for number in range(1, blocks + 1):
            agenda = Agenda((transfer.sign(roster.swarm_id, [owner.secret]),))
            verdicts = (ABORT,) * state.tip.size  # the next block skips a marked commit
            header = BlockHeader(state.tip, verdicts, agenda.root, 1, marks=1, version=_VERSION)
            value = Value.from_answer(kind, LedgerBlock(header, agenda), backed=True)
            votes = (sign_item(voter, state.slot, _COMMITS, value.digest) for voter in voters)
            signed = {vote.author: vote.signature for vote in votes}
            certificate = SlotCertificate.assemble(state.slot, _COMMITS, value, signed)
            keeper.add_certificate(certificate)
            state.apply(certificate)
            if number % _BLOCKS_PER_WRITE == 0 or number == blocks:
                file.commit()
            change = coin._replace(amount=coin.amount - number)
            paid = coin._replace(amount=1, owner=os.urandom(len(owner.public)))
            transfer = Transfer([transfer.list_coins()[0].id], [change, paid])
    for home in homes[1:]:
        shutil.copy(homes[0].ledger, home.ledger)


if __name__ == "__main__":
    write_history(list(map(Path, sys.argv[2:])), int(sys.argv[1]))
