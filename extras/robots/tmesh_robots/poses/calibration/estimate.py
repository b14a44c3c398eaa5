"""Turns the fit of a log's windows into a `Sensor` and a `Drift`."""

import dataclasses
import math
from collections.abc import Mapping, Sequence

import numpy as np
from scipy.linalg import null_space

from tmesh_robots.poses.calibration.graph import WindowGraph
from tmesh_robots.poses.calibration.likelihood import SIGNIFICANCE, Constants, NoiseFit, fit_noise
from tmesh_robots.poses.calibration.windows import TrackedWindow
from tmesh_robots.poses.maps.sightings import ALL_SENSOR_LIMITS, USUAL_BIAS, Sensor
from tmesh_robots.poses.trails.messages.drift import DRIFT_LIMITS, Drift
from tmesh_robots.poses.trails.recipe import RECIPE

#: The guess for each σ, unless the user states another.
_GUESSES = {
    "sensor.metres": 0.1,
    "sensor.range_share": 0.003,
    "sensor.across_metres": 0.05,
    "sensor.bearing_degrees": 0.6,
    "sensor.position_metres": 2.0,
    "sensor.bias_metres": 0.1,
    "sensor.height_metres": 0.1,
    "drift.metres": 0.05,
    "drift.degrees": 2.0,
    "drift.idle_metres": 0.002,
    "drift.scale": 0.03,
    "lasting": 0.025,  # the slow error of a pair's ranges, which becomes a part of sensor.metres
}

#: Each of these adds to another σ, which makes up for its error.
MINOR_TERMS = (
    *("sensor.range_share", "sensor.across_metres", "sensor.position_metres"),
    *("drift.idle_metres", "lasting"),
)

#: An uncertain σ is raised, but not beyond this many times its guess.
_MAX_MARGIN = 2

_MIN_MEASUREMENTS = 20

#: The σ of real radios' scale, where no anchors tell it better.
_RANGE_SCALE_SIGMA = 0.03


@dataclasses.dataclass(frozen=True)
class Calibration:
    """The arguments of a `Trail` that fit a log, rounded as they are printed."""

    sensor: Sensor
    drift: Drift
    step: float
    #: The factor by which each estimated σ is uncertain, by names such as ``drift.metres``.
    uncertainties: Mapping[str, float]
    odometry_scales: Mapping[int, float]  #: by agent; 1.1 if its distances are 10 % too long
    #: How large an error of the ranges' scale could hide in the log; infinite without anchors.
    hidden_scale: float
    unchecked: bool  #: whether so few edges exist that their slow errors pass for motion
    residuals: int  #: of measurements
    outliers: float  #: their share of those


