"""Sixteen drones on a lossy mesh certify one map, although three report a false world."""

import tmesh

scenario = tmesh.Scenario(
    agents=16,
    device="model",
    channel="wifi",
    topology={"radius": 0.6},
    question={"kind": "map", "sensor": "camera", "measures": ["up"]},
    byzantine={"turn": 3},
)
result = tmesh.run(scenario, seed=0)
[answer] = result.answers

print(f"{len(answer.value.poses)} drones placed, {answer.error:.2f} m from the truth")
print(f"suspects: {answer.value.suspects}, liars: {[liar.agent for liar in result.suspects]}")
for drone in result.honest[:3]:
    print(f"drone {drone} flies to {answer.value.seen_from(drone).landmarks['pad'].round(1)}")
assert answer.right
assert result.disagreements == 0
