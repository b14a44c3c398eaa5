"""The picture of a merged history: a hypergraph whose transfers join their inputs and outputs.

Matplotlib is an extra, so this module imports it only when it is needed.
"""

import math
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from tmesh.cli.outputs import check_files
from tmesh.cli.report.history_layout import lay_out_history
from tmesh.payments.history import MergedHistory
from tmesh.support.errors import InvalidInput
from tmesh.support.extras import require_package

if TYPE_CHECKING:
    from matplotlib.axes import Axes

    from tmesh.cli.report.history_panel import HistoryPanel

_WIDTH_INCHES = 11.0

#: The height of the title, the axis and the legend, and the most height of all lanes.
_FRAME_INCHES = 1.3
_MAX_LANES_INCHES = 9.0

#: The height of a row with labels and of one without, and of a summary's lane.
_LABELLED_ROW_INCHES = 0.46
_ROW_INCHES = 0.14
_LANE_INCHES = 0.8


def check_picture(path: Path) -> None:
    """Raise a `TMeshError` if `draw_history` could not write to `path`."""
    require_package("matplotlib", "plot", "--picture")
    from tmesh.support.figures import check_suffix

    check_suffix(path)
    check_files({"--picture": path})


def draw_history(
    history: MergedHistory,
    path: Path,
    *,
    focus: bytes | None = None,
    times: Mapping[bytes, float] | None = None,
    splits: Sequence[tuple[float, float]] = (),
) -> None:
    """Write the picture of `plot_history` with a legend. The suffix chooses the format."""
    from matplotlib.figure import Figure

    from tmesh.cli.report.run_picture import apply_style, save_figure

    panel = _plan_panel(history, focus, times, splits, None)
    unit = _LABELLED_ROW_INCHES if panel.is_labelled else _ROW_INCHES
    unit = _LANE_INCHES if panel.layout.is_summary else unit
    rows = max((lane.bottom for lane in panel.layout.lanes), default=0)
    height = _FRAME_INCHES + min(max(unit * rows, _LANE_INCHES), _MAX_LANES_INCHES)
    with apply_style():
        figure = Figure((_WIDTH_INCHES, height), layout="constrained")
        panel.draw(figure.subplots())
        if keys := panel.list_legend():
            figure.legend(handles=keys, loc="outside lower center", ncols=len(keys))
        save_figure(figure, path)


def plot_history(
    axes: "Axes",
    history: MergedHistory,
    *,
    focus: bytes | None = None,
    times: Mapping[bytes, float] | None = None,
    splits: Sequence[tuple[float, float]] = (),
    until: float | None = None,
) -> None:
    """Draw a history with a lane for each team. A large one becomes a histogram in each lane.

    Parameters
    ----------
    focus
        A transfer's id. Only this transfer and its ancestors are drawn.
    times
        The seconds of the transfers, by their ids. Without them, x counts blocks, so that parents
        come before children and each team's heights keep their order.
    splits
        The seconds at which each split of the network starts and ends. They need `times`.
    until
        Hides all that lies beyond this x, but keeps the layout, as the frames of a GIF need.

    Raises
    ------
    InvalidInput
        If the history lacks `focus`, a time is not finite, or `splits` come without `times`.
    """
    _plan_panel(history, focus, times, splits, until).draw(axes)


def _plan_panel(
    history: MergedHistory,
    focus: bytes | None,
    times: Mapping[bytes, float] | None,
    splits: Sequence[tuple[float, float]],
    until: float | None,
) -> "HistoryPanel":
    from tmesh.cli.report.history_panel import HistoryPanel

    if splits and times is None:
        raise InvalidInput("splits are in seconds, so they need times")
    layout = lay_out_history(history, focus, times)
    until = math.inf if until is None else until
    return HistoryPanel(history, layout, focus, times is not None, splits, until)
