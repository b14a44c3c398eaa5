"""The result of a simulated run of ledgers."""

import builtins
import dataclasses
import functools
import statistics
from collections.abc import Mapping
from typing import Any

import numpy as np

from tmesh.consensus.wire.bitmasks import bits
from tmesh.payments.history import MergedHistory, merge_certificates
from tmesh.payments.roster import SwarmRoster
from tmesh.simulation.network import Partition
from tmesh.simulation.payments.market import Purpose, TransferRequest
from tmesh.simulation.payments.settings import PaymentSettings


@dataclasses.dataclass(frozen=True, eq=False, repr=False)
class PaymentResult:
    """The result of `tmesh.run` for a scenario with payments. Times are in simulated seconds."""

    device: str
    seed: int
    settings: PaymentSettings  #: with the `follow` that the agents used
    roster: SwarmRoster  #: `tmesh.merge` takes it as the swarm
    requests: tuple[TransferRequest, ...]
    skipped: int  #: the requests that were not made, since their team had no free coin
    #: The encoded certificates of all blocks that each honest agent holds at the end.
    certificates: Mapping[int, frozenset[builtins.bytes]]
    is_at_rest: bool  #: all requests have verdicts, and all blocks and receipts have spread
    seconds: float  #: until then, or else until the run was stopped
    bytes: int  #: sent by all agents, with headers
    liars: Mapping[int, str]  #: the kind of each Byzantine agent
    captured: tuple[str, ...]  #: the prefixes of the teams whose keys an attacker has
    forged: Mapping[builtins.bytes, float]  #: when each transfer of a forged branch appeared, by id
    operations: dict[str, int]  #: the commands that passed through each block of the core
    host_operations: dict[str, int]  #: those among them that the device left to the host
    cycles: int | None  #: of the device, if it counts them
    links: tuple[tuple[int, int], ...]
    partitions: tuple[Partition, ...]

    @property
    def agents(self) -> int:
        """The number of all agents."""
        return len(self.roster.genesis.keys)

    @functools.cached_property
    def history(self) -> MergedHistory:
        """The merge of all honest agents' certificates."""
        return merge_certificates(frozenset().union(*self.certificates.values()), self.roster)

    @functools.cached_property
    def digests(self) -> dict[int, builtins.bytes]:
        """The digest of each honest agent's own merge. It is empty unless they follow all teams."""
        if self.settings.follow == "own" and len(self.roster.teams) > 1:
            return {}
        return {
            agent: merge_certificates(held, self.roster).digest
            for agent, held in self.certificates.items()
        }

    @functools.cached_property
    def times(self) -> dict[builtins.bytes, float]:
        """When each transfer of the `history` committed, by id. The first coins date from 0."""
        times = {request.entry.id: request.committed_at for request in self.requests}
        times |= self.forged
        known = {name: times.get(name, 0.0) for name in self.history.transfers}
        # The run may have ended before an agent learnt of its own commit.
        return {name: self.seconds if time is None else time for name, time in known.items()}

    @property
    def splits(self) -> list[tuple[float, float]]:
        """The start and end of each partition, as far as the run has seen it."""
        spans = ((split.start, min(split.end, self.seconds)) for split in self.partitions)
        return [(start, end) for start, end in spans if start < end]

    def select(self, purpose: Purpose) -> list[TransferRequest]:
        """Return the requests with one purpose."""
        return [request for request in self.requests if request.purpose == purpose]

    def count_commits(self, start: float, end: float) -> dict[str, int]:
        """Count each team's transfers that were both requested and committed within a period."""
        counts = dict.fromkeys(self.roster.teams, 0)
        for request in self.requests:
            if request.committed_at is not None and start <= request.asked_at:
                counts[request.transfer.team] += request.committed_at < end
        return counts

    def measure_payments(self) -> dict[str, Any]:
        """Return the figures of the payments, without the leases and the double spends."""
        payments = self.select("payment")
        spans = [(p.asked_at, p.committed_at) for p in payments if p.committed_at is not None]
        seconds = [end - start for start, end in spans]
        distant = [p.spendable_at - p.asked_at for p in payments if p.is_distant and p.spendable_at]
        return {
            "payments": len(payments),
            "committed": len(spans),
            "throughput": len(spans) / max([self.settings.duration, *(end for _, end in spans)]),
            "latency": statistics.median(seconds) if seconds else None,
            "latency_p99": float(np.percentile(seconds, 99)) if seconds else None,
            "distant_latency": statistics.median(distant) if distant else None,
        }

    def to_dict(self) -> dict[str, Any]:
        """Return the figures of the run as JSON values."""
        plain = "device seed agents seconds bytes skipped operations host_operations cycles"
        return {name: getattr(self, name) for name in plain.split()} | {
            "decided": self.is_at_rest,
            **self.measure_payments(),
            "liars": {str(agent): kind for agent, kind in self.liars.items()},
            "teams": {name: list(bits(team.members)) for name, team in self.roster.teams.items()},
            "captured": list(self.captured),
            "splits": self.splits,
            "requests": list(map(_describe_request, self.requests)),
            "digests": {str(agent): digest.hex() for agent, digest in self.digests.items()},
            "history": self.history.to_dict(),
        }

    def __repr__(self) -> str:
        return f"PaymentResult(is_at_rest={self.is_at_rest}, requests={len(self.requests)})"


def _describe_request(request: TransferRequest) -> dict[str, Any]:
    plain = "purpose agent asked_at decided_at cause is_free is_crossing is_distant spendable_at"
    fields = {name: getattr(request, name) for name in plain.split()}
    return {"id": request.entry.id.hex(), "team": request.transfer.team, **fields}
