"""The oracle's reading of the fusion: the block that must follow from a section's reports.

It follows docs/ledger-rules.md and the promises in docs/transactions.md, and imports nothing of
T-MESH.
"""

import itertools
from collections import defaultdict

from . import formats
from .formats import ABORT, COMMIT, UNDECIDED
from .violation import require

#: A mean this near to 0.5 stays undecided, and one this far is decided. Between them, both may be.
TIE_MARGIN = 0.01
CLEAR_MARGIN = 0.025

#: The sheaf check's threshold of 2⁻¹⁵ lies between these, whatever the core's rounding.
CONFLICT_MARGINS = (0, 2**-14)


def check_fusion(team, reports, value):
    """Check the `value` that a member has fused from `reports`. `team` lists the agents."""
    faults = (len(team) - 1) // 3
    witnesses = find_witnesses(reports)
    if len(witnesses) <= 2 * faults:
        require(not formats.is_block(value), "Witnesses: a block has too few")
        return
    require(formats.is_block(value), "Witnesses: a slot with enough of them is void")
    header, entries = formats.parse_block(value)
    question = next(iter(witnesses.values()))
    is_answer = (header.parent, header.version) == (question.tip, question.version)
    require(is_answer, "Witnesses: a block answers another question")
    rows = zip(*(report.beliefs for report in witnesses.values()), strict=True)
    check_verdicts(question.claims, list(rows), header.verdicts, faults)
    first = question.tip.height % len(team)
    turns = [witnesses[agent] for agent in [*team[first:], *team[:first]] if agent in witnesses]
    require(entries == list_agenda(turns), "Witnesses: the agenda is not filled in turn")
    marks = list_marks(entries, witnesses, len(team) - faults)
    require(set(header.marks) <= set(marks), "Vouching: a mark lacks n − f common vouchers")
    require(header.marks == marks, "Vouching: an entry with n − f common vouchers is not marked")


def find_witnesses(reports):
    """Return the parsed reports with the most common question, by author."""
    by_question = defaultdict(dict)
    for author, encoded in reports.items():
        report = formats.parse_report(encoded)
        question = report.version, report.tip, tuple(map(tuple, report.claims))
        by_question[question][author] = report
    return max(by_question.values(), key=len, default={})


def check_verdicts(claims, rows, verdicts, faults):
    winners = [own for own, verdict in zip(claims, verdicts, strict=True) if verdict == COMMIT]
    all_taken = set().union(*winners)
    taken = set()
    for own, row, verdict in zip(claims, rows, verdicts, strict=True):
        if not own:
            require(verdict == ABORT, "Validity: an invalid entry is not aborted")
        elif taken.intersection(own):
            require(verdict == ABORT, "Claims: the rival of an earlier commit is not aborted")
        elif verdict not in (outcomes := list_outcomes(row, faults)):
            require(outcomes != {COMMIT}, "Claims: a believed entry without a rival is refused")
            is_overtaken = verdict == ABORT and all_taken.intersection(own)
            require(is_overtaken, "a verdict contradicts the beliefs")
        if verdict == COMMIT:
            taken.update(own)


def list_outcomes(beliefs, faults):
    """Return the outcomes that the four stages may give. Away from their margins, that is one."""
    leanings = [belief - 0.5 for belief in beliefs]
    outcomes = set()
    for margin in CONFLICT_MARGINS:
        conflicts = {own: sum(own * other < -margin for other in leanings) for own in leanings}
        kept = [own for own in leanings if conflicts[own] < len(leanings) - faults]
        mean = sum(kept) / len(kept)
        has_majority = 2 * sum(own * mean > 0 for own in leanings) > len(leanings)
        if has_majority and abs(mean) > TIE_MARGIN:
            outcomes.add(COMMIT if mean > 0 else ABORT)
        if not has_majority or abs(mean) <= CLEAR_MARGIN:
            outcomes.add(UNDECIDED)
    return outcomes


def list_agenda(reports):
    """Take one entry from each report in turn, unless it is a repeat or does not fit."""
    agenda = []
    room = formats.MAX_AGENDA_BYTES
    turns = itertools.zip_longest(*(report.entries for report in reports))
    for entry in filter(None, itertools.chain.from_iterable(turns)):
        size = 4 + sum(map(len, entry))
        if entry not in agenda and size <= room and len(agenda) < formats.MAX_ENTRIES:
            agenda.append(entry)
            room -= size
    return agenda


def list_marks(entries, witnesses, needed):
    """Return the places of the entries that `needed` witnesses vouch for, with all marked before.

    The stages commit each of them, since they prune the at most f witnesses with the belief 0.
    """
    marks = []
    leaves = set()
    for place, entry in enumerate(entries):
        wanted = leaves | {formats.compute_leaf(entry)}
        if sum(wanted <= set(report.vouched) for report in witnesses.values()) >= needed:
            marks.append(place)
            leaves = wanted
    return marks
