"""Timed payments in one team of a schedule, after its storm, once its liars have reformed.

The oracle still judges each block. The trials add the promises on slots and simulated time.
"""

import itertools

from tmesh.payments.notices import SlotApplied

from .harness import DELTA, PERIOD
from .oracle import Judge
from .violation import Violation, require

#: A slot's messages: the entry, the other reports, the attestations and the commit votes.
SLOT_HOPS = 4

#: One slot in this many awaits the silent members too.
ROLL_CALL_SLOTS = 64

#: A report with this delay misses any slot that does not wait for it, and no slot that does.
SLOW_JUDGE = 1.5 * DELTA

#: The seconds after which a trial gives up. A slot that awaits a member in vain takes a twentieth.
TIMEOUT = 100 * DELTA


class Trials:
    """The trials of one team, whose members must all hear each other."""

    def __init__(self, schedule, team):
        self.schedule = schedule
        self.team = team
        self.agents = list(schedule.oracle.members.teams[team])
        self.version = schedule.oracle.members.version
        honest = [agent for agent in self.agents if agent in schedule.honest]
        self.payer, self.victim = schedule.rng.sample(honest, 2)
        self.ledgers = schedule.oracle.ledgers[team]

    def run(self):
        for _ in range(2):  # these use up early openings of liars, and end all silences
            self.pay(self.payer)
        self.time_lone_payment(self.agents, "a lone payment is late")
        if self.version == 2:
            self.time_payment_beside_silence()
        self.count_blocks_after_return()
        self.check_awaited_again()

    def time_lone_payment(self, reporters, complaint):
        """Demand one slot if all `reporters` vouch, else at most two, and no wait for a timer.

        Nobody waits for the entry behind a report without vouches. So one such can cost a slot.
        """
        schedule = self.schedule
        is_vouched = all(schedule.judges[agent] is not Judge.CAUTIOUS for agent in reporters)
        most = 1 if self.version == 2 and is_vouched else 2
        slots, seconds = self.pay(self.payer)
        require(len(slots) <= most, f"Vouching: a lone payment takes {len(slots)} slots")
        schedule.features.add(f"trial: slots of a lone payment: {len(slots)}")
        if all(number % ROLL_CALL_SLOTS for number in slots):
            pairs = itertools.combinations(self.agents, 2)
            hop = max(schedule.link_seconds[frozenset(pair)] for pair in pairs)
            judging = max(map(schedule.choose_judge_delay, self.agents))
            # The payer judges first, and the others once they have its report.
            require(seconds <= 1.001 * len(slots) * (SLOT_HOPS * hop + 2 * judging), complaint)

    def time_payment_beside_silence(self):
        """Have a member withhold its reports and still vote. Only one slot may wait for it."""
        self.schedule.withholding.add(self.victim)
        self.pay(self.payer)
        others = [agent for agent in self.agents if agent != self.victim]
        self.time_lone_payment(others, "Silent members: a payment waits for one")
        self.schedule.withholding.clear()
        self.schedule.features.add("trial: a silent member")

    def count_blocks_after_return(self):
        """Have a member miss a payment, and then pay while another keeps the slots running."""
        schedule = self.schedule
        schedule.unplugged.add(self.victim)
        self.pay(self.payer)
        schedule.unplugged.remove(self.victim)
        first = len(self.ledgers)
        entry = self.submit(self.victim)
        while not any(entry in ledger.agenda for ledger in self.ledgers[first:]):
            is_in_time = len(self.ledgers) - first <= ROLL_CALL_SLOTS
            require(is_in_time, "Silent members: a returning member gets no entry listed")
            self.await_commit(self.payer, self.submit(self.payer))
        listing = next(n for n, ledger in enumerate(self.ledgers) if entry in ledger.agenda)
        schedule.slots_after_return = listing - first + 1
        self.await_commit(self.victim, entry)
        schedule.run_until(schedule.now + PERIOD)
        schedule.features.add("trial: a returning member")

    def check_awaited_again(self):
        """Demand that the member which has returned counts again, even if its judge is slow."""
        self.pay(self.victim)
        self.schedule.calm_judge_seconds[self.victim] = SLOW_JUDGE
        slots, _ = self.pay(self.payer)
        for number in slots:
            for section in self.schedule.oracle.sections[self.team, number]:
                is_awaited = self.victim in dict(section)
                require(is_awaited, "Silent members: a member that has reported is not awaited")

    def pay(self, agent):
        """Return the numbers of the slots that a payment takes in an idle team, and its seconds."""
        schedule = self.schedule
        first = len(self.ledgers) - 1
        start = schedule.now
        end = self.await_commit(agent, self.submit(agent))
        schedule.run_until(end + PERIOD)
        return range(first, len(self.ledgers) - 1), end - start

    def submit(self, agent):
        entry = self.schedule.market.sign_plain_payment(self.team)
        self.schedule.submit(agent, entry, self.team)
        return entry

    def await_commit(self, agent, entry):
        """Run until a member tells its user of an entry's commit, and return that time."""
        schedule = self.schedule
        log = schedule.hosts[agent].log
        deadline = schedule.now + TIMEOUT
        position = 0
        while schedule.now < deadline:
            for time, effect in log[position:]:
                results = effect.results if isinstance(effect, SlotApplied) else ()
                if any(result.entry == entry and result.receipt for result in results):
                    return time
            position = len(log)
            schedule.run_until(schedule.now + DELTA / 100)
        raise Violation("a plain payment on a calm network does not commit")
