"""The end of a run."""

import dataclasses
import json
from collections.abc import Mapping
from typing import Any

import numpy as np

from tmesh.agent.proof import Proof
from tmesh.agent.statement import Statement
from tmesh.evaluator import Spent
from tmesh.finality import Certificate, Decision
from tmesh.genesis import Genesis
from tmesh.numeric import BoolArray, ComplexArray, FloatArray, IntArray
from tmesh.numeric.states import density
from tmesh.settings import plain
from tmesh.swarm import metrics


@dataclasses.dataclass(frozen=True)
class Suspect:
    """One Byzantine agent: its kind; how many honest agents hold a proof against it; seconds until
    the first and the last of them did, None without proof."""

    agent: int
    kind: str
    proven_by: int
    first: float | None
    last: float | None

    @classmethod
    def list_all(
        cls, kinds: Mapping[int, str], exposed: Mapping[tuple[int, int], float]
    ) -> tuple["Suspect", ...]:
        """Describe the Byzantine agents, from the time of each proof by (holder, author)."""
        times: dict[int, list[float]] = {agent: [] for agent in kinds}
        for (holder, author), seconds in exposed.items():
            if author in kinds and holder not in kinds:
                times[author].append(seconds)
        return tuple(
            cls(agent, kinds[agent], len(seen), min(seen, default=None), max(seen, default=None))
            for agent, seen in times.items()
        )


@dataclasses.dataclass(frozen=True)
class Snapshot:
    """All agents at one time, in the first decision: z of the first branching, whether each has a
    certificate, and whether an honest agent has a proof against it; (agents,) each."""

    time: float
    opinions: FloatArray
    decided: BoolArray
    excluded: BoolArray


