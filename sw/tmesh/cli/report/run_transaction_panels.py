"""Draws a transaction: its hyperedges, its beliefs and its entropy."""

from functools import partial

import numpy as np
from matplotlib import colormaps
from matplotlib.axes import Axes

from tmesh.cli.report.plurals import format_count
from tmesh.cli.report.run_transaction import TransactionStory
from tmesh.cli.report.symbols import BLUE, GREY, ORANGE, Panel, draw_symbols
from tmesh.core.numeric import FloatArray
from tmesh.fusion.transactions.stages import ENTROPY_LIMIT, GOSSIP_ROUNDS, INTERFERENCE_ROUNDS
from tmesh.simulation.swarm.result import Answer, SectionResult

LAST_ROUND = GOSSIP_ROUNDS + INTERFERENCE_ROUNDS

#: More numbers or groups would hide each other.
_MAX_NUMBERED = 32
_MAX_GROUPS = 6

_GROUP_COLOURS = colormaps["Dark2"]([0, 2, 3, 4, 6, 7])


def list_transaction_panels(result: SectionResult, answer: Answer) -> list[Panel]:
    """Return the panels of a transaction, or none if its stages did not run."""
    if (story := TransactionStory.collect(result, answer)) is None:
        return []
    return [
        partial(draw_witnesses, story, GOSSIP_ROUNDS + 1),
        partial(draw_beliefs, story, LAST_ROUND),
        partial(draw_entropy, story, LAST_ROUND),
    ]


def draw_witnesses(story: TransactionStory, number: int, axes: Axes) -> None:
    """Draw the witnesses on a circle, with the groups of the round `number`. Round 0 has none."""
    angles = np.linspace(0, 2 * np.pi, len(story.witnesses), endpoint=False)
    places = np.column_stack([np.sin(angles), np.cos(angles)])
    axes.set_title("The witnesses")
    if number:
        groups = story.rounds.groups[number - 1]
        kept_places = places[story.kept]
        for group, colour in zip(groups[:_MAX_GROUPS], _GROUP_COLOURS, strict=False):
            corners = kept_places[np.unique(group % len(kept_places))]  # a copy lies on its source
            axes.fill(*corners.T, facecolor=(colour, 0.2), edgecolor=colour, linewidth=1.5)
        count = format_count(len(groups), "hyperedge" if number > GOSSIP_ROUNDS else "pair")
        share = f"{_MAX_GROUPS} of " if len(groups) > _MAX_GROUPS else ""
        axes.set_title(f"Round {number}: {share}{count}")
    _mark_witnesses(story, places, axes)
    if len(places) <= _MAX_NUMBERED:
        for agent, (x, y) in zip(story.witnesses, 1.16 * places, strict=True):
            axes.text(x, y, str(agent), ha="center", va="center", color=GREY)
    axes.set(xlim=(-1.25, 1.25), ylim=(-1.25, 1.25), aspect="equal", anchor="N")
    axes.set_axis_off()


def draw_beliefs(story: TransactionStory, number: int, axes: Axes) -> None:
    """Plot the signed beliefs, and the kept ones up to the round `number`."""
    for agent, beliefs in zip(story.witnesses[story.kept], story.rounds.beliefs.T, strict=True):
        colour = ORANGE if story.result.byzantine[agent] else BLUE
        axes.plot(beliefs[: number + 1], color=colour, linewidth=0.9)
    _mark_witnesses(story, np.column_stack([np.zeros_like(story.beliefs), story.beliefs]), axes)
    axes.axhline(0.5, color=GREY, linestyle=":", linewidth=0.8)
    axes.set(title="Each witness's belief", ylabel="probability of a commit", ylim=(-0.05, 1.12))
    _mark_stages(axes)


def draw_entropy(story: TransactionStory, number: int, axes: Axes) -> None:
    """Plot the mixture's entropy up to the round `number`."""
    entropies = story.rounds.entropies[: number + 1]
    axes.plot(entropies, "o-", color=BLUE, markersize=3)
    axes.axhline(ENTROPY_LIMIT, color=GREY, linestyle=":")
    axes.text(0, 1.15 * ENTROPY_LIMIT, f"ε = {ENTROPY_LIMIT}", color=GREY)
    axes.set_yscale("symlog", linthresh=0.001, linscale=0.3)  # a pure state has the entropy 0
    axes.yaxis.set_major_formatter("{x:g}")
    title = f"Entropy of the mixture: {entropies[-1]:.3f} nat"
    axes.set(title=title, ylabel="entropy, nat", ylim=(-0.0003, 2))
    _mark_stages(axes)


def _mark_witnesses(story: TransactionStory, places: FloatArray, axes: Axes) -> None:
    is_liar = story.result.byzantine[story.witnesses]
    draw_symbols(axes, places[~is_liar], "honest agent")
    draw_symbols(axes, places[is_liar], "Byzantine agent")
    draw_symbols(axes, places[~story.kept], "pruned report")


def _mark_stages(axes: Axes) -> None:
    axes.axvspan(GOSSIP_ROUNDS, LAST_ROUND, color="0.94", zorder=0)
    centres = {"gossip": GOSSIP_ROUNDS / 2, "interference": (GOSSIP_ROUNDS + LAST_ROUND) / 2}
    for stage, centre in centres.items():
        axes.text(centre, 0.95, stage, ha="center", transform=axes.get_xaxis_transform())
    axes.set(xlabel="round", xlim=(-1, LAST_ROUND + 0.5), xticks=range(0, LAST_ROUND + 1, 4))
