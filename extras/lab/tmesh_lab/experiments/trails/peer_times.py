"""The seconds of the peers of trails on an honest flight. One that misplaces a robot gets NaN."""

import functools
import math
from collections.abc import Callable, Iterable

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh_lab.experiments.blas import call_with_best_blas
from tmesh_lab.experiments.trails.cases import LARGE, to_graph
from tmesh_lab.experiments.trails.fixed_lag import FixedLagSmoother
from tmesh_lab.experiments.trails.kalman_bank import KalmanBank
from tmesh_lab.experiments.trails.peers import FloatRelaxation, GtsamGraph, Marquardt
from tmesh_lab.experiments.trails.stopwatch import time_call
from tmesh_lab.experiments.trails.workload import TURNS, choose_faults
from tmesh_robots.relax.commands import HYPOTHESES
from tmesh_robots.simulation.flights import Flight
from tmesh_robots.simulation.kalman import KalmanFilter, list_epochs
from tmesh_robots.simulation.scores import OFF_METRES, score_places

#: The product's search ends on about every third range, so Levenberg–Marquardt needs no more.
_STRIDE = 3


def time_float_step(flight: Flight) -> float:
    """Time a step of RELAX in float32 C."""
    peer = FloatRelaxation(to_graph(flight), np.random.default_rng(0))
    seconds, places = zip(*(time_call(peer.run) for _ in range(TURNS)), strict=True)
    return _keep_if_right(min(seconds) / peer.steps, places[0], flight)


def time_marquardt(flight: Flight) -> float:
    """Time a search by Levenberg–Marquardt, from as many random starts as RELAX has."""
    peer = Marquardt(to_graph(flight), np.random.default_rng(0), _STRIDE)
    turns = [time_call(functools.partial(peer.run, HYPOTHESES)) for _ in range(TURNS)]
    seconds, (places, losses) = min(turns, key=lambda turn: turn[0])
    return _keep_if_right(seconds, places[losses.argmin()], flight)


def time_gtsam_batch(flight: Flight) -> float:
    """Time GTSAM's optimiser from the truth. Beyond `LARGE` robots, it is too slow to be run."""
    if len(flight.truth) > LARGE:
        return math.nan
    graph = GtsamGraph.from_graph(to_graph(flight), flight.truth)
    return _keep_if_right(*time_call(graph.solve), flight)


def time_gtsam_update(flight: Flight) -> float:
    """Time the mean update of GTSAM's fixed-lag smoother."""
    smoother = FixedLagSmoother(flight.truth[:, 0], flight.sensor, flight.drift)
    _, *epochs = list_epochs(flight)
    updates = (functools.partial(smoother.solve, smoother.prepare(epoch)) for epoch in epochs)
    return _time_updates(updates, flight)


def time_ekf_update(flight: Flight) -> float:
    """Time the mean update of the EKF in a new process, with one thread and the best BLAS."""
    return call_with_best_blas(_time_ekf, flight)


def time_bank_update(flight: Flight) -> float:
    """Time the mean update of the bank of EKFs, with its protection levels."""
    faults = choose_faults(len(flight.truth))
    return _time_filter(functools.partial(KalmanBank, faults=faults), flight)


def _time_ekf(flight: Flight) -> float:
    return _time_filter(KalmanFilter, flight)


def _time_filter(start: Callable[..., KalmanFilter | KalmanBank], flight: Flight) -> float:
    """Time the keyframes after the first, which stands for the product's first map."""
    (first, *epochs), turns = list_epochs(flight), []
    for _ in range(TURNS):
        kalman = start(flight.truth[:, 0], flight.sensor, flight.drift)
        kalman.advance(first)
        turns.append(_time_updates((functools.partial(kalman.advance, e) for e in epochs), flight))
    return min(turns)


def _time_updates(updates: Iterable[Callable[[], FloatArray]], flight: Flight) -> float:
    seconds, poses = zip(*map(time_call, updates), strict=True)
    return _keep_if_right(float(np.mean(seconds)), poses[-1][:, :3], flight)


def _keep_if_right(seconds: float, places: FloatArray, flight: Flight) -> float:
    _, worst = score_places(dict(enumerate(places)), flight.truth[:, -1])
    return seconds if worst <= OFF_METRES else math.nan
