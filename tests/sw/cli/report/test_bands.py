"""The plot of a campaign has the medians and intervals of its runs."""

import pandas
import pytest

from tmesh.cli.report.bands import plot
from tmesh.support.errors import InvalidInput

RUNS = pandas.DataFrame(
    {"k": k, "mesh": {"kind": kind}, "seed": n, "rounds": k * n, "decided": True, "bytes": None}
    for k in (2, 1)
    for kind in ("ring", "grid")
    for n in range(21)
)


@pytest.mark.parametrize(
    ("metric", "line", "band"),
    [("rounds", [10, 20], (5, 30)), ("decided", [1, 1], (21 / (21 + 1.96**2), 1))],
)
def test_each_line_has_its_band(metric: str, line: list[int], band: tuple[float, float]) -> None:
    """The median of 21 values lies between the 6th and the 16th, with 95 % confidence."""
    (axes,) = plot(RUNS, metric).axes
    assert [list(one.get_ydata()) for one in axes.lines] == [line, line]
    heights = axes.collections[0].get_paths()[0].vertices[:, 1]
    assert (heights.min(), heights.max()) == pytest.approx(band, abs=1e-4)


def test_any_varied_key_can_be_the_axis() -> None:
    (axes,) = plot(RUNS, "rounds", "mesh").axes
    assert [one.get_label() for one in axes.lines] == ["k 2", "k 1"]
    assert "ring" in axes.lines[0].get_xdata()[0]  # texts keep the order of the campaign


@pytest.mark.parametrize(("metric", "key"), [("speed", ""), ("bytes", ""), ("rounds", "seed")])
def test_a_wrong_column_is_named(metric: str, key: str) -> None:
    with pytest.raises(InvalidInput, match=key or metric):
        plot(RUNS, metric, key)
