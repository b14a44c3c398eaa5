"""A new kind of Byzantine agent: honest for four rounds, then it signs the opposite."""

import dataclasses

import tmesh
from tmesh.legacy.rounds.adversaries import Byzantine


class Turncoat(Byzantine):
    """Signs the opposite of its opinion from its fifth statement on."""

    name = "turncoat"

    @classmethod
    def lies(cls, count, amplified, rank, gone):
        return count >= 4

    def lie(self, statement, stage):
        opposite = tuple(-z for z in statement.opinions.z)
        opinions = statement.opinions._replace(z=opposite)
        return dataclasses.replace(statement, opinions=opinions)


scenario = tmesh.Scenario(agents=10, topology={"kind": "complete"}, byzantine={"turncoat": 2})
with tmesh.open_device("model") as device:
    result = tmesh.run(scenario, device, seed=3)
for one in result.suspects:
    print(f"agent {one.agent}: proven to {one.proven_by} of 8 honest agents")
assert result.disagreements == 0
