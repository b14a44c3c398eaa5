"""Nodes that are killed, cut off, copied and out of disk while they decide and change members.

All but the clock is the program that runs on robots: sockets, files and keys. After the
perturbations the network is whole, and every honest member must get every certificate.
`python -m tests.sw.node.perturbations RUNS [FIRST_SEED]` writes build/perturbations.json.
"""

import asyncio
import contextlib
import dataclasses
import errno
import json
import logging
import os
import random
import secrets
import selectors
import shutil
import socket
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any, ClassVar
from unittest import mock

import numpy as np

from tmesh.consensus.finality import ValueCertificate
from tmesh.consensus.genesis import SectionRules, Team
from tmesh.consensus.sections import SectionAgent
from tmesh.consensus.wire import Signer
from tmesh.fusion import Point
from tmesh.node.home import CARD, INVENTORY, SETTINGS, SWARM, Home
from tmesh.node.members import Member, Swarm
from tmesh.node.node import Node
from tmesh.node.storage.journal import Journal
from tmesh.node.warm_up import compile_fusion
from tmesh.simulation.network import GilbertElliott, Medium
from tmesh.support.errors import InvalidInput, LinkError

from . import stored_rounds
from .slot_oracle import Council, SlotOracle

#: Simulated seconds of each spell of perturbations, and of the longest wait after it.
TROUBLE, PATIENCE = 1.0, 120.0

#: Faults that count against f: those of the machine, and lies.
MISHAPS = "twin", "twin", "restored", "torn"
LIES = (
    *("stubborn", "equivocate", "mute", "evidence", "black-hole"),
    *("garbage", "selective", "censor", "hide-lock"),
)

SECTION_RULES = SectionRules(window=0.5, delta=0.1, beat=0.1)
CHANNEL = 'channel = {model = "cuts", minimum = 0.002, spread = 0.003, loss = 0.05}'


class Clock(asyncio.SelectorEventLoop):
    """An event loop whose time passes only when nothing else can happen."""

    def __init__(self) -> None:
        self.now = 0.0
        clock = self

        class Selector(selectors.DefaultSelector):  # type: ignore[misc,valid-type]
            def select(self, timeout: float | None = None) -> Any:
                ready = super().select(0)
                if not ready and timeout:
                    clock.now += timeout
                return ready

        super().__init__(Selector())

    def time(self) -> float:
        return self.now

    async def shutdown_default_executor(self, timeout: float | None = None) -> None:
        """Await the threads without a timeout, which simulated time would reach at once."""
        await super().shutdown_default_executor()

    async def getaddrinfo(self, host: Any, port: Any, **options: Any) -> Any:  # type: ignore[override]
        """Without a thread, as time would pass until it answers."""
        return socket.getaddrinfo(host, port, **options)


class Cuts(GilbertElliott):
    """A lossy channel that nothing passes between `apart` and the rest."""

    name: ClassVar[str] = "cuts"
    apart: ClassVar[set[int]] = set()

    def open(self, rng: np.random.Generator) -> Medium:
        medium = super().open(np.random.default_rng(random.getrandbits(32)))

        class Cut:
            def transmit(self, source: int, target: int) -> list[float]:
                if (source in Cuts.apart) != (target in Cuts.apart):
                    return []
                return medium.transmit(source, target)

        return Cut()


class Killed(Exception):
    """Ends a node in the middle of a step."""


@dataclasses.dataclass(eq=False)
class Machine:
    """A folder, and the node that runs in it at present."""

    number: int
    folder: Path
    card: Member
    fault: str = ""
    node: Node | None = None
    #: The resources that it has a result of, each with the generation that gave it.
    answered: set[tuple[str, int]] = dataclasses.field(default_factory=set)
    has_left: bool = False

    @property
    def key(self) -> bytes:
        return bytes.fromhex(self.card.key)


