"""Protection levels by *solution separation*: the subfilters' disagreement bounds each error.

One subfilter silences all liars, and errs only by noise, which its twin samples. So a pose errs by
at most its distance from that subfilter, plus that noise. Nobody knows which subfilter it is, so a
level covers each one that the measurements do not refute.
"""

import dataclasses
from typing import NamedTuple

import numpy as np

from tmesh.core.isa.relax import BIAS, HEADING, Table, X, Y, Z
from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.graph.poses import RADIAN, subtract_states, to_angles
from tmesh.fusion.trails.integrity.estimate import SwarmEstimate
from tmesh.fusion.trails.integrity.parameters import IntegrityParams
from tmesh.fusion.trails.messages.checkpoint import RESIDUAL_STEPS

#: The level that each of x, y, z and the heading belongs to.
_LEVEL_OF = np.array([0, 0, 1, 2])


class Separation(NamedTuple):
    """Squared distances (nodes, 3, subfilters): horizontal, vertical and of the heading."""

    squares: FloatArray  #: between the estimate and each subfilter
    noise: FloatArray  #: the mean square of each subfilter's error, if it is clean


def check_subfilters(edges: Table, active: BoolArray, params: IntegrityParams) -> BoolArray:
    """The *sheaf check*: mark the subfilters that count for each node, like `active` (nodes, h).

    A subfilter is judged by the `edges` among its active nodes and that node. One edge that is too
    short refutes it, since no obstacle explains that. So do many that are too long.
    """
    limit, ends = params.max_residual * RESIDUAL_STEPS, edges["ends"].T.astype(np.int64)
    cells = ends[..., None] * active.shape[1] + np.arange(active.shape[1])

    def count_edges(marked: BoolArray) -> FloatArray:
        own = np.bincount(cells.ravel(), (marked & active[ends[::-1]]).ravel(), active.size)
        own = own.reshape(active.shape)
        return np.asarray((own * active).sum(axis=0) / 2 + own * ~active)

    short, long = edges["residuals"] < -limit, edges["residuals"] > limit
    allowed = params.max_long * count_edges(np.ones_like(long))
    return (count_edges(short) == 0) & (count_edges(long) <= allowed)


def align_states(
    states: FloatArray, onto: FloatArray, weights: FloatArray, sigma: float
) -> FloatArray:
    """Rotate about z and shift each hypothesis of `states`, so that it fits that of `onto`.

    The `weights` (nodes, h) fall for a node that stays several `sigma` away, as in Cauchy's loss.
    """
    aligned, target = states.copy(), onto[:, :HEADING].transpose(1, 2, 0)
    source = points = states[:, :HEADING].transpose(1, 2, 0)
    for _ in range(3):
        x, y, z = points - target
        shares = (weights.T + 1e-12) / (10 * sigma * sigma + x * x + y * y + z * z)
        shares /= sum_all(shares)[:, None]
        own, centre = (sum_all(side * shares)[..., None] for side in (source, target))
        (x, y, z), (u, v, _) = source - own, target - centre
        cos, sin = sum_all(np.array([x * u + y * v, x * v - y * u]) * shares)[..., None]
        cos = cos + 1e-3 * sigma * sigma  # a lone node fixes no rotation
        cos, sin = np.array([cos, sin]) / np.sqrt(cos * cos + sin * sin)
        points = np.array([cos * x - sin * y, sin * x + cos * y, z]) + centre
    aligned[:, :HEADING] = points.transpose(2, 0, 1)
    aligned[:, HEADING] += to_angles(cos, sin).T
    return aligned


def measure_separation(
    estimate: FloatArray, subfilters: FloatArray, twins: FloatArray, active: BoolArray
) -> Separation:
    """Compare poses that lie in one frame.

    A node's noise is its spread over all twins. A subfilter with little evidence errs more than
    the others, so its noise grows by as much as its twin strays at its `active` (nodes, h) robots.
    """
    strays = _square_distances(twins, subfilters)
    variances = sum_all(strays)[..., None] / strays.shape[2] + 1e-12
    ratios = (strays / variances * active[:, None]).transpose(1, 2, 0)
    factors = np.maximum(sum_all(ratios) / np.maximum(active.sum(axis=0), 1), 1)
    return Separation(_square_distances(estimate, subfilters), variances * factors[[0, 1, 0]])


def protect_poses(
    estimate: SwarmEstimate,
    separation: Separation,
    counting: BoolArray,
    misfit: float,
    params: IntegrityParams,
) -> SwarmEstimate:
    """Add the levels, and widen the covariances where a subfilter lies beyond its noise."""
    variances = estimate.covariances.diagonal(axis1=1, axis2=2)
    least = np.column_stack([variances[:, X] + variances[:, Y], variances[:, Z:]])
    noise = np.maximum(separation.noise * max(misfit, 1), least[..., None])
    squares, multiples = separation.squares * counting[:, None], np.array(params.level_sigmas)
    bounds = np.sqrt(squares) + multiples[:, None] * np.sqrt(noise)
    levels = np.where(counting[:, None], bounds, np.nan)

    unexplained = squares * (squares > np.square(multiples)[:, None] * noise)
    widths = np.maximum(unexplained.max(axis=2)[:, _LEVEL_OF] / 9 - variances, 0)
    covariances = estimate.covariances + widths[..., None] * np.eye(4)
    return dataclasses.replace(estimate, covariances=covariances, levels=np.fmax.reduce(levels, 2))


def _square_distances(a: FloatArray, b: FloatArray) -> FloatArray:
    x, y, z, yaw = np.square(subtract_states(a[:, :BIAS], b[:, :BIAS])).swapaxes(0, 1)
    return np.stack([x + y, z, yaw / (RADIAN * RADIAN)], axis=1)
