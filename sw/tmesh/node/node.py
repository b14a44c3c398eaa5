"""One agent of a swarm on a real network."""

import asyncio
import contextlib
import logging
import random
import resource
import time
from collections import defaultdict
from collections.abc import AsyncIterator, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, Self

from tmesh.agent import Agent
from tmesh.agent.agent import undecided
from tmesh.agent.opinion import tree
from tmesh.devices import open_device
from tmesh.devices.evaluator import Evaluator
from tmesh.errors import FileError, InvalidInput
from tmesh.files import write_text
from tmesh.finality import Certificate, Decision
from tmesh.ledger.journal import Journal
from tmesh.node.archive import Archive
from tmesh.node.exchange import Exchange
from tmesh.node.home import NEXT, SWARM, Home
from tmesh.node.host import Host
from tmesh.node.members import SUCCESSION, Swarm, link_key, succession
from tmesh.node.records import Records
from tmesh.node.results import Results
from tmesh.node.transport import Messenger, Wire
from tmesh.node.udp import UdpWire
from tmesh.node.upkeep import Upkeep

log = logging.getLogger("tmesh.node")

#: Beats that a node stays in a swarm whose members were replaced, so that all others learn of it.
FAREWELL = 40

#: The last certificates that `status` shows.
SHOWN = 20


