"""Runs swarms of real nodes over UDP, for the measurements that time them.

The nodes run on one machine, and each delays or drops its outgoing datagrams to imitate a network.
Everything else is real.
"""

import contextlib
import dataclasses
import tempfile
from collections.abc import Iterator
from pathlib import Path

from tmesh.node.testnet import Process, folders, running

#: Nodes of a swarm, if its case says nothing else.
NODES = 7

#: Seconds that a datagram takes.
DELAY = 0.005


#: Ports of the first node of each swarm; a system may keep one for a moment.
PORTS = range(20_000, 30_000, 200)


@dataclasses.dataclass(frozen=True)
class LiveCase:
    """The setup of one swarm of real nodes whose decisions are timed.

    - loss: the share of datagrams that are lost.
    - byzantine: the name of the attack that the last ⌊(nodes − 1)/3⌋ nodes run, or empty for none.
    """

    nodes: int = NODES
    loss: float = 0.0
    byzantine: str = ""

    @property
    def honest(self) -> int:
        """The number of honest nodes. They have lower numbers than the Byzantine ones."""
        return self.nodes - (self.nodes - 1) // 3 if self.byzantine else self.nodes


@contextlib.contextmanager
def run_case(case: LiveCase, port: int) -> Iterator[tuple[list[Path], list[Process]]]:
    """Run a swarm of real nodes as `case` describes, for the duration of a `with` block.

    Yields the nodes' folders, and their processes so that the caller can kill some.
    """
    with tempfile.TemporaryDirectory() as place:
        swarm = folders(Path(place), case.nodes, port)
        for number, folder in enumerate(swarm):
            channel = f'{{delay = "fixed", minimum = {DELAY}, spread = 0.0, loss = {case.loss}}}'
            with (folder / "node.toml").open("a", encoding="utf-8") as settings:
                settings.write(f"\nchannel = {channel}\n")
                if number >= case.honest:
                    settings.write(f'byzantine = "{case.byzantine}"\n')
        with running(swarm) as started:
            yield swarm, [started[folder] for folder in swarm]
