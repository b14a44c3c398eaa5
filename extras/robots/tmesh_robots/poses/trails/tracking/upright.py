"""Widens the vertical levels while the swarm may be upside down.

Ranges fit a swarm and its mirror image along z alike. Only climbing tells them apart, so in level
flight the liars can choose. The frame's record counts the checkpoints for which this *doubt* lasts.
It stays at its start until each subfilter refutes the mirror image, and then runs out. That delay
lets the filter turn over if the first window's vertical odometry was wrong.
There is no doubt if the image would not even fit then.
"""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.trails.graph.poses import round_poses
from tmesh_robots.poses.trails.integrity.challenge import Challenge
from tmesh_robots.poses.trails.tracking.ensemble import Ensemble
from tmesh_robots.poses.trails.tracking.layers import BANK, ENSEMBLE
from tmesh_robots.poses.trails.tracking.silence import mark_silent
from tmesh_robots.relax.commands import Z


def lower_doubt(ensemble: Ensemble, core: PoseCore) -> None:
    """Count one checkpoint in place, unless a subfilter still fits the window upside down."""
    window, params, frame = ensemble.window, ensemble.params, ensemble.present[-1]
    if frame["doubt"] > params.upright_checkpoints and window.is_floating.any():
        if not len((graph := ensemble.build_whole_graph()).ends):
            return
        challenge = Challenge(graph, np.ones_like(graph.votes), mark_silent(ensemble), core, params)
        frame["doubt"] -= challenge.is_upright(round_poses(ensemble.layers[BANK]))
    elif 0 < frame["doubt"] <= params.upright_checkpoints:
        frame["doubt"] -= 1


def measure_flips(ensemble: Ensemble, has_position: BoolArray) -> FloatArray | float:
    """Return how far the mirror image could lie from each node along z, while it is in doubt."""
    if not (ensemble.present[-1]["doubt"] and has_position.any()):
        return 0.0
    extent = np.ptp(ensemble.layers[ENSEMBLE, has_position, Z, 0])
    return np.where(ensemble.window.is_floating, 2 * extent, 0)
