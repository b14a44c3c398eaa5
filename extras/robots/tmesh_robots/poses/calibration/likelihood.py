"""Finds the noise that explains the residuals of a factor graph best.

A fit absorbs a part of each error, so its residuals understate the noise. The restricted maximum
likelihood (REML) allows for that, because it integrates over the poses. At its peak, each source's
squared residuals add up to their *redundancies*: the shares of their variances that a fit leaves.
Gauss-Newton steps for the poses alternate with Newton steps for the logarithm of each σ.
"""

import math
from collections.abc import Mapping
from typing import NamedTuple

import numpy as np
from scipy import sparse
from scipy.sparse.linalg import splu

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh_robots.poses.calibration.graph import RANGE_SCALE, NoiseSource, WindowGraph
from tmesh_robots.poses.trails.graph.window import DEGREE, METRES_PER_RADIAN

#: Before the log is seen, each σ may differ from its guess by a factor of about e to this power.
_PRIOR_SPREAD = 1.5

#: In an unchecked graph, drift and lasting errors fit alike. The latter then stay near their guess.
_UNCHECKED_SPREAD = 0.25

#: A residual of this many robust σ has half of its weight.
_OUTLIER_SIGMAS = 4.0

#: The errors of the sensors, of which many can be outliers.
_SENSED = (*range(NoiseSource.SHIFT), NoiseSource.LASTING)

#: The median size of a normal error, in σ.
_NORMAL_MEDIAN = 0.6745

#: A scale or an offset counts if it exceeds this many of its own σ.
SIGNIFICANCE = 2.5

#: The σ by which an antenna's pattern or a survey displaces a radio, in metres.
_DISPLACEMENT = 0.07

#: A lasting error rarely has the shape that does most harm, so that case counts as this many σ.
_WORST_CASE_SIGMAS = 4

#: This many random vectors estimate the redundancies.
_PROBES = 24

#: This weight holds the unknowns that nothing observes, such as the frame of a window.
_DAMPING = 1e-2

_MAX_ITERATIONS, _TOLERANCE = 20, 0.02


class Constants(NamedTuple):
    """Unknowns of one sort, such as the odometries' scales."""

    values: FloatArray
    covariance: FloatArray  #: of `values`, without the errors that recur
    weights: FloatArray  #: an outlier's is near zero
    mean: float
    mean_sigma: float
    scatter: float  #: the rms distance of the true values from `mean`


class NoiseFit(NamedTuple):
    """The outcome of `fit_noise`."""

    sigmas: dict[str, float]  #: by name; only those on which any residual depends
    spreads: dict[str, float]  #: the standard deviation of the logarithm of each
    range_scale: float  #: 0.07 if the ranges are 7 % too long; zero unless significant
    range_scale_sigma: float  #: infinite if nothing gives the ranges a length to compare with
    offsets: Constants  #: in the order of `WindowGraph.biases`
    scales: Constants  #: in the order of `WindowGraph.scales`
    outliers: float  #: their share of the measurements


def fit_noise(graph: WindowGraph, guess: Mapping[str, float], anchored: bool) -> NoiseFit:
    """Estimate each σ that `guess` names, and the constants. Only if `anchored` do ranges scale."""
    free = graph.free.copy()
    free[RANGE_SCALE] = anchored and bool(graph.biases)
    peak = _maximise_likelihood(graph, guess, guess, graph.start, free)
    sigma = math.inf
    if free[RANGE_SCALE]:
        sigma = _find_deviation(graph, guess, peak, np.eye(1, len(free), RANGE_SCALE)[0])
        # The tracker cannot refine this scale, so one that is barely significant counts in part.
        doubt = (SIGNIFICANCE * sigma) ** 4
        peak.unknowns[RANGE_SCALE] *= 1 - doubt / max(peak.unknowns[RANGE_SCALE] ** 4, doubt)
        free[RANGE_SCALE] = False  # the other constants must suit the scale that the trails get
        peak = _maximise_likelihood(graph, guess, peak.sigmas, peak.unknowns, free)
    offsets, scales = (
        _summarise_constants(graph, guess, peak, source)
        for source in (NoiseSource.BIAS, NoiseSource.SCALE)
    )
    outliers = float(np.mean(peak.weights[graph.measured] < 0.5))
    range_scale = float(peak.unknowns[RANGE_SCALE])
    return NoiseFit(peak.sigmas, peak.spreads, range_scale, sigma, offsets, scales, outliers)


