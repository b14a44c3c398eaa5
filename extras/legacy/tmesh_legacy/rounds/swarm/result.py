"""The result of a simulated run of *rounds*."""

import dataclasses
import functools
import json
from typing import TYPE_CHECKING, Any

import numpy as np

from tmesh.consensus.finality import Certificate
from tmesh.consensus.genesis import Genesis
from tmesh.core.numeric import BoolArray, ComplexArray, FloatArray, IntArray
from tmesh.core.numeric.states import density
from tmesh.simulation.swarm.result import Suspect
from tmesh.support.deprecation import warn_deprecated
from tmesh.support.settings import plain
from tmesh_legacy.first_release.result_fields import translate_fields, upgrade_fields
from tmesh_legacy.rounds.agent.proof import Proof
from tmesh_legacy.rounds.agent.statement import Statement
from tmesh_legacy.rounds.decision import Decision
from tmesh_legacy.rounds.evaluator import Spent
from tmesh_legacy.rounds.swarm import metrics


@dataclasses.dataclass(frozen=True)
class Snapshot:
    """The state of all agents in a run's first decision, at the simulated `time` in seconds.

    Each array has one entry for each agent:

    - opinions: its opinion, from −1 to 1, at the first branching of the tree of outcomes.
    - decided: whether it has a certificate.
    - excluded: whether an honest agent holds a fraud proof against it.
    """

    time: float
    opinions: FloatArray
    decided: BoolArray
    excluded: BoolArray


@dataclasses.dataclass(frozen=True)
class _Fields:
    """The fields of `Result`, whose own constructor also takes those of the first release."""

    device: str
    seed: int
    fraction_bits: int
    #: The decisions of the run.
    decisions: tuple[Decision, ...]
    #: Whether each agent is a member of each decision, (decisions, agents).
    members: BoolArray
    #: Each agent's opinion z in the first branching, (decisions, agents). Non-members have NaN.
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
    #: The most times that an honest agent started averaging. Each new proof restarts it.
    generations: int
    #: The highest epoch that an honest agent reached.
    epochs: int
    #: Frames that were put on air.
    frames: int
    #: Messages that arrived.
    deliveries: int
    #: Bytes that were put on air, by part.
    bytes: dict[str, int]
    #: Distinct signatures that an agent other than their author verified.
    signed: int
    #: Checks of signatures by all agents.
    checked: int
    #: The simulated seconds that the run took.
    seconds: float
    #: The updates and audits that the device computed, with their cycles.
    spent: Spent
    #: The cycles of the device's core, if it has one.
    cycles: int | None
    clock_hz: float | None
    #: Messages that broke a rule.
    refused: int
    #: How many decisions agreed, conflicted or were open at the end of each partition.
    glued: tuple[dict[str, int], ...]
    #: The agents' positions (agents, 2), if the mesh is geometric.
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


