"""The interactive report of a run of *rounds*: one HTML file that needs no network."""

import html
import json
from collections.abc import Sequence
from importlib.metadata import version
from importlib.resources import files
from pathlib import Path
from string import Template

import networkx as nx
import numpy as np
import plotly.graph_objects as go
from plotly.subplots import make_subplots

from tmesh.core.numeric import FloatArray
from tmesh.simulation.campaigns import sources_digest
from tmesh.simulation.swarm import Scenario
from tmesh.support.files import write_text
from tmesh.support.settings import as_toml
from tmesh.support.text import escape_controls
from tmesh_legacy.rounds.report.statements import MOST, audits, charge
from tmesh_legacy.rounds.report.table import format_title, lines
from tmesh_legacy.rounds.swarm.result import Result, Snapshot

#: The most frames of the animation: more only make the file larger.
FRAMES = 60

#: Curves over time, by their key in `Result.history`.
CURVES = {
    "decided": "share with certificates",
    "settled": "settled share",
    "agreement": "agreement",
    "entropy": "mean entropy, nat",
}

#: Transparent.
CLEAR = "rgba(0, 0, 0, 0)"

#: Colours that are legible on light and on dark pages.
INK, LINE = "#808890", "rgba(128, 136, 144, 0.35)"

#: Markers whose colour is an opinion.
OPINION = {
    "size": 14,
    "cmin": -1,
    "cmax": 1,
    "colorscale": "RdBu",
    "line": {"color": INK, "width": 1},
}


def save(result: Result, scenario: Scenario, path: Path) -> None:
    """Write the HTML report of a run to `path`."""
    write_text(path, page(result, scenario))


def page(result: Result, scenario: Scenario) -> str:
    """Return the HTML of a run's report."""
    faults = {proof.author: f"excluded: {charge(proof, result)}" for proof in result.proofs}
    suspects = [
        (str(suspect.agent), suspect.kind, faults.get(suspect.agent, "no proof"))
        for suspect in result.suspects
    ]
    times = [f"{snapshot.time:.2f}" for snapshot in _pick_snapshots(result)]
    run = {"times": times, "one": result.genesis.rules.one, "audits": audits(result)}
    code, folder = sources_digest().hex()[:12], files("tmesh_legacy.rounds.report")
    return Template((folder / "page.html").read_text("utf-8")).substitute(
        title=html.escape(format_title(result)),
        last=len(times) - 1,
        swarm=_render_figure(_plot_swarm(result, scenario), "swarm", script=True),
        bloch=_render_figure(_plot_bloch(result), "bloch", script=False),
        curves=_render_figure(_plot_curves(result), "curves", script=False),
        opinions=_render_figure(_plot_opinions(result), "opinions", script=False),
        most=f"{MOST:,}",
        audit=_render_figure(_plot_audit(), "audit", script=False),
        result=_render_table(lines(result)),
        suspects=_render_table(suspects),
        versions=f"T-MESH {version('tmesh')} (sources {code}), NumPy {np.__version__}",
        seed=result.seed,
        settings=html.escape(as_toml(scenario)),
        run=json.dumps(run, separators=(",", ":")).replace("<", r"\u003c"),
        script=(folder / "page.js").read_text("utf-8"),
    )


def _render_figure(figure: go.Figure, name: str, *, script: bool) -> str:
    config = {"displayModeBar": False, "responsive": True}
    text: str = figure.to_html(
        full_html=False, include_plotlyjs=script, div_id=name, config=config, auto_play=False
    )
    return text


def _render_table(rows: Sequence[Sequence[str]]) -> str:
    cells = (
        "".join(f"<td>{html.escape(escape_controls(cell))}</td>" for cell in row) for row in rows
    )
    return f'<div class="scroll"><table>{"".join(f"<tr>{row}</tr>" for row in cells)}</table></div>'


