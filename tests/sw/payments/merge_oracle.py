"""What a merge must find in a random history, from its author's notes.

The oracle decodes no byte and checks no signature, and it imports nothing of T-MESH.
"""

import itertools
from typing import NamedTuple


class Findings(NamedTuple):
    sound: set
    pruned: set
    unfounded: set
    captured: set
    culprits: set
    unlisted: int


def predict_findings(history):
    blocks = {(b.team, b.slot, b.certificate.verdict.encoded): b for b in history.kept}.values()
    agendas = [block.listed for block in blocks]
    commits = [commit for block in blocks if block.judged in agendas for commit in block.commits]
    unlisted = sum(len(block.commits) for block in blocks) - len(commits)
    plans = {commit.plan.entry.id: commit.plan for commit in commits}
    parents = {name: {coin.id[:-1] for coin in plan.coins} for name, plan in plans.items()}

    def is_false(commit):
        plan = commit.plan
        if any(needed <= plans.keys() for needed in plan.flaws):
            return True
        return plan.transfer.team != commit.team or commit.height > plan.transfer.expiry

    good = [commit for commit in commits if not is_false(commit)]
    captured = {commit.team for commit in commits if is_false(commit)}
    # Only its own team can make a transfer false. Another team's commit is mere hearsay.
    at_home = {commit.plan.entry.id for commit in commits if commit.plan.kind != "smear"}
    pruned = at_home - {commit.plan.entry.id for commit in good}
    orphans = {name for name in plans if name not in at_home or parents[name] - plans.keys()}
    for first, second in itertools.combinations(good, 2):
        names = {first.plan.entry.id, second.plan.entry.id}
        inputs = ({coin.id for coin in commit.plan.coins} for commit in (first, second))
        if first.team == second.team and (len(names) == 1 or set.intersection(*inputs)):
            captured.add(first.team)
            if len(names) == 2 and not names & orphans:
                pruned |= names
    pruned = add_descendants(pruned, parents)
    unfounded = add_descendants(orphans, parents) - pruned

    culprits = set()
    for first, second in itertools.combinations(history.kept, 2):
        is_one_slot = (first.team, first.slot) == (second.team, second.slot)
        if is_one_slot and first.certificate.verdict.encoded != second.certificate.verdict.encoded:
            captured.add(first.team)
            if first.ballot == second.ballot:
                culprits |= first.voters & second.voters
    sound = plans.keys() - pruned - unfounded
    return Findings(sound, pruned, unfounded, captured, culprits, unlisted)


def add_descendants(names, parents):
    while children := {child for child in parents if parents[child] & names} - names:
        names = names | children
    return names