@dataclasses.dataclass(frozen=True, init=False)
class Result(_Fields):
    """The result of a simulated run of *rounds*: outcomes, certificates, proofs and costs."""

    if not TYPE_CHECKING:  # type checkers derive the signature from the fields

        @functools.wraps(_Fields.__init__)
        def __init__(self, *arguments: Any, **fields: Any) -> None:
            arguments, fields, extra = translate_fields(arguments, fields)
            super().__init__(*arguments, **fields)
            vars(self).update(extra)

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state)
        if "byzantine" not in state:  # a pickle of the first release
            fields, _ = upgrade_fields(state)
            vars(self).update(fields)

    @property
    def states(self) -> ComplexArray:
        """The agents' opinions at the first branching, as 2×2 density matrices.

        The shape is (decisions, agents, 2, 2).
        """
        return density(np.stack([0 * self.opinions, 0 * self.opinions, self.opinions], axis=-1))

    @property
    def decided(self) -> float:
        """The share of (honest member, decision) pairs in which the member has a certificate."""
        return float(np.mean(self.outcomes[self.members & ~self.byzantine] >= 0))

    @property
    def outcome(self) -> int | None:
        """The most common certified outcome of the first decision among honest agents, or None."""
        chosen = self._list_honest_outcomes(0)
        return int(np.bincount(chosen).argmax()) if len(chosen) else None

    @property
    def stalls(self) -> int | None:
        """The core's total clock cycles in the run, minus the cycles that an ideal core would need.

        An ideal core needs one cycle for each opinion that an update or an audit reads. The value
        is None if the run's device does not count cycles.
        """
        return None if self.cycles is None else self.cycles - self.spent.opinions

    @property
    def disagreements(self) -> int:
        """The number of honest agents with a minority outcome, summed over all decisions."""
        chosen = [self._list_honest_outcomes(decision) for decision in range(len(self.outcomes))]
        return int(sum(len(outcomes) - np.bincount(outcomes).max(initial=0) for outcomes in chosen))

    @property
    def rounds(self) -> float:
        """The median number of statements that an honest agent made in the run.

        Agents that are members of no decision are left out.
        """
        return float(np.median(self.statements[self._deciding]))

    @property
    def delays(self) -> float:
        """The median number of messages on an honest agent's longest causal chain.

        Agents that are members of no decision are left out.
        """
        return float(np.median(self.depths[self._deciding]))

    @property
    def events(self) -> int:
        """The total number of statements that all agents made."""
        return int(np.sum(self.statements))

    @property
    def _deciding(self) -> BoolArray:
        return np.asarray(~self.byzantine & np.any(self.members, axis=0))

    def _list_honest_outcomes(self, decision: int) -> IntArray:
        outcomes = self.outcomes[decision, ~self.byzantine]
        return outcomes[outcomes >= 0]

    def to_dict(self) -> dict[str, Any]:
        """Return the result as a dict for JSON.

        The entries `entropy`, `agreement`, `purity` and `coherence` are statistics of the honest
        agents' opinions, in the run's first decision only.
        """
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
            "byzantine": [dataclasses.asdict(suspect) for suspect in self.suspects],
            "wrongly_excluded": list(self.wrongly_excluded),
            "proofs": [
                {
                    "agent": proof.author,
                    "kind": proof.kind.name.lower(),
                    "bytes": proof.encoded.hex(),
                }
                for proof in self.proofs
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
                [None if np.isnan(opinion) else opinion for opinion in row]
                for row in self.opinions.tolist()
            ],
            "genesis": self.genesis.encoded.hex(),
            "accused": list(vars(self).get("accused", self._list_accused())),
            "heals": list(vars(self).get("heals", self._list_heals())),
        }

    def _repr_html_(self) -> str:
        """Render the main figures as an HTML table, for notebooks."""
        excluded = ", ".join(str(proof.author) for proof in self.proofs) or "none"
        figures = {
            "agents": f"{len(self.byzantine)}, {np.count_nonzero(self.byzantine)} Byzantine",
            "certificates": f"{self.decided:.0%} of the honest agents' decisions",
            "outcome": self.outcome,
            "excluded": excluded,
            "rounds": f"{self.rounds:g}",
            "simulated time": f"{self.seconds:.2f} s",
            "sent": f"{sum(self.bytes.values()) / len(self.byzantine) / 1e3:,.0f} kB by each agent",
        }
        rows = (f"<tr><th>{name}</th><td>{figure}</td></tr>" for name, figure in figures.items())
        return f"<table>{''.join(rows)}</table>"

    def to_json(self) -> str:
        """Return `to_dict` as JSON text."""
        return json.dumps(self.to_dict(), indent=2, default=_convert_for_json)

    # The attributes of the first release

    @property
    def lying(self) -> BoolArray:
        """Deprecated: the old name of `byzantine`."""
        return self._read_old("lying", "use `byzantine`", self.byzantine)

    @property
    def updates(self) -> IntArray:
        """Deprecated: an old name of `statements`."""
        return self._read_old("updates", "use `statements`", self.statements)

    @property
    def round_counts(self) -> IntArray:
        """Deprecated: an old name of `statements`."""
        return self._read_old("round_counts", "use `statements`", self.statements)

    @property
    def accused(self) -> tuple[int, ...]:
        """Deprecated: the agents that `proofs` name."""
        return self._read_old("accused", "use `proofs`", self._list_accused())

    @property
    def heals(self) -> tuple[dict[str, float | None], ...]:
        """Deprecated: the time to finish after each partition."""
        return self._read_old("heals", "use `history` and `glued`", self._list_heals())

    @property
    def entropies(self) -> FloatArray:
        """Deprecated: the entropy of each of `opinions`, in nats."""
        f = self.fraction_bits
        units = np.rint(np.nan_to_num(self.opinions) * 2.0**f).astype(np.int64)
        nats = metrics.entropies(units.ravel(), f).reshape(units.shape)
        return self._read_old("entropies", "use `opinions`", np.where(self.members, nats, np.nan))

    def _read_old(self, name: str, advice: str, computed: Any) -> Any:
        """Warn, and return the value that an old program gave the constructor, or `computed`."""
        warn_deprecated(f"Result.{name}", advice)
        return vars(self).get(name, computed)

    def _list_accused(self) -> tuple[int, ...]:
        return tuple(proof.author for proof in self.proofs)

    def _list_heals(self) -> tuple[dict[str, float | None], ...]:
        """List how long a simulated swarm took to finish after each network partition ended.

        Each entry has the seconds and the rounds from the partition's end to the run's last
        certificate. The list is empty if the run did not decide.
        """
        last, heals = self.history[-1:], list[dict[str, float | None]]()
        for end in sorted(end for _, end in self.partitions):
            if last and last[0]["decided"] == 1 and end <= self.seconds:
                then = [row for row in self.history if row["time"] <= end or row is self.history[0]]
                rounds = last[0]["rounds"] - then[-1]["rounds"]
                # Nothing reconciles events any more, and the history counts no bytes.
                uncounted = {"bytes": None, "events": None}
                heals.append({"seconds": self.seconds - end, "rounds": rounds, **uncounted})
        return tuple(heals)


def _convert_for_json(value: object) -> object:
    """Convert a NumPy number or array to Python's types, for `json.dumps`."""
    converted = plain(value)
    if converted is value or isinstance(converted, complex):
        raise TypeError(f"a {type(value).__name__} is no part of a result")
    return converted
