"""What a merge must find in a random history, from its author's notes.

The oracle decodes no byte and checks no signature, and it imports nothing of T-MESH.
"""

import itertools
from collections import defaultdict
from typing import NamedTuple


class Findings(NamedTuple):
    sound: set
    pruned: set
    unfounded: set
    captured: set
    culprits: set
    unlisted: int


def predict_findings(history):
    listed = [history.plans[entry] for block in history.kept for entry in block.listed]
    voted = [*history.kept, *(block for plan in listed for block in plan.proved.values())]
    values = defaultdict(set)
    for block in voted:
        values[block.team, block.slot].add(block.certificate.verdict.digest)
    forked = {slot for slot, digests in values.items() if len(digests) > 1}
    shown = [*history.kept, *(block for block in voted if (block.team, block.slot) in forked)]
    blocks = {(b.team, b.slot, b.certificate.verdict.digest): b for b in shown}.values()
    agendas = [block.listed for block in history.kept]
    commits = [
        commit
        for block in blocks
        for commit in block.commits
        if (block.listed if commit.is_marked else block.judged) in agendas
    ]
    unlisted = sum(len(block.commits) for block in blocks) - len(commits)
    plans = {commit.plan.entry.id: commit.plan for commit in commits}
    parents = {name: {coin.id[:-1] for coin in plan.coins} for name, plan in plans.items()}
    chained, broken = follow_chains(history, forked)

    def lacks_maker(commit):
        made = (c for c in commits if c.team == commit.team and c.slot < commit.slot)
        makers = {*commit.plan.proved, *(earlier.plan.entry.id for earlier in made)}
        return any(coin.id[:-1] not in makers for coin in commit.plan.coins)

    def is_false(commit):
        plan, slot = commit.plan, (commit.team, commit.slot)
        if any(needed <= plans.keys() | plan.proved.keys() for needed in plan.flaws):
            return True
        if slot in broken or (slot in chained and lacks_maker(commit)):
            return True
        return plan.transfer.team != commit.team or commit.height > plan.transfer.expiry

    good = [commit for commit in commits if not is_false(commit)]
    captured = {commit.team for commit in commits if is_false(commit)}
    captured |= {team for team, _ in broken}
    # Only its own team can make a transfer false. Another team's commit is mere hearsay.
    at_home = {commit.plan.entry.id for commit in commits if commit.plan.kind != "smear"}
    pruned = at_home - {commit.plan.entry.id for commit in good}
    orphans = {name for name in plans if name not in at_home or parents[name] - plans.keys()}
    proved = list_proved(listed, commits)
    for commit in (commit for commit in proved if commit.plan.kind == "repeated input"):
        captured.add(commit.team)
        pruned |= {commit.plan.entry.id} - orphans
    for first, second in itertools.combinations([*good, *proved], 2):
        names = {first.plan.entry.id, second.plan.entry.id}
        inputs = ({coin.id for coin in commit.plan.coins} for commit in (first, second))
        if first.team == second.team and (len(names) == 1 or set.intersection(*inputs)):
            captured.add(first.team)
            if len(names) == 2 and not names & orphans:
                pruned |= names
    pruned = add_descendants(pruned, parents) & plans.keys()
    unfounded = add_descendants(orphans, parents) - pruned

    culprits = set()
    for first, second in itertools.combinations(voted, 2):
        is_one_slot = (first.team, first.slot) == (second.team, second.slot)
        if is_one_slot and first.certificate.verdict.encoded != second.certificate.verdict.encoded:
            captured.add(first.team)
            if first.ballot == second.ballot:
                culprits |= first.voters & second.voters
    sound = plans.keys() - pruned - unfounded
    return Findings(sound, pruned, unfounded, captured, culprits, unlisted)


def list_proved(listed, commits):
    """Return the commits that only the receipts within the `listed` entries show."""
    proved = {
        (commit.team, commit.slot, name): commit
        for plan in listed
        for name, block in plan.proved.items()
        for commit in block.commits
        if commit.plan.entry.id == name
    }
    known = {(commit.team, commit.slot, commit.plan.entry.id) for commit in commits}
    return [commit for key, commit in proved.items() if key not in known]


def follow_chains(history, forked):
    """Return the slots before each team's first gap or fork, and those that break their chain."""
    kept = {(block.team, block.slot): block for block in history.kept}
    chained, broken = set(), set()
    for team in history.teams:
        digest, has_upgraded = bytes(32), False
        for slot in ((team, number) for number in itertools.count()):
            if slot not in kept or slot in forked:
                break
            chained.add(slot)
            if (block := kept[slot]).parent is not None:
                value = block.certificate.verdict
                if block.parent != digest or (has_upgraded and value.kind == "block"):
                    broken.add(slot)
                digest = value.digest
                has_upgraded |= value.kind == "block 2"
    return chained, broken


def add_descendants(names, parents):
    while children := {child for child in parents if parents[child] & names} - names:
        names = names | children
    return names
