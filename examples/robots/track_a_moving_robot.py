"""Four real nodes certify a map ten times a second, while one robot drives across the yard.

Each robot's program feeds its node with new sightings, and reads the ticks of the stream.
"""

import argparse
import asyncio
import contextlib
import tempfile
import time
from pathlib import Path

import numpy as np

import tmesh
from tmesh.node.testnet import folders

LANDMARKS = {"mast": [2, 5, 4], "gate": [7, 1, 0], "tree": [6, 9, 2], "pad": [3, 1, 0]}
PLACES = np.array([[0, 0, 0], [8, 0, 0], [8, 8, 0], [0, 8, 0]])
DRIVER, VELOCITY = 3, np.array([0.5, 0, 0])  # in metres a second


def print_driver(atlas: tmesh.Map, when: str) -> None:
    if {0, DRIVER} <= atlas.poses.keys():
        x, y, _ = atlas.seen_from(0).poses[DRIVER].translation
        print(f"{when}: the driver is at {x:.2f} m, {y:.2f} m")


async def run_robot(node: tmesh.Node, began: float) -> None:
    """Sight the landmarks after each tick. Robot 0 prints where the map has the driver."""
    with node.stream("where", hertz=10) as stream:
        async for tick in stream:
            seconds = time.monotonic() - began
            place = PLACES[node.agent] + VELOCITY * seconds * (node.agent == DRIVER)
            seen = {name: landmark - place for name, landmark in LANDMARKS.items()}
            stream.update(tmesh.Sightings(seen), time=seconds)
            certificate = await tick.certificate()  # None if the tick was dropped
            if node.agent == 0 and certificate and certificate.backed:
                print_driver(certificate.value, f"tick {tick.number}, {certificate.time:.2f} s")
            if tick.number >= 20:
                return


async def run_swarm(homes: list[Path]) -> None:
    async with contextlib.AsyncExitStack() as stack:
        nodes = [await stack.enter_async_context(tmesh.Node(home)) for home in homes]
        began = time.monotonic()
        async with asyncio.timeout(60):
            await asyncio.gather(*(run_robot(node, began) for node in nodes))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", type=int, default=7480, help="the first of four UDP ports")
    port = parser.parse_args().port
    with tempfile.TemporaryDirectory() as place:
        asyncio.run(run_swarm(folders(Path(place), len(PLACES), port)))
