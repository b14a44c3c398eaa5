"""Real packets between network namespaces. Needs Linux and root."""

import contextlib
import itertools
import socket
import subprocess
import sys
import time

import numpy as np
import pytest

from tests.ether import Ether, missing
from tests.waiting import PATIENCE, wait_until
from tmesh.simulation.network import GilbertElliott

pytestmark = pytest.mark.skipif(bool(missing()), reason=missing())

#: A host that sends each datagram back.
ECHO = """
import socket
with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as here:
    here.bind(("0.0.0.0", 9000))
    print("ready", flush=True)
    while True:
        here.sendto(*here.recvfrom(2000))
"""


def ping(here: socket.socket, host: tuple[str, int], count: int, tag: bytes) -> list[float]:
    """Send `count` datagrams, and return the round trip of each that returns, in seconds.

    The channel keeps the order, so the others are lost once a later datagram has returned.
    """
    starts, times = list[float](), list[float]()
    deadline = time.monotonic() + PATIENCE
    while time.monotonic() < deadline:
        starts.append(time.perf_counter())
        here.sendto(tag + (len(starts) - 1).to_bytes(4), host)
        with contextlib.suppress(TimeoutError):
            while reply := here.recv(99):
                if reply[:-4] == tag:
                    if (number := int.from_bytes(reply[-4:])) >= count:
                        return times
                    times.append(time.perf_counter() - starts[number])
    pytest.fail("no datagram returns")


def test_packets_take_the_time_of_the_channel_and_some_are_lost() -> None:
    channel = GilbertElliott(delay="fixed", minimum=0.02, spread=0.0, loss=0.3)
    with Ether(3, channel, seed=1) as ether, contextlib.ExitStack() as stack:
        command = ether.command(2, [sys.executable, "-c", ECHO])
        echo = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE))
        stack.callback(echo.kill)
        assert echo.stdout is not None
        echo.stdout.readline()
        here = stack.enter_context(ether.call(0, lambda: socket.socket(type=socket.SOCK_DGRAM)))
        here.settimeout(0.02)
        host, tags = (ether.address(2), 9000), (b"%d" % tag for tag in itertools.count())
        times = ping(here, host, 60, next(tags))
        assert min(times) > 0.04
        assert 15 <= len(times) <= 45  # 0.7² of 60 are 29
        # Load only adds to a round trip, so one quick series bounds the channel's own delay.
        wait_until(lambda: np.median(ping(here, host, 15, next(tags)) or [1]) < 0.1)
        ether.apart = frozenset({0, 1})
        here.settimeout(0.2)
        for _ in range(10):
            here.sendto(b"cut", host)
        with contextlib.suppress(TimeoutError):
            while reply := here.recv(99):
                assert reply != b"cut"
