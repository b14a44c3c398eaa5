"""The promises of docs/transactions.md, on random inputs and against searching liars."""

import itertools
import os

import numpy as np
import pytest

import tmesh
from tests.sw.fusion.transactions.oracle import check_promises, check_ruling
from tmesh.fusion.transactions import stages
from tmesh.fusion.transactions.groups import draw_groups, list_all_pairs

SEED = int(os.environ.get("SEED", "0"))  # set it to judge new inputs

#: Certain and neutral lies, and those that barely escape the sheaf check.
LIES = [0, 0.25, 0.499, 0.4996, 0.5, 0.5004, 0.501, 0.75, 1]


def fuse_beliefs(beliefs, faults=None, **options):
    return tmesh.fuse([tmesh.Transaction("pay", belief) for belief in beliefs], faults, **options)


def judge_beliefs(beliefs, faults):
    """Fuse and check. Return the result, and the kept mean's signed distance from a tie."""
    fused = fuse_beliefs(beliefs, faults)
    assert fused.backed
    return fused, check_ruling(beliefs, faults, fused.value.verdict, fused.pruned)


def draw_beliefs(witnesses, rng):
    """Draw uniform, polarised or mild beliefs, or mild ones with lies. Most end near a tie."""
    shape = rng.choice([0.1, 1, 100])
    beliefs = rng.beta(shape, shape, witnesses)
    if rng.random() < 0.25:
        beliefs = 0.5 + rng.choice([-0.1, 0.1]) * beliefs
        liars = rng.permutation(witnesses)[: rng.integers(1 + witnesses // 2)]
        beliefs[liars] = rng.choice(LIES, len(liars))
    elif rng.random() < 0.8:
        beliefs += rng.normal(0.5, 0.025) - beliefs.mean()
    return beliefs.clip(0, 1)


@pytest.mark.long_cases(runs=[10_000, 20])
@pytest.mark.parametrize(
    ("runs", "sizes"), [(200, range(1, 65)), (10_000, range(1, 65)), (20, [1000])]
)
def test_verdicts_are_those_of_a_count_and_a_mean(runs, sizes):
    rng = np.random.default_rng([SEED, runs])
    verdicts = set()
    for witnesses in rng.choice(sizes, runs):
        faults = (witnesses - 1) // rng.choice([2, 3, 10])
        fused, _ = judge_beliefs(draw_beliefs(witnesses, rng), faults)
        verdicts.add(fused.value.verdict)
    assert verdicts == {"commit", "abort", "undecided"}


@pytest.mark.long_cases(faults=[2])
@pytest.mark.parametrize("faults", [1, 2])
@pytest.mark.parametrize("honest", [0.45, 0.5, 0.55])
def test_no_listed_lie_in_any_place_breaks_a_promise(honest, faults):
    for witnesses in 2 * faults + 1, 3 * faults + 1:
        places = itertools.combinations(range(witnesses), faults)
        for liars, lies in itertools.product(places, itertools.product(LIES, repeat=faults)):
            beliefs = np.full(witnesses, honest)
            beliefs[list(liars)] = lies
            fused, _ = judge_beliefs(beliefs, faults)
            check_promises([honest], fused.value.verdict)


@pytest.mark.long_cases(searches=[40])
@pytest.mark.parametrize("searches", [1, 40])
def test_liars_that_climb_the_entropy_block_no_verdict(searches):
    """The liars change their beliefs and places, and keep each change that brings a tie nearer."""
    rng = np.random.default_rng([SEED, searches])
    for faults in rng.integers(1, 22, searches):
        leanings = 0.05 + rng.choice([0, 0.45]) * rng.random(rng.choice([1, 2]) * faults + 1) ** 4
        honest = 0.5 + rng.choice([-1, 1]) * leanings
        best = (-1, 0), rng.choice(LIES, faults), rng.permutation(len(honest) + faults)
        for _ in range(150):
            lies = best[1].copy()
            lies[rng.random(faults) < rng.random()] = rng.choice(LIES) + rng.normal(0, 2e-4)
            order = rng.permutation(best[2]) if rng.random() < 0.3 else best[2]
            fused, margin = judge_beliefs(np.r_[honest, lies.clip(0, 1)][order], faults)
            check_promises(honest, fused.value.verdict)
            if (score := (fused.entropy, -abs(margin))) >= best[0]:
                best = score, lies, order


@pytest.mark.long_cases(witnesses=range(10, 65))
@pytest.mark.parametrize("witnesses", range(2, 65))
def test_the_places_that_the_gossip_mixes_worst_keep_the_margins(witnesses):
    """The gossip is linear, so its matrix tells where certain beliefs move one qubit furthest."""
    mixing = np.eye(witnesses)
    for pair in draw_groups(witnesses, 2, stages.GOSSIP_ROUNDS):
        mixing[pair] = mixing[pair].mean(axis=0)
    copied = mixing[: -witnesses % stages.HYPEREDGE_SIZE].sum(axis=0)
    worst = mixing[abs(mixing - 1 / witnesses).sum(axis=1).argmax()]
    majority = witnesses // 2 + 1
    for weights, mean in itertools.product([copied, -copied, worst, -worst], [0.5099, 0.5251]):
        spare = mean * witnesses - 0.501 * majority
        ranked = np.zeros(witnesses)
        for place in range(witnesses):
            least = 0.501 * (place < majority)
            ranked[place] = min(1, least + spare)
            spare = max(0, spare - (ranked[place] - least))
        _, margin = judge_beliefs(ranked[weights.argsort().argsort()], 0)
        assert margin == pytest.approx(mean - 0.5)


def keep_all(core, qubits, faults):
    return np.ones(qubits.shape[:2], bool)


def skip_stage(core, qubits):
    return qubits


def collapse_without_count(means, entropies, beliefs, collapse=stages.collapse_mixtures):
    return collapse(means, entropies, means[:, None])


@pytest.mark.parametrize(
    ("name", "replacement", "beliefs", "right", "wrong"),
    [
        ("check_sheaf", keep_all, [0.6, 0.6, 0.6, 0], "commit", "undecided"),
        ("gossip_in_pairs", skip_stage, [0.9, 0.7, 0.6, 0.1, 0.1], "undecided", "commit"),
        ("interfere_in_hyperedges", skip_stage, [0.99] * 4, "commit", "undecided"),
        ("ENTROPY_LIMIT", 1, [0.501] * 4, "undecided", "commit"),
        ("collapse_mixtures", collapse_without_count, [0.4, 0.4, 0.5, 1], "undecided", "commit"),
    ],
)
def test_an_input_goes_wrong_without_each_stage(
    name, replacement, beliefs, right, wrong, monkeypatch
):
    assert fuse_beliefs(beliefs).value.verdict == right
    monkeypatch.setattr(stages, name, replacement)
    assert fuse_beliefs(beliefs).value.verdict == wrong


def test_the_trace_follows_the_closed_form_of_symmetrisation():
    """Of four equal qubits in the symmetric subspace, j commit with the weight pʲ (1 − p)⁴⁻ʲ."""
    fused = fuse_beliefs([0.52, 0.54, 0.56, 0.58, 0], trace=True)
    beliefs = [0.55] * 17
    commits = np.arange(5)
    for _ in range(8):
        weights = beliefs[-1] ** commits * (1 - beliefs[-1]) ** (4 - commits)
        beliefs.append(np.average(commits, weights=weights) / 4)
    entropies = [-p * np.log(p) - (1 - p) * np.log(1 - p) for p in beliefs]
    assert [entropy for _, entropy in fused.trace] == pytest.approx(entropies, abs=0.002)
    assert fused.trace[-1] == (24, fused.entropy)


@pytest.mark.parametrize(
    ("transactions", "witnesses"),
    [(0, 4), (3, 1), (1, 2), (1, 128), (1, 129), (2, 300), (2000, 3)],
)
def test_the_chunks_hold_each_pair_of_each_transaction_once(transactions, witnesses):
    chunks = list_all_pairs(transactions, witnesses)
    rows = np.arange(transactions * witnesses).reshape(transactions, witnesses).tolist()
    expected = [pair for row in rows for pair in itertools.combinations(row, 2)]
    assert [tuple(pair) for chunk in chunks for pair in chunk.tolist()] == expected
