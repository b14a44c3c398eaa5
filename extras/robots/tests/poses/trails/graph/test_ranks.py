"""The medians agree with the standard library, and no f liars can raise the supported value."""

import statistics

import numpy as np
import pytest

from tmesh_robots.poses.trails.graph.ranks import (
    find_median,
    find_supported,
    find_upper_median,
    select_supported,
    sort_columns,
)


@pytest.mark.parametrize("count", range(1, 8))
def test_the_medians_are_those_of_each_column(count):
    values = np.random.default_rng(count).normal(size=(count, 3))
    assert find_median(values).tolist() == [*map(statistics.median_low, values.T)]
    assert find_upper_median(values).tolist() == [*map(statistics.median_high, values.T)]


@pytest.mark.parametrize(("faults", "supported"), [(0, 1e9), (1, 1e6), (2, 5), (4, 2), (9, 2)])
def test_the_supported_value_skips_the_f_greatest(faults, supported):
    assert find_supported(np.array([3, 1e9, 5, 2, 1e6]), faults) == supported


@pytest.mark.parametrize("spread", [2, 1000])  # many equal values, or hardly any
def test_a_kernel_s_selection_and_sorting_agree_with_python(spread):
    rng = np.random.default_rng(spread)
    for count in range(1, 40):
        values, faults = rng.integers(spread, size=(count + 2, 3)).astype(float), rng.integers(12)
        expected = sorted(values[:count, 0], reverse=True)[min(faults, count - 1)]
        assert select_supported(values[:, 0].copy(), count, faults) == expected
        columns = [*map(sorted, values.T.tolist())]
        sort_columns(values)
        assert values.T.tolist() == columns
