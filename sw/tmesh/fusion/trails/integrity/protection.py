"""Protection levels by *solution separation*: the subfilters' disagreement bounds each error.

One subfilter silences all liars, and errs only by noise, which its twin samples. So a pose errs by
at most its distance from that subfilter, plus that noise. Nobody knows which subfilter it is, so a
level covers each one that the measurements do not refute.
"""

import dataclasses
from typing import NamedTuple

import numpy as np

from tmesh.core.isa.relax import BIAS, HEADING, Table
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.graph.poses import RADIAN, XYZ, subtract_states, to_angles
from tmesh.fusion.trails.integrity.estimate import SwarmEstimate
from tmesh.fusion.trails.integrity.parameters import IntegrityParams
from tmesh.fusion.trails.messages.checkpoint import RESIDUAL_STEPS

#: The level that each of x, y, z and the heading belongs to.
_LEVEL_OF = np.array([0, 0, 1, 2])


class BankCheck(NamedTuple):
    """The outcome of the check. Each array is (nodes, subfilters)."""

    active: BoolArray  #: whether the node moves others in that subfilter
    counting: BoolArray  #: whether the subfilter counts for the node's levels
    vouching: BoolArray  #: whether it counts, and fits most of the node's own edges closely
    degrees: IntArray  #: how many active nodes have just measured its x and y

    @property
    def holds(self) -> bool:
        """Whether any subfilter counts for its active nodes."""
        return bool((self.counting & self.active).any())


def check_subfilters(
    edges: Table, active: BoolArray, floor: int, params: IntegrityParams
) -> BankCheck:
    """The *sheaf check*: judge each subfilter by the `edges` among its `active` nodes and one more.

    One edge that is too short refutes it, since no obstacle explains that. So do many long ones.
    """
    ends, residuals = edges["ends"].T.astype(np.int64), edges["residuals"] / RESIDUAL_STEPS
    cells, limit = ends[..., None] * active.shape[1] + range(active.shape[1]), params.max_residual
    every, is_fresh = np.isfinite(residuals), (edges["age"] <= 1) & (ends[1] != floor)
    marks = every, residuals < -limit, residuals > limit, np.abs(residuals) > 1, is_fresh[:, None]
    # For each mark: each node's such edges to active nodes, and then those of the whole subfilter
    judged = active[ends[::-1]]
    sums = [np.bincount(cells.ravel(), (mark & judged).ravel(), active.size) for mark in marks]
    own = np.reshape(sums, (len(marks), *active.shape))
    total, short, long = (own[:3] * active).sum(axis=1, keepdims=True) / 2 + own[:3] * ~active
    counting = (short == 0) & (long <= params.max_long * total)
    return BankCheck(active, counting, counting & (2 * own[3] <= own[0]), own[4].astype(np.int64))


def align_states(
    states: FloatArray, onto: FloatArray, weights: FloatArray | BoolArray
) -> FloatArray:
    """Rotate about z and shift each hypothesis of `states` to fit `onto` with these `weights`."""
    source, target = (each[:, XYZ].transpose(1, 2, 0) for each in (states, onto))
    shares = weights.T.astype(np.float64) + 1e-12
    shares /= sum_all(shares)[:, None]
    own, centre = (sum_all(side * shares)[..., None] for side in (source, target))
    (x, y, z), (u, v, _) = source - own, target - centre
    cos, sin = sum_all(np.array([x * u + y * v, x * v - y * u]) * shares)[..., None]
    cos += 1e-5  # a lone node fixes no rotation
    cos, sin = np.array([cos, sin]) / np.sqrt(cos * cos + sin * sin)
    points, aligned = np.array([cos * x - sin * y, sin * x + cos * y, z]) + centre, states.copy()
    aligned[:, XYZ] = points.transpose(2, 0, 1)
    aligned[:, HEADING] += to_angles(cos, sin).T
    return aligned


def measure_noise(
    subfilters: FloatArray, twins: FloatArray, active: BoolArray, degrees: IntArray
) -> FloatArray:
    """Return the mean square (nodes, 3, h) of each subfilter's error, if that one is clean.

    It is a node's spread over all twins. But liars can make all subfilters seem precise that trust
    them. So it grows as far as a subfilter's own twin strays at its `active` (nodes, h) robots, or
    as the node's `degrees` there fall short of those in the others.
    """
    strays, shares = square_distances(twins, subfilters), _share_evenly(active)
    variances = sum_all(strays)[..., None] / strays.shape[2] + 1e-12
    factors = sum_all((strays / variances * shares).transpose(1, 2, 0))
    sparsity = 1 / (degrees[:, None] + 2)
    sparsity *= strays.shape[2] / sum_all(sparsity)[..., None]
    return np.asarray(variances * np.maximum(np.maximum(factors[[0, 1, 0]], sparsity), 1))


def raise_peaks(
    peaks: FloatArray,
    subfilters: FloatArray,
    twins: FloatArray,
    active: BoolArray,
    loose: BoolArray,
) -> FloatArray:
    """Raise `peaks` (nodes, 3, h) to the offsets of the twins, for errors that no others sample.

    Such are the errors of the `loose` nodes (nodes, h), and the error that all `active` robots
    share, which is the last node's. One sample may be small by chance, but its peak is not.
    """
    errors = subtract_states(twins, subfilters)
    errors[-1] = sum_all((errors * _share_evenly(active)).transpose(1, 2, 0))
    peaks = np.maximum(np.sqrt(square_distances(errors, 0 * errors)), peaks)
    peaks[:-1] *= loose[:-1, None]
    return np.asarray(peaks)


def protect_poses(
    estimate: SwarmEstimate,
    squares: FloatArray,
    noise: FloatArray,
    counting: BoolArray,
    params: IntegrityParams,
) -> SwarmEstimate:
    """Add the levels, and widen the covariances where a subfilter lies beyond its noise.

    `squares` (nodes, 3, h) has each subfilter's squared distances from the estimate.
    """
    variances = estimate.covariances.diagonal(axis1=1, axis2=2)
    least = sum_variances(estimate.covariances)
    noise = np.maximum(noise, least[..., None])
    squares, multiples = squares * counting[:, None], np.array(params.level_sigmas)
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


def _share_evenly(marked: BoolArray) -> FloatArray:
    """Return the weights (nodes, 1, h) of a mean over the `marked` nodes."""
    return np.asarray(marked / np.maximum(marked.sum(axis=0), 1))[:, None]
