"""Reads the meshes whose frames the record of 0.10.0 pins."""

import dataclasses
import functools

import numpy as np
from scipy.spatial.transform import Rotation

import tmesh
from tests.records.checks.frames import to_rotations
from tests.records.releases import V10
from tmesh.fusion import Value


@dataclasses.dataclass
class Mesh:
    agents: int
    tolerance: float
    one_sided: bool
    rows: np.ndarray
    rotations: Rotation

    def list_evidence(self):
        links = [{} for _ in range(self.agents)]
        for (i, j, is_single, _), rotation in zip(self.rows.tolist(), self.rotations, strict=True):
            links[i][j] = rotation
            if not is_single:
                links[j][i] = rotation.inv()
        return [tmesh.Frames(own, self.tolerance, self.one_sided) if own else None for own in links]


@functools.cache
def read_meshes():
    with np.load(V10.folder / "meshes.npz") as archive:
        stored = dict(archive)
    meshes = {}
    start = 0
    for name, sizes in zip(stored["names"], stored["sizes"].tolist(), strict=True):
        count, agents, hundredths, one_sided = sizes
        rows = stored["rows"].T[start : start + count]
        rotations = to_rotations(stored["quaternions"].T[start : start + count].astype(float))
        meshes[name] = Mesh(agents, hundredths / 100, bool(one_sided), rows, rotations)
        start += count
    return meshes


def pin_value(value):
    """Return a value's pin. That release had no flag `unchecked`, and called such frames backed."""
    if value.unchecked:
        value = Value.decode(b"\5\1" + value.encoded[2:-1])
    return value.digest.hex()[:16]
