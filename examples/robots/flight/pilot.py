"""One drone's own software. Its only inputs are its sensors' readings, its ranges, and maps.

Each drone keeps an *odometry frame*, which starts at its own launch place and heading, and drifts.
Horizontal vectors are complex numbers, so a product turns them.
"""

import itertools
import math
from typing import NamedTuple

import numpy as np
from scipy.spatial.transform import Rotation

import tmesh

TIME_STEP, GRAVITY = 0.02, 9.81
MASS, INERTIA = 1.0, np.array([0.01, 0.01, 0.018])

#: Each rotor's x and y on the body, and its drag torque per unit of thrust.
ROTORS = [(0.12, 0.12, 0.02), (-0.12, 0.12, -0.02), (-0.12, -0.12, 0.02), (0.12, -0.12, -0.02)]

#: Turns the total thrust and three torques into the thrust of each rotor.
MIXER = np.linalg.inv([[1, y, -x, drag] for x, y, drag in ROTORS])

#: What a drone states about its radio, its altimeter and its odometry. A track lasts, so the
#: drift must cover what the sensors' biases add up to in a minute: 0.6 m and 3.5°.
SENSOR = tmesh.Sensor(metres=0.15, range_share=0, bias_metres=0.5, height_metres=0.05)
DRIFT = tmesh.Drift(metres=0.03, degrees=1.5, idle_metres=0.08)

#: Gains of the cascaded loops, in 1/s, and their limits.
POSITION_GAIN, VELOCITY_GAIN, ATTITUDE_GAIN, RATE_GAIN = 1.0, 3.0, 9.0, 30.0
MAX_SPEED, MAX_ACCELERATION, SINK_SPEED = 3.0, 3.0, 0.6

#: Gains with which flow and altimeter correct the odometry: in 1/s, and for the tilt in rad/m.
FILTER_GAIN, TILT_GAIN = 3.0, 0.25

#: The formation is a ring with a radius of 3.5 m, in which each drone has its own height.
DRONES, FAULTS = 7, 2
RING = 3.5 * np.exp(2j * np.pi * np.arange(DRONES) / DRONES)
HEIGHTS = [4.8, 3.4, 2.0, 2.7, 4.1, 5.5, 6.2]

#: In its search, each drone swings along x and y: by these metres, at its own rates in rad/s.
SEARCH_METRES = 2.0
SEARCH_RATES = np.array(
    [
        (0.3, 0.6),
        (-0.55, 0.35),
        (0.45, -0.25),
        (-0.25, -0.5),
        (0.6, 0.4),
        (-0.4, 0.55),
        (0.35, -0.45),
    ]
)

#: The least seconds of that search. It reveals the radios' offsets, which a rigid formation hides.
SEARCH_TIME = 30.0

#: The ring flies a figure of eight of this size, at this rate in rad/s. All drones move alike.
EIGHT_METRES, EIGHT_RATE = 2.5, 0.25

#: The seconds of the climb, and those without a certificate after which a drone lands.
CLIMB, PATIENCE = 3.0, 5.0


class Readings(NamedTuple):
    """Gyroscope, accelerometer and optical flow in the body's frame, and the altimeter."""

    rates: np.ndarray
    acceleration: np.ndarray
    velocity: np.ndarray
    height: float


def limit_length(vector: np.ndarray | complex, limit: float) -> np.ndarray | complex:
    return vector * limit / max(np.linalg.norm(vector), limit)


def plan_spot(drone: int, time: float) -> complex:
    """Return where a drone belongs at a time, in the frame of the flight plan."""
    centre = EIGHT_METRES * complex(math.sin(EIGHT_RATE * time), math.sin(2 * EIGHT_RATE * time))
    return centre + RING[drone]


def fit_motion(spots: np.ndarray, places: np.ndarray) -> tuple[complex, complex]:
    """Return the shift and the turn that bring `shift + turn * spots` nearest to `places`."""
    turn = np.exp(1j * np.angle(np.vdot(spots - spots.mean(), places)))
    return places.mean() - turn * spots.mean(), turn


def fit_plan(atlas: tmesh.TrailMap) -> tuple[complex, complex]:
    """Return the motion that lays the flight plan on a map, without the drones that fit worst."""
    spots = np.array([plan_spot(drone, time) for drone, time in atlas.times.items()])
    places = np.array([complex(*atlas.positions[drone][:2]) for drone in atlas.times])

    def measure_misfit(chosen: list[int]) -> float:
        shift, turn = fit_motion(spots[chosen], places[chosen])
        return np.linalg.norm(shift + turn * spots[chosen] - places[chosen])

    choices = itertools.combinations(range(len(spots)), max(3, len(spots) - FAULTS))
    best = min(map(list, choices), key=measure_misfit)
    return fit_motion(spots[best], places[best])


