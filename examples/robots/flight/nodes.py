"""The drones' node processes, which certify a stream of maps from their trails."""

import contextlib
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from flight.pilot import DRONES

import tmesh
from tmesh.node.testnet import Process, folders, running

#: The ticks in a second of real time.
HERTZ = 2

#: The real seconds until a certificate must come. A machine's first trail includes a compilation.
TIMEOUT = 300.0


class Nodes:
    """Each drone hands its trail to its own node, and takes certified maps from that node alone."""

    def __init__(self, processes: dict[Path, Process], stack: contextlib.ExitStack) -> None:
        self.processes, self._submitted_at = list(processes.values()), 0.0
        self._streams = {
            drone: stack.enter_context(tmesh.Client(folder).stream("where", HERTZ, max_age=TIMEOUT))
            for drone, folder in enumerate(processes)
        }

    def submit(self, trails: list[tmesh.Trail]) -> None:
        """Hand each living node a snapshot of its drone's trail."""
        for drone, stream in self._streams.items():
            stream.update(trails[drone])
        self._submitted_at = time.monotonic()

    def collect(self) -> dict[int, tmesh.TrailMap | None]:
        """Wait for each living node's next certificate. Return its map, if that is backed."""
        return {drone: self._await_map(drone) for drone in self._streams}

    def kill(self, drone: int) -> None:
        """End a node's process without warning."""
        self.processes[drone].kill()
        self._streams.pop(drone).close()

    def _await_map(self, drone: int) -> tmesh.TrailMap | None:
        for tick in self._streams[drone]:
            # A tick that was dropped has no certificate.
            if tick.estimate.opened > self._submitted_at and (certificate := tick.certificate()):
                return certificate.value if certificate.backed else None
            if time.monotonic() > self._submitted_at + TIMEOUT:
                break
        raise TimeoutError(f"node {drone} gave no certificate within {TIMEOUT:g} s")


@contextlib.contextmanager
def start_nodes(port: int) -> Iterator[Nodes]:
    """Run a node for each drone, on the UDP ports from `port` on."""
    with contextlib.ExitStack() as stack:
        place = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        yield Nodes(stack.enter_context(running(folders(place, DRONES, port))), stack)
