"""Fuse your own measurements: from a table, in a simulated swarm, and from Python values."""

from pathlib import Path

import tmesh
from tmesh.formats import read_evidence

# Seven ground robots measured ranges and bearings. The header tells the kind of question.
file = Path(__file__).resolve().with_name("sightings.csv")
table = read_evidence(file)
fused = tmesh.fuse(table.evidence)
# Without GPS, one robot defines the map's frame and can move it. Each reads the map from itself.
for name, place in fused.value.seen_from(0).landmarks.items():
    print(f"the {name} is at {place.round(1)} in the frame of {table.names[0]}")
for robot, target in fused.pruned:
    print(f"pruned: {table.names[robot]}'s sighting of {target}")

# A simulated swarm certifies the map from the same table, over a lossy radio.
scenario = tmesh.Scenario(
    agents=7,
    question={"kind": "map", "file": str(file)},
    topology={"kind": "complete"},
    channel="wifi",
    device="model",
)
[answer] = tmesh.run(scenario).answers
print("the swarm certifies the pad at", answer.value.seen_from(0).landmarks["pad"].round(1))

# Other kinds of evidence. Each list has one entry for each of four agents, and the last one lies.
beliefs = [{"east": 0.9, "west": 0.1}, {"east": 0.7, "west": 0.3}, "east", "west"]
points = [tmesh.Point(xy) for xy in ([12.0, 4.5], [12.2, 4.4], [11.9, 4.6], [500, 500])]
rays = [tmesh.Direction(ray) for ray in ([1, 0, 0], [1, 0.02, 0], [1, 0, -0.03], [0, 1, 0])]
choice, point = tmesh.fuse(beliefs).value, tmesh.fuse(points).value
direction = tmesh.fuse(rays).value
print(f"choice: {choice}, point: {point}, direction: {direction.round(2)}")
