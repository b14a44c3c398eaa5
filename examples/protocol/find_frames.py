"""300 agents find their frames on the simulated core, although a fifth of their links is random."""

import sys

import numpy as np
from matplotlib.figure import Figure
from scipy.spatial import KDTree
from scipy.spatial.transform import Rotation

import tmesh

rng = np.random.default_rng(0)
places, truth = rng.random((300, 2)), Rotation.random(300, rng=rng)
pairs = KDTree(places).query_pairs(0.12, output_type="ndarray")
noise = Rotation.from_rotvec(rng.normal(0, 1, (len(pairs), 3)), degrees=True)
rotations = noise * truth[pairs[:, 0]] * truth[pairs[:, 1]].inv()
is_false = rng.random(len(pairs)) < 0.2
rotations[is_false] = Rotation.random(int(is_false.sum()), rng=rng)

device = sys.argv[1] if len(sys.argv) > 1 else "verilator"  # or model
with tmesh.open_core(device) as core:
    found = tmesh.find_frames(pairs, rotations, device=core)

offsets = (truth.inv() * found.frames)[found.granted]  # the common frame is arbitrary
errors = np.degrees((offsets * offsets.mean().inv()).magnitude())
print(f"{found.granted.sum()} frames, at most {errors.max():.1f}° off; backed: {found.backed}")
print(f"{(is_false & ~found.kept).sum()} of {is_false.sum()} false links pruned")

figure = Figure(layout="constrained")
axes = figure.subplots(subplot_kw={"aspect": "equal", "title": "The red links are pruned"})
axes.plot(*places[pairs[found.kept]].T, color="0.8", linewidth=0.5)
axes.plot(*places[pairs[~found.kept]].T, color="tab:red", linewidth=0.5)
dots = axes.scatter(*places[found.granted].T, 16, errors, zorder=3)
figure.colorbar(dots, label="error of the frame, degrees")
figure.savefig("frames.svg")
