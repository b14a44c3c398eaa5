"""Judges a transaction in float64, by counts and a mean. It imports nothing of T-MESH."""

import numpy as np

SIGNS = {"commit": 1, "undecided": 0, "abort": -1}

#: Rounding decides whether two witnesses conflict, if (p − ½)(q − ½) lies between this and 0.
SURE_CONFLICT = -5 / 2**16


def mark_pruned(leanings, faults, limit):
    conflicts = (np.outer(leanings, leanings) < limit).sum(axis=1)
    return (2 * conflicts > len(leanings)) & (conflicts >= len(leanings) - faults)


def check_ruling(beliefs, faults, verdict, pruned):
    """Check a backed verdict and its pruned witnesses. Return the kept beliefs' mean minus ½."""
    leanings = np.asarray(beliefs) - 0.5
    case = verdict, faults, list(beliefs)
    is_pruned = np.isin(range(len(beliefs)), pruned)
    assert is_pruned[mark_pruned(leanings, faults, SURE_CONFLICT)].all(), case
    assert mark_pruned(leanings, faults, 0)[is_pruned].all(), case

    margin = leanings[~is_pruned].mean()
    # A report rounds a weaker leaning to none.
    most_agree = np.mean(np.sign(margin) * leanings > 2**-17) > 0.5
    assert SIGNS[verdict] in (0, np.sign(margin)), case
    if abs(margin) <= 0.01 or not most_agree:
        assert verdict == "undecided", case
    elif abs(margin) >= 0.025:
        assert verdict != "undecided", case
    return margin


def check_promises(honest_beliefs, verdict):
    """Check what a backed verdict promises to the honest witnesses."""
    case = verdict, list(honest_beliefs)
    assert verdict != "commit" or max(honest_beliefs) > 0.5, case
    assert verdict != "abort" or min(honest_beliefs) < 0.5, case
    assert verdict == "commit" or min(honest_beliefs) < 0.55, case
    assert verdict == "abort" or max(honest_beliefs) > 0.45, case
