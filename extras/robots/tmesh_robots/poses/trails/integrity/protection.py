"""Protection levels by *solution separation*: the subfilters' disagreement bounds each error.

One subfilter silences all liars, and errs only by noise, which its twin samples. So a pose errs by
at most its distance from that subfilter, plus that noise. Nobody knows which subfilter it is, so a
level covers each one that the measurements do not refute.

The three *levels* are horizontal, vertical and heading. Hypothesis 0 is no subfilter.

A subfilter that trusts the liars can seem more precise than it is, so the spread of all twins can
understate the clean one's noise. A single sample may be small by chance, but its fading *peak* is
not. Against liars, each subfilter's own peak therefore counts too.
"""

from typing import Any, NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.support.compiled import compiled
from tmesh_robots.poses.trails.graph.poses import square_distances, square_offset, wrap_angle
from tmesh_robots.poses.trails.integrity.parameters import IntegrityParams
from tmesh_robots.poses.trails.messages.checkpoint import SUBFILTERS
from tmesh_robots.relax.commands import HEADING, HYPOTHESES, X, Y, Z

HORIZONTAL, VERTICAL, ANGULAR = range(3)

#: A twin's peak has about this many of its own σ, and at most this many of the pooled σ.
_PEAK_SIGMAS, _MAX_PEAK_SIGMAS = 2.5, 8

#: Between two checkpoints, drift seldom moves a twin by more metres or radians.
_MAX_STEPS = 1.0, 1.0, 0.1

#: A subfilter hardly observes a height if it has under this share of the information about it.
_MIN_SHARE = 0.1


class Bank(NamedTuple):
    """The aligned states (nodes, coordinates, h). The last node is the frame."""

    estimate: FloatArray  #: with one hypothesis
    subfilters: FloatArray
    twins: FloatArray


def pool_twins(bank: Bank) -> FloatArray:
    """Return each node's mean square offset over all twins, as (nodes, 3, h)."""
    strays = square_distances(bank.twins, bank.subfilters)
    pooled = sum_all(strays[..., 1:]) / SUBFILTERS + 1e-12  # no level is 0
    return np.asarray(pooled[..., None].repeat(HYPOTHESES, axis=2))


@compiled
def cover_peaks(noise: FloatArray, peaks: FloatArray, loose: BoolArray, active: BoolArray) -> None:
    """Raise the variances `noise` (nodes, 3, h) to what each subfilter's own twin has shown.

    A `loose` error's σ is at least its peak. All share the swarm's peak, and the mean of the loose
    ones among the `active` robots, by which those shift an alignment.
    """
    for level in range(3):
        for h in range(1, HYPOTHESES):
            total = count = 0.0
            for n in range(len(peaks)):
                total += peaks[n, level, h] * (loose[n, level, h] & active[n, h])
                count += active[n, h]
            shared = max(peaks[-1, level, h], total / max(count, 1))
            for n in range(len(peaks)):
                own = peaks[n, level, h] / (1 if loose[n, level, h] else _PEAK_SIGMAS)
                noise[n, level, h] = max(noise[n, level, h], np.square(max(own, shared)))


def measure_levels(
    bank: Bank,
    noise: FloatArray,
    counting: BoolArray,
    covariances: FloatArray,
    params: IntegrityParams,
) -> FloatArray:
    """Return the levels (nodes, 3): the greatest |estimate − subfilter| + k σ, or else NaN.

    σ is the greater of the `noise` and the node's own. The `covariances` gain the variance that the
    least σ lacks to explain the farthest subfilter.
    """
    squares = square_distances(bank.subfilters, bank.estimate)
    factors = params.level_sigmas, float(params.explained_sigmas)
    return _bound_errors(squares, noise, counting, covariances, factors)


