"""Agents in separate processes that are killed at any moment, or while they write."""

import contextlib
import subprocess
import sys
from collections.abc import Callable, Iterator

#: Forks an agent for every line of its input, so that Python starts once. `live(seed)` is the
#: agent's; in some lives its write number `torn` is cut short, and the process is gone.
SOURCE = """
import os, signal, sys

def tear(torn, size):
    write, calls = os.pwrite, 0

    def tearing(file, data, offset):
        nonlocal calls
        calls += 1
        if calls == torn:
            write(file, data[: size % len(data)], offset)
            os._exit(1)
        return write(file, data, offset)

    os.pwrite = tearing

for line in sys.stdin:
    torn, size, seed, microseconds = map(int, line.split())
    child = os.fork()
    if not child:
        tear(torn, size)
        # SIGPROF kills without any clean-up. Its timer counts processor time, so a busy machine
        # does not shorten a life.
        signal.setitimer(signal.ITIMER_PROF, microseconds / 1e6)
        live(seed)
    os.waitpid(child, 0)
    print("gone", flush=True)
"""

#: torn: which of its writes is cut short, 0 for none; size: where, in bytes; seed; and seconds
#: of processor time until it is killed, None for never.
Life = Callable[[int, int, int, float | None], None]


@contextlib.contextmanager
def crash_harness(agent: str, *arguments: str) -> Iterator[Life]:
    """A function that lets an agent, Python that defines `live(seed)`, live and be killed."""
    command = [sys.executable, "-c", agent + SOURCE, *arguments]
    with subprocess.Popen(
        command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1
    ) as process:
        stdin, stdout = process.stdin, process.stdout
        assert stdin is not None
        assert stdout is not None

        def life(torn: int, size: int, seed: int, seconds: float | None) -> None:
            print(torn, size, seed, 0 if seconds is None else 1 + int(1e6 * seconds), file=stdin)
            assert stdout.readline() == "gone\n"

        yield life
        stdin.close()