class Node:
    """The agent of a folder that `tmesh node init` made, as an asynchronous context manager::

        async with tmesh.Node("robot") as node:
            certificate = await node.decide("landing pad 3", {"east": 0.7, "west": 0.3})

    Its records are on disk before a message that depends on them leaves. So a node may be killed at
    any moment, and continues from its folder. Raises `TMeshError` if the folder, the device or the
    address cannot be used.
    """

    def __init__(self, folder: str | Path) -> None:
        self._home = Home(Path(folder))
        self._beliefs: dict[bytes, dict[str, float]] = {}
        self._began = time.monotonic()
        self._decided_count, self._decided_seconds = 0, 0.0
        #: Whether the node ended because its swarm has other members now. It may start again.
        self.succeeded = False

    async def __aenter__(self) -> Self:
        home, signer, genesis = self._home, self._home.signer, self._home.swarm.genesis
        _ = genesis.rules.certain  # it takes a fifth of a second, which no decision should wait for
        self._proposal = home.proposal
        async with contextlib.AsyncExitStack() as stack:
            journal = stack.enter_context(Journal(home.journal))
            archive = stack.enter_context(contextlib.closing(Archive(home.archive, genesis)))
            self._results = Results(archive)
            records = Records(journal, archive)
            evaluator = self._evaluator(stack)
            agent = self._agent(records, archive)
            self._host = Host(agent, records, evaluator, self._decided)
            self._host.stopped.add_done_callback(lambda _: self._results.stop())
            stack.push_async_callback(self._host.close)
            upkeep = Upkeep(self._host, archive)
            members = home.swarm.members
            keys = {one: bytes.fromhex(members[one].link_key) for one in home.addresses}
            exchange = Exchange(signer.author, link_key(home.secret), keys, genesis.id)
            settings = home.settings
            self._transport = await stack.enter_async_context(
                Messenger(exchange, self._wire(), upkeep.read, settings.channel)
            )
            self._host.start(self._transport)
            for certificate in agent.certificates.values():
                archive.add(certificate)
            if self._proposal is not None:
                certified = archive.get(succession(genesis, self._proposal.genesis).id)
                if certified is not None:
                    self._plan_succession(certified)
            upkeep.start(self._transport)
            stack.callback(upkeep.stop)
            if settings.metrics:
                self._serve_metrics(settings.metrics, stack)
            self._stack = stack.pop_all()
        log.info("agent %d of %d at %s", agent.me, len(members), settings.listen)
        return self

    async def __aexit__(self, *exception: object) -> None:
        try:
            if not self._host.stopped.done():
                # The last votes leave an eighth of a beat after they were signed. Others may need
                # them.
                await asyncio.sleep(self._home.swarm.rules.beat / 4)
        finally:
            await self._stack.aclose()

    def decision(self, resource: str, outcomes: Iterable[str], number: int = 0) -> Decision:
        """The decision of all members about a resource. Raises `InvalidInput` for a name that
        stands for a change of the members."""
        if resource.startswith(SUCCESSION):
            raise InvalidInput(f"resource: names with {SUCCESSION!r} are for `amend`")
        genesis, labels = self._home.swarm.genesis, tuple(sorted(outcomes, key=str.encode))
        agents = len(genesis.keys)
        return Decision.of_all(resource.encode(), agents, genesis.faults, labels, number)

    def believe(self, resource: str, evidence: Mapping[str, float]) -> None:
        """Keep the probabilities of the outcomes for all decisions about a resource that other
        members open later. Without them, the agent joins undecided. A restart forgets them."""
        decision = self.decision(resource, evidence)
        probabilities = [evidence[one] for one in decision.labels]
        tree(len(probabilities)).opening(probabilities, self._home.swarm.rules)
        self._beliefs[decision.resource] = dict(evidence)

    async def decide(
        self, resource: str, evidence: Mapping[str, float], number: int = 0
    ) -> Certificate:
        """The certificate of a decision, which this agent opens unless another one has.

        evidence: the probability of each outcome. An agent states it once, so after another
        member's invitation it has no effect. number: to decide about one resource again.
        `asyncio.timeout` limits the wait, and the decision continues without the caller.
        """
        decision = self.decision(resource, evidence, number)
        if decision.id not in self._results.archive:
            given = [evidence[one] for one in decision.labels]
            self._host.act(self._host.agent.open(decision, given))
        begin = time.monotonic()
        certificate = await self.final(decision)
        self._decided_count += 1
        self._decided_seconds += time.monotonic() - begin
        return certificate

    async def amend(self, proposal: Swarm) -> Certificate:
        """Approve other members, and wait until a quorum of the present ones has.

        The node then writes the new swarm file and ends, with `succeeded`. Its user can approve
        another proposal only after the members have rejected this one: both could find a quorum.
        """
        present = self._home.swarm.genesis
        if proposal.genesis.previous != present.id:
            raise InvalidInput("swarm: it does not replace the present one")
        decision = succession(present, proposal.genesis)
        for one in self._host.agent.deliberations.values():
            about_members = one.decision.resource.startswith(SUCCESSION.encode())
            rejected = one.certificate is not None and one.certificate.label == "no"
            if about_members and one.decision != decision and not rejected:
                raise InvalidInput("swarm: this node has approved other members already")
        write_text(self._home.folder / NEXT, proposal.model_dump_json(indent=2) + "\n")
        self._proposal = proposal
        self._host.act(self._host.agent.open(decision, self._believed(decision)))
        return await self.final(decision)

    async def final(self, decision: Decision) -> Certificate:
        """The certificate of a decision, once it is final. Raises `LinkError` if the node stops
        before."""
        return await self._results.final(decision.id)

    def watch(self) -> AsyncIterator[Certificate]:
        """All certificates from now on. Raises `LinkError` if the node stops."""
        return self._results.watch()

    async def wait(self) -> None:
        """Wait until the node stops by itself. Raises the reason."""
        await asyncio.shield(self._host.stopped)

    def status(self) -> dict[str, Any]:
        """The state of the node, for people and for JSON."""
        agent, now = self._host.agent, asyncio.get_running_loop().time()
        peers = self._transport.exchange.peers
        return {
            "agent": agent.me,
            "swarm": self._home.swarm.genesis.id.hex(),
            "seconds": round(time.monotonic() - self._began, 1),
            "peers": {str(number): peer.status(now) for number, peer in peers.items()},
            "open": [
                {"decision": one.decision.name, "epoch": one.epoch, "round": one.round}
                for one in agent.deliberations.values()
                if one.certificate is None
            ],
            "final": [
                {"decision": one.decision.name, "outcome": one.label}
                for one in self._results.archive.last(SHOWN)
            ],
            "certificates": len(self._results.archive),
            "decided": self._decided_count,
            "decided_seconds": self._decided_seconds,
            "excluded": sorted(agent.proofs),
            "refused": agent.refused,
            "statements": self._host.statements,
            "sent_bytes": self._transport.sent,
            "cpu_seconds": time.process_time(),
            "memory_bytes": 1024 * resource.getrusage(resource.RUSAGE_SELF).ru_maxrss,
        }

    def _agent(self, records: Iterable[bytes], archive: Archive) -> Agent:
        """The agent of this node; for an experiment one that breaks rules."""
        genesis, signer = self._home.swarm.genesis, self._home.signer
        kind = self._home.settings.byzantine
        if not kind:
            return Agent(
                genesis, signer, self._believed, records=records, archive=archive, subsets=False
            )
        from tmesh import adversaries

        wanted = defaultdict[bytes, int](lambda: 1)
        plot = adversaries.Plot(1 << signer.author, wanted, random.Random())
        return adversaries.kind(kind)(genesis, signer, plot, self._believed)

    def _serve_metrics(self, address: str, stack: contextlib.AsyncExitStack) -> None:
        from tmesh.node.metrics import serve

        loop = asyncio.get_running_loop()

        async def status() -> dict[str, Any]:
            return self.status()

        def read() -> dict[str, Any]:
            return asyncio.run_coroutine_threadsafe(status(), loop).result(timeout=10)

        stop = serve(address, read)
        stack.push_async_callback(asyncio.to_thread, stop)

    def _wire(self) -> Wire:
        """The wire of the settings."""
        home = self._home
        if home.settings.zenoh is None:
            return UdpWire(home.settings.listen, home.addresses)
        from tmesh.node.zenoh import ZenohWire

        return ZenohWire(home.swarm.genesis.id, home.settings.zenoh)

    def _evaluator(self, stack: contextlib.AsyncExitStack) -> Evaluator | None:
        """The device of the settings, opened; None for the integer model."""
        settings, bits = self._home.settings, self._home.swarm.rules.f
        if settings.device == "model":
            return None
        device = stack.enter_context(open_device(settings.device, settings.config))
        if device.config.f != bits:
            raise InvalidInput(f"device: it has {device.config.f} fraction bits, the swarm {bits}")
        return Evaluator(device)

    def _decided(self, certificate: Certificate) -> None:
        log.info("%s: %s", certificate.decision.name, certificate.label)
        self._results.add(certificate)
        self._plan_succession(certificate)

    def _plan_succession(self, certificate: Certificate) -> None:
        """Change the members soon, if a certificate says so."""
        present, proposal = self._home.swarm, self._proposal
        if proposal is None or certificate.label != "yes":
            return
        if certificate.decision == succession(present.genesis, proposal.genesis):
            successor, seconds = proposal.certified(certificate), FAREWELL * present.rules.beat
            asyncio.get_running_loop().call_later(seconds, self._succeed, successor)

    def _succeed(self, successor: Swarm) -> None:
        """Continue with other members at the next start."""
        if self._host.stopped.done():
            return
        try:
            write_text(self._home.folder / SWARM, successor.model_dump_json(indent=2) + "\n")
        except FileError as error:
            self._host.stop(error)
            return
        self.succeeded = True
        self._host.stop(None)

    def _believed(self, decision: Decision) -> Sequence[float]:
        """The evidence for a decision. Raises `InvalidInput` for one about members that the user
        has not approved, so the agent has no part in it."""
        if decision.resource.startswith(SUCCESSION.encode()):
            present, proposal = self._home.swarm.genesis, self._proposal
            if proposal is None or decision != succession(present, proposal.genesis):
                raise InvalidInput("members: the user has not approved them")
            return [0.0, 1.0]
        belief = self._beliefs.get(decision.resource, {})
        if set(belief) != set(decision.labels):
            return undecided(decision)
        return [belief[one] for one in decision.labels]
