"""Running an agent of the protocol *rounds* on a real node."""

import asyncio
import contextlib
import logging
import random
import unicodedata
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any, NoReturn

from tmesh.consensus.finality import Certificate
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.wire import Signer
from tmesh.fusion import Choice
from tmesh.fusion.kinds import Evidence
from tmesh.node.catch_up import VERSION, MessageKind
from tmesh.node.handover.successors import check_runnable
from tmesh.node.home import NEXT, Home
from tmesh.node.host import Host, list_labels, warn_of_case
from tmesh.node.members import Swarm
from tmesh.node.network.envelope import Envelope, Subject
from tmesh.support.errors import InvalidInput, NotSupported
from tmesh_legacy.rounds.agent import Agent, Compute, Decided, Exposed, Failed, Persist, evaluate
from tmesh_legacy.rounds.agent.agent import undecided
from tmesh_legacy.rounds.agent.records import RecordKind
from tmesh_legacy.rounds.decision import Decision, build_decision, succession
from tmesh_legacy.rounds.evaluator import Evaluator

log = logging.getLogger("tmesh.node")

#: Beats that a node stays in a swarm whose members were replaced, so that all others learn of it.
FAREWELL = 40

NO_ROUNDS = "lacks the commands of rounds"

MOVE_HINT = "this swarm runs rounds; `tmesh genesis --replaces FILE --protocol sections` moves it"


