"""`tmesh measure outage`: cuts off two of seven machines for a while, with T-MESH and etcd.

Each machine is a network namespace (`tmesh_lab.legacy.experiments.ether`), and packets take `DELAY`
seconds between them. etcd's leader is among the two cut-off machines, which is etcd's worst case.
T-MESH has no leader.
"""

import contextlib
import itertools
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from tmesh.node.client import Client
from tmesh.node.testnet import folders, running
from tmesh.simulation.network import GilbertElliott
from tmesh_lab.experiments import etcd
from tmesh_lab.experiments.live import DELAY, EVIDENCE
from tmesh_lab.legacy.experiments.ether import Ether

MACHINES, APART = 7, 2

#: Seconds before the cut, and of the cut.
BEFORE, CUT = 3.0, 10.0


class System(NamedTuple):
    """A running T-MESH swarm or etcd cluster, as the outage experiment drives it.

    - write: a function (machine, n) that asks a machine for the n-th decision, and waits for it.
    - last: a function that returns the number of the latest decision that a machine knows.
    - apart: the machines to cut off from the others.
    """

    name: str
    write: Callable[[int, int], object]
    last: Callable[[int], int]
    apart: Sequence[int]


def report() -> list[dict[str, Any]]:
    """Measure T-MESH and etcd through a network partition, print a table, and return its rows."""
    print("| system | longest gap before, s | longest gap in the cut, s | all agree after, s |")
    print("|---|--:|--:|--:|")
    rows = []
    systems = [_mesh, _etcd] if etcd.found() else [_mesh]
    for start in systems:
        channel = GilbertElliott(delay="fixed", minimum=DELAY, spread=0.0)
        with Ether(MACHINES, channel) as ether, start(ether) as system:
            rows.append(row := {"system": system.name, **measure(ether, system)})
        figures = " | ".join(f"{row[key]:.2f}" for key in ("before", "cut", "agreed"))
        print(f"| {system.name} | {figures} |", flush=True)
    return rows


def measure(ether: Ether, system: System) -> dict[str, float]:
    """Measure how a network partition delays the decisions of a T-MESH swarm or etcd cluster.

    `system` is the swarm or cluster, and `ether` is the emulated network that it runs on. Decisions
    are requested one after another. The result has these keys:

    - decisions: the number of decisions made.
    - before, cut: the longest wait for a decision in seconds, before and during the partition.
    - agreed: the seconds from the partition's end until the cut-off machines know all decisions.
    """
    ends, stopped = [time.monotonic()], threading.Event()
    connected = [machine for machine in range(MACHINES) if machine not in system.apart]

    def work() -> None:
        for number in itertools.count(1):
            if stopped.is_set():
                return
            system.write(connected[number % len(connected)], number)
            ends.append(time.monotonic())

    thread = threading.Thread(target=work)
    thread.start()
    time.sleep(BEFORE)
    cut = time.monotonic()
    ether.apart = frozenset(system.apart)
    time.sleep(CUT)
    stopped.set()
    thread.join()
    healed, ether.apart = time.monotonic(), frozenset()
    wanted = system.last(connected[0])
    while min(map(system.last, system.apart)) < wanted:
        time.sleep(0.02)
    agreed = time.monotonic() - healed
    gaps = [(b, b - a) for a, b in itertools.pairwise(ends)]
    return {
        "decisions": len(gaps),
        "before": max(gap for end, gap in gaps if end < cut),
        "cut": max(gap for end, gap in gaps if end >= cut),
        "agreed": agreed,
    }


@contextlib.contextmanager
def _mesh(ether: Ether) -> Iterator[System]:
    with tempfile.TemporaryDirectory() as place:
        swarm = folders(Path(place), MACHINES, 7400, ether.address)
        with running(swarm, ether.command):
            for folder, yes in zip(swarm, EVIDENCE, strict=True):
                Client(folder).believe("slot", {"no": 1 - yes, "yes": yes})

            def write(machine: int, number: int) -> None:
                Client(swarm[machine]).decide("slot", {"no": 0.5, "yes": 0.5}, number)

            def last(machine: int) -> int:
                return int(Client(swarm[machine]).status()["certificates"])

            yield System("T-MESH", write, last, range(APART))


@contextlib.contextmanager
def _etcd(ether: Ether) -> Iterator[System]:
    hosts = [ether.address(machine) for machine in range(MACHINES)]
    members = [etcd.EtcdMember(f"{host}:2380", f"{host}:2380", f"{host}:2379") for host in hosts]
    with contextlib.ExitStack() as stack:
        stack.enter_context(etcd.running(members, ether.command))
        clients = [
            stack.enter_context(contextlib.closing(etcd.EtcdClient(member))) for member in members
        ]

        def at(machine: int, work: Callable[[], Any]) -> Any:
            return ether.call(machine, work)  # a client reaches its own machine alone

        for machine, client in enumerate(clients):
            at(machine, client.wait)
        leader = next(index for index, client in enumerate(clients) if at(index, client.leads))

        def write(machine: int, number: int) -> None:
            while not at(machine, lambda: clients[machine].write(str(number))):
                time.sleep(0.01)

        def last(machine: int) -> int:
            value = at(machine, clients[machine].read)
            return int(value) if value.isdigit() else 0

        yield System("etcd", write, last, (leader, (leader + 1) % MACHINES))
