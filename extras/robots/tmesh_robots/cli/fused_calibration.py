"""The report of `tmesh fuse --calibrate`: options, Python, and what the log cannot tell."""

import math

from tmesh.cli.report.fused_records import Record
from tmesh.cli.report.fused_summary import MAX_ROWS
from tmesh.formats import TrailLog
from tmesh.fusion import Drift, Sensor
from tmesh.support.text import escape_controls
from tmesh_robots.poses.calibration.estimate import MINOR_TERMS, Calibration

#: A σ is called vague if it is uncertain by more than this factor.
_VAGUE_FACTOR = 1.5

#: So is the ranges' scale, if an error of this size could hide in it.
_VAGUE_SCALE = 0.02


def describe_calibration(calibration: Calibration, log: TrailLog) -> Record:
    """Convert a calibration to a JSON record. extras/robots/docs/logs.md has the keys."""
    sensor, drift, step = calibration.sensor, calibration.drift, calibration.step
    noise = _list_fields(sensor, Sensor(across_metres=sensor.metres))
    slip = _list_fields(drift, Drift())
    options = f"--sensor {','.join(noise)} --drift {','.join(slip)} --step {step:g}"
    python = (
        f"tmesh.Sensor({', '.join(noise)}), drift=tmesh.Drift({', '.join(slip)}), step={step:g}"
    )
    if log.flat and not log.may_be_flat:  # stating a guessed plane would narrow its levels
        options, python = f"{options} --flat", f"{python}, flat=True"
    if any(log.antenna):
        options += f" --antenna {','.join(map(str, log.antenna))}"
        python += f", antenna={tuple(log.antenna)}"
    return {
        "options": options,
        "python": f"trail = tmesh.Trail({python})",
        "sensor": vars(sensor),
        "drift": vars(drift),
        "step": step,
        "uncertainties": calibration.uncertainties,
        "odometry_scales": {log.names[n]: s for n, s in calibration.odometry_scales.items()},
        "residuals": calibration.residuals,
        "outliers": calibration.outliers,
        "limits": _list_limits(calibration, log.flat),
    }


def format_calibration(record: Record) -> str:
    """Format the `record` of a calibration for the terminal."""
    scales = [f"{name} {scale:.2f}" for name, scale in record["odometry_scales"].items()]
    percent = round(100 * record["outliers"])
    lines = [
        f"Calibrated from {record['residuals']:,} residuals, with {percent} % of outliers.",
        "Options for `tmesh fuse` and `tmesh ros`:",
        f"  {record['options']}",
        "In Python:",
        f"  {record['python']}",
        f"Odometry scales: {', '.join(scales[:MAX_ROWS])}{', …' * bool(scales[MAX_ROWS:])}",
        *record["limits"],
    ]
    return "".join(f"{escape_controls(line)}\n" for line in lines)


def _list_fields(record: Sensor | Drift, usual: Sensor | Drift) -> list[str]:
    return [
        f"{name}={value:.15g}"
        for name, value in vars(record).items()
        if name in ("metres", "bias_metres") or value != getattr(usual, name)
    ]


def _list_limits(calibration: Calibration, flat: bool) -> list[str]:
    factors, limits = calibration.uncertainties, []
    if vague := [k for k in factors if factors[k] > _VAGUE_FACTOR and k not in MINOR_TERMS]:
        limits.append(
            f"these within a factor of {_VAGUE_FACTOR}, so they are cautious guesses: "
            + ", ".join(vague)
        )
    if math.isinf(calibration.hidden_scale):
        limits.append("the ranges' scale without anchors or positions, so it counts as right")
    elif calibration.hidden_scale > _VAGUE_SCALE:
        limits.append(f"the ranges' scale within {100 * calibration.hidden_scale:.0f} %")
    if calibration.unchecked:
        limits.append(
            "slow errors of so few ranges from motion, so the sensor's metres is at least 0.1, "
            "or as stated"
        )
    if "sensor.height_metres" in factors and not flat:
        limits.append("a constant error of the heights, so height_metres is never lowered")
    if "sensor.position_metres" in factors:
        limits.append("a lasting error of the positions, so position_metres is never lowered")
    return [f"The log cannot tell {limit}." for limit in limits]
