"""Draws the stages of the protocol on density matrices, for a question with `stages = true`."""

import dataclasses
from functools import partial
from typing import Any, Self

import numpy as np
from matplotlib import colormaps
from matplotlib.axes import Axes
from matplotlib.collections import LineCollection

from tmesh.cli.report.plurals import format_count
from tmesh.cli.report.run_stages import (
    describe_contest,
    describe_level,
    describe_triangles,
    name_links,
)
from tmesh.cli.report.symbols import BLUE, GREEN, GREY, RED, SYMBOLS, Panel, draw_links
from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.density.stages import STEP, Stages
from tmesh.simulation.swarm.result import Answer, SectionResult

#: The most agents, and the most links, that get labels in a panel.
_MAX_NAMED = 12

#: The rows are the directions to the right, upwards and towards the viewer of the Bloch sphere.
_VIEW = np.array([[-0.5, 0.866, 0.0], [-0.296, -0.171, 0.94], [0.814, 0.47, 0.342]])

#: The colours of the qubits for the x, y and z axes.
_AXES = ("#cc79a7", GREEN, "#332288")


@dataclasses.dataclass(frozen=True)
class StageScene:
    """The record of a fusion of frames, to draw at any of its s snapshots."""

    result: SectionResult
    answer: Answer
    stages: Stages
    vectors: FloatArray  #: (s, n, 3, 3): unit Bloch vectors in the common frame; 0 if mixed
    coherence: FloatArray  #: (s,)
    entropies: FloatArray  #: (s,): of the worst agent

    @classmethod
    def collect(cls, result: SectionResult, answer: Answer) -> Self | None:
        """Return the scene of `answer`, or None if it has no such record."""
        if answer.fused is None or not (stages := answer.fused.stages):
            return None
        vectors = stages.read_bloch_vectors(common=True)
        lengths = np.maximum(np.linalg.norm(vectors, axis=-1, keepdims=True), 1e-9)
        readings = vectors / lengths, stages.measure_coherence()
        return cls(result, answer, stages, *readings, stages.read_entropies().max(axis=1))

    def list_panels(self) -> list[Panel]:
        """Return one drawing function for each plot of the still picture."""
        if count := len(self.stages.levels):
            shown = sorted({0, min(1, count - 1), max(count - 2, min(2, count - 1))})
            levels = [partial(self.draw_level, number=number) for number in shown]
            return [self._draw_triangles, *levels, self._draw_collapse]
        return [
            self._draw_states,
            self._draw_triangles,
            self._draw_gossip,
            self._draw_misses,
            self._draw_collapse,
        ]

    def draw_sphere(self, axes: Axes, vectors: FloatArray) -> None:
        """Draw Bloch `vectors` (n, 3, 3), with a colour for each qubit."""
        angles = np.linspace(0, 2 * np.pi, 97)
        circle = np.column_stack([np.cos(angles), np.sin(angles), 0 * angles])
        axes.plot(*circle.T[:2], color=GREY, linewidth=0.8)
        equator = circle @ _VIEW.T
        axes.plot(*equator.T[:2], color=GREY, linewidth=0.6, linestyle=":")
        axes.plot(*np.where(equator[:, 2:] > 0, equator, np.nan).T[:2], color=GREY, linewidth=0.6)
        tips = (vectors @ _VIEW[:2].T).swapaxes(0, 1)
        for name, colour, (x, y, _), ends in zip("xyz", _AXES, _VIEW.T, tips, strict=True):
            axes.add_collection(LineCollection([[(0, 0), end] for end in ends], colors=colour))
            reach = 1 + 0.22 / np.hypot(x, y)
            axes.text(reach * x, reach * y, name, color=colour, size=11, ha="center", va="center")
            _draw_agents(axes, ends, self.result.byzantine[self.stages.links.agents], size=4)
        axes.set(xlim=(-1.2, 1.2), ylim=(-1.15, 1.25), aspect="equal")
        axes.set_axis_off()

    def draw_mesh(
        self, axes: Axes, weights: FloatArray, *, pruned: BoolArray | None = None
    ) -> None:
        """Draw each link as strong as its weight, and mark those that are `pruned`."""
        places, links = self.result.positions, self.stages.links
        draw_links(axes, places, links.list_links(), "link")
        width, ends = min(3, 10 / np.sqrt(len(weights))), list(places[links.agents[links.pairs]])
        colours = [(BLUE, 0.6 * weight) for weight in weights]
        axes.add_collection(LineCollection(ends, colors=colours, linewidths=width, zorder=1.2))
        if pruned is not None:
            draw_links(axes, places, links.select_links(pruned).list_links(), "pruned link")
        _draw_agents(axes, places, self.result.byzantine, size=2 * max(width, 1.5))
        if len(places) <= _MAX_NAMED:
            outwards = (places - 0.5) / np.maximum(np.hypot(*(places - 0.5).T), 1e-9)[:, None]
            for name, (x, y) in zip(self.answer.table.names, places + 0.08 * outwards, strict=True):
                axes.text(x, y, name, ha="center", va="center")
        axes.set(xlim=(-0.1, 1.15), ylim=(-0.12, 1.13), aspect="equal")
        axes.set_axis_off()

    def draw_level(self, axes: Axes, number: int) -> None:
        """Draw each hyperedge of a level as a patch of one colour, around its links."""
        level, links = self.stages.levels[number], self.stages.links
        places, (first, second) = self.result.positions[links.agents], level.groups[links.pairs.T]
        ends, is_inside = places[links.pairs], self.stages.kept & (first == second)
        lengths = np.hypot(*(ends[:, 0] - ends[:, 1]).T)
        is_inside &= lengths <= 2 * np.median(lengths)  # an invented link would cross other patches
        colours = 0.3 + 0.7 * colormaps["tab20"](first[is_inside] * 7 % 20)
        width = 130 / np.sqrt(len(places))
        patches = LineCollection(list(ends[is_inside]), colors=colours, lw=width, capstyle="round")
        axes.add_collection(patches)
        _draw_agents(axes, places, self.result.byzantine[links.agents], size=2.5)
        axes.set(xlim=(-0.05, 1.05), ylim=(-0.05, 1.05), aspect="equal")
        axes.set_axis_off()
        heading = f"2. Gossip, level {number + 1} of {len(self.stages.levels)}"
        axes.set_title(f"{heading}:\n{describe_level(level)}")

    def label_links(self, axes: Axes, numbers: FloatArray) -> None:
        """Write a number on each link of the mesh, if the links are few."""
        links, box = self.stages.links, {"fc": "white", "ec": "none", "pad": 1}
        if len(numbers) <= _MAX_NAMED:
            middles = self.result.positions[links.agents[links.pairs]].mean(axis=1)
            for (x, y), number in zip(middles, numbers, strict=True):
                colour = RED if number < 0.25 else GREY
                axes.text(
                    x, y, f"{number:.2f}", c=colour, size=8, ha="center", va="center", bbox=box
                )

    def draw_coherence(self, axes: Axes, snapshot: int) -> None:
        """Plot the coherence up to a snapshot."""
        self._plot_sweeps(axes, self.coherence[: snapshot + 1])
        axes.set_ylim(0, 1.05)

    def draw_entropy(self, axes: Axes, snapshot: int) -> None:
        """Plot the worst agent's entropy up to a snapshot, and its limit."""
        # A logarithmic axis has no room for 0, so the entropy is at least one step of the format.
        entropies, limit = self.entropies.clip(2.0**-self.stages.f), self.stages.entropy_limit
        self._plot_sweeps(axes, entropies[: snapshot + 1])
        _draw_limit(axes, limit, "limit ε")
        axes.set(yscale="log", ylim=(min(entropies.min(), limit) / 2, 2))
        axes.yaxis.set_major_formatter("{x:g}")
        axes.minorticks_off()

    def _draw_states(self, axes: Axes) -> None:
        self.draw_sphere(axes, self.vectors[0])
        holder = "only one agent has" if self.stages.is_looped else "each agent has random"
        axes.set_title(f"Start: {holder}\nBloch vectors for x, y and z")

    def _draw_triangles(self, axes: Axes) -> None:
        self.draw_mesh(axes, self.stages.triangles.trust, pruned=~self.stages.kept)
        self.label_links(axes, self.stages.triangles.trust)
        triangles = describe_triangles(self.stages)
        axes.set_title(f"1. Sheaf check: {triangles},\nwhich sets the trust in each link")

    def _draw_gossip(self, axes: Axes) -> None:
        self.draw_coherence(axes, len(self.coherence))
        self.draw_sphere(inset := axes.inset_axes((0.4, 0.02, 0.6, 0.6)), self.vectors[-1])
        inset.set_title("after the last sweep", loc="center", size=9, pad=2)
        first, *_, last = self.coherence
        axes.set_title(f"2. Gossip: {STEP}\ncoherence {first:.3f} → {last:.3f}")
        axes.set_ylabel("coherence of the Bloch vectors")

    def _draw_misses(self, axes: Axes) -> None:
        misses, fitted = self.stages.misses, self.stages.fitted
        links, is_named = np.arange(len(misses)), len(misses) <= _MAX_NAMED
        axes.vlines(links, 0, misses, np.where(fitted, BLUE, RED).tolist(), lw=120 / len(links))
        _draw_limit(axes, self.stages.tolerance_degrees, "tolerance")
        names = name_links(self.answer, self.stages, np.ones_like(fitted)) if is_named else []
        axes.set_xticks(links[: len(names)], names, size=8)
        axes.set(
            xlabel="links", ylabel="residual against the gossip's frames, degrees", ylim=(0, None)
        )
        pruned = format_count(int((~fitted).sum()), "link")
        contest = describe_contest(self.stages)
        axes.set_title(f"2. Gossip: {pruned} pruned for a large residual;\n{contest}")

    def _draw_collapse(self, axes: Axes) -> None:
        self.draw_entropy(axes, len(self.entropies))
        axes.set_ylabel("entropy of the worst agent, nat")
        axes.set_title("3. Collapse: an agent gets its frame\nif the entropy is below ε")

    def _plot_sweeps(self, axes: Axes, figures: FloatArray) -> None:
        """Plot the figures of the first snapshots, on an axis that stretches the early sweeps."""
        sweeps = self.stages.sweeps
        axes.plot(sweeps[: len(figures)], figures, "o-", color=BLUE, markersize=2.5, clip_on=False)
        axes.set_xscale("symlog", linthresh=2, linscale=0.5)
        ticks = [tick for tick in (0, 1, 2, 5, 10, 20, 50, 200, 1000) if tick <= sweeps[-1]]
        axes.set_xticks(ticks, map(str, ticks))
        axes.set(xlabel="sweeps of gossip", xlim=(0, sweeps[-1]))


def _draw_agents(axes: Axes, points: FloatArray, liars: BoolArray, size: float) -> None:
    """Draw the honest agents last and smaller, so that both symbols show where they coincide."""
    for name, marked, scale in ("Byzantine agent", liars, 1.6), ("honest agent", ~liars, 1):
        if marked.any():
            axes.plot(
                *points[marked].T,
                label=name,
                **dict[str, Any](SYMBOLS[name], markersize=scale * size),
            )


def _draw_limit(axes: Axes, limit: float, name: str) -> None:
    axes.axhline(limit, color="black", linestyle=":")
    place = axes.get_yaxis_transform()
    axes.annotate(name, (1, limit), (0, 4), place, "offset points", ha="right")
