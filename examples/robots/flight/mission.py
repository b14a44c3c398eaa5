"""The mission: where the drones start, which one lies, whose node dies, and how well they fly.

This module knows the truth. A pilot gets only its readings, its ranges and its node's maps.
"""

import numpy as np
from flight.nodes import Nodes
from flight.pilot import DRONES, HEIGHTS, RING, TIME_STEP, Pilot, fit_motion
from flight.quadrotors import Quadrotors
from flight.radios import RANGE_PERIOD, Radios
from scipy.spatial.distance import pdist

VICTIM, LIAR = 2, 4

#: The drones start in a square with this side, and at least so far apart, in metres.
FIELD, CLEARANCE = 12.0, 3.0

#: The liar's ranges put each other drone so many metres beside its true place.
LIE_METRES = 2.0

#: The second from which the formation must hold, that of the kill, and that of the end.
HOLD_TIME, KILL_TIME, END_TIME = 40.0, 50.0, 90.0

#: The time of each step of the flight.
TIMES = np.round(TIME_STEP * np.arange(round(END_TIME / TIME_STEP) + 1), 6)


def draw_starts(rng: np.random.Generator) -> np.ndarray:
    while True:
        starts = rng.uniform(-FIELD / 2, FIELD / 2, (DRONES, 2))
        if pdist(starts).min() >= CLEARANCE:
            return starts


def draw_lie(rng: np.random.Generator) -> np.ndarray:
    """Return how far the liar moves each drone (drones, 3), in a direction of its own."""
    angles = rng.uniform(0, 2 * np.pi, DRONES)
    return LIE_METRES * np.column_stack([np.cos(angles), np.sin(angles), np.zeros(DRONES)])


def measure_ranges(places: np.ndarray, lie: np.ndarray, radios: Radios) -> np.ndarray:
    """Return the ranges (drones, drones). The liar fakes its replies, so both ends get its lie."""
    distances = np.linalg.norm(places - places[:, None], axis=2)
    distances[LIAR] = distances[:, LIAR] = np.linalg.norm(places + lie - places[LIAR], axis=1)
    return np.maximum(distances + radios.draw_errors(), 0)


def fly(nodes: Nodes, seed: int) -> np.ndarray:
    """Return the true track (steps, drones, 3).

    Each second, a pilot gets the map of the trails of the second before. The simulated clock waits
    for that map, so a slow machine only makes the flight take longer.
    """
    rng = np.random.default_rng(seed)
    drones = Quadrotors(draw_starts(rng), rng.uniform(0, 360, DRONES), rng)
    radios, lie = Radios(DRONES, rng), draw_lie(rng)
    pilots, track = [Pilot(drone) for drone in range(DRONES)], []
    for step, now in enumerate(TIMES.tolist()):
        track.append(drones.positions)
        inputs = zip(pilots, drones.read_sensors(), strict=True)
        thrusts = [pilot.steer(readings, now) for pilot, readings in inputs]
        if step % round(RANGE_PERIOD / TIME_STEP) == 0:
            for pilot, ranges in zip(pilots, measure_ranges(track[-1], lie, radios), strict=True):
                pilot.record(ranges, now)
        if now == KILL_TIME:
            nodes.kill(VICTIM)
        if now.is_integer():
            for drone, atlas in nodes.collect().items() if step else ():
                pilots[drone].follow(atlas, now)
            nodes.submit([pilot.trail for pilot in pilots])
        drones.step(thrusts)
    return np.array(track)


def list_members(now: float) -> list[int]:
    """Return the honest drones that have a node."""
    return [d for d in range(DRONES) if d != LIAR and (d != VICTIM or now <= KILL_TIME)]


def place_spots(places: np.ndarray, now: float) -> np.ndarray:
    """Return the spots (drones, 3) of the formation, turned and shifted onto its members."""
    members = list_members(now)
    shift, turn = fit_motion(RING[members], places[members, :2] @ [1, 1j])
    spots = shift + turn * RING
    return np.column_stack([spots.real, spots.imag, HEIGHTS])


def measure_errors(track: np.ndarray) -> np.ndarray:
    """Return two errors for each step (2, steps), in metres.

    One is the greatest distance of a member from its spot, and the other is the greatest error of
    a distance between two members.
    """
    errors = []
    for now, everybody in zip(TIMES, track, strict=True):
        members = list_members(now)
        places, spots = everybody[members], place_spots(everybody, now)[members]
        misses = np.linalg.norm(places - spots, axis=1)
        errors.append((misses.max(), np.abs(pdist(places) - pdist(spots)).max()))
    return np.transpose(errors)
