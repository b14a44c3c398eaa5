"""Protection levels by *solution separation*: the subfilters' disagreement bounds each error.

One subfilter silences all liars, and errs only by noise, which its twin samples. So a pose errs by
at most its distance from that subfilter, plus that noise. Nobody knows which subfilter it is, so a
level covers each one that the measurements do not refute.

The three *levels* are horizontal, vertical and heading. Hypothesis 0 is no subfilter.

The noise also grows for a subfilter in which the robot has fewer neighbours. An error gives only
one sample if the whole swarm shares it, or if its robot has under two active neighbours. The twin's
fading *peak* then counts.

If a subfilter lies over `explained_sigmas` from the estimate, the published σ grows to that σ plus
a third of the distance. The covariances thus stay nearly true under most attacks.
"""

import numpy as np

from tmesh.core.isa.relax import HEADING, HYPOTHESES, X, Y, Z
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.trails.graph.poses import square_distances, square_offset, wrap_angle
from tmesh.fusion.trails.messages.checkpoint import SUBFILTERS
from tmesh.support.compiled import compiled

_HORIZONTAL, _VERTICAL = range(2)


@compiled
def measure_levels(
    estimate: FloatArray,
    subfilters: FloatArray,
    twins: FloatArray,
    peaks: FloatArray,
    active: BoolArray,
    loose: BoolArray,
    counting: BoolArray,
    degrees: IntArray,
    misfit: float,
    multiples: tuple[float, float, float],
    explained: float,
    covariances: FloatArray,
) -> FloatArray:
    """Return the levels (nodes, 3). The three steps below explain the operands."""
    raise_peaks(peaks, subfilters, twins, active, loose)
    noise = measure_noise(subfilters, twins, active, degrees)
    squares = square_distances(subfilters, estimate)
    return bound_errors(squares, noise, peaks, counting, misfit, multiples, explained, covariances)


@compiled
def raise_peaks(
    peaks: FloatArray,
    subfilters: FloatArray,
    twins: FloatArray,
    active: BoolArray,
    loose: BoolArray,
) -> None:
    """Raise `peaks` (nodes, 3, h) to the offsets of the twins, for errors that no others sample.

    Such are the errors of the `loose` nodes (nodes, h), and the error that all `active` robots
    share, which is the last node's. One sample may be small by chance, but its peak is not.
    """
    for h in range(1, HYPOTHESES):
        count, xs, ys, zs, angles = 0, 0.0, 0.0, 0.0, 0.0
        for n in range(len(peaks)):
            x, y = twins[n, X, h] - subfilters[n, X, h], twins[n, Y, h] - subfilters[n, Y, h]
            z = twins[n, Z, h] - subfilters[n, Z, h]
            angle = wrap_angle(twins[n, HEADING, h] - subfilters[n, HEADING, h])
            if active[n, h]:
                count, xs, ys, zs, angles = count + 1, xs + x, ys + y, zs + z, angles + angle
            if n == len(peaks) - 1:
                share = 1 / max(count, 1)
                x, y, z, angle = xs * share, ys * share, zs * share, angles * share
            squares, counts = square_offset(x, y, z, angle), loose[n, h] or n == len(peaks) - 1
            for level in range(3):
                peaks[n, level, h] = (
                    max(np.sqrt(squares[level]), peaks[n, level, h]) if counts else 0
                )


@compiled
def measure_noise(
    subfilters: FloatArray, twins: FloatArray, active: BoolArray, degrees: IntArray
) -> FloatArray:
    """Return the mean square (nodes, 3, h) of each subfilter's error, if that one is clean.

    It is a node's spread over all twins. But liars can make all subfilters seem precise that trust
    them. So it grows as far as a subfilter's own twin strays at its `active` (nodes, h) robots, or
    as the node's `degrees` there fall short of those in the others.
    """
    strays = square_distances(twins, subfilters)
    spreads, factors = np.zeros((len(strays), 3)), np.zeros((3, HYPOTHESES))
    counts, noise = np.zeros(HYPOTHESES), np.zeros(strays.shape)
    for n in range(len(strays)):
        for level in range(3):
            total = 0.0
            for h in range(1, HYPOTHESES):
                total += strays[n, level, h]
            spread = spreads[n, level] = total / SUBFILTERS + 1e-12
            for h in range(1, HYPOTHESES):
                factors[level, h] += strays[n, level, h] / spread * active[n, h]
        for h in range(1, HYPOTHESES):
            counts[h] += active[n, h]
    for n in range(len(strays)):
        total = 0.0
        for h in range(1, HYPOTHESES):
            total += 1 / (degrees[n, h] + 2)
        for h in range(1, HYPOTHESES):
            least, share = max(SUBFILTERS / (total * (degrees[n, h] + 2)), 1), 1 / max(counts[h], 1)
            for level in range(3):
                factor = factors[_VERTICAL if level == _VERTICAL else _HORIZONTAL, h] * share
                noise[n, level, h] = spreads[n, level] * max(factor, least)
    return noise


@compiled
def bound_errors(
    squares: FloatArray,
    noise: FloatArray,
    peaks: FloatArray,
    counting: BoolArray,
    misfit: float,
    multiples: tuple[float, float, float],
    explained: float,
    covariances: FloatArray,
) -> FloatArray:
    """Return the levels (nodes, 3): the greatest |estimate − subfilter| + k σ, or else NaN.

    `squares` (nodes, 3, h) has the subfilters' squared distances, and `multiples` has k. σ is the
    greatest that `noise`, the node's peaks, the last node's, and its covariance give. A subfilter
    beyond the `explained` number of σ widens the `covariances` in place.
    """
    levels = np.empty((len(squares), 3))
    for n in range(len(squares)):
        own = covariances[n]
        least = own[X, X] + own[Y, Y], own[Z, Z], own[HEADING, HEADING]
        for level in range(3):
            bound, width = -1.0, 0.0
            for h in range(1, HYPOTHESES):
                if counting[n, h]:
                    distance = np.sqrt(squares[n, level, h])
                    peak = max(peaks[n, level, h], peaks[-1, level, h])
                    sigma = np.sqrt(
                        max(max(noise[n, level, h], peak * peak) * misfit, least[level])
                    )
                    bound = max(bound, distance + multiples[level] * sigma)
                    width = max(width, (distance / 3 + sigma) * (distance > explained * sigma))
            levels[n, level] = bound if bound >= 0 else np.nan
            for axis in range(X if level == _HORIZONTAL else level + 1, level + 2):
                own[axis, axis] = max(own[axis, axis], width * width)
    return levels
