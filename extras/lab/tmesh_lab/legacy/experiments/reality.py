"""`tmesh measure reality`: the same decisions of *rounds*, simulated and by real processes.

Messages between the seven nodes take 50 ms, so the delay dominates the time for computing. The
nodes take turns to open a decision, which is timed until that node has the certificate.
"""

import tempfile
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np

from tmesh.core.devices import open_device
from tmesh.node.home import Home
from tmesh.node.testnet import folders
from tmesh.simulation.network import GilbertElliott, Mesh, Network, Topology
from tmesh_lab.experiments.live import EVIDENCE, NODES, ROUNDS_RULES, LiveCase
from tmesh_lab.legacy.experiments.slot_latency import measure
from tmesh_legacy.rounds.agent import Agent
from tmesh_legacy.rounds.decision import Decision
from tmesh_legacy.rounds.swarm.simulation import Simulation

DELAY, PORT = 0.05, 27_000

#: Losses of the channel.
LOSSES = (0.0, 0.1)

#: Bytes of a datagram beside the message: its head, counter and tag, and the kind of its content.
DATAGRAM = 31

#: Simulated seconds from one decision to the next: lost messages have been repeated by then.
PAUSE = 5.0


def report(decisions: int) -> list[dict[str, Any]]:
    """Time simulated and real nodes at each loss rate, print a table, and return its rows."""
    print("| channel | world | certificate, ms, p50 | p95 | statements | kB sent |")
    print("|---|---|--:|--:|--:|--:|")
    rows = []
    for number, loss in enumerate(LOSSES):
        port = PORT + 100 * number
        for world, figures in (
            ("simulated", simulated(loss, decisions, port)),
            ("real", measure(LiveCase(loss=loss, delay=DELAY, rounds=True), decisions, port)),
        ):
            rows.append({"loss": loss, "world": world, **figures})
            p50, p95 = np.quantile(figures["seconds"], [0.5, 0.95]) * 1e3
            costs = f"{figures['statements']:.1f} | {figures['kb_sent']:.1f}"
            print(f"| {100 * loss:.0f} % lost | {world} | {p50:.0f} | {p95:.0f} | {costs} |")
    return rows


def simulated(loss: float, decisions: int, port: int) -> dict[str, Any]:
    """Simulate seven nodes of the protocol *rounds*, to compare them with real node processes.

    `loss` is the share of messages lost. `port` only fills in the nodes' addresses; no socket is
    opened. Returns the seconds that each decision took. Also returns how many statements and
    kilobytes a node sent per decision, on average.
    """
    with tempfile.TemporaryDirectory() as place:
        homes = [Home(folder) for folder in folders(Path(place), NODES, port, rules=ROUNDS_RULES)]
        genesis, signers = homes[0].swarm.genesis, [home.signer for home in homes]
    agents = [
        Agent(genesis, signer, partial(_believe, yes))
        for signer, yes in sorted(
            zip(signers, EVIDENCE, strict=True), key=lambda pair: pair[0].author
        )
    ]
    rng = np.random.default_rng(0)
    channel = GilbertElliott(delay="fixed", minimum=DELAY, spread=0.0, loss=loss)
    network = Network(channel, Mesh(Topology(kind="complete"), NODES, rng), rng)
    with open_device("model") as device:
        world = Simulation(agents, network, device, _immortal)
        order = [signer.author for signer in signers]
        seconds = [_decide(world, order[number % NODES], number) for number in range(decisions)]
    sent = sum(world.bytes.values()) + (DATAGRAM - 16) * network.frames
    return {
        "seconds": seconds,
        "statements": sum(world.statements) / NODES / decisions,
        "kb_sent": sent / NODES / decisions / 1e3,
    }


def _decide(world: Simulation, agent: int, number: int) -> float:
    """Let an agent open a decision, and return the simulated seconds until its certificate."""
    start, faults = world.network.now, (NODES - 1) // 3
    decision = Decision.of_all(b"slot", NODES, faults, ("no", "yes"), number)
    world.act(agent, world.agents[agent].open(decision))
    while world.step(start + PAUSE):
        pass
    return world.decided[agent, decision.id] - start


def _believe(yes: float, decision: Decision) -> tuple[float, float]:
    return 1 - yes, yes


def _immortal(agent: int, journal: list[bytes]) -> Agent:
    raise AssertionError("no agent is killed")
