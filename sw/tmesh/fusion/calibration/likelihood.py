"""Finds the noise that explains the residuals of a factor graph best.

A fit absorbs a part of each error, so its residuals understate the noise. The restricted maximum
likelihood (REML) allows for that, because it integrates over the poses. At its peak, each source's
squared residuals add up to their *redundancies*: the shares of their variances that a fit leaves.
Gauss-Newton steps for the poses alternate with Newton steps for the logarithm of each σ.
"""

import math
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np
from scipy import sparse
from scipy.sparse.linalg import splu

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.calibration.graph import NoiseSource, WindowGraph
from tmesh.fusion.trails.graph.window import DEGREE, METRES_PER_RADIAN

#: Before the log is seen, each σ may differ from its guess by a factor of about e to this power.
_PRIOR_SPREAD = 1.5

#: A residual of this many robust σ has half of its weight.
_OUTLIER_SIGMAS = 4.0

#: The median size of a normal error, in σ.
NORMAL_MEDIAN = 0.6745

#: A scale or an offset of the ranges counts if it exceeds this many of its own σ.
_SIGNIFICANCE = 3.0

#: This many random vectors estimate the redundancies.
_PROBES = 24

#: This weight holds the unknowns that nothing observes, such as the frame of a window.
_DAMPING = 1e-2

_MAX_ITERATIONS, _TOLERANCE = 20, 0.02


class NoiseFit(NamedTuple):
    """The outcome of `fit_noise`."""

    sigmas: dict[str, float]  #: by name; only those on which any residual depends
    spreads: dict[str, float]  #: the standard deviation of the logarithm of each
    unknowns: FloatArray
    scale_sigmas: list[float]  #: of each unknown in `WindowGraph.scales`
    outliers: float  #: their share of the measurements


def fit_noise(graph: WindowGraph, guess: Mapping[str, float], optional: Sequence[int]) -> NoiseFit:
    """Estimate each σ that `guess` names, and the unknowns.

    `optional` lists `RANGE_SCALE`, `RANGE_OFFSET`, or both. Each stays zero unless significant.
    """
    fit = NoiseFit(dict(guess), {}, graph.start.copy(), [], 0.0)
    free, optional = graph.free.copy(), list(optional)
    free[optional] = True
    while True:
        fit, system = _maximise_likelihood(graph, guess, fit, free)
        ratios = {n: abs(fit.unknowns[n]) / system.find_deviation(n) for n in optional if free[n]}
        if min(ratios.values(), default=math.inf) >= _SIGNIFICANCE:
            return fit
        weakest = min(ratios, key=ratios.__getitem__)
        fit.unknowns[weakest] = free[weakest] = 0


class _NormalEquations:
    """The factorised least-squares problem of one iteration. Its residuals count in σ."""

    def __init__(self, jacobian: sparse.csr_array, gains: FloatArray, free: BoolArray) -> None:
        self._matrix = sparse.diags_array(gains) @ jacobian @ sparse.diags_array(free * 1.0)
        normal = self._matrix.T @ self._matrix + _DAMPING * sparse.eye_array(len(free))
        self._factors = splu(normal.tocsc(), "MMD_AT_PLUS_A", 0, options={"SymmetricMode": True})

    def solve(self, errors: FloatArray) -> FloatArray:
        """Return the change of the unknowns that explains `errors` best."""
        return np.asarray(self._factors.solve(self._matrix.T @ errors))

    def project(self, errors: FloatArray) -> FloatArray:
        """Return the part of `errors` that no change of the unknowns explains."""
        return np.asarray(errors - self._matrix @ self.solve(errors))

    def find_deviation(self, unknown: int) -> float:
        """Return the standard deviation of one unknown."""
        return math.sqrt(self._factors.solve(np.eye(1, self._matrix.shape[1], unknown)[0])[unknown])


def _maximise_likelihood(
    graph: WindowGraph, guess: Mapping[str, float], start: NoiseFit, free: BoolArray
) -> tuple[NoiseFit, _NormalEquations]:
    sources, unknowns, sigmas = graph.factors["source"], start.unknowns, {**guess, **start.sigmas}
    probes = np.random.default_rng(0).choice([-1.0, 1.0], (len(sources), _PROBES))
    weights = redundancies = np.ones(len(sources))
    residuals, jacobian = graph.linearise(unknowns)
    for _ in range(_MAX_ITERATIONS):
        # With the measured distance, a range that is too long would excuse itself.
        metres = abs(graph.factors["metres"] + residuals * (sources == NoiseSource.RANGE))
        variances = _compute_variances(graph, metres, sigmas)
        expected = np.sqrt(variances * np.where(graph.measured, redundancies, 1))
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
        information = 2 * effects.T @ effects + np.eye(len(sigmas)) / _PRIOR_SPREAD**2
        information += np.diag(2 * abs(score))  # the curvature of a σ that the others drown out
        steps = np.linalg.solve(information, score - offsets / _PRIOR_SPREAD**2)
        sigmas = {k: sigmas[k] * math.exp(step) for k, step in zip(sigmas, steps, strict=True)}
        if abs(steps).max() < _TOLERANCE:
            break
    spreads = dict(zip(sigmas, np.sqrt(np.linalg.inv(information).diagonal()), strict=True))
    used = {name: sigmas[name] for name, slope in zip(sigmas, slopes.T, strict=True) if slope.any()}
    outliers = float(np.mean(weights[graph.measured] < 0.5))
    scale_sigmas = [system.find_deviation(index) for index in graph.scales.values()]
    return NoiseFit(used, spreads, unknowns, scale_sigmas, outliers), system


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
        NoiseSource.BIAS: sigmas["sensor.bias_metres"] ** 2,
        NoiseSource.SCALE: sigmas["drift.scale"] ** 2,
    }
    chosen = np.choose(factors["source"], [variances[source] for source in NoiseSource])
    return np.asarray(factors["variance"] + chosen)


def _weigh_residuals(sizes: FloatArray, sources: IntArray, weights: FloatArray) -> FloatArray:
    """Return new `weights`, which fade out the outliers among residuals that are given in σ.

    The median of a sensor's inliers sets its limit, since outliers inflate the first estimates.
    """
    limits = np.where(sources == NoiseSource.SCALE, np.inf, _OUTLIER_SIGMAS)
    for source in np.unique(sources[sources < NoiseSource.SHIFT]):
        own = sources == source
        median = np.quantile(sizes[own], 0.5, weights=weights[own], method="inverted_cdf")
        limits[own] *= max(median / NORMAL_MEDIAN, 0.5)
    return np.asarray(1 / (1 + (sizes / limits) ** 8))
