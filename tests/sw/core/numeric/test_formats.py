"""Number formats: rounding and saturation against exact fractions, exhaustively at small widths."""

from fractions import Fraction

import numpy as np
import pytest

from tmesh.core.numeric import Q, any_flag, round_shift, saturate


@pytest.mark.parametrize("shift", range(7))
def test_rounds_half_to_even(shift: int) -> None:
    x = np.arange(-300, 300)
    assert round_shift(x, shift).tolist() == [round(Fraction(int(v), 1 << shift)) for v in x]


@pytest.mark.parametrize("width", [2, 3, 5])
@pytest.mark.parametrize("slack", [0, 2])
def test_saturates_to_the_range(width: int, slack: int) -> None:
    low, high = -(2 ** (width - 1)), 2 ** (width - 1) - 1
    for v in range(-50, 50):
        value, flag = saturate(np.array(v), width, slack)
        assert value == min(max(v, low), high)
        assert flag == (v < low - slack or v > high + slack)


def test_format_limits() -> None:
    q = Q(2, 16)
    assert (q.width, q.min, q.max, q.lsb, str(q)) == (18, -131072, 131071, 2**-16, "Q(2,16)")


def test_quantise_rounds_to_the_nearest_even_step() -> None:
    q = Q(2, 2)
    assert q.quantise([0.125, 0.375, -0.125, 1.75, -2]).tolist() == [0, 2, 0, 7, -8]
    assert q.value(np.array([-8, 7])).tolist() == [-2, 1.75]
    assert q.quantise([0.125]).dtype == np.int64
    assert Q(2, 5).quantise([1.5, -0.25]).tolist() == [48, -8]
    assert Q(2, 5).value(np.array([48, -8])).tolist() == [1.5, -0.25]


@pytest.mark.parametrize("bad", [2.0, -2.2, float("nan"), float("inf")])
def test_quantise_refuses_what_does_not_fit(bad: float) -> None:
    with pytest.raises(ValueError, match=r"does not fit Q\(2,2\)"):
        Q(2, 2).quantise([0.0, bad])


def test_integers_fit_up_to_both_ends_of_the_format() -> None:
    q = Q(2, 2)
    assert q.fitting("x", [-8, 0, 7]).tolist() == [-8, 0, 7]
    for bad in (-9, 8):
        with pytest.raises(ValueError, match=rf"x holds {bad}, which does not fit Q\(2,2\)"):
            q.fitting("x", [0, bad])
    with pytest.raises(ValueError, match=r"^x"):
        q.fitting("x", [0.5])


def test_one_flag_of_a_result_is_the_or_over_some_axes() -> None:
    flag = np.array([[[True, False], [False, False]], [[False, False], [False, False]]])
    assert any_flag(flag, (1, 2)).tolist() == [True, False]
    assert any_flag(flag, (0, 1)).tolist() == [True, False]
    assert any_flag(flag, (0, 2)).tolist() == [True, False]
    assert any_flag(flag, (0,)).tolist() == [[True, False], [False, False]]


def test_the_narrowest_and_widest_formats() -> None:
    assert (Q(1, 0).min, Q(1, 0).max) == (-1, 0)
    assert (Q(2, 60).max, Q(62, 0).width) == (2**61 - 1, 62)
    value, flag = saturate(np.array([-2, 2**62]), 62)
    assert (value.tolist(), flag.tolist()) == ([-2, 2**61 - 1], [False, True])
    assert saturate(np.array([-2, 1]), 1)[0].tolist() == [-1, 0]


@pytest.mark.parametrize(("width", "slack"), [(0, 0), (63, 0), (4, -1)])
def test_saturation_refuses_other_widths_and_slacks(width: int, slack: int) -> None:
    with pytest.raises(ValueError, match="must be"):
        saturate(np.array([1]), width, slack)


@pytest.mark.parametrize(("i", "f", "reason"), [(0, 4, "i must"), (2, -1, "f must"), (3, 60, "62")])
def test_bad_formats_are_refused(i: int, f: int, reason: str) -> None:
    with pytest.raises(ValueError, match=reason):
        Q(i, f)


def test_negative_shift_is_refused() -> None:
    with pytest.raises(ValueError, match="shift must be from 0 to 62, not -1"):
        round_shift(np.array([1]), -1)
