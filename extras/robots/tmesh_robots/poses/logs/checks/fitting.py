"""Measures how well a window's odometry explains its measurements, in floating point.

Each window gets the rotation about z and the shift that fit best. No noise needs to be stated.
"""

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh_robots.poses.logs.checks.windows import Reading, Windows

#: The yaws from which the search starts. Each starts on both sides of the path.
_YAWS = np.repeat(np.linspace(0, 2 * np.pi, 10, endpoint=False), 2)

_ITERATIONS = 10

#: Keeps divisions finite, in metres.
_TINY = 1e-3

#: Each misfit counts as so many metres more, so that exact data give no endless gains.
_BLUR = 0.01


def measure_misfits(windows: Windows, reading: Reading | None = None, axes: int = 3) -> FloatArray:
    """Return the metres by which each window misses: the mean of its targets' median residuals."""
    reading = reading or Reading()
    points, others = np.array([windows.points, windows.others]) + (
        0 if reading.delays is None else reading.delays
    )
    levers = windows.rotations @ (windows.levers @ reading.levers.T)[..., None]
    points = points @ reading.odometry.T + levers[..., 0]
    others = others @ np.where(windows.is_peer[:, None, None], reading.peers.T, reading.shared.T)
    for name, point in reading.moved.items():
        others[windows.targets == name] = point
    # Other samples take the places of a skipped target's.
    kept = [np.resize(np.flatnonzero(t != reading.skipped), len(t)) for t in windows.targets]
    index = np.arange(len(kept))[:, None], np.array(kept)
    ends = points[index][..., :axes], others[index][..., :axes]
    residuals = abs(fit_motions(*ends, windows.metres[index])[0])
    return _BLUR + np.array(
        [
            np.mean([np.median(own[targets == target]) for target in np.unique(targets)])
            for own, targets in zip(residuals, windows.targets[index], strict=True)
        ]
    )


def average_misfit(windows: Windows, reading: Reading | None = None, axes: int = 3) -> float:
    """Return the geometric mean of the windows' misfits, which a few bad windows hardly move."""
    return float(np.exp(np.log(measure_misfits(windows, reading, axes)).mean()))


def fit_motions(
    points: FloatArray, others: FloatArray, metres: FloatArray
) -> tuple[FloatArray, FloatArray]:
    """Move the `points` until they lie `metres` from the `others`.

    The points are (windows, samples, 2 or 3). Returns the residuals (windows, samples), and where
    the centre of the `others` lies in the frame of the `points`.
    """
    # NumPy is slow along short axes, so arrays are (windows, starts, coordinates, samples).
    centres, axes = points.mean(axis=1), points.shape[-1]
    points, others = (each[:, None].swapaxes(2, 3).copy() for each in (points, others))
    points, others = (each - each.mean(axis=-1, keepdims=True) for each in (points, others))
    yaws, metres = np.tile(_YAWS, (len(points), 1)), metres[:, None]
    shifts = _guess_shifts(_rotate(points, yaws) - others, metres)
    rows = np.empty((*yaws.shape, axes + 2, metres.shape[-1]))  # the Jacobian, and the residuals
    units, turning, residuals = rows[:, :, :axes], rows[:, :, -2], rows[:, :, -1]
    for _ in range(_ITERATIONS):  # Gauss–Newton, with Cauchy weights at the median residual
        rotated = _rotate(points, yaws)
        gaps = rotated + shifts - others
        lengths = np.sqrt(np.einsum("wscn,wscn->wsn", gaps, gaps))
        np.subtract(lengths, metres, out=residuals)
        np.multiply(gaps, 1 / (lengths[:, :, None] + _TINY), out=units)
        turning[:] = rotated[:, :, 0] * units[:, :, 1] - rotated[:, :, 1] * units[:, :, 0]
        scale = 2 * _find_medians(abs(residuals))[..., None] + _TINY
        weights = 1 / (1 + (residuals / scale) ** 2)
        products = (rows[:, :, :-1] * weights[:, :, None]) @ rows.swapaxes(2, 3)
        normal, gradient = products[..., :-1], products[..., -1:]
        steps = np.linalg.solve(normal + np.eye(axes + 1) * (1e-3 * normal + 1e-2), gradient)
        shifts, yaws = shifts - steps[:, :, :-1], yaws - steps[:, :, -1, 0]
    best = (
        np.arange(len(points)),
        np.log1p(abs(residuals) / scale.min(1)[:, None]).sum(-1).argmin(1),
    )
    return residuals[best], centres - _rotate(shifts, -yaws)[best][..., 0]


def _guess_shifts(gaps: FloatArray, metres: FloatArray) -> FloatArray:
    """Solve the squared distances, which are linear in the shift and in its squared length.

    The `gaps` hardly vary along their least axis, so the length gives that part up to its sign.
    """
    variances, axes = np.linalg.eigh(gaps @ gaps.swapaxes(2, 3))
    squares = metres**2 - (gaps**2).sum(axis=2)
    parts = (squares[:, :, None] @ gaps.swapaxes(2, 3) @ axes)[:, :, 0] / 2
    parts /= variances + 1e-3 * variances[..., -1:] + _TINY
    rest = squares.mean(axis=-1) - (parts[..., 1:] ** 2).sum(axis=-1)
    parts[..., 0] = np.sqrt(rest.clip(0)) * np.resize([1, -1], len(_YAWS))
    return np.asarray(axes @ parts[..., None])


def _rotate(points: FloatArray, yaws: FloatArray) -> FloatArray:
    matrices = np.tile(np.eye(points.shape[2]), (*yaws.shape, 1, 1))
    matrices[..., 0, 0] = matrices[..., 1, 1] = np.cos(yaws)
    matrices[..., 0, 1], matrices[..., 1, 0] = -np.sin(yaws), np.sin(yaws)
    return matrices @ points


def _find_medians(values: FloatArray) -> FloatArray:
    """Do `np.median` along the last axis, by a sort, which is several times as fast."""
    ordered, count = np.sort(values), values.shape[-1]
    return (ordered[..., (count - 1) // 2] + ordered[..., count // 2]) / 2
