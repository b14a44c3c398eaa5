"""Two new kinds of Byzantine agent attack a map: one alters its evidence, and one its messages."""

import dataclasses

import tmesh
from tmesh.consensus.sections.items import OPENINGS
from tmesh.simulation.adversaries.colluders import Colluder


class Decoy(Colluder):
    """Reports the pad 5 m ahead of itself, and otherwise follows the protocol."""

    def open_with_lie(self, slot, true, false):
        lie = dataclasses.replace(true, seen={**true.seen, "pad": [5, 0, 0]})
        return self.open(slot, lie)


class TwoFaced(Colluder):
    """Signs its sightings for neighbours with even numbers, and an abstention for the others."""

    def forge(self, to, slot, item):
        return b"" if item.topic == OPENINGS and to % 2 else item.body


scenario = tmesh.Scenario(
    agents=10,
    question={"kind": "map", "measures": ["up"]},
    byzantine={"__main__:Decoy": [2, 5], "__main__:TwoFaced": [7]},  # as module:Class
    topology={"kind": "complete"},
    device="model",
)
result = tmesh.run(scenario, seed=0)
[answer] = result.answers

print(f"the map is {answer.error:.2f} m from the truth")
print("pruned sightings:", list(answer.fused.pruned))
print("proven to have signed two versions:", result.excluded)