@compiled
def raise_peaks(
    peaks: FloatArray, before: FloatArray, now: FloatArray, noise: FloatArray, loose: BoolArray
) -> FloatArray:
    """Return the `peaks` (nodes, 3, h) after the twins' offsets have changed from `before`.

    A peak far above the `noise` is of an error that measurements have removed, unless that is
    `loose` or the swarm's. Drift moves a twin in small steps, so a sudden fall ends any peak.
    """
    raised = np.empty(peaks.shape)
    for n in range(len(peaks)):
        for level in range(3):
            for h in range(HYPOTHESES):
                peak, offset = peaks[n, level, h], now[n, level, h]
                is_sudden = before[n, level, h] - offset > max(peak / 4, _MAX_STEPS[level])
                is_usual = peak < _MAX_PEAK_SIGMAS * np.sqrt(noise[n, level, h])
                lasts = (is_usual or loose[n, level, h] or n == len(peaks) - 1) and not is_sudden
                raised[n, level, h] = max(offset, peak * lasts)
    return raised


@compiled
def measure_offsets(subfilters: FloatArray, twins: FloatArray, active: BoolArray) -> FloatArray:
    """Return the twins' offsets (nodes, 3, h). The frame gets the `active` nodes' mean."""
    offsets = np.zeros((len(active), 3, HYPOTHESES))
    for h in range(1, HYPOTHESES):
        count, xs, ys, zs, angles = 0, 0.0, 0.0, 0.0, 0.0
        for n in range(len(active)):
            x, y = twins[n, X, h] - subfilters[n, X, h], twins[n, Y, h] - subfilters[n, Y, h]
            z = twins[n, Z, h] - subfilters[n, Z, h]
            angle = wrap_angle(twins[n, HEADING, h] - subfilters[n, HEADING, h])
            if active[n, h]:
                count, xs, ys, zs, angles = count + 1, xs + x, ys + y, zs + z, angles + angle
            if n == len(active) - 1:
                share = 1 / max(count, 1)
                x, y, z, angle = xs * share, ys * share, zs * share, angles * share
            squares = square_offset(x, y, z, angle)
            for level in range(3):
                offsets[n, level, h] = np.sqrt(squares[level])
    return offsets


@compiled
def mark_loose(edges: Any, states: FloatArray, active: BoolArray, floor: int) -> BoolArray:
    """Mark the errors (nodes, 3, h) that the recent edges to `active` nodes hardly observe.

    A position and a heading need two such edges. A range informs a height by its squared slope.
    """
    degrees, slopes, totals = np.zeros(active.shape), np.zeros(active.shape), np.zeros(len(active))
    for n in range(len(edges)):
        i, j, is_recent = edges[n].ends[0], edges[n].ends[1], edges[n].age <= 1
        x, y = states[i, X, 0] - states[j, X, 0], states[i, Y, 0] - states[j, Y, 0]
        z = states[i, Z, 0] - states[j, Z, 0]
        slope = 1.0 if floor <= j <= floor + 1 else z * z / (x * x + y * y + z * z + 1e-9)
        for own, other in (i, j), (j, i):
            totals[own] += slope * is_recent
            for h in range(HYPOTHESES):
                degrees[own, h] += active[other, h] & is_recent & (j != floor)
                slopes[own, h] += slope * (active[other, h] & is_recent)
    loose = np.empty((len(active), 3, HYPOTHESES), np.bool_)
    for n in range(len(active)):
        for h in range(HYPOTHESES):
            loose[n, HORIZONTAL, h] = loose[n, ANGULAR, h] = degrees[n, h] < 2
            loose[n, VERTICAL, h] = slopes[n, h] <= _MIN_SHARE * totals[n]
    return loose


@compiled
def _bound_errors(
    squares: FloatArray, noise: FloatArray, counting: BoolArray, covariances: Any, factors: Any
) -> FloatArray:
    (multiples, explained), levels = factors, np.empty((len(squares), 3))
    for n in range(len(squares)):
        own = covariances[n]
        variances = own[X, X] + own[Y, Y], own[Z, Z], own[HEADING, HEADING]
        for level in range(3):
            bound, farthest, usual = -1.0, 0.0, np.inf
            for h in range(1, HYPOTHESES):
                if counting[n, h]:
                    square = squares[n, level, h]
                    variance = max(noise[n, level, h], variances[level])
                    bound = max(bound, np.sqrt(square) + multiples[level] * np.sqrt(variance))
                    farthest, usual = max(farthest, square), min(usual, variance)
            levels[n, level] = bound if bound >= 0 else np.nan
            missing = max(farthest / (explained * explained) - usual, 0.0)
            for axis in range(X if level == HORIZONTAL else level + 1, level + 2):
                own[axis, axis] += missing
    return levels
