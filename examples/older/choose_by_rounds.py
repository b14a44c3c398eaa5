"""The earlier protocol, *rounds*: agents choose an outcome, and convict a new kind of liar.

A scenario without a question runs *rounds*, which docs/older/designs.md describes. It is kept for
programs and swarms of earlier releases, and no other example uses it.
"""

import dataclasses

import tmesh
from tmesh_legacy.rounds.adversaries import Byzantine


class Turncoat(Byzantine):
    """Signs the opposite of its opinion from its fifth statement on."""

    @classmethod
    def lies(cls, count, amplified, rank, gone):
        return count >= 4

    def lie(self, statement, stage):
        opposite = tuple(-z for z in statement.opinions.z)
        opinions = statement.opinions._replace(z=opposite)
        return dataclasses.replace(statement, opinions=opinions)


scenario = tmesh.Scenario(
    agents=10,
    majority=0.75,  # the share of agents that prefer outcome 0
    byzantine={"__main__:Turncoat": [3, 8]},
    topology={"kind": "complete"},
    device="model",
)
result = tmesh.run(scenario, seed=0)

print("the swarm chose outcome", result.outcome)
for liar in result.suspects:
    print(f"{liar.proven_by} of 8 honest agents hold a proof against agent {liar.agent}")