def _pick_snapshots(result: Result) -> list[Snapshot]:
    """Pick about `FRAMES` evenly spaced snapshots of a run to animate, including the last."""
    step = -(-len(result.snapshots) // FRAMES)
    return [*result.snapshots[:-1:step], result.snapshots[-1]]


def _plot_swarm(result: Result, scenario: Scenario) -> go.Figure:
    """Plot the mesh coloured by opinion, with one numbered animation frame for each snapshot."""
    places, cuts = _place_agents(result), _group_links_by_cut(result, scenario)
    frames = list[go.Frame]()
    for snapshot in _pick_snapshots(result):
        markers = go.Scatter(
            x=places[:, 0],
            y=places[:, 1],
            mode="markers",
            text=[
                f"agent {agent}: {'no part' if np.isnan(z) else f'{z:+.2f}'}"
                for agent, z in enumerate(snapshot.opinions)
            ],
            hoverinfo="text",
            marker={
                **OPINION,
                "color": np.round(np.nan_to_num(snapshot.opinions), 3),
                "symbol": [
                    "x" if out else "square" if liar else "circle"
                    for out, liar in zip(snapshot.excluded, result.byzantine, strict=True)
                ],
                "line": {"color": INK, "width": np.where(snapshot.decided, 3, 0)},
            },
        )
        now = {
            n for n, (start, end) in enumerate(result.partitions) if start <= snapshot.time < end
        }
        links = [go.Scatter(line={"color": CLEAR if now & cut else LINE}) for cut in cuts]
        frames.append(go.Frame(data=[*links, markers], name=str(len(frames))))
    whole = [_trace_links(places, pairs) for pairs in cuts.values()]
    figure = go.Figure([*whole, frames[0].data[-1]], frames=frames)
    figure.update_layout(_make_layout(height=560), showlegend=False)
    figure.update_xaxes(visible=False)
    figure.update_yaxes(visible=False, scaleanchor="x")
    return figure


def _plot_bloch(result: Result) -> go.Figure:
    """Plot the honest agents' opinions in a Bloch ball, animated over the run's snapshots."""
    frames = list[go.Frame]()
    for snapshot in _pick_snapshots(result):
        z = np.unique(snapshot.opinions[result.members[0] & ~result.byzantine].round(2))
        points = go.Scatter(x=0 * z, y=z, mode="markers", marker={**OPINION, "color": z})
        frames.append(go.Frame(data=[points], name=str(len(frames))))
    figure = go.Figure(frames[0].data, frames=frames)
    for shape, x, y in (("circle", 1, 1), ("circle", 1, 0.25), ("line", 0, 1)):
        figure.add_shape(type=shape, x0=-x, x1=x, y0=-y, y1=y, line_color=LINE, layer="below")
    for outcome, y in enumerate((1.2, -1.2)):
        figure.add_annotation(x=0, y=y, text=f"outcome {outcome}", showarrow=False)
    figure.update_layout(_make_layout(height=320))
    figure.update_xaxes(visible=False, range=[-1.1, 1.1])
    figure.update_yaxes(visible=False, range=[-1.3, 1.3], scaleanchor="x")
    return figure


def _plot_audit() -> go.Figure:
    """Return the empty figure for the report's audit view.

    In the browser, page.js draws into it the statement that the reader selects, and the statements
    that it cites.
    """
    links = go.Scatter(mode="lines", line={"color": LINE}, hoverinfo="skip")
    hover = "opinion %{marker.color:+.5f}<extra></extra>"
    figure = go.Figure(
        [links, go.Scatter(mode="markers+text", marker=OPINION, hovertemplate=hover)]
    )
    figure.update_layout(_make_layout(height=380), showlegend=False, margin_l=10)
    figure.update_xaxes(visible=False, range=[-1, 1], fixedrange=True)
    figure.update_yaxes(visible=False, range=[-0.4, 3.4], fixedrange=True)
    return figure


def _group_links_by_cut(
    result: Result, scenario: Scenario
) -> dict[frozenset[int], list[tuple[int, int]]]:
    """Group a run's links by the network partitions that interrupt them.

    Each key of the result is a set of indices into `scenario.partitions`. Its value lists the links
    that exactly those partitions cut.
    """
    sides = [
        {agent: side for side, group in enumerate(partition.groups) for agent in group}
        for partition in scenario.partitions
    ]
    links_by_cut = dict[frozenset[int], list[tuple[int, int]]]()
    for first, second in result.genesis.links or ():
        cut = frozenset(n for n, side in enumerate(sides) if side.get(first) != side.get(second))
        links_by_cut.setdefault(cut, []).append((first, second))
    return links_by_cut


def _trace_links(places: FloatArray, pairs: Sequence[tuple[int, int]]) -> go.Scatter:
    """Return a Plotly trace that draws a line for each pair of agents, between their `places`."""
    ends = np.full((3 * max(1, len(pairs)), 2), np.nan)
    for number, pair in enumerate(pairs):
        ends[3 * number : 3 * number + 2] = places[list(pair)]
    x, y = ends.round(3).T
    return go.Scatter(x=x, y=y, mode="lines", line={"color": LINE, "width": 1}, hoverinfo="skip")


def _plot_curves(result: Result) -> go.Figure:
    """Plot the honest agents' metrics over time, with partitions shaded."""
    time = [row["time"] for row in result.history]
    figure = make_subplots()
    for key, label in CURVES.items():
        values = [round(row[key], 4) for row in result.history]
        figure.add_trace(go.Scatter(x=time, y=values, name=label, mode="lines"))
    for start, end in result.partitions:
        if start < time[-1]:
            span = {"x0": start, "x1": min(end, time[-1])}
            figure.add_vrect(**span, fillcolor=INK, opacity=0.15, line_width=0)
    figure.update_layout(_make_layout(height=380), legend={"orientation": "h", "y": -0.25})
    figure.update_xaxes(title="simulated seconds", gridcolor=LINE, zerolinecolor=LINE)
    figure.update_yaxes(gridcolor=LINE, zerolinecolor=LINE)
    return figure


def _plot_opinions(result: Result) -> go.Figure:
    """Plot a heat map of all agents' opinions over time."""
    snapshots = _pick_snapshots(result)
    figure = go.Figure(
        go.Heatmap(
            x=[round(snapshot.time, 3) for snapshot in snapshots],
            z=np.round([snapshot.opinions for snapshot in snapshots], 3).T,
            zmin=-1,
            zmax=1,
            colorscale="RdBu",
            hovertemplate="agent %{y}, %{x} s: %{z:+.2f}<extra></extra>",
        )
    )
    figure.update_layout(_make_layout(height=380))
    figure.update_xaxes(title="simulated seconds")
    figure.update_yaxes(title="agent")
    return figure


def _make_layout(height: int) -> dict[str, object]:
    """Return a Plotly layout whose transparent background lets the page's colours show."""
    return {
        "height": height,
        "margin": {"l": 40, "r": 10, "t": 10, "b": 40},
        "paper_bgcolor": CLEAR,
        "plot_bgcolor": CLEAR,
        "font": {"color": INK},
    }


def _place_agents(result: Result) -> FloatArray:
    """Return the agents' positions (agents, 2); on a circle if the mesh has none."""
    if result.positions is not None:
        return result.positions
    agents = list(range(len(result.byzantine)))
    circle = nx.circular_layout(agents)
    return np.array([circle[agent] for agent in agents])