def estimate_noise(
    windows: Sequence[TrackedWindow], sensor: Sensor, drift: Drift, step: float
) -> Calibration | None:
    """Refine the stated `sensor` and `drift`. Return None for too few measurements."""
    graph = WindowGraph(windows)
    if (residuals := int(graph.measured.sum())) < _MIN_MEASUREMENTS:
        return None
    stated = dict(_name_fields(sensor, drift).items() - _name_fields(Sensor(), Drift()).items())
    guesses = {name: stated.get(name) or usual for name, usual in _GUESSES.items()}
    anchored = any(window.value.anchored for window in windows)
    fit = fit_noise(graph, guesses, anchored)

    sigmas = dict(fit.sigmas)
    for name in sigmas.keys() - MINOR_TERMS:  # too little noise does more harm than too much
        raised = sigmas[name] * math.exp(2 * fit.spreads[name] ** 2)
        sigmas[name] = max(sigmas[name], min(raised, _MAX_MARGIN * guesses[name]))
    if (position := "sensor.position_metres") in sigmas:  # the fit found only the excess
        sigmas[position] = math.hypot(sigmas[position], sensor.position_metres)
    offset, (stretch, unknown, share) = 0.0, _split_scales(fit, anchored, bool(graph.biases))
    unproven = graph.unchecked / 2  # too few edges leave half of a removed scale or offset in doubt
    sigmas["drift.scale"] = math.hypot(unknown, unproven * stretch) / (1 + stretch)
    if graph.biases:
        # The tracker takes each range as independent, so an error counts once for each repeat.
        lasting = math.hypot(sigmas.pop("lasting"), _measure_pair_errors(graph, fit.offsets))
        repeated = lasting * math.sqrt(graph.count_repeats())
        sigmas["sensor.metres"] = math.hypot(sigmas["sensor.metres"], repeated)
        offset, bias = _split_constants(fit.offsets)
        doubt = min(unproven * abs(offset), USUAL_BIAS)
        # The tracker has no state for the ranges' scale, so that doubt counts as an offset.
        sigmas["sensor.bias_metres"] = math.hypot(bias, share * graph.measure_length(), doubt)
    if graph.unchecked:
        sigmas["sensor.metres"] = max(sigmas["sensor.metres"], guesses["sensor.metres"])

    fields = _name_fields(sensor, drift) | {name: _round_sigma(sigmas[name]) for name in sigmas}
    # A constant error of heights moves the map, and leaves no residual.
    fields["sensor.height_metres"] = max(fields["sensor.height_metres"], sensor.height_metres)
    # The trails have already removed the stated scales and offset.
    fields["sensor.range_scale"] = round(sensor.range_scale * (1 + fit.range_scale), 3)
    fields["sensor.range_offset"] = round(sensor.range_offset + sensor.range_scale * offset, 3)
    fields["drift.known_scale"] = round(drift.known_scale / (1 + stretch), 3)
    if "sensor.across_metres" not in sigmas and sensor.across_metres == sensor.metres:
        del fields["sensor.across_metres"]
    return Calibration(
        Sensor(**_select_fields(fields, "sensor", ALL_SENSOR_LIMITS)),
        Drift(**_select_fields(fields, "drift", DRIFT_LIMITS)),
        step,
        # The printed `drift.scale` is no estimate of a σ, but the uncertainty of the scales.
        {k: math.exp(fit.spreads[k]) for k in sigmas if k != "drift.scale"},
        dict(sorted(zip(graph.scales, drift.known_scale / (1 + fit.scales.values), strict=True))),
        SIGNIFICANCE * fit.range_scale_sigma if graph.biases else 0.0,
        graph.unchecked,
        residuals,
        fit.outliers,
    )


def _split_scales(fit: NoiseFit, anchored: bool, has_ranges: bool) -> tuple[float, float, float]:
    """Do `_split_constants` for the odometry. Also return the share by which ranges may then err.

    The odometry is measured by the ranges, so a small scale of it may really be theirs.
    """
    doubt = min(fit.range_scale_sigma, _RANGE_SCALE_SIGMA)
    stretch, unknown = _split_constants(fit.scales, doubt * bool(fit.range_scale))
    share = (abs(fit.range_scale) + abs(stretch)) * has_ranges
    if anchored or share > RECIPE.max_range_scale:
        share = min(share, SIGNIFICANCE * doubt * anchored)
    return stretch, math.hypot(unknown, min(doubt, share)), share


def _split_constants(constants: Constants, doubt: float = 0) -> tuple[float, float]:
    """Return the part that the trails remove, and the σ of the rest, which the tracker fits."""
    if abs(constants.mean) > SIGNIFICANCE * math.hypot(constants.mean_sigma, doubt):
        return constants.mean, constants.scatter
    return 0.0, math.hypot(constants.mean, constants.scatter)


def _measure_pair_errors(graph: WindowGraph, offsets: Constants) -> float:
    """Return the σ of the pairs' offsets beyond a bias for each radio, which the tracker fits."""
    radios = dict.fromkeys(radio for pair in graph.biases for radio in pair)
    design = np.array([[radio in pair for radio in radios] for pair in graph.biases], float)
    gains = np.sqrt(offsets.weights)
    unexplained = null_space((gains[:, None] * design).T).T * gains
    squares = np.square(unexplained @ offsets.values).sum()
    squares -= np.trace(unexplained @ offsets.covariance @ unexplained.T)  # the fit's own errors
    return math.sqrt(max(squares, 0) / max(np.square(unexplained).sum(), 1))


def _name_fields(sensor: Sensor, drift: Drift) -> dict[str, float]:
    """Return the fields of both that have a value, by names such as ``drift.metres``."""
    return {
        f"{prefix}.{name}": value
        for prefix, record in (("sensor", sensor), ("drift", drift))
        for name, value in vars(record).items()
        if value is not None
    }


def _select_fields(
    fields: Mapping[str, float], prefix: str, limits: Mapping[str, tuple[float, float]]
) -> dict[str, float]:
    return {
        name: min(max(fields[key], least), most)
        for name, (least, most) in limits.items()
        if (key := f"{prefix}.{name}") in fields
    }


def _round_sigma(sigma: float) -> float:
    return round(float(f"{sigma:.2g}"), 4)
