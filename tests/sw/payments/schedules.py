"""Whole agents with their keepers under an adversarial scheduler: a part of `make sections`.

A seed draws the teams, their links, judges and liars, the version of the rules, and perhaps a
handover. During a storm, the scheduler splits the swarm, delays, loses and copies messages, fires
timers early and restarts members. Honest members issue, pay and list rival spends meanwhile, and
afterwards. The liars attack until each honest entry has its verdict. The swarm must then come to
rest, with each coin in its owner's wallet, and pass the timed `trials`. All signatures are real.
"""

import contextlib
import itertools
import random
import sys
import time
from collections import Counter

from tmesh.consensus.seam import Broadcast, Persist, Send
from tmesh.consensus.sections import Collapse
from tmesh.consensus.sections.records import Content
from tmesh.payments import Transfer
from tmesh.payments.notices import ReceiptArrived, SlotApplied, TeamCaptured
from tmesh.payments.roster import find_team, name_slot
from tmesh.payments.store import LogId
from tmesh.payments.wallet import PaymentOrder, Wallet

from .harness import DELTA, PERIOD
from .layouts import draw_swarm
from .liars import AttackedSwarm
from .oracle import PLAIN, SURE, Judge, Oracle, find_belief_range
from .trials import Trials
from .violation import Violation, require

#: The rule `ledger` before and after a handover.
VERSIONS = {"version 1": (True, True), "version 2": (2, 2), "upgrade": (True, 2)}

#: Simulated seconds on a timely network in which an entry must get its verdict, or a coin arrive.
PATIENCE = 200 * DELTA

#: One honest member may report this late for ever, so that only a doubled window suffices. It is
#: timely while it has entries, since the ledger promises nothing for those of a late report.
LAG = 5 * DELTA

#: The actions of the honest users in each team, after their first issues.
ACTIONS = 6


