"""Builds the inputs of single steps of a fusion from a known truth, which SciPy holds."""

import numpy as np
from scipy.spatial.transform import RigidTransform, Rotation

import tmesh
from tmesh import Frames
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.sheaf.links import Links, Poses


def open_core(config):
    return FusionCore(tmesh.open_core("model", config))


def shift(x, y=0, z=0):
    return RigidTransform.from_translation([x, y, z])


def turn(radians, axis="z"):
    return RigidTransform.from_rotation(Rotation.from_euler(axis, radians))


def stand_at(*places):
    """Return the poses of robots that all face the same way."""
    return RigidTransform.from_translation(np.array(places, float))


def scatter(count):
    """Return poses with any rotation, within some ten metres."""
    rng = np.random.default_rng(count)
    places = rng.uniform(-10, 10, (count, 3))
    return RigidTransform.from_components(places, Rotation.random(count, rng=rng))


def move(poses, motions):
    """Move some of the `poses` in the common frame, by the `motions` of their numbers."""
    moved = [motions[i] * pose if i in motions else pose for i, pose in enumerate(poses)]
    return RigidTransform.concatenate(moved)


def to_batch(rotations):
    return np.atleast_2d(rotations.as_quat(scalar_first=True)).T.copy()


def to_scipy(batch):
    return Rotation.from_quat(np.transpose(batch), scalar_first=True)


def to_poses(transforms):
    return Poses(to_batch(transforms.rotation), transforms.translation.T.copy())


def to_transforms(poses):
    return RigidTransform.from_components(poses.positions.T, to_scipy(poses.rotations))


def make_links(pairs, truth=None, errors=None, anchors=0.0, turning=1e-4, shifting=1e-2):
    """Link `pairs` of agents. Without a `truth`, they all stand at the origin.

    `errors` moves the second end of some links, by their indices. Both the errors and the `anchors`
    (m, 3) are in the common frame. `turning` and `shifting` are the variances.
    """
    ends = np.array([*pairs]).T.copy()
    count = ends.shape[1]
    truth = RigidTransform.identity(ends.max() + 1) if truth is None else truth
    matrices = truth[ends[1]].as_matrix()
    for link, error in (errors or {}).items():
        matrices[link] = error.as_matrix() @ matrices[link]
    first, second = truth[ends[0]], RigidTransform.from_matrix(matrices)
    anchors = np.zeros((count, 3)) + anchors
    return Links(
        len(truth),
        ends,
        to_batch(first.rotation.inv() * second.rotation),
        np.array([end.inv().apply(anchors).T for end in (first, second)], order="C"),
        np.zeros(count) + turning,
        np.zeros(count) + shifting,
    )


def turn_about_z(degrees):
    return Rotation.from_euler("z", degrees, degrees=True)


def state_yaws(yaws):
    """Return the evidence of agents that state each planar link alike from both ends."""
    links = [{} for _ in range(np.max(list(yaws)) + 1)]
    for (i, j), yaw in yaws.items():
        links[i][j], links[j][i] = turn_about_z(yaw), turn_about_z(-yaw)
    return [Frames(stated) for stated in links]


def look(truth, marks=None, keys=None):
    """Return what each robot sees: the `keys` of its number, or else all robots and `marks`."""
    places = dict(enumerate(truth.translation)) | (marks or {})
    views = []
    for author, inverse in enumerate(truth.inv()):
        seen = dict(zip(places, inverse.apply(np.array([*places.values()], float)), strict=True))
        views.append({key: seen[key] for key in (keys or {}).get(author, seen) if key != author})
    return views


def list_marked(mask):
    assert mask.dtype == bool
    return np.flatnonzero(mask).tolist()


def state_links(pairs, rotations):
    """Return one-sided evidence with the links that `tmesh.find_frames` takes as arrays."""
    links = [{} for _ in range(pairs.max() + 1)]
    for (i, j), turn in zip(pairs.tolist(), rotations, strict=True):
        links[i][j] = turn
    return [Frames(own, one_sided=True) for own in links]
