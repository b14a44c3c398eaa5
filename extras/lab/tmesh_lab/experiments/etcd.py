"""Runs etcd, a crash-tolerant store, as a baseline for `tmesh measure streams` and `ledger`.

The cluster's members are local processes. TCP relays between them add a network delay.
"""

import base64
import contextlib
import dataclasses
import http.client
import json
import re
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

from tmesh.node.testnet import Command
from tmesh.support.errors import ToolError
from tmesh_lab.experiments.relays import relays

#: As etcd's tuning guide has it, for a round trip of 10 ms: heartbeats of about one round trip, and
#: elections after ten heartbeats.
HEARTBEAT, ELECTION = 15, 150

#: Seconds until all members must answer.
DEADLINE = 30.0


def found() -> bool:
    """Tell whether etcd is installed (Debian: apt-get install etcd-server)."""
    return shutil.which("etcd") is not None


@dataclasses.dataclass(frozen=True)
class EtcdMember:
    """The three addresses of one etcd member, each as `HOST:PORT`.

    - `listen`: where this member accepts connections from other members.
    - `peers`: the address that other members dial to reach this one. It differs from `listen` if a
      relay stands in between, such as one that adds a delay.
    - `clients`: where this member accepts connections from clients.
    """

    listen: str
    peers: str
    clients: str


@contextlib.contextmanager
def running(
    members: Sequence[EtcdMember], command: Command = lambda member, command: command
) -> Iterator[None]:
    """Run an etcd process for each member while the context lasts.

    `command(number, arguments)` may wrap a member's command line, as for a network namespace.
    """
    cluster = ",".join(f"m{number}=http://{member.peers}" for number, member in enumerate(members))
    with tempfile.TemporaryDirectory() as place, contextlib.ExitStack() as stack:
        for number, member in enumerate(members):
            start = [
                *("etcd", "--name", f"m{number}", "--data-dir", f"{place}/{number}"),
                *("--listen-peer-urls", f"http://{member.listen}"),
                *("--initial-advertise-peer-urls", f"http://{member.peers}"),
                *("--listen-client-urls", f"http://{member.clients}"),
                *("--advertise-client-urls", f"http://{member.clients}"),
                *("--initial-cluster", cluster, "--heartbeat-interval", str(HEARTBEAT)),
                *("--election-timeout", str(ELECTION)),
            ]
            log = stack.enter_context(Path(place, f"{number}.log").open("wb"))
            process = subprocess.Popen(command(number, start), stdout=log, stderr=log)
            stack.callback(process.wait)
            stack.callback(process.kill)
        yield


class EtcdClient:
    """An HTTP client of one etcd member, which reads and writes a single key."""

    def __init__(self, member: EtcdMember) -> None:
        host, _, port = member.clients.rpartition(":")
        self._http = http.client.HTTPConnection(host, int(port), timeout=DEADLINE)

    def wait(self) -> None:
        """Wait until the member takes writes. Raises `ToolError` if it never does."""
        end = time.monotonic() + DEADLINE
        while not self.write("yes"):
            if time.monotonic() > end:
                raise ToolError("etcd: its members do not find each other")
            time.sleep(0.2)

    def write(self, value: str) -> bool:
        """Write a value, and tell whether the write succeeded."""
        return self._ask("put", value=_encode_base64(value)) is not None

    def read(self) -> str:
        """Read the benchmark's key from this member's local copy, which may be stale."""
        reply = self._ask("range", serializable=True) or {}
        (pair,) = reply.get("kvs", [{"value": ""}])
        return base64.b64decode(pair["value"]).decode()

    def leads(self) -> bool:
        """Whether the member is the leader."""
        self._http.request("POST", "/v3/maintenance/status", "{}")
        status = json.loads(self._http.getresponse().read())
        return bool(status["leader"] == status["header"]["member_id"])

    def close(self) -> None:
        """Close the connection."""
        self._http.close()

    def _ask(self, command: str, **fields: object) -> dict[str, Any] | None:
        question = json.dumps({"key": _encode_base64("slot"), **fields})
        try:
            self._http.request("POST", f"/v3/kv/{command}", question)
            answer = self._http.getresponse()
            reply: dict[str, Any] = json.loads(answer.read())
        except OSError:
            self._http.close()
            return None
        return reply if answer.status == 200 else None


def writes(members: int, count: int, delay: float, port: int) -> list[float]:
    """Start a local etcd cluster, and return the seconds of each of `count` sequential writes.

    The writes rotate through the members. `delay` is the one-way delay between members, in seconds,
    and `port` the first port to use.
    """
    public = [port + 3 * member for member in range(members)]
    cluster = [EtcdMember(*(f"127.0.0.1:{base + n}" for n in (1, 0, 2))) for base in public]
    with contextlib.ExitStack() as stack:
        stack.enter_context(relays({base: base + 1 for base in public}, delay))
        stack.enter_context(running(cluster))
        clients = [
            stack.enter_context(contextlib.closing(EtcdClient(member))) for member in cluster
        ]
        for client in clients:
            client.wait()
        seconds = list[float]()
        for number in range(count):
            start = time.perf_counter()
            if not clients[number % members].write("yes"):
                raise ToolError("etcd: a write failed")
            seconds.append(time.perf_counter() - start)
        return seconds


def has_load_tool() -> bool:
    """Tell whether etcd and its client are installed (Debian: etcd-server and etcd-client)."""
    return found() and shutil.which("etcdctl") is not None


def measure_rate(members: int, port: int, prepare_tool: Callable[[], None]) -> float:
    """Return the writes a second of a local cluster, under the largest load of etcd's own tool.

    That is 1,000 clients for a minute. All talk to the leader. Their process calls `prepare_tool`.
    """
    bases = [port + 2 * member for member in range(members)]
    cluster = [EtcdMember(*(f"127.0.0.1:{base + n}" for n in (0, 0, 1))) for base in bases]
    # Members that share a saturated core would keep electing with the short timeouts.
    patient = ["--heartbeat-interval", "500", "--election-timeout", "5000"]
    with contextlib.ExitStack() as stack:
        stack.enter_context(running(cluster, lambda _, start: [*start, *patient]))
        clients = {member: EtcdClient(member) for member in cluster}
        for client in clients.values():
            stack.callback(client.close)
            client.wait()
        leader = next(member for member, client in clients.items() if client.leads())
        output = subprocess.run(
            ["etcdctl", "--endpoints", leader.clients, "check", "perf", "--load", "xl"],
            capture_output=True,
            text=True,
            preexec_fn=prepare_tool,
        )
    if not (rate := re.search(r"Throughput.* (\d+) writes/s", output.stdout)):
        raise ToolError(f"etcdctl: it has printed no throughput: {output.stderr[-200:]}")
    return float(rate[1])


def _encode_base64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()
