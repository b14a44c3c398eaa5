"""Rounds residuals to the operands of RELAX, and gives the bodies their masses.

RELAX calls a rigid part of a trail a *body*, and a residual a *row*. A *link* holds the rows of one
sort between two bodies, so one edge may have several links.
"""

import math
from typing import Any, NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.support.compiled import compiled
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.residuals import RANGE, Residuals
from tmesh_robots.poses.trails.graph.tables import define_record
from tmesh_robots.poses.trails.solver.logarithms import take_logarithm, to_logarithm
from tmesh_robots.poses.trails.solver.rounded import FRACTION, Rounded
from tmesh_robots.relax import commands as relax
from tmesh_robots.relax.commands import BIAS, COORDINATES, HEADING, OCTAVE, OFF, Framework, X, Y

#: A link of the median σ has this gain. It leaves the momenta room at both ends.
GAIN = 4

#: The least σ of a row, in units.
MIN_UNITS = 2

#: The integer that stands for a pull of one width, and the greatest lever.
_FULL_PULL, _MAX_LEVER = 4096, 127

#: The sums over a body's rows, in units. Each row's weight is its inverse variance.
_SUMS = define_record(
    mass=float,
    inertia=float,
    longest=float,  # squared lever
    stiffness=float,  # the mass of the range rows that its bias lengthens
    rows=int,
)


class _Rows(NamedTuple):
    """The operands of `build_framework` that describe rows, and the `order` of those."""

    residuals: Any
    ends: IntArray
    edges: IntArray
    radios: IntArray
    order: IntArray


def build_framework(
    graph: FactorGraph,
    residuals: Residuals,
    ends: IntArray,
    edges: IntArray,
    radios: IntArray,
    biases: FloatArray,
    frozen: BoolArray,
) -> Rounded:
    """Round `residuals` that join the bodies `ends` (m, 2), and belong to the given `edges`.

    For each body, `radios` has the body that holds its bias, `biases` the σ of that bias, and
    `frozen` the coordinates that stay.
    """
    table, unit, count = residuals.table, graph.unit, len(radios)
    colours, keys = _sort_rows(table, ends, edges, count, len(graph.ends), graph.window.nodes)
    centres = _find_centres(table, ends, unit)
    gain = float(GAIN * max(graph.sigma / unit, MIN_UNITS))
    rows, links = np.empty(len(table), relax.ROW), np.empty(len(table), relax.LINK)
    bodies, sums = np.empty(count, relax.BODY), np.zeros(count, _SUMS)
    stated = _Rows(table, ends, edges, radios, np.lexsort((keys, colours)))
    _round_rows(stated, centres, unit, rows, sums)
    owners = _group_rows(stated, gain, rows, links)
    levers = _weigh_bodies(sums, biases, unit, frozen, _FULL_PULL * gain, bodies)
    return Rounded(Framework(bodies, links[: len(owners)], rows), centres, levers, owners, unit)


def sample_rows(framework: Framework, least: int) -> Framework:
    """Keep evenly spaced rows, `least` or more of a sort for each body. They pull as all do."""
    links, sizes = framework.links.copy(), framework.links["rows"].astype(np.int64)
    sorts = 2 * links["ends"] + links["planar"][:, None]
    totals = np.bincount(sorts.ravel(), sizes.repeat(2))
    shares = least / np.maximum(totals[sorts].min(axis=1), least)
    axes = np.minimum(sizes, 4 * links["planar"])  # a sighting or a joint needs a row for each
    kept = np.maximum(np.ceil(sizes * shares), axes).astype(np.int64)
    owners = np.repeat(np.arange(len(links)), kept)
    ranks = np.arange(len(owners)) - (np.cumsum(kept) - kept)[owners]
    # Each link starts at another row, so that a body's links cover all its keyframes.
    offsets = (ranks * sizes[owners] + owners * kept[owners] % sizes[owners]) // kept[owners]
    links["rows"], links["gain"] = kept, links["gain"] + to_logarithm(sizes / kept)
    rows = framework.rows[(np.cumsum(sizes) - sizes)[owners] + offsets]
    return Framework(framework.bodies, links, rows)


@compiled
def _sort_rows(
    residuals: Any, ends: IntArray, edges: IntArray, bodies: int, measured: int, nodes: int
) -> tuple[Any, IntArray]:
    """Return each residual's colour, and a key for its link. Joints and priors come last.

    A short link stalls the engine if it shares a body with the link before. Edges whose ends have
    one sum share none, and neither do alternate joints. So these get one colour.
    """
    colours, keys = np.empty(len(edges), np.uint16), np.empty(len(edges), np.int64)
    for n in range(len(edges)):
        total, is_planar = residuals[n].ends[0] + residuals[n].ends[1], residuals[n].source != RANGE
        colours[n] = total % nodes if edges[n] < measured else nodes + edges[n] % 2
        keys[n] = ((edges[n] * bodies + ends[n, 0]) * bodies + ends[n, 1]) * 2 + is_planar
    return colours, keys


