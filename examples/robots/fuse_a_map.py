"""Five robots on a floor fuse their sightings into one map, although one lies about the pad."""

import numpy as np
from scipy.spatial.transform import RigidTransform, Rotation

import tmesh

# The truth, which no robot knows.
places = {0: [0, 0, 0], 1: [8, 1, 0], 2: [9, 7, 0], 3: [1, 9, 0], 4: [-4, 4, 0], "pad": [4, 4, 0]}
rng = np.random.default_rng(0)
sensor = tmesh.Sensor(metres=0.05, range_share=0, bearing_degrees=0)

evidence = []
for robot in range(5):
    heading = Rotation.from_euler("z", rng.uniform(0, 360), degrees=True)
    into_body = RigidTransform.from_components(places[robot], heading).inv()
    seen = {key: rng.normal(into_body.apply(places[key]), 0.05) for key in places if key != robot}
    if robot == 4:
        seen["pad"] += [6, 0, 0]  # the lie
    evidence.append(tmesh.Sightings(seen, sensor, up=[0, 0, 1]))

fused = tmesh.fuse(evidence, faults=1)
pad = fused.value.seen_from(0).landmarks["pad"]
print(f"robot 0 finds the pad at {pad.round(2)} in its own frame")
print(f"{fused.value.support['pad']} robots saw it there; pruned sightings: {list(fused.pruned)}")
