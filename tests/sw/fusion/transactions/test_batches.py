"""Transactions side by side get the bits of lone ones, on each device and without a fallback."""

import collections
import json
import subprocess
import sys
import tracemalloc
from pathlib import Path

import numpy as np
import pytest

from tests.sw.fusion.transactions.oracle import check_ruling
from tests.sw.fusion.transactions.test_promises import SEED, draw_beliefs
from tmesh import open_core
from tmesh.core.compiler.loading import FEW_CALLS
from tmesh.core.devices.software import open_golden
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.transactions.stages import VERDICTS, run_batch

LARGE = "ecpix5-tensor"
SMALL = "ulx3s-25f-tensor"
CERTAIN = 1 << 16
VOTES = Path(__file__).parents[3] / "released" / "9ef5dfa6" / "votes.json"


def draw_batch(transactions, witnesses):
    """Draw beliefs as reports round them. A third of the rows are certain, as in a ledger."""
    rng = np.random.default_rng([SEED, transactions, witnesses])
    rows = [draw_beliefs(witnesses, rng) for _ in range(transactions)]
    beliefs = np.reshape(rows, (transactions, witnesses))
    beliefs[2::3] = beliefs[2::3] > 0.5
    return np.rint(beliefs * CERTAIN) / CERTAIN


def judge(beliefs, device=None, faults=None):
    core = FusionCore(device or open_core("model", LARGE))
    return run_batch(core, beliefs, (beliefs.shape[1] - 1) // 3 if faults is None else faults)


def assert_equal(judgements, expected):
    for own, other in zip(judgements, expected, strict=True):
        np.testing.assert_array_equal(own, other, strict=True)


@pytest.mark.parametrize(
    ("transactions", "witnesses"),
    [(50, 1), (50, 2), (300, 3), (1500, 4), (300, 7), (60, 43), (3, 1000)],
)
def test_each_row_has_the_verdict_of_a_count_and_a_mean(transactions, witnesses):
    beliefs = draw_batch(transactions, witnesses)
    verdicts, kept, _ = judge(beliefs)
    for row, verdict, is_kept in zip(beliefs, verdicts, kept, strict=True):
        check_ruling(row, (witnesses - 1) // 3, VERDICTS[verdict], np.flatnonzero(~is_kept))


def test_the_released_votes_keep_their_bits_among_other_rows():
    batches = collections.defaultdict(list)
    for vote in json.loads(VOTES.read_text(encoding="utf-8")).values():
        is_plain = all(isinstance(belief, int) for belief in vote["beliefs"])
        if is_plain and len(vote["beliefs"]) > 2 * vote["faults"]:
            batches[len(vote["beliefs"]), vote["faults"]].append(vote)
    assert sum(map(len, batches.values())) > 90
    for (witnesses, faults), votes in batches.items():
        beliefs = draw_batch(2 * len(votes), witnesses)
        beliefs[1::2] = np.array([vote["beliefs"] for vote in votes]) / CERTAIN
        verdicts, kept, entropies = (field[1::2] for field in judge(beliefs, faults=faults))
        for vote, verdict, is_kept, entropy in zip(votes, verdicts, kept, entropies, strict=True):
            value, _, pruned, _, units = vote["pin"]
            assert verdict == bytes.fromhex(value)[-1]
            assert (np.flatnonzero(~is_kept).tolist(), entropy * CERTAIN) == (pruned, units)


@pytest.mark.parametrize(("transactions", "witnesses"), [(600, 4), (40, 43)])
def test_no_row_affects_another(transactions, witnesses):
    beliefs = draw_batch(transactions, witnesses)
    lone = [judge(row[None]) for row in beliefs]
    assert_equal(judge(beliefs), map(np.concatenate, zip(*lone, strict=True)))


def test_the_kernels_give_the_bits_of_the_golden_models():
    beliefs = draw_batch(40, 5)
    assert_equal(judge(beliefs), judge(beliefs, open_golden(LARGE)))


def test_an_empty_batch_has_empty_results():
    judgements = judge(np.empty((0, 4)))
    assert [field.shape for field in judgements] == [(0,), (0, 4), (0,)]


def test_equal_rows_all_pass_through_the_core():
    one, many = (FusionCore(open_core("model", LARGE)) for _ in range(2))
    run_batch(one, np.ones((1, 4)), 1)
    run_batch(many, np.ones((300, 4)), 1)
    assert all(one.operations.values())
    assert many.operations == {block: 300 * count for block, count in one.operations.items()}


def test_the_memory_does_not_grow_with_the_pairs():
    beliefs = draw_batch(4, 1000)
    for _ in range(FEW_CALLS + 1):  # the compiler's memory does not count
        judge(beliefs[:1])
    tracemalloc.start()
    try:
        judge(beliefs)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < 10e6, "the indices of two million pairs alone would take 32 MB"


@pytest.mark.slow
@pytest.mark.long_cases(transactions=[270], witnesses=[43, 300])
@pytest.mark.parametrize(
    ("config", "transactions", "witnesses"),
    [
        *((config, 0, 4) for config in (LARGE, SMALL)),
        *((config, 12, 7) for config in (LARGE, SMALL)),
        (LARGE, 270, 4),
        (SMALL, 70, 4),
        (LARGE, 30, 43),
        (SMALL, 1, 300),
    ],
)
def test_an_engine_computes_a_batch_with_the_bits_of_the_model(config, transactions, witnesses):
    """From 70 transactions on, and with 43 or 300 witnesses, the links exceed their memory."""
    beliefs = draw_batch(transactions, witnesses)
    beliefs[transactions // 20 :] = 0.5 + abs(beliefs[transactions // 20 :] - 0.5)  # all are kept
    with open_core("verilator", config) as engine:
        assert_equal(judge(beliefs, engine), judge(beliefs))
        assert not engine.saturations


WARM_NODE = """
import asyncio
from unittest import mock
from tests.sw.fusion.transactions.test_batches import draw_batch, judge
from tmesh.consensus.genesis import SectionRules
from tmesh.core.compiler import loading
from tmesh.core.tensor.golden import operations
from tmesh.node.warm_up import compile_fusion

asyncio.run(compile_fusion(SectionRules()))
loaded = set(loading.functions)
with mock.patch.object(operations, "execute", side_effect=AssertionError("NumPy took a step")):
    for transactions in 1, 3, 17, 1024:
        for witnesses in 1, 2, 3, 4, 43:
            judge(draw_batch(transactions, witnesses))
assert set(loading.functions) == loaded
"""


@pytest.mark.slow
def test_a_warm_node_has_loaded_the_kernels_for_each_batch():
    subprocess.run([sys.executable, "-c", WARM_NODE], cwd=VOTES.parents[3], check=True)
