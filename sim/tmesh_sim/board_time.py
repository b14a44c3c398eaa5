"""Estimates of the time that a device call would take on a real Ethernet board.

A simulation gives the board's share of the time. A replay of the board's recorded answers gives the
host's share.
"""

import contextlib
import dataclasses
import socket
import time
from collections.abc import Callable
from typing import TypeVar

from tmesh.core.config import CoreConfig
from tmesh.core.devices import Device
from tmesh.core.devices.link import DatagramDevice
from tmesh.core.devices.requests import Words
from tmesh.core.link import Transport, UdpTransport
from tmesh.core.numeric import BoolArray
from tmesh_sim.bad_network import BadNetwork
from tmesh_sim.ethernet_board import SimulatedEthernetBoard

Result = TypeVar("Result")


@dataclasses.dataclass(frozen=True)
class Recording:
    """A simulated board's answers and timings, in seconds, during one device call."""

    config: CoreConfig
    answers: list[bytes]  #: the board's datagrams
    exchanges: list[float]  #: simulated time of each exchange, for a host without any delay
    simulation: float  #: processor time of the call on the Verilated board


@dataclasses.dataclass(frozen=True)
class BoardTime:
    """The estimated seconds of one device call on an Ethernet board, without network latency.

    `board` is the board's working time, and `host` the host's. Their sum is an upper bound on the
    call's duration, reached if the two never work at once. `overlapped` is a lower bound on it,
    reached if they work in parallel.
    """

    board: float  #: simulated cycles of board and link, at the configuration's clock
    host: float  #: processor time of the call with recorded answers
    overlapped: float  #: the total if only the slower side of each exchange counts


def record_call(config: CoreConfig, call: Callable[[Device], Result]) -> tuple[Result, Recording]:
    """Run `call` on a simulated Ethernet board; return its result and a `Recording` for replay."""
    with contextlib.closing(SimulatedEthernetBoard(config)) as board:
        network = BadNetwork(board.core, config.clock_hz, rate=0, seed=0)
        with _TimedDevice(network, config, lambda: network.now, lambda: network.now) as device:
            start = time.thread_time()
            result = call(device)
            simulation = time.thread_time() - start
    return result, Recording(config, network.received, device.exchanges, simulation)


def replay_call(recording: Recording, call: Callable[[Device], object]) -> BoardTime:
    """Run `call` again on the board's recorded answers, and estimate its time on a real board.

    The replay measures the host's own processor time. Against a live simulator, polling for answers
    would dominate that time.
    """
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as board:
        replay = _Replay(board, recording.answers)
        with _TimedDevice(replay, recording.config, time.monotonic, time.thread_time) as device:
            start = time.thread_time()
            call(device)
            host = time.thread_time() - start
    board_time = sum(recording.exchanges)
    hidden = sum(map(min, zip(recording.exchanges, device.exchanges, strict=True)))
    return BoardTime(board_time, host, board_time + host - hidden)


class _TimedDevice(DatagramDevice):
    """A driver for an Ethernet board that times each exchange, from the request to its last reply.

    The list `exchanges` holds the durations, measured with the clock function `meter`. It excludes
    the set-up of the connection. Every instance uses the same session number, so that the board's
    datagrams can be recorded with one instance and replayed to another.
    """

    def __init__(
        self,
        transport: Transport,
        config: CoreConfig,
        clock: Callable[[], float],
        meter: Callable[[], float],
    ) -> None:
        self.exchanges, self._meter = list[float](), meter
        super().__init__("board", lambda: transport, config, clock=clock, draw=lambda below: 0)
        self.exchanges.clear()

    def _exchange(self, words: Words, last: BoolArray, answers: int) -> Words:
        start = self._meter()
        replies = super()._exchange(words, last, answers)
        self.exchanges.append(self._meter() - start)
        return replies


class _Replay(UdpTransport):
    """A UDP transport on the loopback interface that replays a board's recorded `answers`.

    Before each read, the socket `board` sends the next recorded datagram to this transport.
    """

    def __init__(self, board: socket.socket, answers: list[bytes]) -> None:
        board.bind(("127.0.0.1", 0))
        super().__init__("{}:{}".format(*board.getsockname()))
        board.connect(self._socket.getsockname())
        self._board, self._answers = board, iter(answers)

    def read(self) -> bytes:
        self._board.send(next(self._answers))
        return super().read()
