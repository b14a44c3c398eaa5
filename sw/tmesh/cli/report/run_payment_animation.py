"""Animates a run of ledgers: its history grows from left to right."""

from pathlib import Path

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from tmesh.cli.report.gif import capture_frame, write_gif
from tmesh.cli.report.history_picture import plot_history
from tmesh.cli.report.run_picture import apply_style
from tmesh.simulation.payments.result import PaymentResult

_INCHES = 8.4, 3.8
_FRAMES = 28
_STEP_MS = 280
_REST_MS = 5000


def save_payment_animation(result: PaymentResult, path: Path) -> None:
    """Write a GIF of the merged history, with a caption that tells each phase."""
    frames = []
    with apply_style():
        figure = Figure(_INCHES, dpi=100)
        axes = figure.subplots()
        figure.subplots_adjust(0.14, 0.13, 0.99, 0.84)
        for time in np.linspace(0, result.seconds, _FRAMES).tolist():
            axes.clear()
            plot_history(axes, result.history, times=result.times, splits=result.splits, until=time)
            _label_splits(axes, result, time)
            figure.suptitle(f"{time:.1f} s: {_describe_phase(result, time)}", size=12)
            frames.append(capture_frame(figure))
    write_gif(frames, [_STEP_MS] * (_FRAMES - 1) + [_REST_MS], path)


def _label_splits(axes: Axes, result: PaymentResult, time: float) -> None:
    """Name each shaded span, since the animation has no legend."""
    for start, _ in result.splits:
        if start < time:
            axes.annotate(
                "network split",
                (start, 0),
                (3, 3),
                xycoords=axes.get_xaxis_transform(),
                textcoords="offset points",
                size=9,
            )


def _describe_phase(result: PaymentResult, time: float) -> str:
    if time >= result.seconds and (digests := len(set(result.digests.values()))):
        outcome = "the same history" if digests == 1 else f"{digests:,} different histories"
        return f"the honest agents merge their blocks, and get {outcome}"
    if any(start <= time < end for start, end in result.splits):
        return "the network is split, and a ledger needs a quorum on one side"
    if any(end <= time for _, end in result.splits):
        return "the split has healed, and the missed blocks spread"
    return "each square is a transfer, and its dots are the outputs that it makes"