class Odometry:
    """Integrates gyroscope and accelerometer. Nothing corrects its heading, its x or its y."""

    def __init__(self) -> None:
        self.position, self.velocity, self.axes = np.zeros(3), np.zeros(3), np.eye(3)

    def integrate(self, readings: Readings) -> None:
        slip = self.axes @ readings.velocity - self.velocity
        # A wrong tilt leaks gravity into the velocity, which the optical flow then contradicts.
        rates = readings.rates + TILT_GAIN * np.array([-slip[1], slip[0], 0]) @ self.axes
        acceleration = self.axes @ readings.acceleration - [0, 0, GRAVITY]
        self.axes = self.axes @ Rotation.from_rotvec(TIME_STEP * rates).as_matrix()
        self.velocity += TIME_STEP * (acceleration + FILTER_GAIN * slip)
        self.position += TIME_STEP * self.velocity
        self.position[2] += TIME_STEP * FILTER_GAIN * (readings.height - self.position[2])


class Pilot:
    """Climbs, searches for its pose, and then flies the plan. Odometry bridges the maps."""

    def __init__(self, me: int) -> None:
        self.me, self.trail = me, tmesh.Trail(SENSOR, drift=DRIFT)
        self._odometry, self._goal = Odometry(), np.array([0, 0, HEIGHTS[me]])
        #: The shift and the turn from the plan's frame into the odometry's, once it is placed.
        self._plan_frame: tuple[complex, complex] | None = None
        self._height, self._certified_at, self._is_landing = 0.0, 0.0, False

    def record(self, ranges: np.ndarray, now: float) -> None:
        """Add the odometry, the height and the range to each other drone to the trail."""
        position, axes = self._odometry.position, self._odometry.axes
        self.trail.add_odometry(now, (*position, math.atan2(axes[1, 0], axes[0, 0])))
        self.trail.add_height(now, self._height)
        for peer in set(range(DRONES)) - {self.me}:
            self.trail.add_range(now, peer, ranges[peer])

    def follow(self, atlas: tmesh.TrailMap | None, now: float) -> None:
        """Take a certificate's map. Without a pose in it, keep the course."""
        self._certified_at = now
        if atlas is not None and self.me in atlas.poses:
            self._plan_frame = fit_plan(atlas.in_odometry_of(self.me))

    def steer(self, readings: Readings, now: float) -> np.ndarray:
        """Return the thrust of each rotor for the next time step."""
        self._odometry.integrate(readings)
        self._height = readings.height
        self._is_landing |= now > self._certified_at + PATIENCE
        if self._is_landing:
            self._goal[2] -= SINK_SPEED * TIME_STEP
        elif self._plan_frame is None or now < SEARCH_TIME:
            self._goal[:2] = SEARCH_METRES * np.sin(SEARCH_RATES[self.me] * max(0, now - CLIMB))
        else:
            shift, turn = self._plan_frame
            # The position loop lags by the inverse of its gain, so the goal leads by as much.
            goal = shift + turn * plan_spot(self.me, now + 1 / POSITION_GAIN)
            self._goal[:2] = goal.real, goal.imag
        # A goal below the ground makes the touchdown firm, before the rotors stop.
        is_off = self._goal[2] < -1
        return np.zeros(len(ROTORS)) if is_off else self._compute_thrusts(readings.rates)

    def _compute_thrusts(self, rates: np.ndarray) -> np.ndarray:
        odometry = self._odometry
        velocity = limit_length(POSITION_GAIN * (self._goal - odometry.position), MAX_SPEED)
        push = limit_length(VELOCITY_GAIN * (velocity - odometry.velocity), MAX_ACCELERATION)
        force = MASS * (push + np.array([0, 0, GRAVITY])) @ odometry.axes
        # Rotors push along the body's z alone. Tilt that axis towards the force; hold the heading.
        up = force / np.linalg.norm(force)
        attitude_error = np.array([-up[1], up[0], odometry.axes[0, 1]])
        torque = INERTIA * RATE_GAIN * (ATTITUDE_GAIN * attitude_error - rates)
        return np.array([force[2], *torque]) @ MIXER
