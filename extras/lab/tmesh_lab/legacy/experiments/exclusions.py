"""`tmesh measure exclusions`: how fast all honest agents learn that an agent lied.

64 agents run on a geometric mesh, with one liar for each attack that yields a fraud proof. Every
message has the same delay, so the time that a proof takes to spread gives its number of hops.
"""

from collections.abc import Mapping
from typing import Any

import numpy as np

from tmesh.cli.report.watch import counted
from tmesh.core.devices import open_device
from tmesh.simulation.campaigns import Campaign
from tmesh.simulation.network import GilbertElliott
from tmesh.simulation.swarm import Scenario, run

SEEDS = 10
CHANNEL = GilbertElliott(delay="fixed", minimum=1e-6, spread=1e-3)
LEVELS = ("closure", "sampled")
KINDS = (
    "arithmetic",
    "equivocate",
    "flip",
    "hold",
    "loud",
    "random",
    "stubborn",
)


def play(cell: Mapping[str, Any], seed: int) -> dict[str, Any]:
    """Simulate one run, and count the hops until each liar's fraud proof reaches all honest agents.

    `cell["level"]` is the audit level. In the result, `spread` maps each liar's kind of attack to
    that number of hops, or to None if some honest agent never got the proof.
    """
    scenario = Scenario(
        majority=0.8,
        byzantine=dict.fromkeys(KINDS, 1),
        channel=CHANNEL,
        rules={"level": cell["level"]},
    )
    with open_device("model") as device:
        end = run(scenario, device, seed)
    honest = int(np.count_nonzero(~end.byzantine))
    spread = {
        suspect.kind: round((suspect.last - suspect.first) / CHANNEL.mean)
        if suspect.proven_by == honest and suspect.first is not None and suspect.last is not None
        else None
        for suspect in end.suspects
    }
    return {"spread": spread, "wrongly_excluded": list(end.wrongly_excluded)}


def report() -> dict[str, Any]:
    """Measure how fast fraud proofs spread, and print a table. Return all runs by audit level."""
    cells = [{"level": level} for level in LEVELS]
    campaign = Campaign(play, cells, range(SEEDS))
    with counted(len(campaign.missing)) as step:
        campaign.measure(step)
    runs = {cell["level"]: campaign.results(cell) for cell in cells}
    print("| kind | level | proven to all, % | messages, p50 | messages, p95 |")
    print("|---|---|--:|--:|--:|")
    for kind in KINDS:
        for level in LEVELS:
            hops = [result["spread"][kind] for result in runs[level]]
            known = [count for count in hops if count is not None]
            p50, p95 = np.quantile(known, [0.5, 0.95]) if known else (np.nan, np.nan)
            print(f"| {kind} | {level} | {100 * len(known) / SEEDS:.0f} | {p50:.0f} | {p95:.0f} |")
    return runs
