"""Six ground robots find each other from odometry and ranges, although one's odometry is false."""

import numpy as np

import tmesh

# The truth, which no robot knows: each drives a loop of its own, for 30 s.
rng, seconds = np.random.default_rng(0), np.arange(30)
homes = np.array([[0, 0], [8, 1], [9, 7], [1, 9], [-4, 4], [4, 4]]) @ [1, 1j]
headings = rng.uniform(0, 6.28, (6, 1)) + np.outer([0.3, -0.2, 0.25, -0.35, 0.15, -0.3], seconds)
places = homes[:, None] + np.cumsum(0.6 * np.exp(1j * headings), axis=1)  # x + iy, in metres
ranges = rng.normal(np.abs(places[:, None] - places), 0.05)

radio, trails = tmesh.Sensor(metres=0.05, range_share=0), []
for robot in range(6):
    # Odometry starts at zero, so each robot has its own origin and its own idea of north.
    turned = headings[robot] - headings[robot, 0]
    driven = (places[robot] - places[robot, 0]) / np.exp(1j * headings[robot, 0])
    if robot == 5:
        driven *= 2  # the lie
    trail = tmesh.Trail(radio, drift=tmesh.Drift(metres=0.02, degrees=1), flat=True)
    for t in range(30):
        trail.add_odometry(t, (driven[t].real, driven[t].imag, 0, turned[t]))
        for peer in set(range(6)) - {robot}:
            trail.add_range(t, peer, ranges[robot, peer, t])
    trails.append(trail)

fused = tmesh.fuse(trails, faults=1)
view = fused.value.seen_from(0)  # x points ahead of robot 0, and y to its left
for robot, pose in view.poses.items():
    deviation = np.sqrt(view.covariances[robot][:2, :2].trace())
    print(f"robot {robot} is at {pose.translation[:2].round(2)} ± {deviation:.2f} m")
for robot, reason in fused.reasons.items():
    print(f"robot {robot} has no pose: {reason}")
