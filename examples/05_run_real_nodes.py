"""Five robots, each a process with its own key, decide over UDP."""

import asyncio
import tempfile
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

import tmesh
from tmesh.consensus.finality import Certificate
from tmesh.node.members import Swarm
from tmesh.node.testnet import folders


async def decide(folder: Path, east: float) -> bytes:
    """The program of one robot. It gets a certificate that anybody can check."""
    async with tmesh.Node(folder) as node:
        certificate = await node.decide("landing pad 3", {"east": east, "west": 1 - east})
    return certificate.encoded


def robot(folder: Path, east: float) -> bytes:
    return asyncio.run(decide(folder, east))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as place, ProcessPoolExecutor(5) as processes:
        # On real machines `tmesh node init` and `tmesh genesis` make these folders.
        robots = folders(Path(place), 5, port=7450)
        found = list(processes.map(robot, robots, [0.9, 0.7, 0.6, 0.4, 0.8]))
        swarm = Swarm.load(robots[0] / "swarm.json")
    for data in found:
        certificate = Certificate.decode(data)
        swarm.verify(certificate)
        print(certificate.label, f"{certificate.signers.bit_count()} signatures")
