"""The time that a call would take on an Ethernet board, from a simulation and a replay."""

import contextlib
import dataclasses
import socket
import time
from collections.abc import Callable
from typing import TypeVar

from tmesh.config import CoreConfig
from tmesh.devices import Device
from tmesh.devices.link import DatagramDevice
from tmesh.isa import datagrams
from tmesh.link import Transport, UdpTransport

from tmesh_sim.bad_network import BadNetwork
from tmesh_sim.ethernet_board import SimulatedEthernetBoard

Result = TypeVar("Result")


@dataclasses.dataclass(frozen=True)
class BoardTime:
    """The durations of one call, in seconds."""

    simulation: float  #: processor time of the call on the Verilated board
    wire: float  #: the host's datagrams at 1 Gb/s
    board: float  #: simulated cycles of board and link, at the configuration's clock
    host: float  #: processor time of the call with recorded answers


def time_on_board(
    config: CoreConfig, call: Callable[[Device], Result], replays: int
) -> tuple[Result, BoardTime]:
    """Run `call` on a simulated board. The host's time is that of the fastest of `replays`."""
    with contextlib.closing(SimulatedEthernetBoard(config)) as board:
        network = BadNetwork(board.core, config.clock_hz, rate=0, seed=0)
        with _connect(network, config, lambda: network.now) as device:
            began, start = network.now, time.thread_time()
            del network.sent[:]
            result = call(device)
            simulation = time.thread_time() - start
    on_wire = sum(len(datagram) + datagrams.WIRE_OVERHEAD for datagram in network.sent)
    host = min(_time_host(network.received, config, call) for _ in range(replays))
    return result, BoardTime(simulation, on_wire / datagrams.WIRE_RATE, network.now - began, host)


def _connect(transport: Transport, config: CoreConfig, clock: Callable[[], float]) -> Device:
    """Open a device with a fixed session, so that recorded datagrams fit a later one."""
    return DatagramDevice("board", lambda: transport, config, clock=clock, draw=lambda below: 0)


def _time_host(answers: list[bytes], config: CoreConfig, call: Callable[[Device], object]) -> float:
    """Time a call whose answers are recorded. Waiting for a simulator would cost the host more
    than its work does."""
    with (
        socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as board,
        _connect(_Replay(board, answers), config, time.monotonic) as device,
    ):
        start = time.thread_time()
        call(device)
        return time.thread_time() - start


class _Replay(UdpTransport):
    """A loopback socket to which `board` sends the next recorded datagram before each read."""

    def __init__(self, board: socket.socket, answers: list[bytes]) -> None:
        board.bind(("127.0.0.1", 0))
        super().__init__("{}:{}".format(*board.getsockname()))
        board.connect(self._socket.getsockname())
        self._board, self._answers = board, iter(answers)

    def read(self) -> bytes:
        self._board.send(next(self._answers))
        return super().read()