def _find_centres(residuals: relax.Table, ends: IntArray, unit: float) -> FloatArray:
    """Return each body's weighted centre, about which rotation and shift hardly couple."""
    weights = 1 / np.maximum(residuals["variance"] / (unit * unit), MIN_UNITS**2).repeat(2)
    sums = [np.bincount(ends.ravel(), x * weights) for x in residuals["points"].reshape(-1, 3).T]
    return np.rint(np.column_stack(sums) / (np.bincount(ends.ravel(), weights) * unit)[:, None])


@compiled
def _round_rows(stated: _Rows, centres: FloatArray, unit: float, rows: Any, sums: Any) -> None:
    """Write the `rows` in their `order`, with each point taken from its body's centre."""
    residuals, ends, _, radios, order = stated
    for n in range(len(order)):
        residual, row, i, j = residuals[order[n]], rows[n], ends[order[n], 0], ends[order[n], 1]
        variance = max(residual.variance / (unit * unit), MIN_UNITS * MIN_UNITS)
        is_range = residual.source == RANGE
        row.range = np.rint(residual.length / unit) if is_range else 0
        row.deviation = min(take_logarithm(np.sqrt(variance)), 15 * OCTAVE - 1)
        for axis in range(3):
            row.a[axis] = np.rint(residual.points[0, axis] / unit - centres[i, axis])
            row.b[axis] = np.rint(residual.points[1, axis] / unit - centres[j, axis])
            row.normal[axis] = np.rint(residual.normal[axis] * (relax.UNIT_NORMAL - 1))
        for body, x, y in (i, row.a[X], row.a[Y]), (j, row.b[X], row.b[Y]):
            own, square, weight = sums[body], x * x + y * y, 1 / variance
            own.mass, own.inertia = own.mass + weight, own.inertia + square * weight
            own.longest, own.rows = max(own.longest, square), own.rows + 1
            sums[radios[body]].stiffness += is_range * weight


@compiled
def _group_rows(stated: _Rows, gain: float, rows: Any, links: Any) -> IntArray:
    """Write a link for each run of `rows` of one edge, sort and pair. Return each link's edge."""
    residuals, ends, edges, radios, order = stated
    owners, count, level = np.empty(len(order), np.int64), 0, take_logarithm(gain)
    for n in range(len(order)):
        k, link = order[n], links[max(count - 1, 0)]
        i, j, is_planar = ends[k, 0], ends[k, 1], residuals[k].source != RANGE
        is_new = count == 0 or owners[count - 1] != edges[k]
        if is_new or link.ends[0] != i or link.ends[1] != j or link.planar != is_planar:
            link, owners[count], count = links[count], edges[k], count + 1
            link.ends[0], link.ends[1], link.planar, link.renew = i, j, is_planar, is_new
            link.radios[0], link.radios[1] = (i, j) if is_planar else (radios[i], radios[j])
            link.rows, link.deviation = 0, rows[n].deviation
        link.rows, link.deviation = link.rows + 1, min(link.deviation, rows[n].deviation)
        link.gain = level - link.deviation
    return owners[:count]


@compiled
def _weigh_bodies(
    sums: Any, biases: FloatArray, unit: float, frozen: BoolArray, force: float, bodies: Any
) -> FloatArray:
    """Write the `bodies`, and return their levers.

    A momentum gains `force` from a pull of one width, by a row whose σ is one unit.
    """
    levers = np.empty(len(bodies))
    for n in range(len(bodies)):
        own, body, bias = sums[n], bodies[n], biases[n] / unit
        prior = 1 / (max(bias, 1) * max(bias, 1))
        body.lever_shift = max(math.frexp(np.sqrt(own.longest) / _MAX_LEVER)[1], 0)
        body.spring = take_logarithm(force * prior / FRACTION)
        radian = (_MAX_LEVER + 1) / math.tau * (1 << body.lever_shift + relax.HEADING_BITS)
        for axis in range(COORDINATES):
            step, mass = float(FRACTION), own.stiffness + prior if axis == BIAS else own.mass
            if axis == HEADING:
                step, mass = radian, own.inertia + own.mass
            is_off = frozen[n, axis] or (axis == BIAS and bias < 1)
            body.mobility[axis] = OFF if is_off else take_logarithm(step / (force * mass))
        levers[n] = np.sqrt(own.inertia / own.rows)
    return levers
