"""PySyncObj, a library with the Raft protocol, as a peer in `tmesh live`.

A member is a process that runs this module. For each line that it reads, it writes a value to the
cluster, and answers with a line.
"""

import contextlib
import subprocess
import sys
import time
from importlib.util import find_spec

from tmesh.errors import ToolError
from tmesh.experiments.relays import relays


def found() -> bool:
    """Whether PySyncObj is installed."""
    return find_spec("pysyncobj") is not None


def writes(members: int, count: int, delay: float, port: int) -> list[float]:
    """The seconds of `count` writes, one after another, each to another member. `delay` is that of
    a byte between members, in seconds."""
    public = [port + 2 * member for member in range(members)]
    with contextlib.ExitStack() as stack:
        stack.enter_context(relays({one: one + 1 for one in public}, delay))
        some = list[subprocess.Popen[str]]()
        for own in public:
            others = [str(one) for one in public if one != own]
            command = [sys.executable, "-m", __name__, str(own), *others]
            pipe = subprocess.PIPE
            process = subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True)
            some.append(stack.enter_context(process))
            stack.callback(process.kill)
        for process in some:  # each has found a leader then
            _write(process)
        seconds = list[float]()
        for number in range(count):
            start = time.perf_counter()
            _write(some[number % members])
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
    """One member. Arguments: its port and those of the others."""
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
