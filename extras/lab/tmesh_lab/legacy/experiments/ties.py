"""`tmesh measure ties`: epochs until a certificate when the agents start evenly split.

Half of the agents prefer outcome 0 and the others outcome 1, all equally strongly. The runs use the
round model, which simulates whole rounds instead of single messages.
"""

from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Any

import numpy as np

from tmesh.cli.report.watch import counted
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.wire import KeySet
from tmesh.simulation.campaigns import Campaign
from tmesh_legacy.rounds.adversaries import kind
from tmesh_legacy.rounds.agent.coin import Coin
from tmesh_legacy.rounds.decision import Decision
from tmesh_legacy.rounds.model.course import course, falls
from tmesh_legacy.rounds.model.rounds import Adversary
from tmesh_legacy.rounds.rules import SwarmRules

SEEDS = 100

#: The most rounds of a run: six epochs of the default rules.
MOST = 2 * 120 * (1 + 2 + 3 + 4 + 5 + 6)

#: Swarms by name: agents, k, places on the ring that a link spans (0 for any), Byzantine agents.
SWARMS = {
    "64, complete": (64, 8, 0, (6, 20)),
    "64, ring": (64, 8, 4, (6, 20)),
    "16, each hears all": (16, 15, 0, (2, 5)),
}


def cells() -> Iterator[dict[str, Any]]:
    """Yield the setups to measure, each a swarm from `SWARMS` with an attack or with none.

    The attackers withhold or bias the shared coin that breaks ties.
    """
    for swarm, (_, _, _, counts) in SWARMS.items():
        yield {"swarm": swarm, "kind": "", "byzantine": 0}
        for name in ("withhold", "bias"):
            for count in counts:
                yield {"swarm": swarm, "kind": name, "byzantine": count}


def play(cell: Mapping[str, Any], seed: int) -> dict[str, Any]:
    """Simulate an evenly split swarm, and return the epochs and rounds it took, and its outcome.

    Byzantine agents try to force outcome 1.
    """
    agents, k, span, _ = SWARMS[cell["swarm"]]
    rules, keys = SwarmRules(k=k, cap=0.8), KeySet.simulated(agents, seed)
    links = [(a, (a + d) % agents) for a in range(agents) for d in range(1, span + 1)]
    near = sorted({(min(link), max(link)) for link in links})
    genesis = Genesis(keys[0], (agents - 1) // 3, near or None, rules)
    decision = Decision.of_all(b"tie", agents, labels=("0", "1"), number=seed)
    openings = np.where(np.arange(agents) < agents // 2, 1, -1) * (rules.most // 2)
    liars = np.random.default_rng(seed).choice(agents, cell["byzantine"], replace=False).tolist()
    kinds = {agent: kind(cell["kind"]) for agent in liars}

    def fall(coin: Coin) -> int:
        side = falls(genesis, coin, keys[1])
        liar = kinds.get(-1 if coin.leader is None else coin.leader)
        return side if liar is None or liar.publishes(side < 0) else 0

    end = course(genesis, decision, openings, Adversary(kinds, 1, fall), MOST)
    settled = end.sides[end.sides >= 0]
    return {
        "epochs": end.place.epoch if end.decided else None,
        "rounds": end.rounds,
        "outcome": int(np.median(settled)) if end.decided else None,
    }


def report() -> list[dict[str, Any]]:
    """Measure the epochs that evenly split swarms need to decide, and print a table.

    Returns a row for each setup, with the results of all its runs.
    """
    all_cells = list(cells())
    campaign = Campaign(play, all_cells, range(SEEDS))
    with counted(len(campaign.missing)) as step:
        campaign.measure(step)
    rows = [{**cell, "runs": campaign.results(cell)} for cell in all_cells]
    print("| mesh | Byzantine agents | epoch 1 | epoch 2 | epoch 3 | later | for outcome 1 |")
    print("|---|---|--:|--:|--:|--:|--:|")
    for row in rows:
        epochs = Counter(min(run["epochs"] or 4, 4) for run in row["runs"])
        ones = sum(run["outcome"] == 1 for run in row["runs"])
        liars = f"{row['byzantine']} {row['kind']}" if row["byzantine"] else "none"
        shares = " | ".join(str(epochs[epoch]) for epoch in range(1, 5))
        print(f"| {row['swarm']} | {liars} | {shares} | {ones} |")
    return rows
