"""`tmesh check claims`: experiments that refute three claims about quantum-inspired consensus.

Other projects make these claims:

- Agents can hold their opinions in quantum superposition.
- The swarm has decided as soon as its agents' opinions become certain.
- Agents agree if the mesh's first cohomology group, H¹, is zero.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np

from tmesh.core.devices import open_device
from tmesh.core.numeric.states import density
from tmesh.simulation.network import Topology
from tmesh.simulation.swarm import Scenario, run
from tmesh_legacy.rounds.agent.opinion import tree
from tmesh_legacy.rounds.swarm.result import Result
from tmesh_legacy.sheaf import CellularSheaf

#: Agents of the swarms and meshes.
AGENTS = 16


class ClaimTable(NamedTuple):
    """The result of an experiment: titles of the columns, and the figures of each named row."""

    titles: tuple[str, ...]
    rows: dict[str, tuple[float, ...]]

    def lines(self) -> Iterator[str]:
        """Yield the lines of the table in Markdown."""
        yield f"| {' | '.join(self.titles)} |"
        yield "|---|" + "--:|" * (len(self.titles) - 1)
        for name, figures in self.rows.items():
            yield f"| {name} | {' | '.join(f'{round(figure, 2):g}' for figure in figures)} |"


def superposition() -> ClaimTable:
    """Test whether quantum superposition changes the result of amplifying an opinion.

    Two density matrices with the same outcome probabilities are amplified, by raising them to a
    power and normalising them. One has off-diagonal terms (coherence), and the other has none.
    """
    rows = dict[str, tuple[float, ...]]()
    with open_device("model") as device:
        for name, x in (("superposition", np.sqrt(1 - 0.2**2)), ("without coherence", 0.0)):
            before = density([x, 0, 0.2])
            after = device.purify(device.purify(before, 8), 8)
            chances = (float(state[0, 0].real) for state in (before, after))
            rows[name] = (float(device.entropy(before)), *chances)
    return ClaimTable(("opinion", "entropy, nat", "P(outcome 0)", "P(outcome 0), purified"), rows)


def collapse(seeds: Sequence[int]) -> ClaimTable:
    """Test whether amplifying opinions too early splits a swarm whose mesh is a ring.

    The returned table compares two rules: agents amplify after a fixed 8 rounds, or once they pass
    the frontier test. For each rule, it counts the runs in which agents settle on different
    outcomes, and the runs that certify one outcome.
    """
    ring = Scenario(agents=AGENTS, topology=Topology(kind="ring"), device="model")
    rows = dict[str, tuple[float, ...]]()
    for name, rules in (("after 8 rounds", {"averaging": 8}), ("by the frontier test", {})):
        results = [run(ring.varied(rules=rules, channel="lan"), seed=seed) for seed in seeds]
        agreed = sum(result.decided == 1 and not result.disagreements for result in results)
        rows[name] = len(results), sum(map(_split, results)), agreed
    titles = "runs", "runs that settle on both outcomes", "runs that certify one outcome"
    return ClaimTable(("agents amplify", *titles), rows)


def _split(result: Result) -> bool:
    first = (statement.opinions for statement in result.hypergraph if statement.place.epoch == 1)
    return {tree(2).outcome(opinions, result.genesis.rules) for opinions in first} >= {0, 1}


def cohomology() -> ClaimTable:
    """Test the claim that H¹ = 0 proves agreement between agents, and return a table.

    H¹ is the mesh's first sheaf cohomology group. Here its dimension counts the mesh's independent
    cycles, so it does not depend on the opinions.

    The meshes are a line and a ring. On each, the agents either all agree or form two opposed
    halves. For each case, the table has the dimension of H¹ and the largest disagreement across
    any link (the consistency radius).
    """
    line = [(agent, agent + 1) for agent in range(AGENTS - 1)]
    opinions = {"all agree": np.ones(AGENTS), "halves disagree": np.repeat([1, -1], AGENTS // 2)}
    rows = dict[str, tuple[float, ...]]()
    for mesh, links in (("line", line), ("ring", [*line, (0, AGENTS - 1)])):
        sheaf = CellularSheaf.on_graph(AGENTS, links, dim=1)
        for name, z in opinions.items():
            rows[f"{mesh}, {name}"] = (sheaf.betti()[1], sheaf.consistency_radius(z))
    return ClaimTable(("mesh and opinions", "dim H¹", "consistency radius"), rows)
