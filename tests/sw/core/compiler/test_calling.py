"""A kernel gets its arguments whole, and gives up each array again."""

import sys

import numpy as np
import pytest

from tmesh.core.compiler.emitting import EmittedKernel


@EmittedKernel
def scale_and_add(code, count, factor, numbers, sums):
    with code.loop(0, count) as n:
        sums[n] = sums.load(n) + factor * numbers[n]
    return count * -1


@pytest.mark.parametrize("is_long", [False, True])
def test_a_kernel_gets_integers_floats_and_arrays(is_long):
    numbers, sums = np.array([1, -2, 2**40]), np.ones(3)
    numbers.flags.writeable = False
    assert scale_and_add(np.int64(3), 0.5, numbers, sums, is_long=is_long) == -3
    assert sums.tolist() == [1.5, 0, 1 + 2**39]


def test_a_bad_argument_raises_and_no_array_stays_held():
    numbers, sums = np.arange(6), np.zeros(6)
    function = scale_and_add.find_function((3, 0.5, numbers, sums))
    references = sys.getrefcount(numbers)
    with pytest.raises(ValueError, match="contiguous"):
        function(3, 0.5, numbers, sums[::2])
    for arguments in (3, 0.5, numbers), ("3", 0.5, numbers, sums), (3, None, numbers, sums):
        with pytest.raises(TypeError):
            function(*arguments)
    assert not sums.any()
    del arguments
    function(3, 0.5, numbers, sums)
    assert sys.getrefcount(numbers) == references
