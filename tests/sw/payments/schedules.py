"""Whole agents with their keepers under an adversarial scheduler: a part of `make sections`.

A seed draws one team of 4 to 7 members, or a chain of two or three teams, and their liars. During a
storm, the scheduler splits the swarm, delays, loses and copies messages, fires timers early and
restarts members. Honest members issue, pay and list rival spends meanwhile, and afterwards. The
liars attack until each honest entry has its verdict. The swarm must then come to rest, with each
coin in its owner's wallet. All signatures are real.
"""

import contextlib
import itertools
import random
import sys
import time
from collections import Counter

from tests.sw.consensus.sections.schedules import draw_sparse_links
from tmesh.consensus.seam import Broadcast, Persist, SetTimer
from tmesh.fusion.blocks.header import Tip
from tmesh.fusion.blocks.report import BlockEvidence
from tmesh.payments import Transfer
from tmesh.payments.keeper import ReceiptArrived, SlotApplied, TeamCaptured
from tmesh.payments.logs import LedgerMessage, encode_message
from tmesh.payments.roster import find_team, name_slot
from tmesh.payments.store import LogId
from tmesh.payments.wallet import PaymentOrder, Wallet
from tmesh.simulation.adversaries.colluders import COLLUDERS, Colluder, Collusion
from tmesh.support.errors import InvalidInput

from .attacks import LOG_LIES, REPORT_LIES, Market
from .harness import DELTA, HOP, PERIOD, LedgerSwarm
from .oracle import DOUBTFUL, HOPELESS, SURE, Oracle, require

#: The liars' ways to vote and relay. Their lies about the ledger come on top.
KINDS = ["mute", "black-hole", "quit", "garbage", "stubborn", "equivocate", "late", "selective"]
KINDS += ["censor", "hide-lock", *4 * ["evidence"], *4 * ["twins"]]

#: Simulated seconds on a timely network in which an entry must get its verdict, or a coin arrive.
PATIENCE = 200 * DELTA

#: One honest member may report this late for ever, so that only a doubled window suffices. It is
#: timely while it has entries, since the ledger promises nothing for those of a late report.
LAG = 5 * DELTA

#: The actions of the honest users in each team, after their first issues.
ACTIONS = 6

#: Adjacent teams share two members, so one of those is honest.
CHAIN = {"a": [0, 1, 2, 3], "b": [2, 3, 4, 5], "c": [4, 5, 6, 7]}

BELIEF_RANGES = {SURE: (0.55, 1), DOUBTFUL: (0.2, 0.8), HOPELESS: (0, 0.45)}