class _NormalEquations:
    """The factorised least-squares problem of one iteration. Its residuals count in σ."""

    def __init__(self, jacobian: sparse.csr_array, gains: FloatArray, free: BoolArray) -> None:
        self._gains = gains
        self._matrix = sparse.diags_array(gains) @ jacobian @ sparse.diags_array(free * 1.0)
        normal = self._matrix.T @ self._matrix + _DAMPING * sparse.eye_array(len(free))
        self._factors = splu(normal.tocsc(), "MMD_AT_PLUS_A", 0, options={"SymmetricMode": True})

    def solve(self, errors: FloatArray) -> FloatArray:
        """Return the change of the unknowns that explains `errors` best."""
        return np.asarray(self._factors.solve(self._matrix.T @ errors))

    def project(self, errors: FloatArray) -> FloatArray:
        """Return the part of `errors` that no change of the unknowns explains."""
        return np.asarray(errors - self._matrix @ self.solve(errors))

    def find_covariance(self, sums: FloatArray) -> FloatArray:
        """Return the covariance of weighted sums of the unknowns, one for each column of `sums`."""
        return np.asarray(sums.T @ self._factors.solve(sums))

    def find_influences(self, shares: FloatArray) -> FloatArray:
        """Return how far an error of one in each factor moves a weighted sum of the unknowns."""
        return np.asarray(self._gains * (self._matrix @ self._factors.solve(shares)))


class _Peak(NamedTuple):
    """The maximum of the likelihood."""

    sigmas: dict[str, float]
    spreads: dict[str, float]
    unknowns: FloatArray
    weights: FloatArray  #: of the factors; an outlier's is near zero
    system: _NormalEquations


def _summarise_constants(
    graph: WindowGraph, guess: Mapping[str, float], peak: _Peak, source: NoiseSource
) -> Constants:
    priors = graph.factors["source"] == source
    indices, weights = graph.factors["terms"][priors, 0], peak.weights[priors] + 1e-9
    units = np.equal.outer(range(len(peak.unknowns)), indices) * 1.0
    values, shares = peak.unknowns[indices], weights / weights.sum()
    mean, sigma = float(shares @ values), _find_deviation(graph, guess, peak, units @ shares)
    covariance = peak.system.find_covariance(units)
    variance = shares @ (np.square(values - mean) + covariance.diagonal() - covariance @ shares)
    return Constants(values, covariance, weights, mean, sigma, math.sqrt(variance + sigma**2))


def _find_deviation(
    graph: WindowGraph, guess: Mapping[str, float], peak: _Peak, shares: FloatArray
) -> float:
    """Return the σ of a weighted sum of the unknowns.

    An error that recurs with the place or the direction can mimic a scale, however long the log is.
    Two such errors count once: each radio's displacement, which may leave no residual, and each
    edge's lasting error in the shape that moves the sum most.
    """
    measured = graph.measured
    factors, influences = graph.factors[measured], peak.system.find_influences(shares)[measured]
    nodes, sources = factors["nodes"], factors["source"]
    displaced = [
        _DISPLACEMENT * np.bincount(nodes.ravel(), np.outer(influences * axis, [1, -1]).ravel())
        for axis in graph.find_directions(peak.unknowns)[measured].T
    ]
    edges = np.unique(np.column_stack([sources, nodes]), axis=0, return_inverse=True)[1]
    lasting = np.select(
        [sources == NoiseSource.RANGE, sources == NoiseSource.POSITION],
        [peak.sigmas.get("lasting", 0), guess["sensor.position_metres"]],
    )
    worst = np.bincount(edges) @ np.bincount(edges, np.square(lasting * influences))
    variance = peak.system.find_covariance(shares) + np.square(displaced).sum()
    return math.sqrt(variance + worst / _WORST_CASE_SIGMAS**2)