class Schedule(AttackedSwarm):
    """One drawn run."""

    def __init__(self, seed):
        rng = random.Random(seed)
        layout, size, liars, options = draw_swarm(rng)
        (versions,) = rng.choices(list(VERSIONS), [1, 3, 2])
        options["ledger"], self.next_ledger = VERSIONS[versions]
        options["witnesses"] = rng.choice([1, 2])
        super().__init__(rng, size, liars, **options)
        self.features |= {f"layout: {layout}", f"rules: {versions}"}
        self._draw_judges()
        honest_judges = {agent: self.judges[agent] for agent in self.honest}
        self.oracle = Oracle(self.genesis.encoded, honest_judges)
        #: By member and entry: the team, and the time since which the entry waits for its verdict.
        self.waiting = {}
        self.submitted = []
        self.longest_wait = 0
        self.slots_after_return = 0
        self.actions = ACTIONS * len(self.roster.teams)
        twins = [liar + size for liar in liars if self.kinds[liar] == "twins"]
        for number in [*range(size), *twins]:
            self.add_host(number, follows_all=rng.random() < 0.5)
        for number in [*liars, *twins]:
            self.call_later(0, self.attack, number)
        self._plan_storm()
        self._plan_handover(is_needed=versions == "upgrade")
        for team in self.roster.prefixes:
            self.call_later(0, self._issue, self._draw_member(team), team)
        self.call_later(DELTA, self._act)

    def _draw_judges(self):
        rng = self.rng
        mixed = list(Judge)
        choices = rng.choice([*2 * [[Judge.NONE], [Judge.VOUCHING]], [Judge.CAUTIOUS], mixed])
        self.judges = [rng.choice(choices) for _ in range(self.size)]
        self.features.update(f"members with {judge.value}" for judge in self.judges)
        self.judge_seconds = rng.choice([0, DELTA / 4, DELTA])
        self.laggard = rng.choice(self.honest) if rng.random() < 0.3 else None
        #: By agent: the fixed time of its judge in the trials. It is empty before them.
        self.calm_judge_seconds = []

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

    def restart_agent(self, number):
        self.oracle.see_restart(number)
        super().restart_agent(number)
        self.hosts[number].keeper.vouches &= self.judges[number % self.size] is not Judge.CAUTIOUS

    # The handover

    def _plan_handover(self, is_needed):
        """Have the handover follow a drawn lock at once, since the lock then crosses it."""
        rng = self.rng
        self.is_handover_due = is_needed or rng.random() < 0.3
        self.locks_until_handover = rng.randint(1, 5 * len(self.honest))
        if self.is_handover_due:
            self.call_later(rng.uniform(0.5, 3), self._hand_over)

    def _count_lock(self):
        self.locks_until_handover -= 1
        if not self.locks_until_handover:
            self.call_later(0, self._hand_over)

    def _hand_over(self):
        if not self.is_handover_due:
            return
        self.is_handover_due = False
        rng = self.rng
        seals = {agent: self.seal(agent) for agent in self.honest}
        old_secrets = [signer.secret for signer in self.signers]
        secrets = self._draw_successors(old_secrets)
        self.replace_genesis(secrets, self.next_ledger)
        self.oracle.see_genesis(self.genesis.encoded)
        self.market.roster = self.roster
        self.market.secrets |= {signer.public: signer.secret for signer in self.signers}
        self.collusion.signers = {liar: self.signers[liar] for liar in self.kinds}
        for number, author in itertools.product(self.hosts, range(self.size)):
            # The liars' seals are empty and early, so that a quorum has as few locks as it can.
            delay = rng.uniform(0, 4 * DELTA) if author in seals else 0
            self.call_later(delay, self.deliver_seal, number, author, seals.get(author, []))
        for (agent, entry), (team, _) in list(self.waiting.items()):
            if secrets[agent] != old_secrets[agent]:
                del self.waiting[agent, entry]
                self._await_verdict(self._draw_member(team), entry, team)
        for agent in self.honest:
            self._repeat_calls(agent)

    def _draw_successors(self, old_secrets):
        secrets = list(old_secrets)
        first, second = self.rng.sample(self.honest, 2)
        change = self.rng.choice(["the same members", "a new member", "two members swap places"])
        if change == "a new member":
            secrets[first] = self.rng.randbytes(32)
        elif change == "two members swap places":
            secrets[first] = old_secrets[second]
            secrets[second] = old_secrets[first]
        self.features.add(f"handover: {change}")
        return secrets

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
                memo = rng.choice([PLAIN, PLAIN, SURE])
                order = PaymentOrder(issuer, asset, {payee: rng.randint(1, amount)}, memo)
                wallet = Wallet(keeper, self.signers[agent].secret, lambda: rng.getrandbits(64))
                plan = wallet.plan_payment(order)
                for entry in filter(None, [plan.payment, *plan.merges]):
                    home = Transfer.decode(entry.body).team
                    # Another team lists only valid entries, so a stale one would get no verdict.
                    lister = agent if home in keeper.teams else self._draw_member(home)
                    self._await_verdict(lister, entry, home)
                return

    def _spend_twice(self, team):
        coin, _ = self.market.draw_coin(team)
        for _ in range(2):
            self._await_verdict(self._draw_member(team), self.market.spend(coin), team)

    def _await_verdict(self, agent, entry, team):
        self.waiting.setdefault((agent, entry), (team, self.now))
        self.submitted.append(entry)
        self.submit(agent, entry, team)

    def list_open_entries(self):
        return [entry for _, entry in self.waiting]

    def submit(self, number, entry, team):
        self.note_entries([entry])
        super().submit(number, entry, team)

    def _note_verdict(self, agent, entry):
        if (agent, entry) in self.waiting:
            team, since = self.waiting.pop((agent, entry))
            self.longest_wait = max(self.longest_wait, self.now - max(since, self.storm))
            self.hosts[agent].keeper.withdraw(entry, team)

    def _crash(self, agent):
        self.features.add("restart")
        self.restart_agent(agent)
        self._repeat_calls(agent)

    def _repeat_calls(self, agent):
        for (owner, entry), (team, _) in list(self.waiting.items()):
            if owner == agent and self.hosts[agent].keeper.find_receipt(entry.id):
                self._note_verdict(agent, entry)
            elif owner == agent:
                self.submit(agent, entry, team)

    # The oracle's view

    def note_entries(self, entries):
        self.oracle.see_entries(entries)

    def carry_out(self, number, effects):
        if number not in self.honest:
            super().carry_out(number, effects)
            return
        records = [effect.record for effect in effects if isinstance(effect, Persist)]
        messages = [(effect.to, effect.message) for effect in effects if isinstance(effect, Send)]
        self.oracle.check_pushes(number, records, messages)
        applied = [effect.slot for effect in effects if isinstance(effect, SlotApplied)]
        for slot in applied:
            store = self.hosts[number].keeper.store.open_team(find_team(slot))
            self.oracle.see_certificate(store.read_certificate(slot.number))
        # Crashes matter most beside a write.
        may_crash = self.now < self.storm and (records or applied)
        is_killed = may_crash and self.rng.random() < self.crashes
        done = effects[: self.rng.randint(0, len(effects))] if is_killed else effects
        super().carry_out(number, done)
        for effect in done:
            self._observe(number, effect)
        if is_killed:
            self._crash(number)

    def _observe(self, agent, effect):
        match effect:
            case Persist(record):
                self.oracle.see_record(agent, record)
                if record[0] == Content.LOCK:
                    self._count_lock()
            case Collapse():
                slot = self._find_slot(effect.token)
                self.oracle.see_fusion(agent, slot, effect.reports, self._fuse(effect).encoded)
            case SlotApplied(slot, results):
                self._observe_results(agent, slot, results)
            case ReceiptArrived(receipt):
                for owner, entry in list(self.waiting):
                    if owner == agent and entry.body == receipt.body:
                        self._note_verdict(agent, entry)
            case TeamCaptured(_, reason):
                raise Violation(f"a ledger halts or forks: {reason}")

    def _find_slot(self, token):
        """Return the team and the number of the slot whose id begins a fusion's `token`."""
        for team, ledgers in self.oracle.ledgers.items():
            for number in reversed(range(len(ledgers) + 1)):
                if token.startswith(name_slot(team, number).id):
                    return team, number
        raise Violation("an honest member fuses a slot far beyond the last certificate")

    def _observe_results(self, agent, slot, results):
        team = find_team(slot)
        told = [(r.entry, r.verdict, r.receipt and r.receipt.encoded) for r in results]
        self.oracle.check_results((team, slot.number), told)
        for result in results:
            self.market.note_result(team, result)
            self.features.add(f"verdict: {result.cause or 'commit'}")
            self._note_verdict(agent, result.entry)

    def send_for_keeper(self, source, effects):
        for effect in effects if source in self.honest else ():
            if isinstance(effect, Broadcast):
                self.oracle.see_forwarded(source, effect.frame)
        super().send_for_keeper(source, effects)

    # Judges

    def report(self, number, wanted):
        if number % self.size in self.kinds:
            self.report_falsely(number, wanted)
            return
        host = self.hosts[number]
        judge = self.judges[number % self.size]
        ranges = (find_belief_range(judge, v.transfer.memo, v.spent) for v in wanted.transfers)
        beliefs = list(itertools.starmap(self.rng.uniform, ranges))
        self.carry_out(number, host.keeper.report(host.agent, wanted.slot, beliefs))

    def choose_judge_delay(self, number):
        if self.calm_judge_seconds:
            return self.calm_judge_seconds[number % self.size]
        has_entries = any(replica.queue for replica in self.hosts[number].keeper.replicas.values())
        if number == self.laggard and not has_entries:
            return LAG
        return self._draw_judge_delay(number, 4 if self.now < self.storm else 1)

    def _draw_judge_delay(self, number, factor):
        has_judge = self.judges[number % self.size] is not Judge.NONE
        return self.rng.uniform(0, factor * self.judge_seconds) if has_judge else 0

    # The end

    def run_and_judge(self):
        """Return the features of the run. Raises `Violation`."""
        while self.actions or self.waiting or self.is_handover_due:
            self.run_until(self.now + DELTA)
            starts = (max(since, self.storm) for _, since in self.waiting.values())
            is_starved = any(self.now > start + PATIENCE for start in starts)
            require(not is_starved, "an honest entry is starved")
            is_paying = self.now < self.storm + PATIENCE or all(self.market.coins.values())
            require(is_paying, "the first issue of a team is refused")
        self.is_attacked = False
        self._come_to_rest()
        for entry in self.submitted:
            self.oracle.check_settled(entry)
        team = self.rng.choice(self.roster.prefixes)
        pairs = itertools.combinations(self.oracle.members.teams[team], 2)
        if all(itertools.starmap(self.oracle.members.are_linked, pairs)):
            self.calm_judge_seconds = [self._draw_judge_delay(n, 1 / 4) for n in range(self.size)]
            self.reform_liars()
            self._come_to_rest()
            Trials(self, team).run()
        return self.features | self.oracle.features

    def _come_to_rest(self):
        self.run_until(max(self.now, self.storm) + 2 * PERIOD)
        deadline = self.now + PATIENCE
        while self.now < deadline and not self._is_at_rest():
            self.run_until(self.now + DELTA)
        self._show_certificates()
        self.oracle.check_supply()
        for agent in self.honest:
            keeper = self.hosts[agent].keeper
            self.oracle.check_wallet(agent, dict(keeper.store.list_coins(keeper.key)))
        require(self._is_at_rest(), "the swarm does not come to rest")

    def _is_at_rest(self):
        """Tell whether no entry waits, and all honest members have all that their teams have."""
        agents = (agent for agent in range(self.size) if agent not in self.kinds)
        keepers = [self.hosts[agent].keeper for agent in agents]
        for keeper in keepers:
            for team in keeper.teams:
                replica = keeper.replicas[team]
                is_behind = replica.state.slot.number < len(self.oracle.certificates[team])
                if replica.queue or replica.state.waiting or is_behind:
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
    """Run consecutive seeds. Count the runs with each feature, and return the longest waits.

    Those are the seconds until a verdict, and the slots until a returning member's entry is listed.
    """
    counts = Counter()
    longest_wait = 0
    most_slots = 0
    for seed in range(first, first + count):
        with contextlib.closing(Schedule(seed)) as schedule:
            try:
                counts.update(schedule.run_and_judge())
            except Exception as error:
                error.add_note(f"seed {seed}")
                raise
        longest_wait = max(longest_wait, schedule.longest_wait)
        most_slots = max(most_slots, schedule.slots_after_return)
    return counts, longest_wait, most_slots


if __name__ == "__main__":
    count, first = [*map(int, sys.argv[1:]), 0][:2]
    started = time.process_time()
    counts, longest_wait, most_slots = run_schedules(count, first)
    for feature, runs in sorted(counts.items()):
        print(f"{runs:7,}  {feature}")
    each = f"{1000 * (time.process_time() - started) / count:.0f} ms each"
    print(f"{count:7,}  schedules of ledgers without a violation, {each}")
    print(f"On a timely network, the slowest verdict took {longest_wait / DELTA:.0f} Δ.")
    print(f"A returning member's entry was listed within {most_slots} slots.")
