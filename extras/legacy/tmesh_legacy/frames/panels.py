"""Draws the stages of frames in arithmetic 1 and 2, for a question with `stages = true`."""

from functools import partial

import numpy as np
from matplotlib.axes import Axes
from matplotlib.ticker import MaxNLocator

from tmesh.cli.report.plurals import format_count
from tmesh.cli.report.symbols import BLUE, GREY, ORANGE, RED, Panel, draw_links, draw_symbols
from tmesh.core.numeric import FloatArray
from tmesh.fusion.density.stages import STEP, Stages
from tmesh.simulation.swarm.result import Answer, SectionResult

#: The most agents that get their names in a panel.
_MAX_NAMED = 12

#: The rows are the directions to the right, upwards and towards the viewer of the Bloch sphere.
_VIEW = np.array([[-0.5, 0.866, 0.0], [-0.296, -0.171, 0.94], [0.814, 0.47, 0.342]])


def list_stage_panels(result: SectionResult, answer: Answer, stages: Stages) -> list[Panel]:
    """Return one drawing function for each plot. `stages` must have snapshots."""
    return [
        partial(_draw_sphere, result, answer, stages),
        partial(_draw_approach, result, answer, stages),
        partial(_draw_coherence, stages),
        partial(_draw_mesh, result, answer, stages),
        partial(_draw_entropy, stages),
    ]


def _draw_sphere(result: SectionResult, answer: Answer, stages: Stages, axes: Axes) -> None:
    """Draw each agent's first qubit in its own frame, before the gossip."""
    angles = np.linspace(0, 2 * np.pi, 97)
    circle = np.column_stack([np.cos(angles), np.sin(angles), 0 * angles])
    axes.plot(*circle.T[:2], color=GREY, linewidth=0.8)
    equator = circle @ _VIEW.T
    axes.plot(*equator.T[:2], color=GREY, linewidth=0.6, linestyle=":")
    axes.plot(*np.where(equator[:, 2:] > 0, equator, np.nan).T[:2], color=GREY, linewidth=0.6)
    for name, (x, y, _) in zip("xyz", _VIEW.T, strict=True):
        axes.plot([0, x], [0, y], color="0.75", linewidth=0.6)
        axes.text(1.18 * x, 1.18 * y, name, color=GREY, ha="center", va="center")
    tips = _normalise(stages.read_bloch_vectors(common=False)[0, :, 0]) @ _VIEW[:2].T
    for tip, colour in zip(tips, _list_colours(result, stages), strict=True):
        axes.plot([0, tip[0]], [0, tip[1]], color=colour, linewidth=1.2)
    _draw_agents(axes, result, answer, stages.links.agents.tolist(), tips)
    axes.set(xlim=(-1.2, 1.2), ylim=(-1.2, 1.2), aspect="equal")
    axes.set_title("Start: each agent's unit Bloch vector\nfor one common axis, in its own frame")
    axes.set_axis_off()


def _draw_approach(result: SectionResult, answer: Answer, stages: Stages, axes: Axes) -> None:
    """Draw the paths of those qubits in the common frame, on a small patch of the Bloch sphere."""
    vectors = _normalise(stages.read_bloch_vectors(common=True)[:, :, 0])
    paths = np.degrees(np.arcsin(vectors[..., 1:]))
    for path, colour in zip(paths.swapaxes(0, 1), _list_colours(result, stages), strict=True):
        axes.plot(*path.T, ".-", color=colour, linewidth=0.8, markersize=2.5, alpha=0.7)
    _draw_agents(axes, result, answer, stages.links.agents.tolist(), paths[0])
    draw_symbols(axes, paths[-1], "after the last sweep")
    axes.set_aspect("equal", adjustable="datalim")
    axes.margins(0.15)
    axes.locator_params(nbins=5)
    axes.set(xlabel="towards y, degrees", ylabel="towards z, degrees")
    axes.set_title(f"1. Gossip: {STEP}\ndraws them together, seen in one frame")


