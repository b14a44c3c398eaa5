"""`tmesh measure hops`: real nodes in network namespaces, on meshes that need relaying."""

import contextlib
import dataclasses
import statistics
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import networkx as nx
import numpy as np

from tmesh.consensus.finality import ValueCertificate
from tmesh.consensus.genesis import SectionRules
from tmesh.consensus.sections import Provisional
from tmesh.formats.surveys.k7 import read_delivery
from tmesh.fusion import Point
from tmesh.node.client import Client
from tmesh.node.testnet import folders, running
from tmesh.simulation.network import Channel, Medium
from tmesh.support.errors import InvalidInput
from tmesh_lab.legacy.experiments.ether import Ether

#: Seconds that a packet takes over a link, and after which a decision has failed.
DELAY, PATIENCE = 0.005, 120.0

#: A link is good if it delivers at least this share both ways.
GOOD = 0.5

#: Seconds for which the halves of a split swarm try to decide.
SPLIT_SECONDS = 4.0

#: The share of delivered packets by (sender, receiver). Other pairs are out of range.
Delivery = Mapping[tuple[int, int], float]


class MeasuredLinks(Channel):
    """A channel that loses messages at random, with a separate delivery ratio for each link."""

    delivery: dict[tuple[int, int], float]

    @property
    def mean(self) -> float:
        return self.minimum

    def open(self, rng: np.random.Generator) -> Medium:
        return _MeasuredMedium(self, rng)


@dataclasses.dataclass
class _MeasuredMedium:
    links: MeasuredLinks
    rng: np.random.Generator

    def transmit(self, source: int, target: int) -> list[float]:
        arrives = self.rng.random() < self.links.delivery.get((source, target), 0.0)
        return [self.links.minimum] if arrives else []


def link_perfectly(graph: nx.Graph) -> Delivery:
    """Return a delivery ratio of 1 for both directions of each edge of a graph."""
    return dict.fromkeys(graph.to_directed().edges, 1.0)


def find_good_links(delivery: Mapping[Any, float]) -> nx.Graph:
    """Return the graph of the links that deliver at least half of their packets both ways."""
    links = [
        (a, b) for (a, b), share in delivery.items() if min(share, delivery.get((b, a), 0)) >= GOOD
    ]
    return nx.Graph(links)


def read_well_connected(trace: Path, channel: int) -> Delivery:
    """Read the links' delivery ratios from a radio trace in the K7 format.

    Only the largest group of radios connected by good links is kept, renumbered from 0. A good link
    delivers at least half of its packets both ways.
    """
    delivery = read_delivery(trace, channel)
    parts = list(nx.connected_components(find_good_links(delivery)))
    if not parts:
        raise InvalidInput(f"{trace}: no link delivers half of its frames both ways")
    largest = max(parts, key=len)
    numbers = {radio: number for number, radio in enumerate(sorted(largest))}
    inside = (link for link in delivery if set(link) <= numbers.keys())
    return {(numbers[a], numbers[b]): delivery[a, b] for a, b in inside}


def measure_mesh(delivery: Delivery, decisions: int) -> dict[str, Any]:
    """Time how long real nodes take to agree on a point, over links with these delivery ratios.

    A node at the edge of the mesh starts each decision. Agent i reports the coordinate i, so the
    correct median is known.
    """
    graph = find_good_links(delivery)
    asker, seconds, right = nx.periphery(graph)[0], list[float](), 0
    with _run_swarm(delivery) as (_, clients):
        for agent, client in enumerate(clients):
            client.believe("meet", Point([agent]))
        before = sum(client.status()["sent_bytes"] for client in clients)
        for number in range(decisions):
            start = time.perf_counter()
            clients[asker].decide("meet", Point([asker]), number)
            values = {client.final("meet", number).value[0] for client in clients}
            seconds.append(time.perf_counter() - start)
            right += values == {statistics.median_low(range(len(clients)))}
        sent = sum(client.status()["sent_bytes"] for client in clients) - before
    return {
        "nodes": len(clients),
        "diameter": nx.diameter(graph),
        "seconds": seconds,
        "right": right / decisions,
        "kb_sent": sent / len(clients) / decisions / 1e3,
    }


def measure_split() -> dict[str, Any]:
    """Partition six real nodes while they choose between two options, then reconnect them.

    Each half favours a different option. Returns the nodes' provisional and final results, and the
    seconds from reconnecting to the decision.
    """
    evidence = [{"east": 0.9, "west": 0.1}] * 3 + [{"east": 0.4, "west": 0.6}] * 3
    everyone = link_perfectly(nx.complete_graph(len(evidence)))
    with ThreadPoolExecutor(len(evidence)) as callers, _run_swarm(everyone) as (ether, clients):
        ether.apart = frozenset(range(3))
        calls = callers.map(Client.decide, clients, ["pad"] * len(clients), evidence)
        time.sleep(SPLIT_SECONDS)
        sides = [client.provisional("pad") for client in clients]
        healed, ether.apart = time.perf_counter(), frozenset()
        results = list(calls)
        seconds = time.perf_counter() - healed
    return {
        "provisional": [side.value for side in sides if isinstance(side, Provisional)],
        "final": [result.label for result in results],
        "stood": [result.stood for result in results if isinstance(result, ValueCertificate)],
        "seconds": seconds,
    }


@contextlib.contextmanager
def _run_swarm(delivery: Delivery) -> Iterator[tuple[Ether, Sequence[Client]]]:
    """Start real nodes in network namespaces, over links with these delivery ratios.

    Yields the emulated network and a client for each node, once the nodes hear their neighbours.
    """
    graph, channel = (
        find_good_links(delivery),
        MeasuredLinks(minimum=DELAY, delivery=dict(delivery)),
    )
    with Ether(len(graph), channel) as ether, tempfile.TemporaryDirectory() as place:
        swarm = folders(Path(place), len(graph), 7400, ether.address, SectionRules())
        with running(swarm, ether.command, graph.has_edge):
            yield ether, [Client(folder, PATIENCE) for folder in swarm]