class Run:
    """One swarm's life. `breaches` lists its broken promises, and `happened` counts its events."""

    def __init__(self, place: Path, seed: int, stack: contextlib.ExitStack) -> None:
        self.place, self.rng, self.stack = place, random.Random(seed), stack
        self.oracle, self.breaches, self.happened = SlotOracle(), list[str](), Counter[str]()
        self.machines, self.tasks = list[Machine](), list[asyncio.Task[None]]()
        self.resources, self.proposals = list[str](), list[Swarm]()
        #: Resources whose votes stop arriving before a certificate, by the bytes that name them.
        self.starved: dict[bytes, str] = {}
        self.is_disk_full = False
        self.changes = self.rng.choice([0, 1, 1, 1, 2])
        #: The swarm file of each generation.
        self.swarms = [self.make_swarm()]
        #: The number of generations that end without a vote.
        self.migrations = int(self.swarms[0].sections is None)

    # Machines

    def make_machine(self) -> Machine:
        number = len(self.machines)
        # An address for each process and machine, so that a restart finds its port free.
        with socket.socket(type=socket.SOCK_DGRAM) as probe:
            probe.bind((f"127.{1 + os.getpid() % 250}.0.{1 + number}", 0))
            address, folder = "{}:{}".format(*probe.getsockname()), self.place / str(number)
        with mock.patch.object(secrets, "token_hex", lambda size: self.rng.randbytes(size).hex()):
            Home.create(folder, address)
        (folder / SETTINGS).write_text(f'listen = "{address}"\n{CHANNEL}\n')
        self.machines.append(Machine(number, folder, Member.load(folder / CARD)))
        return self.machines[-1]

    def make_swarm(self) -> Swarm:
        rng, rules = self.rng, SECTION_RULES
        machines = [self.make_machine() for _ in range(rng.choice([4, 4, 4, 4, 4, 4, 5, 5, 5, 7]))]
        runs_rounds = rng.random() < 0.3
        for machine in rng.sample(machines, (len(machines) - 1) // 3 * (rng.random() < 0.7)):
            machine.fault = rng.choice(MISHAPS + LIES)
            self.happened[machine.fault] += 1
            self.oracle.faulty.add(machine.key)
            if machine.fault not in MISHAPS:
                with (machine.folder / SETTINGS).open("a") as settings:
                    settings.write(f'byzantine = "{machine.fault}"\n')
        if not runs_rounds and rng.random() < 0.25:
            agents = rng.sample([machine.number for machine in machines if not machine.fault], 3)
            rules = rules.model_copy(update={"teams": (Team(prefix="crane/", agents=agents),)})
            self.happened["team"] += 1
        self.happened["start on rounds"] += runs_rounds
        cards = [machine.card for machine in machines]
        return (
            stored_rounds.build_swarm(cards) if runs_rounds else Swarm.in_order(cards, rules=rules)
        )

    def store_rounds_result(self) -> None:
        """Leave a lock or certificate with just enough members that the result may be final."""
        swarm, resource = self.swarms[0], f"choice {len(self.resources)}"
        machines, quorum = self.machines[: len(swarm.members)], swarm.genesis.deciders[""].quorum
        signers = [swarm.genesis.find_signer(Home(machine.folder).secret) for machine in machines]
        act = self.rng.choice([stored_rounds.LOCK, stored_rounds.COMMIT])
        subject = resource.encode(), ["north", "south"], 1, act
        proof = stored_rounds.certify(signers, *subject, agents=len(machines))
        for machine in self.rng.sample(machines, quorum):
            if not machine.fault:
                stored_rounds.write_journal(machine.folder, proof)
        self.resources.append(resource)
        self.oracle.note_stored_result(resource, "south")

    def start_newcomers(self) -> None:
        """Give the newest swarm file to the members that have none, as their users would."""
        for machine in list(self.machines):
            if machine.card in self.swarms[-1].members and not (machine.folder / SWARM).exists():
                copies = (
                    [machine, self.make_twin(machine)] if machine.fault == "twin" else [machine]
                )
                for copy in copies:
                    (copy.folder / SWARM).write_text(self.swarms[-1].model_dump_json())
                    self.tasks.append(asyncio.create_task(self.supervise_node(copy)))

    def make_twin(self, machine: Machine) -> Machine:
        twin = self.make_machine()
        for name in "secret.key", "inventory.log":
            shutil.copy(machine.folder / name, twin.folder)
        twin.card, twin.fault = machine.card, "copy"
        return twin

    async def supervise_node(self, machine: Machine) -> None:
        """Start a node again whenever it ends, until it has left its swarm."""
        while not machine.has_left:
            try:
                await self.run_node(machine)
            except Exception as error:
                if not (was_planted(error) or machine.fault):
                    self.breaches.append(f"stopped: machine {machine.number}: {error!r}")
                    return
                damage_journal(machine)
                await asyncio.sleep(self.rng.expovariate(4))

    async def run_node(self, machine: Machine) -> None:
        node = machine.node = await Node(machine.folder).__aenter__()
        swarm, user = node._home.swarm, asyncio.create_task(self.play_user(machine, node))
        if swarm.generation == len(self.swarms):
            self.swarms.append(swarm)
        elif swarm.genesis != self.swarms[swarm.generation].genesis:
            self.breaches.append(f"two successors: generation {swarm.generation}")
        try:
            await node.wait()
            machine.has_left = not node.succeeded
        except Exception:
            node._host.runtime.archive._new.clear()  # kill -9 leaves no time to write them
            raise
        finally:
            user.cancel()
            machine.node = None
            for agent in () if machine.fault else node._host.describe()["excluded"]:
                self.happened["exclusion"] += 1
                if swarm.genesis.keys[agent] not in self.oracle.faulty:
                    self.breaches.append(f"excluded: honest agent {agent}")
            await node._stack.aclose()

    # Users

    async def play_user(self, machine: Machine, node: Node) -> None:
        """Ask for each resource and approve each proposal, in any order and at any time."""
        swarm, begun = node._home.swarm, list[str | Swarm]()
        async with asyncio.TaskGroup() as calls:
            while node.agent is not None:
                await asyncio.sleep(self.rng.expovariate(8))
                errands = [r for r in self.resources if machine.key in find_council(swarm, r).keys]
                errands += [p for p in self.proposals if p.genesis.previous == swarm.genesis.id]
                if errands := [errand for errand in errands if errand not in begun]:
                    begun.append(self.rng.choice(errands))
                    calls.create_task(self.run_errand(machine, node, begun[-1]))

    async def run_errand(self, machine: Machine, node: Node, errand: str | Swarm) -> None:
        try:
            if isinstance(errand, Swarm):
                await node.amend(errand)
            else:
                await self.decide_resource(machine, node, errand)
        except Exception as error:
            has_lost = isinstance(error, InvalidInput) and "chose another" in str(error)
            if not has_lost and not isinstance(error, LinkError):
                node._host.stop(error)

    async def decide_resource(self, machine: Machine, node: Node, resource: str) -> None:
        swarm = node._home.swarm
        evidence = draw_evidence(machine, resource, swarm.generation)
        self.oracle.note_evidence(machine.key, swarm.genesis.id, resource, evidence)
        stated = Point(evidence) if isinstance(evidence, tuple) else evidence
        certificate = await node.decide(resource, stated)
        value = certificate.value
        result = tuple(value.tolist()) if isinstance(value, np.ndarray) else value
        encoded = certificate.verdict.encoded if isinstance(certificate, ValueCertificate) else None
        self.oracle.note_result(resource, result, encoded)
        machine.answered.add((resource, swarm.generation))

    def add_resource(self) -> None:
        rng, rules = self.rng, self.swarms[-1].sections
        prefix = "crane/" if rules.teams and rng.random() < 0.5 else ""
        kind = rng.choice(["choice", "point"])
        self.resources.append(resource := f"{prefix}{kind} {len(self.resources)}")
        self.happened[kind] += 1
        if rng.random() < 0.6:
            self.starved[resource.encode()] = resource

    def propose_members(self) -> None:
        """Draw a successor that tolerates as many faults as the present swarm."""
        swarm = self.swarms[-1]
        changes = {"join": (0, 1), "swap": (1, 1), "swap most": (3, 3), "new rules": (0, 0)}
        if len(swarm.members) > 3 * swarm.faults + 1:
            changes |= {"leave": (1, 0), "shrink": (2, 1)}
        change = self.rng.choice(list(changes))
        self.happened[change] += 1
        leavers, newcomers = changes[change]
        cards = self.rng.sample(swarm.members, len(swarm.members) - leavers)
        cards += [self.make_machine().card for _ in range(newcomers)]
        rules = None
        if change == "new rules":
            rules = swarm.sections.model_copy(update={"window": self.rng.random()})
        self.proposals.append(swarm.successor(cards, swarm.faults, rules))

    # Perturbations

    def wrap_method(self, owner: Any, name: str, wrapper: Callable[..., Any]) -> None:
        original = getattr(owner, name)
        patch = mock.patch.object(owner, name, lambda *given: wrapper(original, *given))
        self.stack.enter_context(patch)

    def watch_signature(self, sign: Any, signer: Signer, body: bytes) -> bytes:
        signature = sign(signer, body)
        self.oracle.note_signature(signer.public, signer.swarm, body, signature)
        return signature

    def append_record(self, append: Any, journal: Journal, record: bytes) -> None:
        if self.is_disk_full:
            self.happened["full disk"] += 1
            raise OSError(errno.ENOSPC, "no space")
        append(journal, record)
        self.oracle.note_record(record)

    def replace_file(self, replace: Any, new: Path, target: Path) -> None:
        """Kill a node just before or after it stores an approval, candidate, swarm file or seal."""
        is_fatal = target.name not in (CARD, SETTINGS, INVENTORY) and self.rng.random() < 0.05
        if not is_fatal or self.rng.random() < 0.5:
            replace(new, target)
        if is_fatal:
            self.happened["kill at a file"] += 1
            raise Killed

    def deliver_gossip(self, receive: Any, agent: Any, message: bytes, source: int) -> Any:
        """Starve a slot once it may be final, so that the next genesis inherits only locks."""
        for name, resource in self.starved.items():
            for swarm in self.swarms[: self.migrations + self.changes] if name in message else ():
                is_present = swarm.genesis == agent.genesis
                if is_present and self.oracle.list_committed(
                    resource, find_council(swarm, resource)
                ):
                    return []
        return receive(agent, message, source)

    async def make_trouble(self) -> None:
        rng, loop = self.rng, asyncio.get_running_loop()
        end = loop.time() + TROUBLE
        while loop.time() < end:
            await asyncio.sleep(rng.expovariate(3))
            self.start_newcomers()
            event, running = rng.random(), [machine for machine in self.machines if machine.node]
            if event < 0.3:
                self.happened["cut"] += 1
                Cuts.apart = {
                    station for station in range(len(self.machines)) if rng.random() < 0.3
                }
            elif event < 0.5:
                self.is_disk_full = True
                await asyncio.sleep(0.03)
                self.is_disk_full = False
            elif running:
                self.happened["kill"] += 1
                frail = [machine for machine in running if machine.fault in ("restored", "torn")]
                for machine in (rng.choice(running), *frail):
                    machine.node._host.stop(Killed())
        Cuts.apart = set()

    # The course of a run

    async def await_goal(self, goal: str, is_reached: Callable[[], bool]) -> None:
        loop = asyncio.get_running_loop()
        end = loop.time() + PATIENCE
        while not is_reached() and not self.breaches:
            await asyncio.sleep(0.1)
            if loop.time() > end:
                self.breaches.append(f"stalled: {goal}")
                self.breaches += [describe_machine(m) for m in self.machines if m.node]
        self.start_newcomers()

    def has_all_results(self) -> bool:
        swarm = self.swarms[-1]
        return all(
            machine.fault or (resource, swarm.generation) in machine.answered
            for resource in self.resources
            for machine in self.machines
            if machine.key in find_council(swarm, resource).keys
        )

    def have_leavers_ended(self) -> bool:
        """Tell whether the last change's leavers have ended. Older ones may never hear of it."""
        leavers = set(self.swarms[-2:][0].members) - set(self.swarms[-1].members)
        return all(m.fault or m.has_left for m in self.machines if m.card in leavers)

    async def play_life(self) -> None:
        self.start_newcomers()
        if self.migrations:
            self.store_rounds_result()
            self.swarms.append(self.swarms[0].migrate())
        self.wrap_method(Signer, "sign", self.watch_signature)
        self.wrap_method(Journal, "append", self.append_record)
        self.wrap_method(Path, "replace", self.replace_file)
        self.wrap_method(SectionAgent, "receive", self.deliver_gossip)
        self.add_resource()
        for _ in range(self.changes):
            await self.change_members()
        self.add_resource()
        await self.make_trouble()
        await self.await_goal("certificates", self.has_all_results)
        await self.await_goal("leavers", self.have_leavers_ended)
        for task in self.tasks:
            task.cancel()
        await asyncio.wait(self.tasks)
        self.happened["two changes"] += self.changes == 2
        for resource in self.resources:
            councils = [find_council(swarm, resource) for swarm in self.swarms]
            self.breaches += self.oracle.find_breaches(resource, councils)
            commits = sum(bool(self.oracle.list_committed(resource, c)) for c in councils)
            self.happened["inherited lock"] += commits > 1

    async def change_members(self) -> None:
        present = self.swarms[-1]
        self.add_resource()
        trouble = asyncio.create_task(self.make_trouble())
        await asyncio.sleep(self.rng.uniform(0, TROUBLE))
        self.propose_members()
        if self.rng.random() < 0.4:
            self.happened["rival"] += 1
            self.propose_members()
        await trouble
        await self.await_goal("change of members", lambda: self.swarms[-1] is not present)


def describe_machine(machine: Machine) -> str:
    """Describe a running node, as real sockets keep a stall from repeating with its seed."""
    status, generation = machine.node.status(), machine.node._home.swarm.generation
    facts = {key: status.get(key) for key in ("agent", "reachable", "awaits_seals", "open")}
    return f"machine {machine.number} {machine.fault} in generation {generation}: {facts}"


def find_council(swarm: Swarm, resource: str) -> Council:
    cards, faults = swarm.members, swarm.faults
    if resource.startswith("crane/"):
        cards, faults = [cards[agent] for agent in swarm.sections.teams[0].agents], 0
    keys = frozenset(bytes.fromhex(card.key) for card in cards)
    return Council(swarm.genesis.id, keys, faults)


def draw_evidence(machine: Machine, resource: str, generation: int) -> Any:
    """Draw evidence that no other generation could give, so that a second value shows."""
    rng = random.Random(f"{machine.card.key} {machine.number} {resource}")
    if "point" in resource:
        return tuple(generation + rng.random() + 100 * bool(machine.fault) for _ in range(2))
    # No sum of up to nine of these ties, so rounding decides nothing.
    east = rng.choice([0.11, 0.41, 0.61, 0.81])
    return {f"east {generation}": east, f"west {generation}": 1 - east}


def was_planted(error: Exception) -> bool:
    return isinstance(error, Killed) or getattr(error, "errno", None) == errno.ENOSPC


def damage_journal(machine: Machine) -> None:
    """Give a faulty machine an old journal, or one that lost its last record."""
    for journal in machine.folder.glob("*.journal"):
        backup = journal.with_suffix(".backup")
        if machine.fault == "restored":
            shutil.copy(*((backup, journal) if backup.exists() else (journal, backup)))
        elif machine.fault == "torn":
            data = journal.read_bytes()
            journal.write_bytes(data[: max(40, len(data) - 50)])


def play_run(seed: int) -> dict[str, Any]:
    """Play one run in simulated time. No power fails, so it syncs no journal."""
    asyncio.run(compile_fusion(SECTION_RULES))  # simulated time would pass while a node compiles
    with contextlib.ExitStack() as stack:
        stack.callback(random.setstate, random.getstate())
        random.seed(seed)
        place = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        stack.enter_context(mock.patch.object(os, "fsync"))
        run = Run(place, seed, stack)
        with asyncio.Runner(loop_factory=Clock) as runner:
            runner.run(run.play_life())
            seconds = round(runner.get_loop().time(), 1)
    return {"breaches": run.breaches, "seconds": seconds, "happened": +run.happened}


def main() -> int:
    """Try many seeds, and print the failing ones."""
    logging.disable()
    runs, first = int(sys.argv[1]), int(sys.argv[2]) if len(sys.argv) > 2 else 0
    results, began = dict[int, dict[str, Any]](), time.process_time()
    for seed in range(first, first + runs):
        results[seed] = play_run(seed)
        if results[seed]["breaches"]:
            print(f"seed {seed}: {json.dumps(results[seed])}", flush=True)
        if not len(results) % 50:
            print(f"{len(results)} runs", flush=True)
    happened = sum((result["happened"] for result in results.values()), Counter())
    bad = [seed for seed, result in results.items() if result["breaches"]]
    seconds = sorted(result["seconds"] for result in results.values())
    print(f"{runs} runs, {len(bad)} broke a promise: seeds {bad[:20]}")
    print(f"simulated seconds of a run: p50 {seconds[runs // 2]}, most {seconds[-1]}")
    print(f"processor seconds of a run: {(time.process_time() - began) / runs:.2f}")
    print(", ".join(f"{name} {count}" for name, count in sorted(happened.items())))
    Path("build").mkdir(exist_ok=True)
    Path("build/perturbations.json").write_text(json.dumps(results, indent=1) + "\n")
    return len(bad) > 0


if __name__ == "__main__":
    sys.exit(main())