class RoundsHost(Host):
    """Runs an agent of the protocol *rounds* on a real node.

    This protocol decides only choices between labels, and all members must hear each other.
    """

    agent: Agent

    def __init__(self, home: Home, stack: contextlib.AsyncExitStack) -> None:
        super().__init__(home, stack)
        self._proposal, self._statements = home.proposal, 0
        self._archived: list[bytes] = []
        self._computing: list[Compute] = []
        self._device_task: asyncio.Task[None] | None = None
        stack.push_async_callback(self._close)
        self.agent = self._make_agent()

    def believe(self, resource: str, evidence: Evidence | None, limits: Mapping[str, Any]) -> None:
        self.beliefs.store(resource, _check_choice(evidence), limits)

    async def decide(self, slot: Slot, evidence: Evidence | None) -> Certificate:
        decision = build_decision(self.swarm.genesis, slot, list_labels(evidence))
        probabilities = _to_probabilities(_check_choice(evidence), decision)
        if decision.id not in self.archive and not self.archive.is_final(decision.slot):
            self.act(self.agent.open(decision, probabilities))
        return await self.wait_decision(decision)

    def answer(self, slot: Slot, evidence: Evidence | None) -> NoReturn:
        raise NotSupported(f"answer: {MOVE_HINT}")

    def stream_inquiries(self) -> NoReturn:
        raise NotSupported(f"questions: {MOVE_HINT}")

    async def find_provisional(self, slot: Slot) -> NoReturn:
        raise NotSupported(f"provisional: {MOVE_HINT}")

    async def wait_final(self, slot: Slot) -> Certificate:
        return await self.wait_decision(build_decision(self.swarm.genesis, slot))

    async def wait_decision(self, decision: Decision) -> Certificate:
        return await self._wait_for(decision.slot, partial(self._find_final, decision))

    async def amend(self, proposal: Swarm) -> Certificate:
        check_runnable(proposal)
        decision = succession(self.swarm.genesis, proposal.genesis)
        # After a restart, the agent no longer holds a decision that the archive has.
        if (chosen := self._find_successor()) and chosen.genesis != proposal.genesis:
            raise InvalidInput("swarm: this node has approved other members already")
        for other in self.agent.deliberations.values():
            rejected = other.certificate is not None and other.certificate.label == "no"
            if other.decision.slot.is_reserved and other.decision != decision and not rejected:
                # Each proposal is a decision apart, so two could find a quorum.
                raise InvalidInput("swarm: this node has approved other members already")
        proposal.save(self.home.folder / NEXT)
        self._proposal = proposal
        if not self._plan_succession():
            self.act(self.agent.open(decision, [0.0, 1.0]))
        return await self.wait_decision(decision)

    def describe_agent(self) -> dict[str, Any]:
        return {
            "protocol": "rounds",
            "open": [
                {"decision": state.decision.name, "epoch": state.epoch, "round": state.round}
                for state in self.agent.deliberations.values()
                if state.certificate is None
            ],
            "excluded": sorted(self.agent.proofs),
            "refused": self.refused + self.agent.refused,
            "statements": self._statements,
        }

    def _make_agent(self) -> Agent:
        given = self.swarm.genesis, self.home.signer
        if not self.home.settings.byzantine:
            stores: dict[str, Any] = {"records": self._records, "archive": self.archive}
            return Agent(*given, self._find_evidence, **stores, subsets=False)
        return build_rounds_adversary(self.home.settings.byzantine, *given, self._find_evidence)

    def _find_evidence(self, decision: Decision) -> Sequence[float]:
        """Return this node's probability for each outcome of a decision that a peer started.

        Raises `InvalidInput` if the node must not take part. That is the case if the slot is
        already final, or for a change of members that this node's user has not approved.
        """
        slot, proposal = decision.slot, self._proposal
        if slot.is_reserved:
            if proposal is None or decision != succession(self.swarm.genesis, proposal.genesis):
                raise InvalidInput("members: the user has not approved them")
            return [0.0, 1.0]
        if self.archive.is_final(slot):
            raise InvalidInput("decision: its slot is final")
        belief = self.beliefs.find(slot)
        return (
            _to_probabilities(belief, decision)
            if isinstance(belief, Mapping)
            else undecided(decision)
        )

    def _resume(self) -> None:
        self.act(self.agent.start())
        for certificate in self.agent.certificates.values():
            self.archive.add(certificate)
        self._plan_succession()

    def _dispatch(self, station: int, message: bytes) -> None:
        envelope = Envelope.decode(message)
        if envelope.subject == Subject.SWARM:
            self._follow_swarm(envelope.body)
        elif envelope.subject:  # the sender has moved to *sections*, and answers with its file
            self._send_catch_up(station, self._catch_up.open())
        elif concerns(message):
            self._work_off(station, self._answer_catch_up(station, message))
        else:
            self.act(self.agent.receive(message, station))

    def _send_gossip(self, agent: int, message: bytes) -> None:
        self.messenger.send(agent, message)

    def _send_catch_up(self, station: int, message: bytes) -> None:
        self.messenger.send(station, message)

    def _carry_out(self, effect: object) -> None:
        super()._carry_out(effect)
        match effect:
            case Persist(record):
                self._statements += record[0] == RecordKind.STATEMENT
            case Compute() if self.accelerator.is_wanted:
                self._queue_for_device(effect)
            case Compute(token):
                self._effects.extend(self.agent.computed(token, self._compute_on_host(effect)))
            case Decided(certificate):
                self._records.write()
                self._announce(certificate)
                if certificate.slot.is_reserved:
                    self._plan_succession()
            case Exposed(proof):
                log.warning("agent %d is excluded: %s", proof.author, proof.kind.name.lower())
            case Failed(reason):
                log.error("the device is broken, and the agent only listens: %s", reason)

    def _queue_for_device(self, effect: Compute) -> None:
        self._computing.append(effect)
        if self._device_task is None or self._device_task.done():
            self._device_task = self._loop.create_task(self._use_device())

    async def _use_device(self) -> None:
        """Run the queued computations in batches in a thread, and hand the agent the results."""
        with ThreadPoolExecutor(1, "device") as thread:
            while self._computing and not self.stopped.done():
                batch, self._computing = self._computing, []
                try:
                    results = await self._loop.run_in_executor(thread, self._evaluate, batch)
                except Exception as error:
                    self.stop(error)
                    return
                for effect, result in zip(batch, results, strict=True):
                    self._run(partial(self.agent.computed, effect.token, result))

    async def _close(self) -> None:
        self.stop(None)
        if self._device_task is not None:
            await self._device_task

    def _evaluate(self, effects: Sequence[Compute]) -> list[list[int]]:
        return self.accelerator.run(
            lambda device: Evaluator(device).results(effects),
            lambda: list(map(self._compute_on_host, effects)),
            lambda device: None if device.config.capacity and device.config.rounds else NO_ROUNDS,
        )

    def _compute_on_host(self, effect: Compute) -> list[int]:
        results = evaluate(effect.works, self.swarm.rules.f)
        if effect.claimed is None:
            return results
        return [z == claim for z, claim in zip(results, effect.claimed, strict=True)]

    def _settle(self, certificate: Certificate) -> None:
        if self.swarm.find_generation(certificate) == self.swarm.generation:
            self.act(self.agent.settle(certificate))
        self._announce(certificate)

    def _find_final(self, decision: Decision) -> Certificate | None:
        exact = self.archive.read_intact(decision.id)
        return exact or next(iter(self.archive.find(decision.slot)), None)

    def _release(self, archived: list[bytes]) -> None:
        # Others may need the agent's part of a decision for a moment after its end.
        due, self._archived = self._archived, archived
        states = self.agent.deliberations
        for key in due:
            if key in states and states[key].decision.slot.is_reserved:
                continue  # `amend` needs it
            if self.agent.close(key):
                self._records.forget(key)
            else:
                self._archived.append(key)

    def _count_reachable(self) -> int:
        return 1 + len(self.messenger.answering)

    def _plan_succession(self) -> bool:
        """Schedule this node's switch to a new list of members, if such a change is due.

        It is due once the node's user has approved it, and the swarm has certified it. Returns
        whether the switch was scheduled.
        """
        if successor := self._find_successor():
            succeed = partial(self._succeed, successor)
            self._loop.call_later(FAREWELL * self.swarm.rules.beat, self._run, succeed)
        return successor is not None

    def _find_successor(self) -> Swarm | None:
        """Return the swarm as it will be after a pending change of members, or None.

        The result is None unless this node's user approved a change, and the present members have
        certified it.
        """
        if self._proposal is None:
            return None
        certificate = self._find_final(succession(self.swarm.genesis, self._proposal.genesis))
        if certificate is None or certificate.label != "yes":
            return None
        return self._proposal.certified(certificate)


