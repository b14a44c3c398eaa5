"""etcd, a crash-tolerant store that people use for such decisions, as a peer in `tmesh live`.

Its members are processes of this machine. Relays between them delay each byte.
"""

import base64
import contextlib
import dataclasses
import http.client
import json
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from tmesh.errors import ToolError
from tmesh.experiments.relays import relays
from tmesh.node.testnet import Command

#: As etcd's tuning guide has it, for a round trip of 10 ms: heartbeats of about one round trip, and
#: elections after ten heartbeats.
HEARTBEAT, ELECTION = 15, 150

#: Seconds until all members must answer.
DEADLINE = 30.0


def found() -> bool:
    """Whether etcd is installed (Debian: apt-get install etcd-server)."""
    return shutil.which("etcd") is not None


@dataclasses.dataclass(frozen=True)
class Member:
    """Addresses of a member, `HOST:PORT`: where it listens for others, where they reach it, and
    where clients do."""

    listen: str
    peers: str
    clients: str


@contextlib.contextmanager
def running(
    members: Sequence[Member], command: Command = lambda member, command: command
) -> Iterator[None]:
    """A cluster of processes, which end with the block. command: makes another one of the command
    that runs a member."""
    cluster = ",".join(f"m{number}=http://{one.peers}" for number, one in enumerate(members))
    with tempfile.TemporaryDirectory() as place, contextlib.ExitStack() as stack:
        for number, one in enumerate(members):
            start = [
                *("etcd", "--name", f"m{number}", "--data-dir", f"{place}/{number}"),
                *("--listen-peer-urls", f"http://{one.listen}"),
                *("--initial-advertise-peer-urls", f"http://{one.peers}"),
                *("--listen-client-urls", f"http://{one.clients}"),
                *("--advertise-client-urls", f"http://{one.clients}"),
                *("--initial-cluster", cluster, "--heartbeat-interval", str(HEARTBEAT)),
                *("--election-timeout", str(ELECTION)),
            ]
            log = stack.enter_context(Path(place, f"{number}.log").open("wb"))
            process = subprocess.Popen(command(number, start), stdout=log, stderr=log)
            stack.callback(process.wait)
            stack.callback(process.kill)
        yield


class Client:
    """A connection to one member."""

    def __init__(self, member: Member) -> None:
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
        """Write a value; whether that worked."""
        return self._ask("put", value=_coded(value)) is not None

    def read(self) -> str:
        """The value that this member knows, perhaps an old one."""
        found = self._ask("range", serializable=True) or {}
        (pair,) = found.get("kvs", [{"value": ""}])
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
        question = json.dumps({"key": _coded("slot"), **fields})
        try:
            self._http.request("POST", f"/v3/kv/{command}", question)
            answer = self._http.getresponse()
            found: dict[str, Any] = json.loads(answer.read())
        except OSError:
            self._http.close()
            return None
        return found if answer.status == 200 else None


def writes(members: int, count: int, delay: float, port: int) -> list[float]:
    """The seconds of `count` writes, one after another, each to another member. `delay` is that of
    a byte between members, in seconds."""
    public = [port + 3 * member for member in range(members)]
    some = [Member(*(f"127.0.0.1:{one + n}" for n in (1, 0, 2))) for one in public]
    with contextlib.ExitStack() as stack:
        stack.enter_context(relays({one: one + 1 for one in public}, delay))
        stack.enter_context(running(some))
        clients = [stack.enter_context(contextlib.closing(Client(one))) for one in some]
        for client in clients:
            client.wait()
        seconds = list[float]()
        for number in range(count):
            start = time.perf_counter()
            if not clients[number % members].write("yes"):
                raise ToolError("etcd: a write failed")
            seconds.append(time.perf_counter() - start)
        return seconds


def _coded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()
