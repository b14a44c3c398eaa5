"""Runs swarms of real nodes over UDP, for the measurements that time them.

The nodes run on one machine, and each delays or drops its outgoing datagrams to imitate a network.
Everything else is real.
"""

import contextlib
import dataclasses
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import numpy as np

from tmesh.fusion import Attitude, Direction, Evidence, Frames, Point
from tmesh.node.client import Client
from tmesh.node.testnet import Process, folders, running
from tmesh.simulation.swarm.sensors import draw_noise, measure_links

#: Nodes of a swarm, if its case says nothing else.
NODES = 7

#: Seconds that a datagram takes.
DELAY = 0.005

#: Probabilities of "yes", node by node: most of the swarm prefers it.
EVIDENCE = (0.8, 0.7, 0.4, 0.9, 0.3, 0.6, 0.75)

#: Ports of the first node of each swarm; a system may keep one for a moment.
PORTS = range(20_000, 30_000, 200)


class Pauses(NamedTuple):
    """A duty cycle for a process: the seconds that it runs, and then the seconds that it stops."""

    runs: float
    stops: float


@dataclasses.dataclass(frozen=True)
class LiveCase:
    """The setup of one swarm of real nodes whose decisions are timed.

    - loss: the share of datagrams that are lost.
    - delay: the seconds by which each node delays its outgoing datagrams.
    - byzantine: the name of the attack that the last ⌊(nodes − 1)/3⌋ nodes run, or empty for none.
    - far: if set, it replaces `delay` for the last node, to imitate a distant robot.
    - pauses: if set, the last node's process is suspended periodically, to imitate a slow robot.
    - kind: the kind of evidence, such as "choice".
    """

    nodes: int = NODES
    loss: float = 0.0
    byzantine: str = ""
    delay: float = DELAY
    far: float | None = None
    pauses: Pauses | None = None
    kind: str = "choice"

    @property
    def honest(self) -> int:
        """The number of honest nodes. They have lower numbers than the Byzantine ones."""
        return self.nodes - (self.nodes - 1) // 3 if self.byzantine else self.nodes

    def list_evidence(self) -> list[Evidence]:
        """Generate test evidence of this case's `kind`, with one entry for each node.

        Points get Gaussian noise with a standard deviation of 2 in each coordinate. Directions and
        rotations get 2° of noise.
        """
        rng, nodes = np.random.default_rng(0), np.arange(self.nodes)
        match self.kind:
            case "point":
                return [Point(row) for row in rng.normal(50, 2, (self.nodes, 3))]
            case "direction":
                return [Direction(row) for row in draw_noise(self.nodes, 2, rng).apply([1, 0, 0])]
            case "attitude":
                return [Attitude(turn) for turn in draw_noise(self.nodes, 2, rng)]
            case "frames":
                bodies, others = draw_noise(self.nodes, 90, rng), [nodes[nodes != n] for n in nodes]
                return [Frames(links) for links in measure_links(bodies, others, 2, rng)]
        return [{"no": 1 - yes, "yes": yes} for yes in np.resize(EVIDENCE, self.nodes).tolist()]

    def __str__(self) -> str:
        parts = [f"{100 * self.loss:.0f} % lost"]
        if self.kind != "choice":
            parts.append(self.kind)
        if self.nodes != NODES:
            parts.append(f"{self.nodes} nodes")
        if self.byzantine:
            parts.append(f"Byzantine: {self.byzantine}")
        if self.far is not None:
            parts.append(f"one behind {1000 * self.far:.0f} ms")
        if self.pauses is not None:
            parts.append(f"one runs {self.pauses.runs:g} s, stops {self.pauses.stops:g} s")
        return ", ".join(parts)


@contextlib.contextmanager
def run_case(case: LiveCase, port: int) -> Iterator[tuple[list[Path], list[Process]]]:
    """Run a swarm of real nodes as `case` describes, for the duration of a `with` block.

    Each node gets its evidence in advance. Yields the nodes' folders, and their processes so that
    the caller can suspend or kill some.
    """
    with tempfile.TemporaryDirectory() as place:
        swarm = folders(Path(place), case.nodes, port)
        for number, folder in enumerate(swarm):
            delay = case.far if case.far is not None and number == case.nodes - 1 else case.delay
            channel = f'{{delay = "fixed", minimum = {delay}, spread = 0.0, loss = {case.loss}}}'
            with (folder / "node.toml").open("a", encoding="utf-8") as settings:
                settings.write(f"\nchannel = {channel}\n")
                if number >= case.honest:
                    settings.write(f'byzantine = "{case.byzantine}"\n')
        with running(swarm) as started:
            for folder, evidence in zip(swarm, case.list_evidence(), strict=True):
                # "slot" is only the name of the resource.
                Client(folder).believe("slot", evidence)
            yield swarm, [started[folder] for folder in swarm]
