"""Visits each state that the real rules of claims and vouching can reach: part of `make finality`.

A slot may list any of `ENTRIES` in any order. Each honest member may have heard any of them, and
the liars send any beliefs and vouches, or a false question. The product's own `Replica` and
`collapse` decide everything. Only the judge of the promises, in `rule_promises`, is independent.

The search assumes one value for each slot, and leaves out expiry, time and handovers. It takes
these shortcuts:

- A state is the set of commits and the entries that wait. Its first history stands for all others.
- Witnesses are interchangeable in vouching. Of the rows of beliefs with one outcome, one is fused.
- A block's verdicts and its marks are each fused once for a pattern of reports, and then combined.
  The block that leads to a new state is fused whole, must match, and is applied to a real ledger.
- A member's vouches are computed once for the commits and the set of valid waiting entries.
"""

import collections
import contextlib
import copy
import functools
import itertools
import re
import sys
import time
from typing import NamedTuple
from unittest import mock

from tests.sw.consensus.sections.harness import open_core
from tmesh.consensus.sections import SlotCertificate
from tmesh.consensus.sections.items import Form, Topic
from tmesh.consensus.wire.bitmasks import bits
from tmesh.fusion import collapse, encode_evidence
from tmesh.fusion.blocks import kind
from tmesh.fusion.blocks.header import Tip
from tmesh.fusion.blocks.report import BlockEvidence
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.transactions.stages import COMMIT
from tmesh.payments.replica import Replica
from tmesh.payments.roster import SwarmRoster

from .bench import KEYS, make_genesis
from .rule_faults import FAULTS
from .rule_promises import BELIEFS, ENTRIES, check_commits, check_verdicts, is_valid, sign_entries
from .violation import Violation, require

TOLERATED = 1


class Case(NamedTuple):
    """A team that tolerates one liar, and the changes from `FAULTS` that its product has."""

    members: int
    liars: int
    faults: tuple = ()
    agenda_size: int = 3

    def describe(self):
        rules = ", ".join(self.faults) or "the real rules"
        return f"n = {self.members}, liars = {self.liars}, {rules}"


class Section(NamedTuple):
    """The numbers of honest reports, and of the liars' with the true question and with another."""

    honest: int
    lying: int
    dissenting: int


#: Each case, and the judge's complaint. With None, all promises must hold.
CASES = {
    **{Case(members, liars): None for members in (4, 5) for liars in (1, 2)},
    Case(4, 2, ("vouchers not in common",)): "two rivals",
    # Common vouchers are safe while they outnumber the liars. So two of them withstand one liar.
    Case(4, 1, ("threshold n − f − 1",)): None,
    Case(4, 2, ("threshold n − f − 1",)): "invalid entry|two rivals",
    Case(4, 1, ("threshold n − f − 1", "vouchers not in common")): "two rivals",
    # Among four members, 2f + 1 is n − f. Among five, it is n − f − 1.
    Case(5, 2, ("threshold 2f + 1",)): None,
    Case(5, 1, ("threshold 2f + 1", "vouchers not in common")): "two rivals",
    **{
        Case(members, liars, (fault,)): complaint
        for fault, complaint in [
            ("vouching against the agenda", "two rivals"),
            ("vouching by id", "invalid entry|two rivals"),
            ("transitive groups", "a refused entry aborts another"),
        ]
        for members in (4, 5)
        for liars in (1, 2)
    },
}


class MemoryStore:
    """A `TeamStore` in dictionaries, so that each branch of the search can have a copy."""

    def __init__(self):
        self.certificates = []
        self.applied = 0
        self.outputs = {}
        self.commits = {}

    def branch(self):
        branch = copy.copy(self)
        branch.certificates = list(self.certificates)
        branch.outputs = dict(self.outputs)
        branch.commits = dict(self.commits)
        return branch

    def count_certified(self):
        return len(self.certificates)

    def count_applied(self):
        return self.applied

    def read_certificate(self, number):
        return self.certificates[number].encoded

    def find_backed(self, before):
        return before - 1 if before else None  # the search skips void slots

    def find_output(self, output_id):
        return self.outputs.get(output_id)

    def find_commit(self, transfer_id):
        return self.commits.get(transfer_id)

    def has_imported(self, output_id):
        return False

    def write_slot(self, number, changes):
        self.applied = number + 1
        self.commits |= {transfer_id: (number, place) for transfer_id, place in changes.commits}
        for output_id in changes.spent:
            del self.outputs[output_id]
        self.outputs |= dict(changes.made)


