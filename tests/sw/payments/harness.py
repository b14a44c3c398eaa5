"""A host for whole agents with their keepers in simulated time, like that of a real node."""

import dataclasses
import sqlite3
from unittest import mock

from tests.sw.consensus.sections.harness import Host, Swarm, open_core
from tmesh.consensus.seam import Send
from tmesh.consensus.sections import Collapse, SectionAgent
from tmesh.consensus.sections.effects import Asked, Finalised
from tmesh.consensus.wire.bitmasks import bits
from tmesh.fusion import collapse
from tmesh.node.storage.ledger_file import LedgerFile
from tmesh.payments.keeper import Keeper
from tmesh.payments.notices import BeliefsWanted, SlotApplied
from tmesh.payments.replica import believe_by_default
from tmesh.payments.roster import SwarmRoster

DELTA = 0.1
PERIOD = 4 * DELTA

#: Seconds of a timely message over one link.
HOP = DELTA / 3


class Disk:
    """A ledger's file in memory, which outlasts its process."""

    def __init__(self):
        self.connection = sqlite3.connect(":memory:", isolation_level=None)

    def open(self, key):
        """Open the file as after a crash, which loses the writes since the last commit."""
        self.connection.rollback()
        with mock.patch("sqlite3.connect", return_value=self.connection):
            return LedgerFile(None, key)


@dataclasses.dataclass
class LedgerHost(Host):
    disk: Disk = dataclasses.field(default_factory=Disk)
    keeper: Keeper = None
    follows_all: bool = True
    is_step_planned: bool = False
    is_announcing: bool = False


class LedgerSwarm(Swarm):
    """Members with ledgers. The twin of agent a has the host number a + n. Close it after use."""

    def __init__(self, size=4, **options):
        rules = {"window": DELTA, "delta": DELTA, "beat": DELTA, "arithmetic": 5, "ledger": True}
        super().__init__(size, scripted=range(size), **rules | options)
        self.size = size
        self.roster = SwarmRoster([self.genesis])
        self._values = {}

    def close(self):
        for host in self.hosts.values():
            host.disk.connection.close()

    def add_host(self, number, follows_all=True):
        self.hosts[number] = LedgerHost(None, follows_all=follows_all)
        self.restart_agent(number)
        self.call_later(number * HOP, self.start_period, number)

    def restart_agent(self, number):
        host = self.hosts[number]
        key = self.genesis.keys[number % self.size]
        options = {"follows_all": host.follows_all, "signer": self.signers[number % self.size]}
        host.keeper = Keeper(self.roster, key, host.disk.open(key), **options)
        host.agent = self.make_ledger_agent(number)
        self.plan_step(number)
        self.call(number, "start")

    def make_ledger_agent(self, number):
        host = self.hosts[number]
        options = {"records": host.records, "archive": host.keeper.recent}
        signer = self.signers[number % self.size]
        return SectionAgent(self.genesis, signer, mandate=self.find_mandate(number), **options)

    def find_mandate(self, number):
        return self.hosts[number].keeper

    # The duties of a host

    def start_period(self, number):
        self.send_for_keeper(number, self.hosts[number].keeper.start_period())
        self.plan_step(number)
        self.call_later(PERIOD, self.start_period, number)

    def plan_step(self, number):
        if not self.hosts[number].is_step_planned:
            self.hosts[number].is_step_planned = True
            self.call_later(self.choose_step_delay(), self._step, number)

    def _step(self, number):
        host = self.hosts[number]
        host.is_step_planned = False
        self.carry_out(number, host.keeper.advance(host.agent, self.find_mandate(number)))
        if host.keeper.logs.has_news and len(self.roster.teams) > 1 and not host.is_announcing:
            host.is_announcing = True
            self.call_later(self.genesis.sections.beat, self._announce, number)

    def _announce(self, number):
        self.hosts[number].is_announcing = False
        self.send_for_keeper(number, self.hosts[number].keeper.announce())

    def carry_out(self, number, effects):
        host = self.hosts[number]
        for effect in effects:
            if isinstance(effect, Collapse):
                self._answer_later(number, effect, "computed", effect.token, self._fuse(effect))
                continue
            super().carry_out(number, [effect])
            if isinstance(effect, BeliefsWanted):
                delay = self.choose_judge_delay(number)
                self.call_later(delay, self._answer, number, host.agent, effect)
            elif isinstance(effect, SlotApplied):
                host.records = [kept for kept in host.records if kept[1:33] != effect.slot.id]
            if isinstance(effect, Asked | Finalised | SlotApplied):
                self.plan_step(number)

    def _fuse(self, request):
        if request.token not in self._values:
            device = open_core("model", "ecpix5-tensor")
            fused = collapse(request.reports, request.agents, request.faults, device)
            self._values[request.token] = fused.verdict
        return self._values[request.token]

    def _answer(self, number, agent, wanted):
        if self.hosts[number].agent is agent:  # a restart drops the question
            self.report(number, wanted)

    def report(self, number, wanted):
        host = self.hosts[number]
        beliefs = [self.believe(transfer) for transfer in wanted.transfers]
        self.carry_out(number, host.keeper.report(host.agent, wanted.slot, beliefs))

    def submit(self, number, entry, team=""):
        self.send_for_keeper(number, self.hosts[number].keeper.submit(entry, team))
        self.plan_step(number)

    def send_message(self, source, to, message):
        self.transmit(source, to, self._hear_agent, message)

    def send_for_keeper(self, source, effects):
        for effect in effects:
            if isinstance(effect, Send):
                self.transmit(source, effect.to, self.hear_keeper, effect.message)
            else:
                for to in bits(self.genesis.neighbours[source % self.size]):
                    self.transmit(source, to, self.hear_keeper, effect.frame)

    def _hear_agent(self, number, message, source):
        self.call(number, "receive", message, source)

    def hear_keeper(self, number, message, source):
        self.plan_step(number)
        for reply in self.hosts[number].keeper.receive(message, source):
            self.send_for_keeper(number, [reply] if reply else [])

    # The environment, which a schedule replaces

    def transmit(self, source, to, hear, message):
        if to in self.hosts and (source in self.island) == (to in self.island):
            self.call_later(HOP, hear, to, message, source)

    def believe(self, transfer):
        return believe_by_default(transfer)

    def choose_step_delay(self):
        return 0

    def choose_judge_delay(self, number):
        return 0
