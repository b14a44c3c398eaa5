"""The experiments of `tmesh claims` against their theory."""

import math

import pytest

from tmesh_lab.legacy.experiments import claims


def test_purification_decides_only_an_opinion_without_coherence() -> None:
    rows = claims.superposition().rows
    entropy = -0.6 * math.log(0.6) - 0.4 * math.log(0.4)
    assert rows["superposition"] == pytest.approx((0, 0.6, 0.6), abs=1e-3)
    assert rows["without coherence"] == pytest.approx((entropy, 0.6, 1), abs=1e-3)


@pytest.mark.long
def test_early_collapse_splits_opinions_but_no_certificates() -> None:
    (runs, split, agreed), patient = claims.collapse(range(2, 6)).rows.values()
    assert 0 < split <= agreed == runs
    assert patient == (4, 0, 4)


def test_cohomology_counts_cycles_whatever_the_opinions() -> None:
    assert list(claims.cohomology().rows.values()) == [(0, 0), (0, 2), (1, 0), (1, 2)]
