"""Protection levels by *solution separation*: the subfilters' disagreement bounds each error.

One subfilter silences all liars, and errs only by noise, which its twin samples. So a pose errs by
at most its distance from that subfilter, plus that noise. Nobody knows which subfilter it is, so a
level covers each one that the measurements do not refute.
"""

import dataclasses
from typing import NamedTuple

import numpy as np

from tmesh.core.isa.relax import BIAS, HEADING, Table
from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.graph.poses import RADIAN, XYZ, subtract_states, to_angles
from tmesh.fusion.trails.integrity.estimate import SwarmEstimate
from tmesh.fusion.trails.integrity.parameters import IntegrityParams
from tmesh.fusion.trails.messages.checkpoint import RESIDUAL_STEPS

#: The level that each of x, y, z and the heading belongs to.
_LEVEL_OF = np.array([0, 0, 1, 2])


class Separation(NamedTuple):
    """The terms of the horizontal, vertical and heading levels, mostly (nodes, 3, subfilters)."""

    squares: FloatArray  #: of the distance between the estimate and each subfilter
    noise: FloatArray  #: the mean square of each subfilter's error, if it is clean
    peaks: FloatArray  #: (3, subfilters): how far each twin has lately moved the swarm as a whole


class Verdicts(NamedTuple):
    """The outcome of the check. Each array is (nodes, subfilters)."""

    active: BoolArray  #: whether the node moves others in that subfilter
    counting: BoolArray  #: whether the subfilter counts for the node's levels
    vouching: BoolArray  #: whether it counts, and fits most of the node's own edges closely

    @property
    def holds(self) -> bool:
        """Whether any subfilter counts for its active nodes."""
        return bool((self.counting & self.active).any())


def check_subfilters(edges: Table, active: BoolArray, params: IntegrityParams) -> Verdicts:
    """The *sheaf check*: judge each subfilter by the `edges` among its `active` nodes and one more.

    One edge that is too short refutes it, since no obstacle explains that. So do many long ones.
    """
    ends, residuals = edges["ends"].T.astype(np.int64), edges["residuals"] / RESIDUAL_STEPS
    cells = ends[..., None] * active.shape[1] + np.arange(active.shape[1])
    marks = np.ones_like(residuals, np.bool_), np.abs(residuals) > 1
    marks += residuals < -params.max_residual, residuals > params.max_residual
    # For each mark: each node's such edges to active nodes, and then those of the whole subfilter
    own = [np.bincount(cells.ravel(), (x & active[ends[::-1]]).ravel(), active.size) for x in marks]
    own = np.reshape(own, (len(marks), *active.shape))
    total, _, short, long = (own * active).sum(axis=1, keepdims=True) / 2 + own * ~active
    counting = (short == 0) & (long <= params.max_long * total)
    return Verdicts(active, counting, counting & (2 * own[1] <= own[0]))


def align_states(
    states: FloatArray, onto: FloatArray, weights: FloatArray | BoolArray
) -> FloatArray:
    """Rotate about z and shift each hypothesis of `states` to fit `onto` with these `weights`."""
    source, target = (each[:, XYZ].transpose(1, 2, 0) for each in (states, onto))
    shares = (weights.T + 1e-12) / sum_all(weights.T + 1e-12)[:, None]
    own, centre = (sum_all(side * shares)[..., None] for side in (source, target))
    (x, y, z), (u, v, _) = source - own, target - centre
    cos, sin = sum_all(np.array([x * u + y * v, x * v - y * u]) * shares)[..., None]
    cos += 1e-5  # a lone node fixes no rotation
    cos, sin = np.array([cos, sin]) / np.sqrt(cos * cos + sin * sin)
    points, aligned = np.array([cos * x - sin * y, sin * x + cos * y, z]) + centre, states.copy()
    aligned[:, XYZ] = points.transpose(2, 0, 1)
    aligned[:, HEADING] += to_angles(cos, sin).T
    return aligned


def measure_separation(
    estimate: FloatArray,
    subfilters: FloatArray,
    twins: FloatArray,
    active: BoolArray,
    peaks: FloatArray,
) -> Separation:
    """Compare poses that lie in one frame.

    A node's noise is its spread over all twins. But liars can make all subfilters seem precise
    that trust them. So a subfilter's noise grows by as much as its own twin strays at its `active`
    (nodes, h) robots. An error that all these share gives only one sample, so its peak counts.
    """
    strays, shares = square_distances(twins, subfilters), active / np.maximum(active.sum(axis=0), 1)
    variances = sum_all(strays)[..., None] / strays.shape[2] + 1e-12
    factors = np.maximum(sum_all((strays / variances * shares[:, None]).transpose(1, 2, 0)), 1)
    shared = sum_all((subtract_states(twins, subfilters) * shares[:, None]).transpose(1, 2, 0))
    peaks = np.maximum(np.sqrt(square_distances(shared[None], 0 * shared[None])[0]), peaks)
    noise = np.maximum(variances * factors[[0, 1, 0]], np.square(peaks))
    return Separation(square_distances(estimate, subfilters), noise, peaks)


def protect_poses(
    estimate: SwarmEstimate,
    separation: Separation,
    counting: BoolArray,
    misfit: float,
    params: IntegrityParams,
) -> SwarmEstimate:
    """Add the levels, and widen the covariances where a subfilter lies beyond its noise."""
    variances = estimate.covariances.diagonal(axis1=1, axis2=2)
    least = sum_variances(estimate.covariances)
    noise = np.maximum(separation.noise * max(misfit, 1), least[..., None])
    squares, multiples = separation.squares * counting[:, None], np.array(params.level_sigmas)
    bounds = np.sqrt(squares) + multiples[:, None] * np.sqrt(noise)
    levels = np.where(counting[:, None], bounds, np.nan)

    is_unexplained = squares > np.square(params.explained_sigmas) * noise
    sigmas = ((np.sqrt(squares) / 3 + np.sqrt(noise)) * is_unexplained).max(axis=2)
    widths = np.maximum(np.square(sigmas)[:, _LEVEL_OF] - variances, 0)
    covariances = estimate.covariances + widths[..., None] * np.eye(4)
    return dataclasses.replace(estimate, covariances=covariances, levels=np.fmax.reduce(levels, 2))


def sum_variances(covariances: FloatArray) -> FloatArray:
    """Return the mean squares (nodes, 3) of the horizontal, vertical and heading errors."""
    x, y, z, yaw = covariances.diagonal(axis1=1, axis2=2).T
    return np.column_stack([x + y, z, yaw])


def square_distances(a: FloatArray, b: FloatArray) -> FloatArray:
    """Return the squared horizontal, vertical and heading differences (nodes, 3, h) of poses."""
    x, y, z, yaw = np.square(subtract_states(a[:, :BIAS], b[:, :BIAS])).swapaxes(0, 1)
    return np.stack([x + y, z, yaw / (RADIAN * RADIAN)], axis=1)
