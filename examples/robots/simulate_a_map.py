"""Sixteen simulated drones on a lossy mesh certify one map, although three report a false world."""

import tmesh

scenario = tmesh.Scenario(
    agents=16,
    faults=3,  # a suspect needs more robots than this against it
    question={"kind": "map", "sensor": "camera", "measures": ["up"]},
    byzantine={"turn": 3},  # they report half of the site turned by 40°
    topology={"radius": 0.6},  # the range of a radio, as a share of the site's side
    channel="wifi",
    device="model",  # "verilator" simulates the core itself, and gives the same bits
)
result = tmesh.run(scenario, seed=0)
[answer] = result.answers

print(f"{len(answer.value.poses)} of 16 drones placed, {answer.error:.2f} m from the truth")
print(f"certified after {result.seconds:.2f} simulated seconds")
print("the liars:", [liar.agent for liar in result.suspects])
print("the map's suspects:", list(answer.value.suspects))
for drone in result.honest[:3]:
    pad = answer.value.seen_from(drone).landmarks["pad"]
    print(f"drone {drone} finds the pad at {pad.round(1)} in its own frame")