def build_rounds_adversary(
    kind: str, genesis: Genesis, signer: Signer, evidence: Callable[[Decision], Sequence[float]]
) -> Agent:
    """Build a Byzantine agent of *rounds* that tries to force outcome 1 in every decision.

    Raises `InvalidInput` for an unknown kind.
    """
    from tmesh_legacy.rounds import adversaries  # honest nodes never load it

    wanted = defaultdict[bytes, int](lambda: 1)
    plot = adversaries.Plot(1 << signer.author, wanted, random.Random())
    return adversaries.kind(kind)(genesis, signer, plot, evidence)


def concerns(message: bytes) -> bool:
    """Return whether a message belongs to the catch-up protocol rather than to the agent."""
    return message[1:2] == bytes([VERSION]) and message[2:3] in {
        bytes([kind]) for kind in MessageKind
    }


def _check_choice(evidence: Evidence | None) -> Mapping[str, float]:
    choice = Choice(evidence) if isinstance(evidence, Mapping) else evidence
    if not isinstance(choice, Choice) or len(choice.weights) < 2:
        raise InvalidInput(f"evidence: it must weigh two or more labels, as {MOVE_HINT}")
    return choice.weights


def _to_probabilities(weights: Mapping[str, float], decision: Decision) -> list[float]:
    """Normalise `weights` into one probability for each outcome of a decision.

    `weights` maps an outcome's name to its weight. Names that the decision lacks are ignored.
    """
    labels = [unicodedata.normalize("NFC", label) for label in decision.labels]
    warn_of_case(decision.slot, [*weights, *labels])
    greatest = max(weights.values())
    shares = [weights.get(label, 0.0) / greatest for label in labels]
    total = sum(shares)
    if not total:
        log.warning("%r: the belief has none of the outcomes %r", decision.name, labels)
        return undecided(decision)
    return [share / total for share in shares]
