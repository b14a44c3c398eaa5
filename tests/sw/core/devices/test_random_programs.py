"""In a random program, no call passes beyond the tolerance, and none is refused within it."""

import collections

import pytest

from tests.sw.core.devices.random_programs import Program


def run_programs(seeds, device="model"):
    outcomes = sum((Program(seed, device).run(80) for seed in seeds), collections.Counter())
    assert outcomes["passed"] > outcomes["refused"] > 0


def test_random_programs_on_the_twin():
    run_programs(range(25))


@pytest.mark.slow
def test_random_programs_on_the_gateware():
    run_programs(range(25, 30), "verilator")


@pytest.mark.long
@pytest.mark.parametrize("first", range(1000, 3000, 100))
def test_many_random_programs(first):
    run_programs(range(first, first + 100))
