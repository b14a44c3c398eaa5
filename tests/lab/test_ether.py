"""Real packets between network namespaces. Needs Linux and root."""

import socket
import subprocess
import sys
import time

import numpy as np
import pytest

from tmesh.simulation.network import GilbertElliott
from tmesh_lab.experiments.ether import Ether, missing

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


def test_packets_take_the_time_of_the_channel_and_some_are_lost() -> None:
    channel = GilbertElliott(delay="fixed", minimum=0.02, spread=0.0, loss=0.3)
    with Ether(3, channel, seed=1) as ether:
        command = ether.command(2, [sys.executable, "-c", ECHO])
        with subprocess.Popen(command, stdout=subprocess.PIPE) as echo:
            assert echo.stdout is not None
            echo.stdout.readline()
            with ether.call(0, lambda: socket.socket(socket.AF_INET, socket.SOCK_DGRAM)) as here:
                here.settimeout(0.2)
                times = list[float]()
                for number in range(60):
                    start = time.perf_counter()
                    here.sendto(number.to_bytes(2), (ether.address(2), 9000))
                    try:
                        assert here.recv(10) == number.to_bytes(2)
                    except TimeoutError:
                        continue
                    times.append(time.perf_counter() - start)
                ether.apart = frozenset({0, 1})
                here.sendto(b"cut", (ether.address(2), 9000))
                with pytest.raises(TimeoutError):
                    here.recv(10)
            echo.kill()
    assert min(times) > 0.04
    assert np.median(times) < 0.1
    assert 15 <= len(times) <= 45  # 0.7² of 60 are 29
