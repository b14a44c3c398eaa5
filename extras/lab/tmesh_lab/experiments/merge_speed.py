"""How the processor time and the memory of a merge grow with the length of the history."""

import contextlib
import gc
import statistics
import tempfile
import time
import tracemalloc
from collections import deque
from collections.abc import Iterator, Sequence
from pathlib import Path

from tmesh.consensus.genesis import SectionRules, Team
from tmesh.consensus.sections import SlotCertificate
from tmesh.consensus.sections.items import Form, Topic, sign_item
from tmesh.consensus.wire import Signer
from tmesh.fusion import KINDS, Value
from tmesh.fusion.blocks.agenda import Agenda
from tmesh.fusion.blocks.header import BlockHeader, Tip
from tmesh.fusion.blocks.kind import LedgerBlock
from tmesh.fusion.blocks.versions import VERSIONS
from tmesh.fusion.transactions.stages import COMMIT
from tmesh.node import testnet
from tmesh.node.home import Home
from tmesh.node.ledger.merging import merge
from tmesh.node.storage.ledger_file import LedgerFile
from tmesh.payments import Coin, Output, Receipt, SignedTransfer, Transfer
from tmesh.payments.keeper import Keeper
from tmesh.payments.roster import SwarmRoster, name_slot
from tmesh_lab.experiments.fusion import Row

SIZES = (10_000, 100_000)

_TEAMS = tuple(
    Team(prefix=f"t{team}/", agents=tuple(range(4 * team, 4 * team + 4))) for team in range(4)
)
_BLOCK_ENTRIES = 100

#: One transfer in so many goes to the next team, which later spends it with its receipt.
_CROSSING_PERIOD = 10

_COMMITS = Topic(Form.COMMIT, 1)
_FUNDS = 1 << 40
_VERSION = 2


def measure_merges(sizes: Sequence[int] = SIZES) -> Iterator[Row]:
    """Yield a row for each of the rising `sizes`, in transfers. Ratios are to the first row.

    The memory is the peak of Python's allocations in the merge, which a further run traces.
    """
    with tempfile.TemporaryDirectory() as place:
        folders = [write_payments(Path(place, str(size)), size) for size in sizes]
        # A shared core's speed drifts, so short merges run both before and after the longest.
        samples: list[list[float]] = [[] for _ in sizes]
        for row in [*range(len(sizes)), *reversed(range(len(sizes) - 1))]:
            for _ in range(max(1, sizes[-1] // sizes[row] // 2)):
                samples[row].append(_time_merge(folders[row], sizes[row]))
        seconds = list(map(statistics.mean, samples))
        peaks = list(map(_trace_merge, folders))
    for size, cpu, peak in zip(sizes, seconds, peaks, strict=True):
        yield {
            "case": f"a merge of {size:,} transfers",
            "a second": size / cpu,
            "CPU, s": cpu,
            "CPU, ratio": cpu / seconds[0],
            "memory, MB": peak / 1e6,
            "memory, ratio": peak / peaks[0],
        }


def write_payments(place: Path, transfers: int) -> Path:
    """Make a swarm of four teams in `place`, and return a node's folder with so many transfers."""
    rules = SectionRules.draft(teams=_TEAMS, ledger=True)
    homes = [Home(folder) for folder in testnet.folders(place, 4 * len(_TEAMS), 7000, rules=rules)]
    roster = SwarmRoster(homes[0].swarm.geneses)
    owner = homes[-1].signer
    inboxes = {team.prefix: deque[tuple[Coin, list[bytes]]]() for team in _TEAMS}
    chains = [
        _Chain(roster, team.prefix, [homes[agent].signer for agent in team.agents], owner, inboxes)
        for team in _TEAMS
    ]
    with contextlib.closing(LedgerFile(homes[0].ledger, homes[0].signer.public)) as file:
        keeper = Keeper(roster, homes[0].signer.public, file)
        while transfers or any(chain.agenda.entries for chain in chains):
            for chain in chains:
                count = min(transfers, _BLOCK_ENTRIES)
                transfers -= count
                keeper.add_certificate(chain.add_block(count))
        file.commit()
    return homes[0].folder


class _Chain:
    """Signs one team's blocks. `inboxes` has each team's unspent coins, with their receipts."""

    def __init__(
        self,
        roster: SwarmRoster,
        team: str,
        members: Sequence[Signer],
        owner: Signer,
        inboxes: dict[str, deque[tuple[Coin, list[bytes]]]],
    ) -> None:
        self.agenda = Agenda()
        self._swarm_id = roster.swarm_id
        self._team = team
        self._next_team = roster.prefixes[(roster.prefixes.index(team) + 1) % len(roster.prefixes)]
        self._voters = members[: roster.teams[team].quorum]
        self._owner = owner
        self._inboxes = inboxes
        self._tip = Tip()

    def add_block(self, count: int) -> SlotCertificate:
        """Commit the waiting agenda, and list `count` new transfers."""
        listed = Agenda(tuple(map(self._sign_transfer, range(count))))
        verdicts = (COMMIT,) * self._tip.size
        header = BlockHeader(self._tip, verdicts, listed.root, count, version=_VERSION)
        kind = KINDS[VERSIONS[_VERSION].kind]
        value = Value.from_answer(kind, LedgerBlock(header, listed), backed=True)
        slot = name_slot(self._team, self._tip.height)
        votes = (sign_item(voter, slot, _COMMITS, value.digest) for voter in self._voters)
        signatures = {vote.author: vote.signature for vote in votes}
        certificate = SlotCertificate.assemble(slot, _COMMITS, value, signatures)
        for place, entry in enumerate(self.agenda.entries):
            coin = Transfer.decode(entry.body).list_coins()[0]
            receipts = []
            if coin.output.team != self._team:
                receipts.append(
                    Receipt.build(certificate, self.agenda, place, generation=0).encoded
                )
            self._inboxes[coin.output.team].append((coin, receipts))
        self._tip = Tip(self._tip.height + 1, value.digest, listed.root, count)
        self.agenda = listed
        return certificate

    def _sign_transfer(self, place: int) -> SignedTransfer:
        """Pay one credit from the oldest coin, or issue a coin if the team has none."""
        key, secrets = self._owner.public, [self._owner.secret]
        if not self._inboxes[self._team]:
            outputs = [Output(key, "credit", _FUNDS, key, self._team)]
            nonce = self._tip.height * _BLOCK_ENTRIES + place
            return Transfer([], outputs, nonce=nonce, team=self._team).sign(self._swarm_id, secrets)
        coin, receipts = self._inboxes[self._team].popleft()
        team = self._team if place % _CROSSING_PERIOD else self._next_team
        rest = coin.output._replace(amount=coin.output.amount - 1, team=team)
        transfer = Transfer([coin.id], [rest, coin.output._replace(amount=1)], team=self._team)
        return transfer.sign(self._swarm_id, secrets, receipts)


def _time_merge(folder: Path, transfers: int) -> float:
    gc.collect()
    start = time.process_time()
    history = merge([folder])
    seconds = time.process_time() - start
    assert len(history.sound) == transfers, "the history is honest and complete"
    return seconds


def _trace_merge(folder: Path) -> int:
    tracemalloc.start()
    try:
        merge([folder])
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
