"""The roofline of the tensor engine: its rate of steps, by the steps for each byte on its link."""

from collections.abc import Mapping
from pathlib import Path

import numpy as np
from matplotlib.figure import Figure

from tmesh.cli.report.plurals import inflect_noun
from tmesh.core.tensor.commands import OPERATOR_QUADS, QUAD_BYTES
from tmesh.support.figures import write
from tmesh_lab.experiments import engine_speed
from tmesh_lab.experiments.engine_speed import CONFIG, EngineCall

#: The bytes that a Gigabit link carries in a second, without their headers.
LINK_RATE = 115e6

_REPEATS = 1, 3, 10, 30, 100, engine_speed.REPEATS

_PEERS = {
    engine_speed.C: ("hand-tuned C", "tab:red"),
    engine_speed.MODEL: ("model", "tab:green"),
    engine_speed.NUMPY: ("NumPy", "tab:orange"),
}


def draw_roofline(call: EngineCall, times: Mapping[str, float], path: Path) -> None:
    """Time a `call` of `evolve_pairs` with more and more repeats, beside its software's `times`."""
    u, states, pairs, _ = call.operands
    sent = QUAD_BYTES * (OPERATOR_QUADS * len(u) + len(states) + len(pairs))
    intensities = np.array(_REPEATS) * len(pairs) / sent
    rates = [1e3 / engine_speed.time_board(call.repeat(repeats)) for repeats in _REPEATS]
    peak, edges = CONFIG.clock_hz / CONFIG.tensor_interval, intensities[[0, -1]] * [0.6, 2.4]
    roof = np.array([edges[0], peak / LINK_RATE, edges[1]])

    figure = Figure(figsize=(7, 3.4), layout="constrained")
    axes = figure.subplots()
    label = "limit of Gigabit Ethernet (slope) and of the MAC (flat)"
    axes.loglog(roof, np.minimum(roof * LINK_RATE, peak) / 1e6, color="0.3", label=label)
    axes.loglog(intensities, rates, "o-", label="the simulated chip, with its link and host")
    for repeats, x, y in zip(_REPEATS, intensities, rates, strict=True):
        mark = f"{repeats:,}\n{inflect_noun(repeats, 'repeat')}"
        axes.annotate(mark, (x, y), (2, -5), textcoords="offset points", va="top", fontsize=8)
    for method, (name, colour) in _PEERS.items():
        axes.axhline(1e3 / times[method], color=colour, linestyle="--", linewidth=1)
        axes.text(edges[0] * 1.1, 1.08e3 / times[method], name, color=colour)
    axes.set(
        xlim=edges,
        ylim=(min(rates) / 3, 2e3 / min(times.values())),
        ylabel="million steps a second",
    )
    axes.set_xlabel(f"steps for each byte sent, in one call on {len(pairs):,} pairs")
    for axis in (axes.xaxis, axes.yaxis):
        axis.set_major_formatter("{x:g}")
    axes.legend(loc="lower right", frameon=False)
    write(figure, path)