def _maximise_likelihood(
    graph: WindowGraph,
    guess: Mapping[str, float],
    start: Mapping[str, float],
    unknowns: FloatArray,
    free: BoolArray,
) -> _Peak:
    sources, sigmas = graph.factors["source"], {**guess, **start}
    probes = np.random.default_rng(0).choice(np.array([-1.0, 1.0]), (len(sources), _PROBES))
    is_held = [graph.unchecked and name == "lasting" for name in sigmas]
    priors = np.where(is_held, _UNCHECKED_SPREAD, _PRIOR_SPREAD) ** -2
    weights = redundancies = np.ones(len(sources))
    residuals, jacobian = graph.linearise(unknowns)
    for _ in range(_MAX_ITERATIONS):
        # With the measured distance, a range that is too long would excuse itself.
        metres = abs(graph.factors["metres"] + residuals * (sources == NoiseSource.RANGE))
        variances = _compute_variances(graph, metres, sigmas)
        expected = np.sqrt(variances * np.where(np.isin(sources, _SENSED), redundancies, 1))
        weights = _weigh_residuals(abs(residuals) / expected, sources, weights)
        gains = np.sqrt(weights / variances)
        system, errors = _NormalEquations(jacobian, gains, free), gains * residuals
        change = system.solve(errors)
        for share in 0.5 ** np.arange(8):
            residuals, jacobian = graph.linearise(unknowns - share * change)
            if np.linalg.norm(gains * residuals) <= np.linalg.norm(errors):
                break
        unknowns, errors = unknowns - share * change, system.project(errors)
        redundancies = np.square(system.project(probes)).mean(axis=1).clip(1e-9)

        # How the logarithm of each residual's σ changes with that of each parameter.
        nudged = [
            _compute_variances(graph, metres, sigmas | {k: 1.001 * sigmas[k]}) for k in sigmas
        ]
        slopes = np.log(nudged / variances).T / (2 * math.log(1.001))
        offsets = np.log([sigmas[name] / guess[name] for name in sigmas])
        score = (errors**2 - weights * redundancies) @ slopes
        effects = system.project(slopes * errors[:, None])
        # This is the average of the observed and the expected information.
        information = 2 * effects.T @ effects + np.diag(priors)
        information += np.diag(2 * abs(score))  # the curvature of a σ that the others drown out
        steps = np.linalg.solve(information, score - offsets * priors)
        sigmas = {k: sigmas[k] * math.exp(step) for k, step in zip(sigmas, steps, strict=True)}
        if abs(steps).max() < _TOLERANCE:
            break
    spreads = dict(zip(sigmas, np.sqrt(np.linalg.inv(information).diagonal()), strict=True))
    used = {name: sigmas[name] for name, slope in zip(sigmas, slopes.T, strict=True) if slope.any()}
    return _Peak(used, spreads, unknowns, weights, system)


def _compute_variances(
    graph: WindowGraph, metres: FloatArray, sigmas: Mapping[str, float]
) -> FloatArray:
    """Return each residual's variance, as `Sensor` and `Drift` define it."""
    factors = graph.factors
    radians, seconds = factors["radians"], factors["seconds"]
    along = sigmas["sensor.metres"] + sigmas["sensor.range_share"] * metres
    across = sigmas["sensor.across_metres"] + sigmas["sensor.bearing_degrees"] * DEGREE * metres
    shift = sigmas["drift.metres"] ** 2 * metres + sigmas["drift.idle_metres"] ** 2 * seconds
    turn = (sigmas["drift.degrees"] * DEGREE) ** 2 * (radians + metres / METRES_PER_RADIAN)
    variances = {
        NoiseSource.RANGE: along**2,
        NoiseSource.ALONG: along**2,
        NoiseSource.ACROSS: across**2,
        NoiseSource.HEIGHT: sigmas["sensor.height_metres"] ** 2,
        NoiseSource.POSITION: sigmas["sensor.position_metres"] ** 2,
        NoiseSource.SHIFT: shift,
        NoiseSource.TURN: turn,
        NoiseSource.LASTING: sigmas["lasting"] ** 2,
        NoiseSource.BIAS: sigmas["sensor.bias_metres"] ** 2,
        NoiseSource.SCALE: sigmas["drift.scale"] ** 2,
        NoiseSource.FIXED: 0,
    }
    chosen = np.choose(factors["source"], [variances[source] for source in NoiseSource])
    return np.asarray(factors["variance"] + chosen)


def _weigh_residuals(sizes: FloatArray, sources: IntArray, weights: FloatArray) -> FloatArray:
    """Return new `weights`, which fade out the outliers among residuals that are given in σ.

    The median of a sensor's inliers sets its limit, since outliers inflate the first estimates.
    """
    limits = np.where(sources >= NoiseSource.SCALE, np.inf, _OUTLIER_SIGMAS)
    for source in np.intersect1d(sources, _SENSED):
        own = sources == source
        median = np.quantile(sizes[own], 0.5, weights=weights[own], method="inverted_cdf")
        limits[own] *= max(median / _NORMAL_MEDIAN, 0.5)
    return np.asarray(1 / (1 + (sizes / limits) ** 8))
