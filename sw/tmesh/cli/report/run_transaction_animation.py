"""Animates a transaction, with a frame for each round."""

from collections.abc import Iterator
from pathlib import Path

from matplotlib.figure import Figure
from matplotlib.lines import Line2D

from tmesh.cli.report import run_transaction_panels as panels
from tmesh.cli.report.gif import capture_frame, write_gif
from tmesh.cli.report.run_picture import apply_style, draw_picture
from tmesh.cli.report.run_summary import state_outcome
from tmesh.cli.report.run_transaction import TransactionStory
from tmesh.cli.report.symbols import SYMBOLS
from tmesh.fusion.transactions.stages import GOSSIP_ROUNDS
from tmesh.simulation.swarm.result import SectionResult

_INCHES = 9.6, 4.1
_GOSSIP_MS = 250
_INTERFERENCE_MS = 600
_PAUSE_MS = 2200
_LEGEND = ("honest agent", "Byzantine agent", "pruned report")

#: Each panel's left, bottom, width and height.
_BOXES = {
    panels.draw_witnesses: (0.01, 0.17, 0.28, 0.66),
    panels.draw_beliefs: (0.36, 0.17, 0.27, 0.66),
    panels.draw_entropy: (0.72, 0.17, 0.27, 0.66),
}


def save_transaction_animation(result: SectionResult, path: Path) -> None:
    """Write a GIF of the first question. A transaction whose stages did not run gets a still."""
    with apply_style():
        if (story := TransactionStory.collect(result, result.answers[0])) is None:
            write_gif([capture_frame(draw_picture(result))], [_PAUSE_MS], path)
            return
        frames = []
        durations = []
        for number, caption, milliseconds in _list_shots(story):
            frames.append(capture_frame(_draw_frame(story, number, caption)))
            durations.append(milliseconds)
    write_gif(frames, durations, path, colours=128)


def _list_shots(story: TransactionStory) -> Iterator[tuple[int, str, int]]:
    """Yield each frame's round, caption and milliseconds."""
    yield 0, f"1. Sheaf check: {story.tell_pruning()}", _PAUSE_MS
    for number in range(1, GOSSIP_ROUNDS + 1):
        yield number, "2. Gossip: Half swaps draw the beliefs together.", _GOSSIP_MS
    for number in range(GOSSIP_ROUNDS + 1, panels.LAST_ROUND + 1):
        yield number, "3. Interference: Hyperedges damp the weaker outcome.", _INTERFERENCE_MS
    yield panels.LAST_ROUND, f"4. Collapse: {state_outcome(story.result)}", 2 * _PAUSE_MS


def _draw_frame(story: TransactionStory, number: int, caption: str) -> Figure:
    figure = Figure(_INCHES, dpi=100)
    figure.suptitle(caption, x=0.01, ha="left", fontsize=12, fontweight="bold")
    for draw_panel, box in _BOXES.items():
        draw_panel(story, number, figure.add_axes(box))
    legend = [Line2D([], [], label=name, **SYMBOLS[name]) for name in _LEGEND]
    figure.legend(handles=legend, loc="lower left", ncols=len(legend))
    return figure
