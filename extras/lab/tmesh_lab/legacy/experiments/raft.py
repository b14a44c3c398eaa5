"""Runs PySyncObj, a Raft library, as a baseline for `tmesh measure live`.

Each member of the cluster is a process that runs this module. For each line on its standard input,
it writes a value to the cluster, and then prints a line.
"""

import contextlib
import subprocess
import sys
import time
from importlib.util import find_spec

from tmesh.support.errors import ToolError
from tmesh_lab.experiments.relays import relays


def found() -> bool:
    """Whether PySyncObj is installed."""
    return find_spec("pysyncobj") is not None


def writes(members: int, count: int, delay: float, port: int) -> list[float]:
    """Start a local Raft cluster, and return the seconds of each of `count` sequential writes.

    The writes rotate through the members. `delay` is the one-way delay between members, in seconds,
    and `port` the first port to use.
    """
    public = [port + 2 * member for member in range(members)]
    with contextlib.ExitStack() as stack:
        stack.enter_context(relays({base: base + 1 for base in public}, delay))
        processes = list[subprocess.Popen[str]]()
        for own in public:
            others = [str(base) for base in public if base != own]
            command = [sys.executable, "-m", __name__, str(own), *others]
            pipe = subprocess.PIPE
            process = subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True)
            processes.append(stack.enter_context(process))
            stack.callback(process.kill)
        for process in processes:  # each has found a leader then
            _write(process)
        seconds = list[float]()
        for number in range(count):
            start = time.perf_counter()
            _write(processes[number % members])
            seconds.append(time.perf_counter() - start)
        return seconds


def _write(member: subprocess.Popen[str]) -> None:
    assert member.stdin is not None
    assert member.stdout is not None
    member.stdin.write("write\n")
    member.stdin.flush()
    if not member.stdout.readline():
        raise ToolError("PySyncObj: a member ended")


def main() -> None:
    """Run one Raft member. The process's arguments are its port and the other members' ports."""
    from pysyncobj import SyncObj, SyncObjConf
    from pysyncobj.batteries import ReplDict

    own, *others = (f"127.0.0.1:{port}" for port in sys.argv[1:])
    # For a round trip of 10 ms, as with etcd; the defaults take twice as long.
    settings = SyncObjConf(
        bindAddress=f"127.0.0.1:{int(sys.argv[1]) + 1}",
        autoTickPeriod=0.005,
        appendEntriesPeriod=0.015,
        appendEntriesUseBatch=False,
        raftMinTimeout=0.15,
        raftMaxTimeout=0.3,
        connectionRetryTime=0.5,
    )
    value = ReplDict()
    SyncObj(own, others, conf=settings, consumers=[value])
    for line in sys.stdin:
        value.set("slot", line, sync=True, timeout=30)
        print("written", flush=True)


if __name__ == "__main__":
    main()
