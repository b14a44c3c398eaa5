"""Programs that find frames with any release that has the present method.

As a script, this solves the meshes of the given seeds, and prints a line of JSON for each. By
program and agent, that has the backed frames as quaternions (w, x, y, z). Frames that no cycle
checks count too, since 0.13.0 called them backed.
"""

import contextlib
import io
import json
import sys
import tempfile
from pathlib import Path

import numpy as np
from scipy.spatial.transform import Rotation

import tmesh
from tests.compat.beside.meshes import SeededMesh, draw_mesh
from tmesh.cli.main import main

BackedFrames = dict[str, list[float]]


def run_programs(mesh: SeededMesh) -> dict[str, BackedFrames]:
    """Run `fuse` and `find_frames`. Repeats reach `fuse` only in a file."""
    result = tmesh.find_frames(mesh.pairs, mesh.rotations)
    agents = np.flatnonzero(result.granted & result.settled & (not result.ambiguous)).tolist()
    return {
        "fuse": call_command(mesh) if mesh.family == "repeated rows" else call_fuse(mesh),
        "find_frames": list_frames({agent: result.frames[agent] for agent in agents}),
    }


def list_frames(frames: dict[int, Rotation]) -> BackedFrames:
    return {str(i): frame.as_quat(scalar_first=True).tolist() for i, frame in frames.items()}


def call_fuse(mesh: SeededMesh) -> BackedFrames:
    links: list[dict[int, Rotation]] = [{} for _ in range(len(mesh.truth))]
    for (i, j), rotation in zip(mesh.pairs.tolist(), mesh.rotations, strict=True):
        links[i][j] = rotation
    fused = tmesh.fuse([tmesh.Frames(own, one_sided=True) for own in links])
    # Like the other programs, this counts frames that only lack a check. Up to 0.14.0, their value
    # was backed.
    is_usable = fused.verdict.backed or getattr(fused.verdict, "unchecked", False)
    return list_frames((is_usable and not fused.ambiguous and fused.value) or {})


def call_command(mesh: SeededMesh) -> BackedFrames:
    edge = "EDGE_SE3:QUAT %d %d 0 0 0 %.9f %.9f %.9f %.9f 1 0 0 0 0 0 1 0 0 0 0 1 0 0 0 1 0 0 1 0 1"
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        np.savetxt("links.g2o", np.c_[mesh.pairs, mesh.rotations.as_quat()], edge)
        with contextlib.redirect_stdout(io.StringIO()), contextlib.redirect_stderr(io.StringIO()):
            if main(["fuse", "links.g2o", "--json", "out.json"]):
                return {}
        (result,) = json.loads(Path("out.json").read_bytes())["results"]
    frames = (result["settled"] and not result["ambiguous"] and result["value"]) or {}
    return {agent: frame for agent, frame in frames.items() if frame}


if __name__ == "__main__":
    for seed in map(int, sys.argv[1:]):
        print(json.dumps(run_programs(draw_mesh(seed))), flush=True)