def draw_swarm(rng):
    """Return the size, the liars and the options of a swarm."""
    teams = dict(itertools.islice(CHAIN.items(), rng.choices([0, 2, 3], [6, 3, 1])[0]))
    if not teams:
        size = rng.choices([4, 5, 6, 7], [14, 2, 1, 3])[0]
        members = rng.sample(range(size), size)
        liars = members[: (size - 1) // 3 - (rng.random() < 0.1)]
        links = draw_sparse_links(members[len(liars) :], liars, rng)
        return size, liars, {"links": rng.choice([links, None])}
    size = 2 * len(teams) + 2
    liars = []
    for agent in rng.sample(range(size), size):
        if all(len({agent, *liars} & set(agents)) < 2 for agents in teams.values()):
            liars.append(agent)
    links = {pair for agents in teams.values() for pair in itertools.combinations(agents, 2)}
    rules = [{"prefix": prefix, "agents": agents} for prefix, agents in teams.items()]
    return size, liars, {"links": sorted(links), "teams": rules}


class Schedule(LedgerSwarm):
    """One drawn run."""

    def __init__(self, seed):
        rng = self.rng = random.Random(seed)
        size, liars, options = draw_swarm(rng)
        super().__init__(
            size, witnesses=rng.choice([1, 2]), hashed_proposals=seed % 2 == 1, **options
        )
        self.honest = [agent for agent in range(size) if agent not in liars]
        self.oracle = Oracle(self.genesis.encoded)
        self.market = Market(self.roster, self.signers, rng)
        self.storm = rng.choice([0, 1, 2, 3])
        self.loss = rng.choice([0, 0, 0.05, 0.3])
        self.crashes = rng.choice([0, 0.01, 0.05])
        self.judge_seconds = rng.choice([0, DELTA])
        self.features = {f"teams: {len(self.roster.teams)}"}
        self.laggard = rng.choice(self.honest) if rng.random() < 0.3 else None
        #: By member and entry: the team, and the time since which the entry waits for its verdict.
        self.waiting = {}
        self.longest_wait = 0
        self.actions = ACTIONS * len(self.roster.teams)
        self.is_attacked = True
        self.collusion = Collusion({liar: self.signers[liar] for liar in liars}, rng)
        self.kinds = {liar: rng.choice(KINDS) for liar in liars}
        self.report_lies = {liar: rng.sample(REPORT_LIES, rng.randint(1, 4)) for liar in liars}
        self.log_lies = {liar: rng.choice(LOG_LIES) for liar in liars}
        twins = [liar + size for liar in liars if self.kinds[liar] == "twins"]
        for number in [*range(size), *twins]:
            self.add_host(number, follows_all=rng.random() < 0.5)
        for liar in liars:
            self.features.add(f"liar: {self.kinds[liar]}")
            self.features.add(f"liar's logs: {self.log_lies[liar]}")
            self.features.update(f"liar's reports: {lie}" for lie in self.report_lies[liar])
        for number in [*liars, *twins]:
            self.call_later(0, self._attack, number)
        self._plan_storm()
        for team in self.roster.prefixes:
            self.call_later(0, self._issue, self._draw_member(team), team)
        self.call_later(DELTA, self._act)

    def _plan_storm(self):
        rng = self.rng
        if self.storm and rng.random() < 0.6:
            self.features.add("partition")
            start, end = sorted(rng.uniform(0, self.storm) for _ in range(2))
            side = rng.sample(self.honest, rng.randint(1, len(self.honest) - 1))
            self.call_later(start, self.island.update, side)
            self.call_later(end, self.island.clear)
        for _ in range(3 if self.storm and self.crashes else 0):
            self.call_later(rng.uniform(0, self.storm), self._crash, rng.choice(self.honest))

    def make_ledger_agent(self, number):
        kind = self.kinds.get(number % self.size, "twins")
        if kind == "twins":
            return super().make_ledger_agent(number)
        colluder = COLLUDERS[kind](self.genesis, number, self.collusion)
        colluder._scope.mandate = self.hosts[number].keeper
        return colluder

    # Honest users

    def _draw_member(self, team):
        members = self.roster.teams[team].members
        return self.rng.choice([agent for agent in self.honest if members >> agent & 1])

    def _act(self):
        rng = self.rng
        team = rng.choice(self.roster.prefixes)
        if self.market.coins[team] and self.actions:
            self.actions -= 1
            rng.choice([self._pay, self._pay, self._spend_twice, self._issue_from_afar])(team)
        if self.actions:
            self.call_later(rng.uniform(0, 4 * DELTA) / len(self.roster.teams), self._act)

    def _issue(self, agent, team):
        key = self.genesis.keys[agent]
        target = self.rng.choice(self.hosts[agent].keeper.teams)
        self._await_verdict(agent, self.market.issue(team, key, target), team)

    def _issue_from_afar(self, team):
        agent = self.rng.choice(self.honest)
        if team not in self.hosts[agent].keeper.teams:
            self.features.add("entry for another team")
        self._issue(agent, team)

    def _pay(self, team):
        """Have the wallet of a member with coins take the next step of a payment."""
        rng = self.rng
        for agent in rng.sample(self.honest, len(self.honest)):
            keeper = self.hosts[agent].keeper
            if coins := keeper.store.list_coins(keeper.key):
                issuer, asset, amount, _, _ = rng.choice(coins).output
                payee = self.genesis.keys[rng.randrange(self.size)]
                order = PaymentOrder(issuer, asset, rng.randint(1, amount), payee, SURE)
                wallet = Wallet(keeper, self.signers[agent].secret, lambda: rng.getrandbits(64))
                plan = wallet.plan_payment(order)
                for entry in filter(None, [plan.payment, *plan.merges]):
                    self._await_verdict(agent, entry, Transfer.decode(entry.body).team)
                return

    def _spend_twice(self, team):
        coin, receipt = self.market.draw_coin(team)
        for _ in range(2):
            self._await_verdict(self._draw_member(team), self.market.spend(coin, receipt), team)

    def _await_verdict(self, agent, entry, team):
        self.waiting.setdefault((agent, entry), (team, self.now))
        self.submit(agent, entry, team)

    def submit(self, number, entry, team):
        replica = self.hosts[number].keeper.replicas.get(team)
        if replica is None or replica.halted is None:  # the oracle finds the cause of a halt
            super().submit(number, entry, team)

    def _note_verdict(self, agent, entry):
        if (agent, entry) in self.waiting:
            team, since = self.waiting.pop((agent, entry))
            self.longest_wait = max(self.longest_wait, self.now - max(since, self.storm))
            self.hosts[agent].keeper.withdraw(entry, team)

    def _crash(self, agent):
        """Restart a member, whose users then repeat their calls."""
        self.features.add("restart")
        self.restart_agent(agent)
        for (owner, entry), (team, _) in list(self.waiting.items()):
            if owner == agent and self.hosts[agent].keeper.find_receipt(entry.id):
                self._note_verdict(agent, entry)
            elif owner == agent:
                self.submit(agent, entry, team)

    def believe(self, valid):
        return self.rng.uniform(*BELIEF_RANGES.get(valid.transfer.memo, (1, 1)))

    # Liars

    def _attack(self, number):
        """Keep a liar's ledgers busy, and have honest members list its entries too."""
        keeper = self.hosts[number].keeper
        for team in keeper.teams:
            keeper.replicas[team].demand_height(keeper.replicas[team].state.tip.height + 1)
        if "forges" in self.report_lies[number % self.size]:
            origin = self.rng.randrange(len(self.roster.prefixes))
            for entry in self.market.forge(self.rng.choice(self.roster.prefixes), keeper.key)[:2]:
                message = encode_message(LedgerMessage.ENTRY, origin, *entry)
                self.send_for_keeper(number, [Broadcast(message)])
        self.plan_step(number)
        if self.is_attacked:
            self.call_later(PERIOD, self._attack, number)

    def report(self, number, wanted):
        if number in self.honest:
            super().report(number, wanted)
            return
        keeper = self.hosts[number].keeper
        team = find_team(wanted.slot)
        replica = keeper.replicas[team]
        if replica.state.slot != wanted.slot:
            return
        lies = self.report_lies[number % self.size] if self.is_attacked else []
        true = replica.build_evidence([1] * len(wanted.transfers))
        false = self.market.falsify_report(true, team, keeper.key, lies)
        self._open_falsely(number, wanted.slot, true, false)
        for ahead in (1, 2) if "opens early" in lies and self.rng.random() < 0.5 else ():
            guess = BlockEvidence(Tip(), [], [])
            self._open_falsely(number, name_slot(team, wanted.slot.number + ahead), guess, guess)

    def _open_falsely(self, number, slot, true, false):
        agent = self.hosts[number].agent
        if not isinstance(agent, Colluder):
            self.call(number, "open", slot, false)
        elif slot not in agent.false_reports:
            self.call(number, "open_with_lie", slot, self.rng.choice([true, false, false]), false)

    # The scheduler

    def carry_out(self, number, effects):
        if number not in self.honest:
            super().carry_out(number, effects)
            return
        # Crashes matter most beside a write.
        has_write = any(isinstance(effect, Persist | SlotApplied) for effect in effects)
        is_killed = self.now < self.storm and has_write and self.rng.random() < self.crashes
        done = effects[: self.rng.randint(0, len(effects))] if is_killed else effects
        super().carry_out(number, done)
        for effect in done:
            self._observe(number, effect)
        if is_killed:
            self._crash(number)

    def _observe(self, agent, effect):
        match effect:
            case Persist():
                self.oracle.see_record(agent, effect.record)
            case SlotApplied(slot, results):
                team = find_team(slot)
                for result in results:
                    receipt = result.receipt and result.receipt.encoded
                    self.oracle.see_verdict(team, slot.number, result.entry, receipt)
                    self.market.note_result(team, result)
                    self.features.add(f"verdict: {result.cause or 'commit'}")
                    self._note_verdict(agent, result.entry)
            case ReceiptArrived(receipt):
                for owner, entry in list(self.waiting):
                    if owner == agent and entry.body == receipt.body:
                        self._note_verdict(agent, entry)

    def transmit(self, source, to, hear, message):
        rng = self.rng
        author = source % self.size
        if author + self.size in self.hosts and to % 2 != source // self.size:
            return  # each twin talks to half of the swarm, and hears all of it
        if {source, to} <= set(self.honest) and (source in self.island) != (to in self.island):
            return  # liars reach both sides
        if author not in self.honest and hear == self.hear_keeper:
            message = self.market.falsify_log(message, self.log_lies[author])
        delays = [HOP] if message else []
        if message and self.now < self.storm:
            copies = 0 if rng.random() < self.loss else 1 + (rng.random() < 0.05)
            delays = [rng.random() * (1 if rng.random() < 0.05 else 0.03) for _ in range(copies)]
        for receiver, delay in itertools.product((to, to + self.size), delays):
            if receiver in self.hosts:
                self.call_later(delay, hear, receiver, message, author)

    def hear_keeper(self, number, message, source):
        try:
            super().hear_keeper(number, message, source)
        except InvalidInput:
            require({source, number} - set(self.honest), "a keeper refuses an honest message")
            self.features.add("false message refused")

    def choose_duration(self, number, effect):
        seconds = super().choose_duration(number, effect)
        if self.now >= self.storm:
            return seconds
        if isinstance(effect, SetTimer):
            return seconds * self.rng.choice([0.1, 0.5, 1, 1, 1.5])
        return self.rng.choice([0, 0, 0, 0, 0.1, 0.6])

    def choose_step_delay(self):
        return self.rng.choice([0, 0, 0.05]) if self.now < self.storm else 0

    def choose_judge_delay(self, number):
        has_entries = any(replica.queue for replica in self.hosts[number].keeper.replicas.values())
        if number == self.laggard and not has_entries:
            return LAG
        return self.rng.uniform(0, self.judge_seconds * (4 if self.now < self.storm else 1))

    # The end

    def run_and_judge(self):
        """Return the features of the run. Raises `Violation`."""
        while (self.actions or self.waiting) and not self._is_starved():
            self.run_until(self.now + DELTA)
        is_starved = self._is_starved()
        self.is_attacked = False
        self.run_until(max(self.now, self.storm) + 2 * PERIOD)
        deadline = self.now + PATIENCE
        while not is_starved and self.now < deadline and not self._is_at_rest():
            self.run_until(self.now + DELTA)
        self._show_certificates()
        self.oracle.replay()
        for agent in self.honest:
            require(not self.list_effects(agent, TeamCaptured), "a ledger halts or forks")
        require(not is_starved, "an honest entry is starved")
        for agent in self.honest:
            keeper = self.hosts[agent].keeper
            self.oracle.check_wallet(agent, dict(keeper.store.list_coins(keeper.key)))
        require(self._is_at_rest(), "the swarm does not come to rest")
        for team, book in self.oracle.books.items():
            if book.imported:
                self.features.add("coin of another team spent")
            if book.tip.height < len(self.oracle.certificates[team]):
                self.features.add("void slot")
        return self.features

    def _is_starved(self):
        starts = (max(since, self.storm) for _, since in self.waiting.values())
        return any(self.now > start + PATIENCE for start in starts)

    def _is_at_rest(self):
        """Tell whether no entry waits, and all honest members have all that their teams have."""
        keepers = [self.hosts[agent].keeper for agent in self.honest]
        for keeper in keepers:
            for replica in keeper.replicas.values():
                state = replica.state
                is_behind = state.slot.number < state.store.count_certified()
                if replica.queue or state.agenda.entries or is_behind:
                    return False
        for log in itertools.starmap(LogId, itertools.product(self.roster.prefixes, repeat=2)):
            holders = (keeper for keeper in keepers if set(log) & set(keeper.teams))
            if len({keeper.store.lengths.get(log, 0) for keeper in holders}) > 1:
                return False
        return True

    def _show_certificates(self):
        for agent, team in itertools.product(self.honest, self.roster.prefixes):
            store = self.hosts[agent].keeper.store
            log = LogId(team, team)
            for position in range(store.lengths.get(log, 0)):
                self.oracle.see_certificate(store.read_item(log, position))


def run_schedules(count, first=0):
    """Run consecutive seeds. Count the runs with each feature, and return the longest wait."""
    counts = Counter()
    longest_wait = 0
    for seed in range(first, first + count):
        with contextlib.closing(Schedule(seed)) as schedule:
            try:
                counts.update(schedule.run_and_judge())
            except Exception as error:
                error.add_note(f"seed {seed}")
                raise
        longest_wait = max(longest_wait, schedule.longest_wait)
    return counts, longest_wait


if __name__ == "__main__":
    count, first = [*map(int, sys.argv[1:]), 0][:2]
    started = time.process_time()
    counts, longest_wait = run_schedules(count, first)
    for feature, runs in sorted(counts.items()):
        print(f"{runs:7,}  {feature}")
    each = f"{1000 * (time.process_time() - started) / count:.0f} ms each"
    print(f"{count:7,}  schedules of ledgers without a violation, {each}")
    print(f"On a timely network, the slowest verdict took {longest_wait / DELTA:.0f} Δ.")
