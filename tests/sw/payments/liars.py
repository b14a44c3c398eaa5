"""The liars of a schedule: when they use the `attacks`, and how they relay."""

from abc import ABC, abstractmethod

from tmesh.consensus.seam import Send
from tmesh.consensus.wire.bitmasks import bits
from tmesh.fusion.blocks.header import Tip
from tmesh.fusion.blocks.report import BlockEvidence
from tmesh.payments.logs import LedgerMessage, decode_message, encode_message
from tmesh.payments.roster import find_team, name_slot
from tmesh.simulation.adversaries.colluders import COLLUDERS, Colluder, Collusion, FalseWitness
from tmesh.support.errors import InvalidInput

from .attacks import FORWARDING_LIES, LOG_LIES, REPORT_LIES, Market, Whisperer
from .harness import PERIOD
from .storms import StormySwarm
from .violation import require

#: The liars' ways to vote and relay. Their lies about the ledger come on top.
KINDS = ["mute", "black-hole", "quit", "garbage", "stubborn", "equivocate", "late", "selective"]
KINDS += ["censor", "hide-lock", *2 * ["whisper", "withhold"], *6 * ["evidence"], *4 * ["twins"]]
LIARS = COLLUDERS | {"whisper": Whisperer, "withhold": FalseWitness}


class AttackedSwarm(StormySwarm, ABC):
    """A swarm in which the agents `liars` attack while `is_attacked` is set."""

    def __init__(self, rng, size, liars, **options):
        super().__init__(rng, size, **options)
        self.honest = [agent for agent in range(size) if agent not in liars]
        self.market = Market(self.roster, self.signers, rng)
        self.is_attacked = True
        self.collusion = Collusion({liar: self.signers[liar] for liar in liars}, rng)
        self.kinds = {liar: rng.choice(KINDS) for liar in liars}
        self.report_lies = {liar: rng.sample(REPORT_LIES, rng.randint(2, 5)) for liar in liars}
        self.log_lies = {liar: rng.choice(LOG_LIES) for liar in liars}
        self.forwarding_lies = {liar: rng.choice(FORWARDING_LIES) for liar in liars}
        self.withholding = {liar for liar in liars if self.kinds[liar] == "withhold"}
        for liar in liars:
            self.features.add(f"liar: {self.kinds[liar]}")
            self.features.add(f"liar's logs: {self.log_lies[liar]}")
            self.features.update(f"liar's reports: {lie}" for lie in self.report_lies[liar])

    @abstractmethod
    def list_open_entries(self):
        """Return the honest users' entries without a verdict. The liars know them all."""

    @abstractmethod
    def note_entries(self, entries):
        """Note the entries that a liar is about to send."""

    def reform_liars(self):
        """Restart each liar as an honest agent, and unplug its twin."""
        liars = list(self.kinds)
        self.kinds = {}
        self.withholding.clear()
        self.unplugged.update(number for number in self.hosts if number >= self.size)
        for liar in liars:
            self.hosts[liar].records = []
            self.restart_agent(liar)

    def make_ledger_agent(self, number):
        kind = self.kinds.get(number % self.size, "twins")
        if kind == "twins":
            return super().make_ledger_agent(number)
        colluder = LIARS[kind](self.genesis, number, self.collusion)
        colluder.adopt_mandate(self.find_mandate(number))
        return colluder

    def attack(self, number):
        """Keep a liar's ledgers busy, and have honest members list its entries too."""
        if not self.is_attacked:
            return
        keeper = self.hosts[number].keeper
        for team in keeper.teams:
            keeper.replicas[team].demand_height(keeper.replicas[team].state.tip.height + 1)
        if len(self.roster.teams) > 1 or "forges" in self.report_lies[number % self.size]:
            self._forward_forgeries(number)
        self.plan_step(number)
        self.call_later(PERIOD, self.attack, number)

    def _forward_forgeries(self, number):
        rng = self.rng
        signer = self.signers[number % self.size]
        entries = self.market.forge(rng.choice(self.roster.prefixes), signer.public)[:2]
        self.note_entries(entries)
        receivers = list(bits(self.genesis.neighbours[signer.author]))
        if self.roster.version == 1:
            origin = rng.randrange(len(self.roster.prefixes))
            messages = [encode_message(LedgerMessage.ENTRY, origin, *entry) for entry in entries]
        else:
            lie = self.forwarding_lies[signer.author]
            self.features.add(f"liar's forwarding: {lie}")
            period = round(self.now / PERIOD)
            messages = self.market.abuse_forwarding(signer, period, entries, lie)
            receivers = [rng.choice(receivers)] if lie == "to one member" else receivers
        self.send_for_keeper(number, [Send(to, each) for each in messages for to in receivers])

    def report_falsely(self, number, wanted):
        keeper = self.hosts[number].keeper
        team = find_team(wanted.slot)
        replica = keeper.replicas[team]
        if replica.state.slot != wanted.slot:
            return
        lies = self.report_lies[number % self.size] if self.is_attacked else []
        true = replica.build_evidence([1] * len(wanted.transfers))
        heard = [*replica.state.agenda.entries, *self.list_open_entries()]
        false = self.market.falsify_report(true, team, keeper.key, lies, heard)
        self.note_entries(false.entries)
        self._open_falsely(number, wanted.slot, true, false)
        for ahead in (1, 2) if "opens early" in lies and self.rng.random() < 0.5 else ():
            guess = BlockEvidence(Tip(), [], [], version=true.version)
            self._open_falsely(number, name_slot(team, wanted.slot.number + ahead), guess, guess)

    def _open_falsely(self, number, slot, true, false):
        agent = self.hosts[number].agent
        if not isinstance(agent, Colluder):
            self.call(number, "open", slot, false)
        elif slot not in agent.false_reports:
            self.call(number, "open_with_lie", slot, self.rng.choice([true, false, false]), false)

    def transmit(self, source, to, hear, message):
        author = source % self.size
        if self.kinds.get(author) == "twins" and to % 2 != source // self.size:
            return  # each twin talks to half of the swarm, and hears all of it
        if {source, to} <= set(self.honest) and (source in self.island) != (to in self.island):
            return  # liars reach both sides
        if author in self.kinds and hear == self.hear_keeper:
            message = self.market.falsify_log(message, self.log_lies[author])
        if message:
            super().transmit(source, to, hear, message)

    def hear_keeper(self, number, message, source):
        try:
            is_entry = decode_message(message)[0] == LedgerMessage.SIGNED_ENTRY
            if is_entry and number in self.kinds and source in self.honest:
                self.market.overheard.append(message)
            super().hear_keeper(number, message, source)
        except InvalidInput:
            require({source, number} - set(self.honest), "a keeper refuses an honest message")
            self.features.add("false message refused")
