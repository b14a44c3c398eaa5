"""A network to a simulated board that loses, repeats, delays and damages datagrams."""

import collections
import heapq
import itertools
import math
import random

from tmesh_sim.board import CLOCKS
from tmesh_sim.ethernet_board import Peer, VerilatedDatagrams

#: The host's address. No socket binds it: the datagrams stay in this process.
HOST = ("127.0.0.1", 40_000)

#: Seconds by which a late datagram or a copy is delayed at most: some hundred datagrams.
LONGEST_DELAY = 3e-3


class BadNetwork:
    """A simulated network to a board that loses, repeats, delays and damages datagrams.

    Each of these faults hits a datagram with probability `rate`. `hertz` is the board's clock rate,
    and `now` the simulated time in seconds. `faults` counts the faults by kind. `sent` and
    `received` list the datagrams that the host wrote and read. The class implements
    `tmesh.core.link.Transport`.
    """

    #: The seconds that every datagram takes, besides its time on the wire.
    latency = 0.0

    def __init__(
        self, board: VerilatedDatagrams, hertz: float, rate: float, seed: int, host: Peer = HOST
    ) -> None:
        self._board, self._hertz, self._rate, self._host = board, hertz, rate, host
        self._rng = random.Random(seed)
        # Time of arrival, number, datagram.
        self._outward = list[tuple[float, int, bytes]]()
        self._inward = list[tuple[float, int, bytes]]()
        self._numbers = itertools.count()
        self.now, self.faults = 0.0, collections.Counter[str]()
        self.sent, self.received = list[bytes](), list[bytes]()

    def write(self, data: bytes) -> None:
        """Send a datagram towards the board, with random faults."""
        self.sent.append(data)
        self._carry(data, self._outward)

    def read(self) -> bytes:
        """Run the simulated board briefly; return a datagram that has arrived, or empty bytes."""
        self._deliver()
        if not self._has_arrived():
            self._run_board(CLOCKS)
        if not self._has_arrived():
            return b""
        self.received.append(heapq.heappop(self._inward)[-1])
        return self.received[-1]

    def close(self) -> None:
        """Do nothing: datagrams in flight still arrive."""

    def wait(self, seconds: float) -> None:
        """Run the simulated board for `seconds`, while the host neither reads nor writes."""
        end = self.now + seconds
        while self.now < end:
            self._deliver()
            self._run_board(math.ceil((end - self.now) * self._hertz))

    def _deliver(self) -> None:
        while self._outward and self._outward[0][0] <= self.now:
            self._board.send(heapq.heappop(self._outward)[-1], self._host)

    def _run_board(self, cycles: int) -> None:
        """Run the board until it answers, or for `cycles`. Time also passes for an idle board."""
        for flight in self._outward, self._inward:
            if self.latency and flight and flight[0][0] > self.now:  # stop when it arrives
                cycles = min(cycles, math.ceil((flight[0][0] - self.now) * self._hertz))
        before, answer = self._board.cycles, self._board.clock(cycles)
        self.now += (self._board.cycles - before or cycles) / self._hertz
        if answer is not None and answer[1] == self._host:
            self._carry(answer[0], self._inward)

    def _has_arrived(self) -> bool:
        return bool(self._inward) and self._inward[0][0] <= self.now

    def _carry(self, datagram: bytes, flight: list[tuple[float, int, bytes]]) -> None:
        if self._happens("damaged"):
            changed = int.from_bytes(datagram) ^ 1 << self._rng.randrange(8 * len(datagram))
            datagram = changed.to_bytes(len(datagram))
        late = [] if self._happens("lost") else [self._happens("delayed")]
        for is_late in late + [True] * self._happens("repeated"):
            delay = self.latency + is_late * LONGEST_DELAY * self._rng.random() ** 4
            heapq.heappush(flight, (self.now + delay, next(self._numbers), datagram))

    def _happens(self, fault: str) -> bool:
        happens = self._rng.random() < self._rate
        self.faults[fault] += happens
        return happens