@dataclasses.dataclass(frozen=True)
class Result:
    """The end of a run."""

    device: str
    seed: int
    fraction_bits: int
    #: The questions.
    decisions: tuple[Decision, ...]
    #: Whether each agent decides a question, (decisions, agents).
    members: BoolArray
    #: The z component of each agent's first branching, (decisions, agents). Others have NaN.
    opinions: FloatArray
    #: The outcome in the certificate that each agent holds, (decisions, agents). −1 is none.
    outcomes: IntArray
    #: The outcome that most honest agents prefer at the start, (decisions,).
    preferred: IntArray
    #: The outcome that the stated evidence favours, without proven agents, (decisions,).
    stated: IntArray
    #: The lead of that outcome in the first decision, as a share of the evidence cap.
    margin: float
    #: Whether each agent is Byzantine, (agents,).
    byzantine: BoolArray
    #: One entry for each Byzantine agent.
    suspects: tuple[Suspect, ...]
    #: The honest agents that a proof names. This must be empty.
    wrongly_excluded: tuple[int, ...]
    #: One proof against each agent that an honest one excluded.
    proofs: tuple[Proof, ...]
    #: The statements of all agents. Each is a hyperedge to the statements that it cites.
    hypergraph: tuple[Statement, ...] = dataclasses.field(repr=False)
    #: The agents whose device computed wrong bits, with the reason.
    failed: dict[int, str]
    #: The members and rules of the swarm. Its keys verify the certificates.
    genesis: Genesis
    #: One certificate for each decision, and one for each conflicting outcome.
    certificates: tuple[Certificate, ...]
    #: How many statements each agent made, (agents,).
    statements: IntArray
    #: Messages on the longest causal chain up to each agent's last input, (agents,).
    depths: IntArray
    #: The most starts of the averaging of an honest agent.
    generations: int
    #: The last epoch of an honest agent.
    epochs: int
    #: Frames that were put on air.
    frames: int
    #: Messages that arrived.
    deliveries: int
    #: Bytes that were put on air, by part.
    bytes: dict[str, int]
    #: Signatures that another agent checked.
    signed: int
    #: Checks of signatures by all agents.
    checked: int
    #: The simulated time.
    seconds: float
    #: The work of the device.
    spent: Spent
    #: The cycles of the device's core, if it has one.
    cycles: int | None
    clock_hz: float | None
    #: Messages that broke a rule.
    refused: int
    #: How many decisions agreed, conflicted or were open at the end of each partition.
    glued: tuple[dict[str, int], ...]
    #: The places of the agents, if the mesh has some.
    positions: FloatArray | None
    #: The links that were drawn last for the first decision.
    links: tuple[tuple[int, int], ...]
    partitions: tuple[tuple[float, float], ...]
    #: Figures of the swarm over time, one row for each sample.
    history: tuple[dict[str, float], ...]
    #: All agents at the times of `history`.
    snapshots: tuple[Snapshot, ...]
    #: Attestations by honest agents of outcomes that lost.
    tombstones: int = 0

    @property
    def states(self) -> ComplexArray:
        """The density matrices of `opinions`, (decisions, agents, 2, 2)."""
        return density(np.stack([0 * self.opinions, 0 * self.opinions, self.opinions], axis=-1))

    @property
    def decided(self) -> float:
        """Share of the honest agents' decisions with a certificate."""
        return float(np.mean(self.outcomes[self.members & ~self.byzantine] >= 0))

    @property
    def outcome(self) -> int | None:
        """The outcome of most honest agents in the first decision; None when none has one."""
        chosen = self._chosen(0)
        return int(np.bincount(chosen).argmax()) if len(chosen) else None

    @property
    def stalls(self) -> int | None:
        """Core cycles that took no opinion for an update or audit. None without a core."""
        return None if self.cycles is None else self.cycles - self.spent.opinions

    @property
    def disagreements(self) -> int:
        """Outcomes of honest agents that are not those of the most, over all decisions."""
        chosen = [self._chosen(decision) for decision in range(len(self.outcomes))]
        return int(sum(len(some) - np.bincount(some).max(initial=0) for some in chosen))

    @property
    def rounds(self) -> float:
        """Median number of statements of an honest agent that decides something."""
        return float(np.median(self.statements[self._deciding]))

    @property
    def delays(self) -> float:
        """Median causal depth of an honest agent that decides something."""
        return float(np.median(self.depths[self._deciding]))

    @property
    def events(self) -> int:
        """Statements of all agents."""
        return int(np.sum(self.statements))

    @property
    def _deciding(self) -> BoolArray:
        return np.asarray(~self.byzantine & np.any(self.members, axis=0))

    def _chosen(self, decision: int) -> IntArray:
        outcomes = self.outcomes[decision, ~self.byzantine]
        return outcomes[outcomes >= 0]

    def to_dict(self) -> dict[str, Any]:
        """The documented keys; figures of opinions are of the honest, in the first decision."""
        z = self.opinions[0, self.members[0] & ~self.byzantine]
        units = np.rint(z * 2.0**self.fraction_bits).astype(np.int64)
        entropies = metrics.entropies(units, self.fraction_bits)
        return {
            "device": self.device,
            "seed": self.seed,
            "agents": len(self.byzantine),
            "faulty": int(np.sum(self.byzantine)),
            "decided": self.decided,
            "outcome": self.outcome,
            "disagreements": self.disagreements,
            "preferred": self.preferred.tolist(),
            "stated": self.stated.tolist(),
            "rounds": self.rounds,
            "delays": self.delays,
            "events": self.events,
            "cycles": self.cycles,
            "stalls": self.stalls,
            "entropy": {"mean": float(entropies.mean()), "variance": float(entropies.var())},
            "agreement": metrics.agreement(z),
            "purity": metrics.purity(z),
            "coherence": metrics.coherence(z),
            "certificates": [
                {
                    "decision": certificate.decision.id.hex(),
                    "outcome": certificate.outcome,
                    "label": certificate.label,
                    "epoch": certificate.vote.epoch,
                    "agents": certificate.decision.agents.bit_count(),
                    "signers": certificate.signers.bit_count(),
                    "bytes": certificate.encoded.hex(),
                }
                for certificate in self.certificates
            ],
            "byzantine": [dataclasses.asdict(one) for one in self.suspects],
            "wrongly_excluded": list(self.wrongly_excluded),
            "proofs": [
                {"agent": one.author, "kind": one.kind.name.lower(), "bytes": one.encoded.hex()}
                for one in self.proofs
            ],
            "failed": {str(agent): reason for agent, reason in self.failed.items()},
            "generations": self.generations,
            "epochs": self.epochs,
            "tombstones": self.tombstones,
            "updates": self.spent.updates,
            "audits": self.spent.audits,
            "cycles_of_updates": self.spent.update_cycles,
            "cycles_of_audits": self.spent.audit_cycles,
            "frames": self.frames,
            "deliveries": self.deliveries,
            "bytes": {"total": sum(self.bytes.values()), **self.bytes},
            "signed": self.signed,
            "checked": self.checked,
            "seconds": self.seconds,
            "refused": self.refused,
            "glued": list(self.glued),
            "history": list(self.history),
            "opinions": [
                [None if np.isnan(one) else one for one in some] for some in self.opinions.tolist()
            ],
            "genesis": self.genesis.encoded.hex(),
        }

    def _repr_html_(self) -> str:
        """The main figures, for notebooks."""
        excluded = ", ".join(str(one.author) for one in self.proofs) or "none"
        figures = {
            "agents": f"{len(self.byzantine)}, {np.count_nonzero(self.byzantine)} Byzantine",
            "certificates": f"{self.decided:.0%} of the honest agents' decisions",
            "outcome": self.outcome,
            "excluded": excluded,
            "rounds": f"{self.rounds:g}",
            "simulated time": f"{self.seconds:.2f} s",
            "sent": f"{sum(self.bytes.values()) / len(self.byzantine) / 1e3:,.0f} kB by each agent",
        }
        rows = (f"<tr><th>{name}</th><td>{one}</td></tr>" for name, one in figures.items())
        return f"<table>{''.join(rows)}</table>"

    def to_json(self) -> str:
        """`to_dict` as JSON."""
        return json.dumps(self.to_dict(), indent=2, default=_plain)


def _plain(value: object) -> object:
    """NumPy's numbers and arrays as Python's: JSON has no others."""
    converted = plain(value)
    if converted is value or isinstance(converted, complex):
        raise TypeError(f"a {type(value).__name__} is no part of a result")
    return converted
