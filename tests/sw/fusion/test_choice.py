"""Choices, judged by counting."""

from collections import Counter

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from tmesh import Point, fuse, open_core
from tmesh.fusion import collapse, early_value, encode_evidence
from tmesh.fusion.reports import decode_report

LABELS = st.sampled_from("abc")
WEIGHTS = st.dictionaries(LABELS, st.floats(0, 1e308), min_size=1).filter(
    lambda weights: any(weights.values())
)


@given(st.lists(LABELS, min_size=1, max_size=12))
def test_plain_labels_give_the_plurality_and_a_tie_the_first_label(labels: list[str]) -> None:
    counts = Counter(labels)
    fused = fuse(labels)
    assert fused.value == max(sorted(counts), key=counts.get)
    assert fused.backed == (3 * counts[fused.value] >= len(labels))


@given(WEIGHTS)
def test_quantising_keeps_a_strict_favourite_and_keeps_ties(weights: dict[str, float]) -> None:
    leaders = [label for label in weights if weights[label] == max(weights.values())]
    fused = fuse([weights])
    assert (fused.value, fused.backed) == (min(leaders), len(leaders) == 1)


def test_a_lead_of_one_bit_is_a_favourite() -> None:
    assert fuse([{"a": np.float32(1), "b": np.nextafter(1, 2), "c": np.int8(1)}]).value == "b"


def test_a_shared_favourite_beats_the_greatest_sum_unless_more_than_f_dissent() -> None:
    evidence = [{"a": 0.49, "b": 0.51}, {"a": 0.49, "b": 0.51}, "a", None]
    assert fuse(evidence, faults=1).value == "b"
    assert fuse(evidence, faults=0).value == "a"


def test_half_of_the_witnesses_are_no_majority() -> None:
    assert fuse([{"a": 0.51, "b": 0.49}, "b", None, None]).value == "b"


def test_each_witness_has_the_same_total_weight() -> None:
    assert fuse([{"a": 900, "b": 900}, {"a": 900, "d": 900}, "c", {"c": 1, "e": 9}]).value == "c"


def test_two_unicode_forms_are_one_label() -> None:
    assert fuse(["a", "e\u0301", "\u00e9"]).value == "\u00e9"


def test_the_value_hides_counts_and_losing_labels() -> None:
    assert fuse(["a", "a", "a", "b"]).verdict == fuse([{"a": 2, "c": 1}, "a", None, None]).verdict


def test_the_entropy_is_that_of_the_mixture() -> None:
    assert fuse(["a", "b", "c"]).entropy == pytest.approx(np.log(3))


@given(st.lists(WEIGHTS | st.sampled_from([None, Point([1])]), max_size=2))
def test_an_early_value_stands_whatever_the_last_f_agents_report(late: list) -> None:
    reports = {author: encode_evidence({"a": 0.49, "b": 0.51}, author) for author in range(5)}
    early = early_value(reports, 7, 2)
    reports |= {author: encode_evidence(entry, author) for author, entry in enumerate(late, 5)}
    assert early == collapse(reports, 7, 2, open_core("model")).verdict


@pytest.mark.parametrize("third", [None, "b", {"a": 1, "b": 1}, Point([1])])
def test_fewer_than_n_minus_f_favourites_give_no_early_value(third: object) -> None:
    reports = {i: encode_evidence(entry, i) for i, entry in enumerate(["a", "a", third])}
    assert early_value(reports, 4, 1) is None


@pytest.mark.parametrize(
    ("agents", "faults", "needed"), [(4, 1, 3), (7, 2, 5), (4, 2, 3), (3, 2, 3)]
)
def test_an_early_value_takes_n_minus_f_favourites_and_over_f(agents, faults, needed) -> None:
    reports = {author: encode_evidence("a", author) for author in range(needed)}
    early = early_value(reports, agents, faults)
    assert (early.result, early.backed) == ("a", True)
    assert early_value(reports | {0: b""}, agents, faults) is None
    assert early_value(dict.fromkeys(reports, b""), agents, faults) is None


def test_shares_round_down_to_multiples_of_2_to_the_minus_40() -> None:
    _, report = decode_report(encode_evidence(dict.fromkeys("abc", 1), 0), 0, 1)
    assert report.reading.shares == dict.fromkeys("abc", 366_503_875_925)
