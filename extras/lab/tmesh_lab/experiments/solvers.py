"""Floating-point solvers that estimate each agent's orientation from relative rotations.

They are baselines for T-MESH's fusion of frames, and share no code with it.
"""

import math
from collections.abc import Callable
from typing import Any

import numpy as np
from scipy.sparse import csr_array
from scipy.spatial.transform import Rotation

from tmesh.simulation.adversaries.false_links import Links
from tmesh.support.errors import NotSupported
from tmesh.support.extras import suggest_install

#: For agents i < j, the rotation from j's frame into i's.
MeanLinks = dict[tuple[int, int], Rotation]

_MAX_ITERATIONS, _CONVERGED_RADIANS = 100, 1e-7


def average_ends(links: Links) -> MeanLinks:
    """Average the two reported rotations of each link, without checking that they agree.

    A link that only one end reports is left out.
    """
    return {
        (i, j): Rotation.concatenate([rotation, links[j][i].inv()]).mean()
        for i, stated in enumerate(links)
        for j, rotation in stated.items()
        if i < j and i in links[j]
    }


def solve_least_squares(links: MeanLinks) -> dict[int, Rotation]:
    """Estimate each agent's frame from the relative rotations in `links`, by least squares.

    The links must form a connected graph, and all are trusted. The error to minimise is the chordal
    distance: the Frobenius norm of the difference of two rotation matrices. A linear relaxation
    gives a first estimate, and Gauss–Newton steps refine it.
    """
    agents = np.unique(list(links))
    low, high = np.searchsorted(agents, list(links)).T
    measured, identity = Rotation.concatenate(list(links.values())), np.eye(len(agents))
    incidence = identity[low] - identity[high]

    # Solve Rᵢ = Qᵢⱼ Rⱼ for any 3×3 matrices with R₀ = I, and take the nearest rotations.
    blocks = np.zeros((len(links), 3, len(agents), 3))
    blocks[np.arange(len(links)), :, low] = np.eye(3)
    blocks[np.arange(len(links)), :, high] = -measured.as_matrix()
    system = csr_array(blocks.reshape(3 * len(links), -1))
    normal = (system.T @ system).toarray()
    relaxed = np.linalg.solve(normal[3:, 3:], -normal[3:, :3]).reshape(-1, 3, 3)
    left, _, right = np.linalg.svd(np.concatenate([np.eye(3)[None], relaxed]))
    left[:, :, 2] *= np.linalg.det(left @ right)[:, None]
    frames = Rotation.from_matrix(left @ right)

    spread = np.linalg.pinv(incidence.T @ incidence, rtol=1e-9, hermitian=True) @ incidence.T
    for _ in range(_MAX_ITERATIONS):
        residuals = (frames[low].inv() * measured * frames[high]).as_quat()
        # A link pulls along the axis of its residual, with the sine of its angle.
        steps = spread @ (2 * residuals[:, 3:] * residuals[:, :3])
        frames = frames * Rotation.from_rotvec(steps)
        if np.abs(steps).max() < _CONVERGED_RADIANS:
            break
    return dict(zip(agents.tolist(), frames, strict=True))


def import_gtsam() -> Any:
    """Return the module `gtsam`, or raise `NotSupported` if it is not installed."""
    try:
        import gtsam
    except ModuleNotFoundError:
        raise NotSupported(f"the comparison needs GTSAM: {suggest_install('gtsam')}") from None
    return gtsam


def prepare_gtsam(
    links: MeanLinks, start: dict[int, Rotation], noise_degrees: float, tolerance_degrees: float
) -> tuple[Callable[[], Any], Callable[[Any], dict[int, Rotation]]]:
    """Return GTSAM's robust optimiser, which starts from `start`, and a reader for its result.

    It uses graduated non-convexity with a truncated least-squares cost. It is given the true noise,
    and counts links within the tolerance as inliers. Raises `NotSupported` if GTSAM is not
    installed.
    """
    gtsam = import_gtsam()
    sigma = math.radians(noise_degrees) / math.sqrt(3)
    noise = gtsam.noiseModel.Isotropic.Sigma(3, sigma)
    factors, poses = gtsam.NonlinearFactorGraph(), gtsam.Values()
    # GTSAM's poses lead from the body into the common frame.
    for agent, frame in start.items():
        poses.insert(agent, gtsam.Rot3(frame.inv().as_matrix()))
    factors.add(gtsam.PriorFactorRot3(min(start), poses.atRot3(min(start)), noise))
    for (i, j), rotation in links.items():
        factors.add(gtsam.BetweenFactorRot3(i, j, gtsam.Rot3(rotation.as_matrix()), noise))
    parameters = gtsam.GncLMParams()
    parameters.setKnownInliers([0])
    optimiser = gtsam.GncLMOptimizer(factors, poses, parameters)
    optimiser.setInlierCostThresholds((math.radians(tolerance_degrees) / sigma) ** 2 / 2)

    def read(solved: Any) -> dict[int, Rotation]:
        return {agent: Rotation.from_matrix(solved.atRot3(agent).matrix()).inv() for agent in start}

    return optimiser.optimize, read
