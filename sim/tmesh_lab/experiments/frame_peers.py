"""The robust solvers for rotation averaging that a user would run instead, with their defaults.

Each function converts the links into its library's form, and returns the solver and its reader.
Only the solver is timed.
"""

import time
import timeit
from collections.abc import Callable
from typing import Any, NamedTuple

import networkx as nx
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import IntArray
from tmesh.fusion.rays import DEFAULT_TOLERANCE_DEGREES
from tmesh.support.extras import require_package
from tmesh_lab.experiments import solvers
from tmesh_lab.experiments.meshes import NOISE_DEGREES
from tmesh_lab.experiments.solvers import MeanLinks


class FrameSolver(NamedTuple):
    """A peer that is ready to solve one mesh, once."""

    solve: Callable[[], Any]
    read: Callable[[Any], dict[int, Rotation]]  #: converts the result of `solve`


Planner = Callable[[MeanLinks], FrameSolver]


def plan_theia(links: MeanLinks) -> FrameSolver:
    """Prepare Theia's L1 and IRLS solver, which starts from a breadth-first tree."""
    require_package("pytheia", "vision", "the comparison")
    from pytheia import sfm

    pairs = {ends: sfm.TwoViewInfo() for ends in links}
    for ends, rotation in links.items():
        pairs[ends].rotation_2 = rotation.inv().as_rotvec()
    start = {agent: frame.as_rotvec() for agent, frame in _span_tree(links).items()}

    def solve() -> Any:
        estimator = sfm.RobustRotationEstimator(sfm.RobustRotationEstimatorOptions())
        return estimator.EstimateRotations(pairs, dict(start))

    return FrameSolver(solve, lambda found: {i: Rotation.from_rotvec(found[i]) for i in found})


def plan_colmap(links: MeanLinks) -> FrameSolver:
    """Prepare COLMAP's solver, which is that of GLOMAP."""
    require_package("pycolmap", "vision", "the comparison")
    import pycolmap

    pycolmap.logging.minloglevel = 2
    graph, scene = pycolmap.PoseGraph(), pycolmap.Reconstruction()
    scene.add_camera_with_trivial_rig(pycolmap.Camera.create_from_model_name(1, "PINHOLE", 1, 2, 2))
    for agent in sorted(set().union(*links)):
        image = pycolmap.Image(name=str(agent), camera_id=1, image_id=agent + 1)
        scene.add_image_with_trivial_frame(image)
    for (i, j), rotation in links.items():
        motion = pycolmap.Rigid3d(pycolmap.Rotation3d(rotation.inv().as_quat()), [0, 0, 0])
        graph.add_edge(i + 1, j + 1, pycolmap.PoseGraphEdge(cam2_from_cam1=motion, num_matches=1))

    options = pycolmap.RotationEstimatorOptions(random_seed=0)

    def read(_: Any) -> dict[int, Rotation]:
        posed = (image for image in scene.images.values() if image.has_pose)
        return {i.image_id - 1: Rotation.from_quat(i.cam_from_world().rotation.quat) for i in posed}

    return FrameSolver(lambda: pycolmap.run_rotation_averaging(options, graph, scene, []), read)


def plan_gtsam(links: MeanLinks) -> FrameSolver:
    """Prepare GTSAM's graduated non-convexity. It knows the noise, and starts at least squares."""
    start = solvers.solve_least_squares(links)
    noise = NOISE_DEGREES, DEFAULT_TOLERANCE_DEGREES
    return FrameSolver(lambda: solvers.solve_gtsam(links, start, *noise), dict)


def list_peers(with_gtsam: bool) -> dict[str, Planner]:
    """Return the peers by name. GTSAM takes seconds for a mesh."""
    return {"Theia": plan_theia, "COLMAP": plan_colmap} | (
        {"GTSAM": plan_gtsam} if with_gtsam else {}
    )


def index_links(pairs: IntArray, rotations: Rotation) -> MeanLinks:
    """Convert the arguments of `tmesh.find_frames` into the links that the peers take."""
    rows = zip(pairs.tolist(), rotations, strict=True)
    return {(min(i, j), max(i, j)): turn if i < j else turn.inv() for (i, j), turn in rows}


def time_best(call: Callable[[], object], turns: int) -> float:
    """Return the least processor time of so many calls, in seconds."""
    return min(timeit.repeat(call, "gc.enable()", time.process_time, turns, 1))


def _span_tree(links: MeanLinks) -> dict[int, Rotation]:
    graph = nx.Graph(list(links))
    root = max(graph, key=graph.degree)
    frames = {root: Rotation.identity()}
    for i, j in nx.bfs_edges(graph, root):
        frames[j] = (links[i, j].inv() if i < j else links[j, i]) * frames[i]
    return frames
