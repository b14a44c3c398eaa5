"""Real nodes that are killed, split and reorganised, while one seed fixes all their randomness.

The datagrams travel in memory. So no run depends on a free port, or on the kernel's timing.
"""

import asyncio
import contextlib
import dataclasses
import functools
import itertools
import os
import random
import secrets
import types
from pathlib import Path
from typing import NamedTuple
from unittest import mock

from tests.sw.node.swarms import now
from tmesh import LinkError, Node
from tmesh.consensus.genesis import SectionRules, Team
from tmesh.node.feeds import Subscription
from tmesh.node.home import CARD, SETTINGS, SWARM, Home
from tmesh.node.ledger import planner
from tmesh.node.members import Member, Swarm
from tmesh.node.network import transport
from tmesh.node.network.addresses import split_address
from tmesh.node.storage.ledger_file import LedgerFile
from tmesh.payments.copies import LedgerCopies
from tmesh.payments.roster import find_team

#: Seconds between two looks at a condition, in simulated time.
POLL = 0.05


class Layout(NamedTuple):
    """The shape of a swarm at its start."""

    version: int
    members: int
    #: The agents of each team, by its prefix. A flat swarm has none.
    teams: dict
    follow: str


class Killed(LinkError):
    """Ends a node without warning."""


@dataclasses.dataclass(eq=False)
class Machine:
    """A node's folder, and the node that runs in it at present."""

    folder: Path
    card: Member
    node: Node | None = None
    #: Whether the node is to die at one of the next writes to its ledger's file.
    is_doomed: bool = False
    is_killed: bool = False

    @property
    def name(self):
        return self.folder.name

    @functools.cached_property
    def key(self):
        return bytes.fromhex(self.card.key)

    @property
    def is_up(self):
        return self.node is not None and not self.node._host.stopped.done()

    @property
    def swarm(self):
        """The swarm file of the running node."""
        return self.node._home.swarm

    async def await_ledger(self):
        """Return the ledger of the running node, or else of the next one."""
        while not self.is_up:
            await asyncio.sleep(POLL)
        return self.node.ledger

    def kill(self):
        """Stop the node at once. It loses all that it has not written."""
        self.is_doomed = False
        if self.is_up:
            self.is_killed = True
            self.node._host.stop(Killed())


class Network:
    """Delays and loses datagrams, and carries none between the addresses `apart` and the others."""

    def __init__(self, rng):
        self.rng = rng
        self.loss = 0
        self.apart = set()
        self.receivers = {}

    def send(self, source, target, data):
        if (source in self.apart) == (target in self.apart) and self.rng.random() >= self.loss:
            delay = self.rng.uniform(0.002, 0.008)
            asyncio.get_running_loop().call_later(delay, self._deliver, source, target, data)

    def _deliver(self, source, target, data):
        if target in self.receivers:
            self.receivers[target]([(data, source)])


class MemoryWire:
    """The `transport.Wire` of the node in `home`, on a `Network`."""

    def __init__(self, network, home):
        self._network = network
        self._peers = home.addresses
        self._address = split_address(home.settings.listen)
        self._is_open = False

    async def open(self, exchange, receive):
        self._is_open = True
        self._network.receivers[self._address] = receive
        for number, name in self._peers.items():
            peer = exchange.peers[number]
            peer.address = split_address(name)
            peer.candidates = (peer.address,)
            exchange.located.append(peer)
        asyncio.get_running_loop().call_soon(receive, ())

    def put(self, datagram):
        if self._is_open:
            self._network.send(self._address, *datagram[1:])

    def close(self):
        self._is_open = False
        del self._network.receivers[self._address]


