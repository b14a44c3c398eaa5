"""Four real nodes track their robots from odometry and ranges, and certify each map.

Robot 0 uses a pose only if its protection level is small enough, and watches the track: maps with
one track share their frame, so anything stored in that frame is void once the track changes.
"""

import argparse
import asyncio
import contextlib
import tempfile
from pathlib import Path

import tmesh
from tmesh.node.testnet import folders
from tmesh_robots.simulation.flights import draw_flight

#: A simulated flight stands in for the sensors. Each tick takes one second of it.
FLIGHT = draw_flight(4, seed=1, seconds=40, heights=True)
LIMIT = 3.0  # metres


def print_map(atlas: tmesh.TrailMap, track: str | None) -> None:
    if atlas.track != track:
        print(f"now on track {atlas.track}, with levels against {atlas.protected} liar")
    for robot, level in atlas.protection.items():  # a robot without levels has no entry
        if max(level.horizontal, level.vertical) <= LIMIT:
            x, y, z = atlas.positions[robot]
            place = f"{x:.2f}, {y:.2f}, {z:.2f} within {level.horizontal:.2f} m"
            print(f"at {atlas.times[robot]:.0f} s, robot {robot} is at {place}")


async def run_robot(node: tmesh.Node) -> None:
    """Hand the robot's trail to its node before each tick. Robot 0 prints the certified maps."""
    track = None
    with node.stream("poses", hertz=2, max_age=60) as stream:
        for second, trails in enumerate(FLIGHT.replay()):
            if second < 30:  # the first map needs half a minute of motion
                continue
            stream.update(trails[node.agent], second)
            certificate = await (await anext(stream)).certificate()
            if node.agent == 0 and certificate and certificate.backed:
                print_map(certificate.value, track)
                track = certificate.value.track


async def run_swarm(homes: list[Path]) -> None:
    async with contextlib.AsyncExitStack() as stack:
        nodes = [await stack.enter_async_context(tmesh.Node(home)) for home in homes]
        await asyncio.gather(*map(run_robot, nodes))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", type=int, default=7490, help="the first of four UDP ports")
    port = parser.parse_args().port
    with tempfile.TemporaryDirectory() as place:
        # On real machines, `tmesh node init` and `tmesh genesis` make these folders.
        asyncio.run(run_swarm(folders(Path(place), 4, port)))