class Search:
    """The search of one case. Its faults must be planted first."""

    def __init__(self, case):
        self.case = case
        self.roster = SwarmRoster([make_genesis(KEYS[: case.members], ledger=2)])
        self.device = open_core("model", "ecpix5-tensor")
        self.funding, self.signed = sign_entries(self.roster.swarm_id)
        self.leaves = {entry: signed.leaf for entry, signed in self.signed.items()}
        sizes = range(case.agenda_size + 1)
        self.agendas = [each for size in sizes for each in itertools.permutations(ENTRIES, size)]
        all_honest = case.members - case.liars
        self.sections = [
            Section(honest, lying, case.liars - lying)
            for honest in range(all_honest - TOLERATED, all_honest + 1)
            for lying in range(case.liars + 1)
        ]
        self._vouches = {}
        # These caches must not outlast the faults of this case.
        self._list_rows = functools.cache(self._list_rows)
        self._list_verdicts = functools.cache(self._list_verdicts)
        self._list_listings = functools.cache(self._list_listings)
        #: By the pattern of equal leaves: the marks for a set of honest choices, and for one.
        self._marks = {}
        self._fused_marks = {}

    def count_states(self):
        """Return the number of reachable states. Raises `Violation`."""
        start = frozenset(), ()
        # A state's ledger is built only at its turn, since a fault may end the search before that.
        queue = collections.deque([(start, self._fund_ledger)])
        states = {start}
        steps = set()
        while queue:
            (commits, waiting), build_replica = queue.popleft()
            replica = build_replica()
            question = replica.build_evidence([0] * len(replica.list_valid()))
            agenda = self._name_agenda(replica)
            vouches = self._find_vouches(replica, commits, waiting)
            for section, chosen, rows in self._judge_agenda(commits, agenda, question):
                if (step := (commits, vouches, section, chosen)) in steps:
                    continue
                steps.add(step)
                for (marked, unmarked), listing in self._list_listings(vouches, section).items():
                    state = check_commits(commits, chosen, marked), unmarked
                    if state not in states:
                        states.add(state)
                        reports = section, question, rows, *listing
                        block = replica.state.store, reports, chosen | marked
                        queue.append((state, functools.partial(self._follow_block, *block)))
        return len(states)

    def _fund_ledger(self):
        replica = Replica(self.roster, "", MemoryStore())
        section = Section(self.case.members, 0, 0)
        for entries in [self.funding], []:
            question = replica.build_evidence([1] * len(replica.list_valid()))
            rows = [(1,) * section.honest] * len(question.claims)
            self._apply_value(replica, self._fuse(section, question, rows, entries))
        return replica

    def _name_agenda(self, replica):
        names = {signed: entry for entry, signed in self.signed.items()}
        return [names[signed] for signed in replica.state.agenda.entries]

    def _fuse(self, section, question, rows, entries=(), vouches=None):
        """Fuse a section in which each witness lists `entries`, and has its own `vouches`."""
        reports = []
        for witness in range(section.honest + section.lying):
            beliefs = [row[witness] for row in rows]
            vouched = tuple(vouches[witness]) if vouches else ()
            reports.append(question._replace(beliefs=beliefs, entries=entries, vouched=vouched))
        false_tip = question.tip._replace(height=question.tip.height + 1)
        leaves = tuple({entry.leaf for entry in entries})
        dissent = question._replace(tip=false_tip, entries=entries, vouched=leaves)
        reports += [dissent] * section.dissenting
        encoded = {author: encode_evidence(each, author) for author, each in enumerate(reports)}
        value = collapse(encoded, self.case.members, TOLERATED, self.device).verdict
        is_true = not value.backed or value.answer.header.parent == question.tip
        require(is_true, "a block answers the liars' question")
        return value

    def _apply_value(self, replica, value):
        certificate = SlotCertificate(replica.state.slot, Topic(Form.COMMIT, 1), value, 0, b"")
        replica.state.store.certificates.append(certificate)
        results = replica.apply(certificate)
        require(replica.halted is None, f"an honest member halts: {replica.halted}")
        return results

    def _follow_block(self, store, reports, expected):
        """Return a new replica after one more block, which must commit the `expected` entries."""
        branch = Replica(self.roster, "", store.branch())
        value = self._fuse(*reports)
        committed = {result.entry for result in self._apply_value(branch, value) if result.receipt}
        is_expected = committed == {self.signed[entry] for entry in expected}
        require(is_expected, "a whole block differs from its verdicts and marks")
        return branch

    # Verdicts on the waiting entries

    def _judge_agenda(self, commits, agenda, question):
        """Yield each section with a set of commits that it can give, and with its beliefs."""
        claims = tuple(question.claims)
        stated = zip(agenda, claims, strict=True)
        choices = tuple(entry.beliefs if own else (0,) for entry, own in stated)
        is_tolerated = self.case.liars <= TOLERATED
        for section in self.sections:
            for verdicts, outcomes, rows in self._list_verdicts(section, claims, choices):
                chosen = check_verdicts(commits, agenda, verdicts, outcomes, is_tolerated)
                yield section, chosen, rows

    def _list_verdicts(self, section, claims, choices):
        """List each block's commits as flags, with those of the stages, and the rows of beliefs."""
        tip = Tip(size=len(claims))
        question = BlockEvidence(tip, claims, [0] * len(claims), version=2)
        if not self._fuse(section, question, [(0,) * sum(section)] * len(claims)).backed:
            return []
        blocks = []
        for drawn in itertools.product(*(self._list_rows(section, own) for own in choices)):
            rows = [row for _, row in drawn]
            verdicts = self._fuse(section, question, rows).answer.header.verdicts
            outcomes = [outcome == COMMIT for outcome, _ in drawn]
            blocks.append(([verdict == COMMIT for verdict in verdicts], outcomes, rows))
        return blocks

    def _list_rows(self, section, honest_beliefs):
        """Run the stages on all rows of beliefs, and return each outcome with one of its rows."""
        rows = itertools.product(*[honest_beliefs] * section.honest, *[BELIEFS] * section.lying)
        outcomes = kind.run_distinct(FusionCore(self.device), list(rows), TOLERATED)
        return list({outcome: row for row, outcome in outcomes.items()}.items())

    # Marks of the new entries

    def _find_vouches(self, replica, commits, waiting):
        """Return each set of leaves that an honest member can vouch for."""
        key = commits, frozenset(entry for entry in waiting if is_valid(entry, commits))
        if key not in self._vouches:
            self._vouches[key] = frozenset(self._list_vouches(replica))
        return self._vouches[key]

    def _list_vouches(self, replica):
        beliefs = {signed.id: entry.beliefs for entry, signed in self.signed.items()}
        agenda_beliefs = [0] * len(replica.list_valid())
        for heard in self.agendas:
            replica.choose_candidates([self.signed[entry] for entry in heard])
            candidates = replica.list_valid()[len(agenda_beliefs) :]
            for stated in itertools.product(*(beliefs[valid.id] for valid in candidates)):
                yield frozenset(replica.build_evidence([*agenda_beliefs, *stated]).vouched)

    def _list_listings(self, vouches, section):
        """Map each new agenda's marked and other entries to its reports' entries and vouches."""
        listings = {}
        for agenda in self.agendas:
            leaves = [self.leaves[entry] for entry in agenda]
            entries = tuple(self.signed[entry] for entry in agenda)
            choices = {tuple(leaf in own for leaf in leaves) for own in vouches}
            pattern = section, tuple(map(leaves.index, leaves)), frozenset(choices)
            if pattern not in self._marks:
                self._marks[pattern] = self._list_marks(section, entries, sorted(choices))
            for marks, flags in self._marks[pattern].items():
                marked = frozenset(agenda[place] for place in bits(marks))
                unmarked = tuple(entry for entry in agenda if entry not in marked)
                listings[marked, unmarked] = entries, select_leaves(leaves, flags)
        return listings

    def _list_marks(self, section, entries, choices):
        """Map each possible bitmask of marks to vouches that give it, as flags by witness."""
        leaves = [entry.leaf for entry in entries]
        lies = itertools.product((False, True), repeat=len(entries))
        honest = itertools.combinations_with_replacement(choices, section.honest)
        lying = itertools.combinations_with_replacement(lies, section.lying)
        question = BlockEvidence(Tip(), [], [], version=2)
        vouches_by_marks = {}
        for truths, untruths in itertools.product(honest, lying):
            flags = truths + untruths
            key = tuple(map(leaves.index, leaves)), tuple(sorted(flags)), section.dissenting
            if key not in self._fused_marks:
                value = self._fuse(section, question, [], entries, select_leaves(leaves, key[1]))
                self._fused_marks[key] = value.answer.header.marks
            vouches_by_marks[self._fused_marks[key]] = flags
        return vouches_by_marks


