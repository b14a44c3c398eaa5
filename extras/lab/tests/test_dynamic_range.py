"""The dynamic range that the eigensolvers' sheets state, in scenes with a jammer."""

import functools
import re
from pathlib import Path

import numpy as np
import pytest

from tmesh.core.tensor.golden import bounds
from tmesh_hw.catalogue import block
from tmesh_lab.experiments import dynamic_range

PAGE = Path(__file__).parents[3] / "docs/measured-core.md"


@pytest.mark.parametrize(
    ("text", "level"),
    [("parallel-jacobi f=16", 35), ("parallel-jacobi f=20", 50), ("tensor-jacobi f=24", 62)],
)
def test_a_solver_keeps_each_source_within_its_range_and_loses_many_beyond(text, level):
    solver = block(f"{text} n=8")
    solve = functools.partial(dynamic_range.solve_on_block, solver)
    assert solver.dynamic_range <= level
    for seed in range(3):
        assert dynamic_range.count_lost(solve, seed, 100, level) == 0
    assert dynamic_range.count_lost(solve, 0, 100, level + 12) > 30


def test_float64_loses_no_source_and_a_flag_loses_each():
    assert dynamic_range.count_lost(lambda x: np.linalg.eigh(x).eigenvectors, 0, 100, 73) == 0
    assert dynamic_range.count_lost(lambda x: x * np.nan, 0, 100, 20) == 100


def test_no_sheet_states_more_range_than_the_manual_has_measured():
    stated = {"parallel": bounds.PARALLEL_JACOBI_RANGE, "tensor": bounds.SIZED_JACOBI_RANGE}
    rows = re.findall(r"\| `(\w+)-jacobi f=(\d+)` \| (\d+) \|", PAGE.read_text("utf-8"))
    assert {family for family, _, _ in rows} == stated.keys()
    for family, f, measured in rows:
        assert 0 <= int(measured) - stated[family][int(f)] <= 3
