"""Sixteen drones without a compass agree on the direction to a target, although four collude."""

from pathlib import Path

import tmesh

scenario = tmesh.Scenario.load(Path(__file__).with_name("drones.toml"))
result = tmesh.run(scenario, seed=0)
frames, direction = result.answers

print(f"frames: {frames.error:.2f}° from the truth, without the links {frames.fused.pruned}")
print(f"direction: {direction.error:.2f}° from the truth, without drones {direction.fused.pruned}")
for drone in result.honest[:3]:
    # The certified direction is in the common frame. Each drone turns it into its own.
    print(f"drone {drone} flies along {frames.value[drone].apply(direction.value).round(2)}")
assert frames.right
assert direction.right
