"""Five robots find each other, and keep their poses in a formation, where a fresh fusion fails."""

import numpy as np

import tmesh

# The truth: each robot drives its own loop for 30 s, and then all drive east, side by side.
rng, seconds = np.random.default_rng(0), np.arange(91)
homes = np.array([[0, 0], [8, 1], [9, 7], [1, 9], [-4, 4]]) @ [1, 1j]
headings = np.outer([0.3, -0.2, 0.25, -0.35, 0.15], np.minimum(seconds - 30, 0))
steps = 0.6 * np.exp(1j * headings)  # x + iy, in metres
positions = homes[:, None] + steps.cumsum(axis=1)
ranges = rng.normal(np.abs(positions[:, None] - positions), 0.05)

# Each odometry has its own origin and north, and drifts.
twists = rng.normal(0, 0.003, steps.shape).cumsum(axis=1) - headings[:, :1]
slips = rng.normal(0, 0.015, (*steps.shape, 2)) @ [1, 1j]
driven, yaws = np.cumsum(steps * np.exp(1j * twists) + slips, axis=1), headings + twists

radio, drift = tmesh.Sensor(metres=0.05, range_share=0), tmesh.Drift(metres=0.02, degrees=1)
trails, fused = [tmesh.Trail(radio, drift=drift, flat=True) for _ in range(5)], None
for t in seconds:
    for robot, trail in enumerate(trails):
        trail.add_odometry(t, (driven[robot, t].real, driven[robot, t].imag, yaws[robot, t]))
        for peer in set(range(5)) - {robot}:
            trail.add_range(t, peer, ranges[robot, peer, t])
    if t % 5 == 0:
        fused = tmesh.fuse(trails, faults=1, previous=fused)

view = fused.value.seen_from(0)  # x points ahead of robot 0, and y to its left
for robot in range(1, 5):
    deviation = np.sqrt(fused.value.relative_covariance(0, robot)[:2, :2].trace())
    print(f"robot {robot} is at {view.positions[robot][:2].round(2)} ± {deviation:.2f} m")
print(f"robots without a pose in a fresh fusion: {len(tmesh.fuse(trails, faults=1).reasons)}")
