"""Four real nodes certify a map over UDP. One robot cannot see the pad, and learns where it is.

Each node has its own key, journal and port. Here they share a process; docs/nodes.md puts them
on separate machines.
"""

import argparse
import asyncio
import contextlib
import tempfile
from pathlib import Path

import tmesh
from tmesh.node.testnet import folders

# The landmarks as each robot sees them, in metres. The robots stand at the corners of a yard.
VIEWS = [
    {"mast": [2, 5, 4], "gate": [7, 1, 0], "tree": [6, 9, 2], "pad": [3, 1, 0]},
    {"mast": [5, 6, 4], "gate": [1, 1, 0], "tree": [9, 2, 2], "pad": [1, 5, 0]},
    {"mast": [6, 1, 4], "gate": [1, 5, 0], "tree": [2, -3, 2], "pad": [5, 5, 0]},
    {"mast": [1, 2, 4], "gate": [5, 7, 0], "tree": [-3, 6, 2]},
]


async def find_pad(node: tmesh.Node, view: dict[str, list[int]]) -> str:
    """Run one robot's program."""
    certificate = await node.decide("where", tmesh.Sightings(view, up=[0, 0, 1]))
    own_map = certificate.value.seen_from(node.agent)
    return f"the pad is at {own_map.landmarks['pad'].round(1)}, backed: {certificate.backed}"


async def run_swarm(homes: list[Path]) -> None:
    async with contextlib.AsyncExitStack() as stack:
        nodes = [await stack.enter_async_context(tmesh.Node(home)) for home in homes]
        async with asyncio.timeout(60):
            reports = await asyncio.gather(*map(find_pad, nodes, VIEWS))
    for robot, report in enumerate(reports):
        print(f"robot {robot}: {report}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", type=int, default=7450, help="the first of four UDP ports")
    port = parser.parse_args().port
    with tempfile.TemporaryDirectory() as place:
        # On real machines, `tmesh node init` and `tmesh genesis` make these folders.
        asyncio.run(run_swarm(folders(Path(place), len(VIEWS), port)))
