"""Fuses the meshes of a record, and compares the frames with its truth and its pins."""

import json
from pathlib import Path
from typing import Any

import numpy as np
from scipy.spatial.transform import Rotation

import tmesh
from tests.records.checks.records import GROWTH
from tmesh.simulation.swarm.sensors import frame_errors

#: The record lets each count of frames or links shrink to this share.
MIN_SHARE = 0.97


def read_mesh(name, field):
    with np.load("meshes.npz") as archive:
        array = archive[f"{name} {field}"]
    return Rotation.from_quat(array, scalar_first=True) if field in ("links", "truth") else array


def list_evidence(name):
    links = [{} for _ in range(len(read_mesh(name, "truth")))]
    for (i, j), link in zip(read_mesh(name, "pairs"), read_mesh(name, "links"), strict=True):
        links[i][j] = link
        links[j][i] = link.inv()
    return [*map(tmesh.Frames, links)]


def to_rotations(quaternions):
    return Rotation.from_quat(quaternions, scalar_first=True)


def read_frames(name: str) -> tuple[list[tmesh.Frames], Any]:
    """Return each agent's evidence, and the file that it stems from."""
    world = json.loads(Path(f"evidence/{name}.json").read_bytes())
    links = (
        {int(peer): Rotation.from_quat(turn, scalar_first=True) for peer, turn in seen.items()}
        for seen in world["links"]
    )
    return [tmesh.Frames(own, one_sided=world.get("one_sided", False)) for own in links], world


def check_frames(name: str, released: Any, **options: Any) -> None:
    evidence, world = read_frames(name)
    fused = tmesh.fuse(evidence, **options)
    assert {flag: getattr(fused, flag) for flag in released["flags"]} == released["flags"]
    assert [*map(list, fused.pruned)] == sorted(world["false"])
    truth = Rotation.from_quat(world["truth"], scalar_first=True).inv()
    assert fused.value.keys() >= set(world["honest"])
    assert frame_errors(fused.value, truth, world["honest"]).max() <= GROWTH * released["degrees"]