def select_leaves(leaves, flags):
    """Return the set of leaves that each witness vouches for, from its flag for each leaf."""
    return [set(itertools.compress(leaves, own)) for own in flags]


def remember_outcomes(run_distinct):
    """Wrap `run_distinct`, so that the four stages run only once for each row of beliefs."""
    known = {}

    def run_new_rows(core, rows, faults):
        known.update(run_distinct(core, [row for row in rows if row not in known], faults))
        return {row: known[row] for row in rows}

    return run_new_rows


def search_case(case):
    """Return the number of states that a case can reach. Raises `Violation`."""
    with contextlib.ExitStack() as patches:
        remembering = remember_outcomes(kind.run_distinct)
        patches.enter_context(mock.patch.object(kind, "run_distinct", remembering))
        for fault in case.faults:
            patches.enter_context(FAULTS[fault]())
        return Search(case).count_states()


def check_all_cases():
    """Print the outcome of each case, and return whether all are as expected."""
    surprises = 0
    for case, complaint in CASES.items():
        started = time.process_time()
        try:
            outcome = f"holds in {search_case(case):,} states"
            is_expected = complaint is None
        except Violation as violation:
            outcome = f"fails: {violation}"
            is_expected = bool(complaint and re.search(complaint, outcome))
        surprises += not is_expected
        remark = f"{time.process_time() - started:.0f} s" + ("" if is_expected else ", UNEXPECTED")
        print(f"{case.describe()}: {outcome} ({remark})", flush=True)
    return not surprises


if __name__ == "__main__":
    sys.exit(not check_all_cases())
