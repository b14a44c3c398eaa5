"""`tmesh measure fusion`: accuracy and cost of fusion, on random evidence with a known truth.

A table is a series of rows, which are dicts from column title to value.
"""

from collections import defaultdict
from collections.abc import Iterator

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import FloatArray
from tmesh.fusion import fuse
from tmesh.fusion.rays import DEFAULT_TOLERANCE_DEGREES
from tmesh.simulation.adversaries.false_links import LINK_LIES
from tmesh.simulation.swarm.sensors import frame_errors
from tmesh_lab.experiments import solvers
from tmesh_lab.experiments.meshes import MUTE, NOISE_DEGREES, FramesCase, draw_mesh

Row = dict[str, str | int | float]

AGENTS, FAULTS = 64, 21

#: Pairs of the number of colluders and their lie.
ATTACKS = [(liars, lie) for liars in (9, FAULTS) for lie in (MUTE, *LINK_LIES)]


def measure_frames(seeds: range, with_gtsam: bool = False, arithmetic: int = 1) -> Iterator[Row]:
    """Compare the error of fused frames with that of plain least squares, in swarms with liars.

    Yields a table row for each entry of `ATTACKS`: a number of colluding agents and their lie, such
    as inventing links. `with_gtsam` adds GTSAM's robust solver to the comparison.
    """
    for liars, lie in ATTACKS:
        errors: dict[str, list[FloatArray]] = defaultdict(list)
        for seed in seeds:
            mesh = draw_mesh(AGENTS, seed, liars, lie)
            for method, frames in _solve_mesh(mesh, with_gtsam, arithmetic).items():
                errors[method].append(frame_errors(frames, mesh.truth, mesh.honest))
        row: Row = {"colluders": f"{liars} {lie}"}
        for method, runs in errors.items():
            row[f"{method}: error, °"] = float(np.median([compute_rms(run) for run in runs]))
            row[f"{method}: runs off"] = sum(map(is_off, runs))
        yield row


def _solve_mesh(
    mesh: FramesCase, with_gtsam: bool, arithmetic: int
) -> dict[str, dict[int, Rotation]]:
    """Estimate a mesh's frames with T-MESH, plain least squares and optionally GTSAM.

    Returns a dict from each solver's name to its rotation for each agent.
    """
    links = solvers.average_ends(mesh.links)
    unchecked = solvers.solve_least_squares(links)
    solutions = {
        "T-MESH": fuse(mesh.to_evidence(), arithmetic=arithmetic).value,
        "unchecked": unchecked,
    }
    if with_gtsam:
        tolerance = DEFAULT_TOLERANCE_DEGREES
        solutions["GTSAM"] = solvers.solve_gtsam(links, unchecked, NOISE_DEGREES, tolerance)
    return solutions


def compute_rms(errors: FloatArray) -> float:
    """Return the root mean square of `errors`."""
    return float(np.sqrt(np.mean(errors**2)))


def is_off(errors: FloatArray) -> bool:
    """Tell whether any of these frame errors, in degrees, exceeds fusion's default tolerance."""
    return bool(errors.max() > DEFAULT_TOLERANCE_DEGREES)