class TroubledSwarm:
    """Nodes in `place` that restart whenever they stop. `tasks` is the `TaskGroup` that runs them.

    `make_options` returns the keyword arguments of a machine's `Node`. Use the swarm within
    `patch_nodes`.
    """

    def __init__(self, place, layout, rng, tasks, make_options):
        self.place = place
        self.layout = layout
        self.rng = rng
        self.network = Network(random.Random(rng.random()))
        #: All machines that ever ran, and the present members by their agent numbers.
        self.machines = []
        self.members = []
        #: The swarm file of each generation.
        self.files = []
        #: By team and slot number: the time at which the first node held that certificate.
        self.certified_at = {}
        #: The machines whose nodes do not restart.
        self.held = set()
        self._tasks = tasks
        self._make_options = make_options

    @contextlib.contextmanager
    def patch_nodes(self):
        """Give all nodes the seeded randomness and the network, and watch their writes."""
        # An import may draw random numbers in the first run alone, so each use has its own source.
        tokens, keys, nonces, choices = (random.Random(self.rng.random()) for _ in range(4))
        ages = itertools.count()
        clock = types.SimpleNamespace(perf_counter=now, time=now)
        commit, add_certificate = LedgerFile.commit, LedgerCopies.add_certificate

        def note_certificate(copies, certificate):
            slot = certificate.slot
            self.certified_at.setdefault((find_team(slot), slot.number), now())
            return add_certificate(copies, certificate)

        def hash_by_age(subscription):  # a feed wakes a set of these, in the order of their hashes
            return vars(subscription).setdefault("age", next(ages))

        patches = [
            (Subscription, "__hash__", hash_by_age),
            (secrets, "token_bytes", tokens.randbytes),
            (secrets, "token_hex", lambda size: keys.randbytes(size).hex()),
            (planner, "secrets", types.SimpleNamespace(randbits=nonces.getrandbits)),
            *((random, n, getattr(choices, n)) for n in ("choice", "shuffle", "uniform")),
            (transport, "time", clock),
            (os, "fsync", lambda file: None),
            (Node, "_make_wire", lambda node: MemoryWire(self.network, node._home)),
            (LedgerFile, "commit", lambda file: self._commit_or_die(file, commit)),
            (LedgerCopies, "add_certificate", note_certificate),
        ]
        with contextlib.ExitStack() as stack:
            for patch in patches:
                stack.enter_context(mock.patch.object(*patch))
            yield

    def start(self):
        """Make the first members, and start their nodes."""
        self.members = [self._make_machine() for _ in range(self.layout.members)]
        teams = _list_teams(self.layout.teams)
        version = True if self.layout.version == 1 else self.layout.version
        rules = SectionRules(ledger=version, teams=teams, window=0.5, delta=0.1, beat=0.1)
        self.files.append(Swarm.in_order([member.card for member in self.members], rules=rules))
        for member in self.members:
            self._launch(member)

    def find_machine(self, key):
        return next(machine for machine in self.machines if machine.key == key)

    def list_teams(self, key, generation=-1):
        """List the prefixes of a key's teams, by default among the present members."""
        file = self.files[generation]
        agents = {agent for agent, card in enumerate(file.members) if card.key == key.hex()}
        if not self.layout.teams:
            return [""] * len(agents)
        return [team.prefix for team in file.sections.teams if agents & set(team.agents)]

    # Trouble

    def split(self, machines):
        """Cut the links between some machines and all others. Without any, heal the cut."""
        self.network.apart = {split_address(machine.card.address) for machine in machines}

    async def switch_off(self, machines, is_clean=False):
        """Stop or kill some nodes, and keep them off until they leave `held`."""
        self.held.update(machines)
        while any(machine.node is not None for machine in machines):
            for machine in machines:
                if is_clean and machine.is_up:
                    machine.node._host.stop(None)
                machine.kill()
            await asyncio.sleep(POLL)
        for machine in machines:
            machine.is_killed = False

    def calm_down(self):
        """End all splits, losses and kills."""
        self.split([])
        self.network.loss = 0
        for machine in self.machines:
            machine.is_doomed = False

    async def draw_new_cover(self):
        """Give each team random members. Teams may then overlap or not, and leave members out."""
        agents = range(len(self.members))
        teams = {
            prefix: sorted(self.rng.sample(agents, self.rng.choice([2, 3, 4])))
            for prefix in self.layout.teams
        }
        await self._amend(self.members, teams=_list_teams(teams))

    async def replace_member(self):
        """Replace a random member by a new machine, and return that."""
        members, newcomer = self.members.copy(), self._make_machine()
        members[self.rng.randrange(len(members))] = newcomer
        await self._amend(members)
        self._launch(newcomer)
        return newcomer

    async def replace_dead(self, dead):
        """Replace a member that is off for good by a new machine, and return that."""
        self.members.remove(dead)
        newcomer = self._make_machine()
        await self._amend([*self.members, newcomer])
        self._launch(newcomer)
        return newcomer

    async def raise_version(self):
        """Move the ledger to version 2."""
        await self._amend(self.members, ledger=2)

    async def _amend(self, members, **changes):
        """Have all members approve a change, and wait until each has the new swarm file."""
        present = self.files[-1]
        rules = SectionRules(**dict(present.sections) | changes) if changes else None
        proposal = present.successor([member.card for member in members], rules=rules)
        old_files = {member: (member.folder / SWARM).read_bytes() for member in self.members}

        async def approve(member):
            while (member.folder / SWARM).read_bytes() == old_files[member]:
                await member.await_ledger()
                with contextlib.suppress(LinkError):
                    await member.node.amend(proposal)
                await asyncio.sleep(POLL)

        await asyncio.gather(*map(approve, self.members))
        self.files.append(Home(self.members[0].folder).swarm)
        by_key = {member.card.key: member for member in members}
        self.members = [by_key[card.key] for card in proposal.members]

    # Machines

    def _make_machine(self):
        number = len(self.machines)
        folder = Home.create(self.place / f"m{number}", f"127.0.0.1:{7400 + number}").folder
        with (folder / SETTINGS).open("a") as settings:
            settings.write(f'follow = "{self.layout.follow}"\n')
        self.machines.append(Machine(folder, Member.load(folder / CARD)))
        return self.machines[-1]

    def _launch(self, machine):
        self.files[-1].save(machine.folder / SWARM)
        self._tasks.create_task(self._keep_running(machine))

    async def _keep_running(self, machine):
        """Restart a node after each kill and each change, until it has left the swarm."""
        while True:
            while machine in self.held:
                await asyncio.sleep(POLL)
            machine.is_killed = False
            with contextlib.suppress(Killed):
                async with Node(machine.folder, **self._make_options(machine)) as node:
                    machine.node = node
                    await node.wait()
                if not node.succeeded and machine not in self.held:
                    machine.node = None
                    return
            machine.node = None
            await asyncio.sleep(self.rng.choice([0.01, 0.3, 1.5]))

    def _commit_or_die(self, file, commit):
        """Kill a doomed node just before or just after a write."""
        machine = self.find_machine(file.owner)
        if file._path.parent != machine.folder:  # a backup or a restore
            return commit(file)
        if machine.is_doomed and machine.is_up and file._has_written and self.rng.random() < 0.4:
            if self.rng.random() < 0.5:
                commit(file)
            machine.kill()
        if machine.is_killed:
            raise Killed
        return commit(file)


def _list_teams(agents_by_prefix):
    return [Team(prefix=prefix, agents=list(agents)) for prefix, agents in agents_by_prefix.items()]
