"""Ten simulated drones on a lossy mesh certify who is where, although two fake their ranges."""

import tmesh

scenario = tmesh.Scenario(
    agents=10,
    question={"kind": "trail", "bias": 0.3},  # a link's ranges share an offset of about 0.3 m
    byzantine={"scatter": 2},  # their ranges put each honest drone 2 m from its place
    topology={"radius": 0.6},  # how far votes reach, as a share of the site's side
    channel="wifi",
    device="model",  # "verilator" simulates the core itself, and gives the same bits
)
result = tmesh.run(scenario, seed=0)
[answer] = result.answers

print(f"{len(answer.value.poses)} of 10 drones placed, {answer.error:.2f} m from the truth")
print(f"certified after {result.seconds:.2f} simulated seconds")
print("the liars:", [liar.agent for liar in result.suspects])
print("the map's suspects:", list(answer.value.suspects))
me, *others = answer.value.poses
for drone in others[:3]:
    place = answer.value.seen_from(me).positions[drone]
    print(f"drone {me} finds drone {drone} at {place.round(1)} in its own frame")