def _draw_coherence(stages: Stages, axes: Axes) -> None:
    coherence = stages.measure_coherence()
    axes.plot(stages.sweeps, coherence, "o-", color=BLUE, markersize=3)
    axes.ticklabel_format(axis="y", useOffset=False)
    axes.xaxis.set_major_locator(MaxNLocator(6, integer=True))
    axes.set(xlabel="sweeps of gossip", ylabel="length of the mean unit Bloch vector")
    axes.set_title(f"Coherence of the agents:\n{coherence[0]:.6f} → {coherence[-1]:.6f}")


def _draw_mesh(result: SectionResult, answer: Answer, stages: Stages, axes: Axes) -> None:
    places, links = result.positions, stages.links
    pruned = links.select_links(~stages.kept).list_links()
    draw_links(axes, places, links.select_links(stages.kept).list_links(), "kept link")
    draw_links(axes, places, pruned, "pruned link")
    _draw_agents(axes, result, answer, list(range(len(places))), places)
    before, after = (
        sum(cycle.obstructs for cycle in stages.list_cycles(pruned=flag)) for flag in (False, True)
    )
    axes.set_title(
        f"2. Sheaf check: {format_count(len(pruned), 'link')} pruned\n"
        f"obstructing cycles: {before:,} → {after:,}"
    )
    axes.set(xlim=(-0.1, 1.1), ylim=(-0.1, 1.1), aspect="equal")
    axes.set_axis_off()


def _draw_entropy(stages: Stages, axes: Axes) -> None:
    # A logarithmic axis has no room for 0, so the entropy is at least one step of the format.
    entropies, limit = np.maximum(stages.read_entropies(), 2.0**-stages.f), stages.entropy_limit
    if not stages.kept.all():
        unpruned = stages.measure_unpruned_entropies().max()
        _draw_level(axes, unpruned, "worst agent, with the pruned links", RED)
    _draw_level(axes, limit, f"limit ε, {limit:.4f} nat", "black")
    axes.plot(stages.sweeps, entropies.max(axis=1), color=GREY, linewidth=1, label="worst agent")
    axes.plot(stages.sweeps, entropies.mean(axis=1), "o-", color=BLUE, markersize=3, label="mean")
    axes.xaxis.set_major_locator(MaxNLocator(6, integer=True))
    axes.set(xlabel="sweeps of gossip", ylabel="entropy, nat", yscale="log")
    axes.yaxis.set_major_formatter("{x:g}")
    axes.yaxis.set_minor_formatter("")
    axes.set_title("3. Collapse: the neighbours' predictions\nneed an entropy below ε")
    axes.margins(y=0.2)
    axes.legend(loc="lower center", ncols=2)


def _draw_level(axes: Axes, level: float, name: str, colour: str) -> None:
    axes.axhline(level, color=colour, linestyle=":")
    axes.annotate(name, (0, level), (0, 4), textcoords="offset points", color=colour)


def _draw_agents(
    axes: Axes, result: SectionResult, answer: Answer, agents: list[int], points: FloatArray
) -> None:
    """Draw the symbols of `agents` at their `points`, and name them if they are few."""
    is_byzantine = result.byzantine[agents]
    draw_symbols(axes, points[~is_byzantine], "honest agent")
    draw_symbols(axes, points[is_byzantine], "Byzantine agent")
    if len(agents) <= _MAX_NAMED:
        for agent, (x, y) in zip(agents, points, strict=True):
            axes.annotate(answer.table.names[agent], (x, y), (4, 4), textcoords="offset points")


def _list_colours(result: SectionResult, stages: Stages) -> list[str]:
    return [ORANGE if is_liar else BLUE for is_liar in result.byzantine[stages.links.agents]]


def _normalise(vectors: FloatArray) -> FloatArray:
    return np.asarray(vectors / np.maximum(np.linalg.norm(vectors, axis=-1, keepdims=True), 1e-9))
