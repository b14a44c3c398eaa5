"""Animates the stages of the protocol on density matrices, from its start to a certificate."""

from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

from tmesh.cli.report.gif import capture_frame, write_gif
from tmesh.cli.report.plurals import format_count
from tmesh.cli.report.run_picture import apply_style, draw_picture
from tmesh.cli.report.run_stage_panels import StageScene
from tmesh.cli.report.run_stages import describe_contest, describe_level, describe_triangles
from tmesh.cli.report.run_summary import state_outcome
from tmesh.cli.report.symbols import SYMBOLS
from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.density.stages import STEP
from tmesh.simulation.swarm.result import SectionResult

_INCHES, _DPI = (9.6, 4.1), 100

#: The milliseconds of a moving frame, and of one whose caption is to be read.
_FRAME_MS, _PAUSE_MS = 100, 2200

#: Most of the motion lies in so many first snapshots, and each of them gets so many frames.
_EARLY, _STEPS = 3, 10

_LEGEND = ("honest agent", "Byzantine agent", "pruned link")


class _Shot(NamedTuple):
    """The content of one frame."""

    caption: str
    milliseconds: int
    time: float  #: in snapshots; the vectors move evenly between two, and the figures wait
    weights: FloatArray
    pruned: BoolArray | None = None
    has_weights: bool = True  #: whether the gossip used the `weights`; only those are printed


def save_stage_animation(result: SectionResult, path: Path) -> None:
    """Write a GIF of the first question's stages. A run without their record gets a still."""
    with apply_style():
        if not (scene := StageScene.collect(result, result.answers[0])):
            write_gif([capture_frame(draw_picture(result))], [_PAUSE_MS], path)
            return
        figure = Figure(_INCHES, _DPI)
        sphere, mesh, *plots = [
            figure.add_axes(box)
            for box in (
                (0.01, 0.07, 0.31, 0.72),
                (0.34, 0.07, 0.31, 0.72),
                (0.72, 0.53, 0.26, 0.26),
                (0.72, 0.12, 0.26, 0.26),
            )
        ]
        legend = [Line2D([], [], label=name, **SYMBOLS[name]) for name in _LEGEND]
        figure.legend(handles=legend, loc="lower left", ncols=len(legend))
        frames, shots, plotted = [], list(_list_shots(scene)), -1
        for shot in shots:
            figure.suptitle(shot.caption, x=0.01, ha="left", fontsize=12, fontweight="bold")
            _draw_swarm(scene, shot, sphere, mesh)
            if plotted != int(shot.time):  # plots are slow to draw
                _draw_plots(scene, plotted := int(shot.time), *plots)
            frames.append(capture_frame(figure))
    write_gif(frames, [shot.milliseconds for shot in shots], path)


def _list_shots(scene: StageScene) -> Iterator[_Shot]:
    stages, weights, last = scene.stages, scene.stages.read_weights(), len(scene.vectors) - 1
    agents, full = format_count(len(stages.frames), "agent"), np.ones_like(weights[0])
    source = "one agent's qubits" if stages.is_looped else "random qubits"
    caption = f"Start: {agents} seek a common frame, from {source}"
    yield _Shot(caption, _PAUSE_MS, 0, full, has_weights=False)

    caption = f"1. Sheaf check: {describe_triangles(stages)}, and a link in open triangles fades"
    for fading in np.linspace(full, weights[0], _STEPS, endpoint=False):
        yield _Shot(caption, 2 * _FRAME_MS, 0, fading, has_weights=False)
    yield _Shot(caption, _PAUSE_MS, 0, weights[0])

    caption = f"2. Gossip: neighbours mix their qubits, by {STEP}"
    early = np.arange(1, min(_EARLY, last) * _STEPS) / _STEPS
    for time in [*early, *np.unique(np.geomspace(min(_EARLY, last), last, _STEPS).round())]:
        if number := min(int(np.ceil(time)), len(stages.levels)):
            caption = f"2. Gossip, level {number}: {describe_level(stages.levels[number - 1])}"
        yield _Shot(caption, _FRAME_MS * (2 if time % 1 == 0 else 1), time, weights[int(time)])

    pruned, granted = np.count_nonzero(~stages.fitted), len(scene.answer.value or ())
    caption = f"2. Gossip: links lose weight as their ends disagree; {pruned:,} pruned"
    yield _Shot(caption, _PAUSE_MS, last, weights[-1], ~stages.fitted)
    search = "the host searches for other frames; " * bool(stages.rivals or stages.levels)
    for caption in (
        f"2. Gossip: {search}{describe_contest(stages)}",
        f"3. Collapse: an entropy below ε gives {granted:,} of {agents} their frame",
    ):
        yield _Shot(caption, _PAUSE_MS, last, weights[-1], ~stages.kept)
    yield _Shot(state_outcome(scene.result), 2 * _PAUSE_MS, last, weights[-1], ~stages.kept)


def _draw_swarm(scene: StageScene, shot: _Shot, sphere: Axes, mesh: Axes) -> None:
    for axes in sphere, mesh:
        for artist in *axes.lines, *axes.collections, *axes.texts:
            artist.remove()
    snapshot, share = int(shot.time), shot.time % 1
    before, after = scene.vectors[[snapshot, int(np.ceil(shot.time))]]
    scene.draw_sphere(sphere, before + share * (after - before))
    sphere.set_title(
        "Each agent's Bloch vectors for x, y and z,\nseen in the final common frame", loc="center"
    )
    scene.draw_mesh(mesh, shot.weights, pruned=shot.pruned)
    if shot.has_weights:
        scene.label_links(mesh, shot.weights)
    mesh.set_title("The links between the agents,\nand their weights in the gossip", loc="center")


def _draw_plots(scene: StageScene, snapshot: int, coherence: Axes, entropy: Axes) -> None:
    coherence.clear()
    entropy.clear()
    scene.draw_coherence(coherence, snapshot)
    coherence.set(title=f"Coherence: {scene.coherence[snapshot]:.3f}", xlabel="")
    scene.draw_entropy(entropy, snapshot)
    entropy.set_title(f"Worst entropy: {scene.entropies[snapshot]:.4f} nat")
