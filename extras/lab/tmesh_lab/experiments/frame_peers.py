"""The robust solvers for rotation averaging that a user would run instead.

Each function converts the links into its library's form, and returns the solver and its reader.
Only the solver is timed. Theia is tuned, and the others have their defaults.
"""

import itertools
import os
import time
import timeit
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, NamedTuple
from unittest import mock

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion.rays import DEFAULT_TOLERANCE_DEGREES
from tmesh.support.compiled import stop_interpreting
from tmesh.support.extras import require_package
from tmesh_lab.experiments import solvers
from tmesh_lab.experiments.meshes import NOISE_DEGREES
from tmesh_lab.experiments.peer_filters import PeerMesh
from tmesh_lab.experiments.solvers import MeanLinks


class FrameSolver(NamedTuple):
    """A peer that is ready to solve one mesh, once."""

    solve: Callable[[], Any]
    read: Callable[[Any], dict[int, Rotation]]  #: converts the result of `solve`


Planner = Callable[[MeanLinks], FrameSolver]


def plan_theia(
    links: MeanLinks, tolerance_degrees: float = DEFAULT_TOLERANCE_DEGREES
) -> FrameSolver:
    """Call `plan_theia_on_arrays` with these `links`."""
    return plan_theia_on_arrays(*_stack_links(links), tolerance_degrees)


def plan_theia_on_arrays(
    pairs: IntArray, rotations: Rotation, tolerance_degrees: float = DEFAULT_TOLERANCE_DEGREES
) -> FrameSolver:
    """Prepare Theia's L1 and IRLS solver, with the steps of `PeerMesh`. It can run repeatedly.

    A good start lets it stop early. Its time includes the compiled filter and tree, but neither the
    building of Theia's objects nor the withholding.
    """
    require_package("pytheia", "vision", "the comparison")
    from pytheia import sfm

    pairs, rotations = _orient_links(pairs, rotations)
    mesh = _build_mesh(pairs, rotations, tolerance_degrees)
    kept, tree = mesh.filter_links()
    is_known = np.isfinite(tree[0])
    agents = np.flatnonzero(is_known).tolist()
    vectors = Rotation.from_quat(tree.T[agents], scalar_first=True).as_rotvec()
    start = dict(zip(agents, vectors, strict=True))
    views = {}
    rows = zip(map(tuple, pairs.tolist()), rotations.inv().as_rotvec(), strict=True)
    for ends, vector in itertools.compress(rows, kept & is_known[pairs[:, 0]]):
        views[ends] = sfm.TwoViewInfo()
        views[ends].rotation_2 = vector
    options = sfm.RobustRotationEstimatorOptions()
    options.max_num_l1_iterations = 1
    options.irls_step_convergence_threshold = 0.005

    def solve() -> Any:
        mesh.filter_links()  # repeated for the clock
        return sfm.RobustRotationEstimator(options).EstimateRotations(views, start)

    def read(solution: Any) -> dict[int, Rotation]:
        solved = Rotation.from_rotvec([solution[agent] for agent in agents])
        frames = tree.copy()
        frames[:, agents] = solved.as_quat(scalar_first=True).T
        return _select_granted(mesh, frames)

    return FrameSolver(solve, read)


def plan_plain_c(links: MeanLinks) -> FrameSolver:
    """Prepare the solver of `PeerMesh`, which withholds as Theia does. It can run repeatedly."""
    mesh = _build_mesh(*_stack_links(links), DEFAULT_TOLERANCE_DEGREES)
    return FrameSolver(mesh.find_frames, partial(_select_granted, mesh))


def _stack_links(links: MeanLinks) -> tuple[IntArray, Rotation]:
    return np.array(list(links)), Rotation.concatenate(list(links.values()))


def _orient_links(pairs: IntArray, rotations: Rotation) -> tuple[IntArray, Rotation]:
    """Invert each link (i, j) with i > j."""
    quaternions = rotations.as_quat()
    quaternions[pairs[:, 0] > pairs[:, 1], :3] *= -1
    return np.sort(pairs), Rotation.from_quat(quaternions)


def _build_mesh(pairs: IntArray, rotations: Rotation, tolerance_degrees: float) -> PeerMesh:
    quaternions = rotations.as_quat(scalar_first=True).T
    return PeerMesh(int(pairs.max()) + 1, pairs, quaternions, np.radians(tolerance_degrees))


def _select_granted(mesh: PeerMesh, frames: FloatArray) -> dict[int, Rotation]:
    agents = np.flatnonzero(mesh.mark_granted(frames)).tolist()
    return {agent: Rotation.from_quat(frames[:, agent], scalar_first=True) for agent in agents}


def plan_colmap(links: MeanLinks) -> FrameSolver:
    """Prepare COLMAP's solver, which is that of GLOMAP."""
    # OpenMP's waiting threads would spin on the processor's clock. It reads the limit on loading.
    with mock.patch.dict(os.environ, OMP_THREAD_LIMIT="1"):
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
    return FrameSolver(*solvers.prepare_gtsam(links, start, *noise))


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
    stop_interpreting()
    return min(timeit.repeat(call, "gc.enable()", time.process_time, turns, 1))


def time_in_turn(calls: Sequence[Callable[[], object]], turns: int) -> list[float]:
    """Return each call's median processor time. The calls alternate, so a load slows all alike."""
    times = [[time_best(call, 1) for call in calls] for _ in range(turns)]
    return list(np.median(times, axis=0).tolist())
