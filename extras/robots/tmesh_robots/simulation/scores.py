"""The error of a map of trails, after the best turn about z and shift onto the truth."""

import dataclasses
import math
from collections.abc import Iterable, Mapping

import numpy as np
from scipy.spatial.transform import RigidTransform, Rotation

from tmesh.core.numeric import FloatArray
from tmesh.fusion import Map

#: A robot that errs by more than so many metres is *off*.
OFF_METRES = 1.0


@dataclasses.dataclass(frozen=True)
class Score:
    """How well a map places the honest robots. Lengths are in metres, and NaN for no robots."""

    placed: tuple[int, ...]  #: the honest robots with a pose
    located: tuple[int, ...]  #: the honest robots with a position, with or without a pose
    error: float  #: the root mean square error of the placed robots
    worst: float  #: their greatest error
    located_error: float  #: as `error`, but fitted to and taken over all located robots
    located_worst: float
    #: Each placed robot's error in x, y, z and heading. It has the map's axes, as a covariance has.
    residuals: dict[int, FloatArray]

    @property
    def off(self) -> tuple[int, ...]:
        """The placed robots that err by more than `OFF_METRES`."""
        residuals = self.residuals.items()
        return tuple(agent for agent, error in residuals if math.hypot(*error[:3]) > OFF_METRES)


def score_map(fused: Map | None, truth: FloatArray, honest: Iterable[int]) -> Score:
    """Compare a map with `truth` (n, 4): each robot's x, y, z and heading at its newest instant."""
    poses, positions = (fused.poses, fused.positions) if fused else ({}, {})
    located = {int(agent): positions[agent] for agent in honest if agent in positions}
    placed = {agent: place for agent, place in located.items() if agent in poses}
    back, residuals = fit_places(placed, truth).inv(), {}
    for agent, place in placed.items():
        x, y, _ = (back.rotation.inv() * poses[agent].rotation).apply([1, 0, 0])
        turn = math.remainder(math.atan2(y, x) - truth[agent, 3], math.tau)
        residuals[agent] = np.append(place - back.apply(truth[agent, :3].copy()), turn)
    errors = (*score_places(placed, truth), *score_places(located, truth))
    return Score(tuple(placed), tuple(located), *errors, residuals)


def score_places(places: Mapping[int, FloatArray], truth: FloatArray) -> tuple[float, float]:
    """Return the root mean square and the greatest error of `places`, after `fit_places`."""
    if not places:
        return math.nan, math.nan
    errors = measure_misses(places, truth)
    return math.sqrt(np.mean(errors**2)), float(errors.max())


def measure_misses(places: Mapping[int, FloatArray], truth: FloatArray) -> FloatArray:
    """Return the distance of each of `places` from the truth, after `fit_places`."""
    fitted = fit_places(places, truth).apply(np.reshape([*places.values()], (-1, 3)))
    return np.asarray(np.linalg.norm(fitted - truth[list(places), :3], axis=1))


def fit_places(places: Mapping[int, FloatArray], truth: FloatArray) -> RigidTransform:
    """Return the turn about z and the shift that best lay `places` onto `truth` (n, 3 or 4)."""
    if not places:
        return RigidTransform.identity()
    given, true = np.array([*places.values()]), truth[list(places), :3]
    flat_given, flat_true = ((side - side.mean(axis=0)) @ [1, 1j, 0] for side in (given, true))
    turn = Rotation.from_rotvec([0, 0, np.angle(np.vdot(flat_given, flat_true))])
    return RigidTransform.from_components(true.mean(axis=0) - turn.apply(given.mean(axis=0)), turn)
