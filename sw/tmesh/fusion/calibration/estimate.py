"""Turns the fit of a log's windows into a `Sensor` and a `Drift`."""

import dataclasses
import math
from collections.abc import Mapping, Sequence

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.fusion.calibration.graph import RANGE_OFFSET, RANGE_SCALE, NoiseSource, WindowGraph
from tmesh.fusion.calibration.likelihood import NORMAL_MEDIAN, fit_noise
from tmesh.fusion.calibration.windows import TrackedWindow
from tmesh.fusion.maps.sightings import ALL_SENSOR_LIMITS, Sensor
from tmesh.fusion.trails.messages.drift import DRIFT_LIMITS, Drift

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
}

#: Each of these adds to another σ, which makes up for its error.
MINOR_TERMS = ("sensor.range_share", "sensor.across_metres", "drift.idle_metres")

#: An uncertain σ is raised, but not beyond this many times its guess.
_MAX_MARGIN = 2

#: With fewer pairs of radios, nothing tells a common offset from their biases.
MIN_PAIRS = 3

_MIN_MEASUREMENTS = 20


@dataclasses.dataclass(frozen=True)
class Calibration:
    """The arguments of a `Trail` that fit a log, rounded as they are printed."""

    sensor: Sensor
    drift: Drift
    step: float
    #: The factor by which each estimated σ is uncertain, by names such as ``drift.metres``.
    uncertainties: Mapping[str, float]
    odometry_scales: Mapping[int, float]  #: by agent; 1.1 if its distances are 10 % too long
    anchored: bool  #: whether anchors or positions give the ranges a length to compare with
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
    has_pairs = len(graph.biases) >= MIN_PAIRS
    fit = fit_noise(graph, guesses, [RANGE_OFFSET] * has_pairs + [RANGE_SCALE] * anchored)

    sigmas = dict(fit.sigmas)
    for name in sigmas.keys() - MINOR_TERMS:  # too little noise does more harm than too much
        raised = sigmas[name] * math.exp(2 * fit.spreads[name] ** 2)
        sigmas[name] = max(sigmas[name], min(raised, _MAX_MARGIN * guesses[name]))
    if graph.biases:
        unexplained = _measure_pair_errors(graph, fit.unknowns)
        sigmas["sensor.metres"] = math.hypot(sigmas["sensor.metres"], unexplained)
    sources = graph.factors["source"]
    unchecked = (
        not has_pairs and NoiseSource.ALONG not in sources and NoiseSource.POSITION not in sources
    )
    if unchecked and graph.biases:
        sigmas["sensor.metres"] = max(sigmas["sensor.metres"], guesses["sensor.metres"])
    scales = 1 / (1 + fit.unknowns[list(graph.scales.values())])
    scatter = math.sqrt(scales.var() + np.square(fit.scale_sigmas).mean())
    common = scales.mean() if abs(scales.mean() - 1) > 2 * scatter else 1.0
    sigmas["drift.scale"] = math.hypot(scatter, scales.mean() - common)

    fields = _name_fields(sensor, drift) | {name: _round_sigma(sigmas[name]) for name in sigmas}
    # A constant error of heights or positions moves the map, and leaves no residual.
    height, position = "sensor.height_metres", "sensor.position_metres"
    fields[height] = max(fields[height], sensor.height_metres)
    fields[position] = max(fields[position], stated.get(position, 0))
    # The trails have already removed the stated scales and offset.
    scale, offset = fit.unknowns[[RANGE_SCALE, RANGE_OFFSET]].tolist()
    fields["sensor.range_scale"] = round(sensor.range_scale * (1 + scale), 3)
    fields["sensor.range_offset"] = round(sensor.range_offset + sensor.range_scale * offset, 3)
    fields["drift.known_scale"] = round(drift.known_scale * common, 3)
    if "sensor.across_metres" not in sigmas and sensor.across_metres == sensor.metres:
        del fields["sensor.across_metres"]
    return Calibration(
        Sensor(**_select_fields(fields, "sensor", ALL_SENSOR_LIMITS)),
        Drift(**_select_fields(fields, "drift", DRIFT_LIMITS)),
        step,
        # The printed `drift.scale` is no estimate of a σ, but the uncertainty of the scales.
        {name: math.exp(fit.spreads[name]) for name in fit.sigmas if name != "drift.scale"},
        dict(sorted(zip(graph.scales, drift.known_scale * scales, strict=True))),
        anchored,
        unchecked,
        residuals,
        fit.outliers,
    )


def _measure_pair_errors(graph: WindowGraph, unknowns: FloatArray) -> float:
    """Return the σ of the pairs' offsets beyond a bias for each radio, which the tracker fits."""
    radios = dict.fromkeys(radio for pair in graph.biases for radio in pair)
    design = np.array([[radio in pair for radio in radios] for pair in graph.biases], float)
    offsets, gains = unknowns[list(graph.biases.values())], np.ones(len(design))
    for _ in range(5):  # Cauchy weights keep an NLOS edge from spreading its error
        errors = offsets - design @ np.linalg.lstsq(gains[:, None] * design, gains * offsets)[0]
        sigma = float(np.median(abs(errors))) / NORMAL_MEDIAN
        gains = 1 / np.hypot(1, errors / (2 * sigma + 1e-9))
    return sigma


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
